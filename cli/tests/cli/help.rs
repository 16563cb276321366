//! Help text, shell completions and man pages.

use insta::assert_snapshot;

use crate::env::TestEnv;

#[test]
#[cfg(all(feature = "bench", feature = "migrate", feature = "serve"))]
fn top_level_help() {
    assert_snapshot!(TestEnv::bare().run(&["--help"]), @r#"
    Unique integer IDs from Apache Cassandra, ScyllaDB or an embedded file.

    No id is ever printed twice, by any number of processes and machines on one store. Ids that were
    reserved and not printed are burned: a gap, never a duplicate.

    Usage: lseq [OPTIONS] <COMMAND>

    Commands:
      init         Create what the sequences live in: keyspace and tables, or a file
      create       Create a sequence
      alloc        Reserve ids and print them
      status       Show how far a sequence has come
      list         List the sequences
      advance      Move a sequence on, so that all its ids lie beyond a given one
      alter        Widen the bounds of a sequence
      drop         Drop a sequence for good
      check        Check recorded histories for duplicate IDs and other violations
      explain      Say who took an id, when, and why one is missing
      doctor       Check a store for risks of duplicate IDs or outages, and suggest fixes
      lease        Let one host at a time run a command: cron jobs, migrations, a leader
      bench        Measure ID throughput, latency and store load
      migrate      Move tables off autoincrement: from PostgreSQL, MySQL, MariaDB or SQLite
      serve        Give ids over the protocols of Redis, PostgreSQL and HTTP
      completions  Print a completion script for a shell
      man          Print a manual page, or write all of them to a folder

    Options:
      -h, --help
              Print help (see a summary with '-h')

      -V, --version
              Print version

    Global options:
          --store <URL>
              Where the sequences live [env: LSEQ_STORE]

          --config <FILE>
              Read the configuration from this TOML file [env: LSEQ_CONFIG]

          --timeout <TIME>
              How long to wait for the store, as in 500ms, 10s or 2m, up to 1h [default: 10s, init 2m]

          --json
              Print one JSON object a line

      -v, --verbose...
              Log more on standard error: -v, -vv or -vvv

      -q, --quiet
              Only errors on standard error, and which file is used if no store is given

    Stores:
      sqlite:FILE                               a file, shared safely by the processes of one machine
      cassandra://[USER@]HOST[:PORT][,HOST...]/KEYSPACE[?dc=..&tls=..&ca=..]
      scylla://...                              alike
      With none given, ids come from lseq/lseq.db in the user's data folder.

    Environment (an option wins over it, and it wins over the file named by --config):
      LSEQ_STORE                                the store's URL
      LSEQ_CONFIG                               the configuration file
      LSEQ_PASSWORD, LSEQ_PASSWORD_FILE         the password, or a file that holds it
      RUST_LOG                                  what is logged; wins over -v
      NO_COLOR                                  no colour
      XDG_DATA_HOME                             the user's data folder, ~/.local/share by default

    Configuration (--config FILE; none is read unless it is named, paths start where the command does):
      store = "cassandra://shop@10.0.0.1/ids?dc=dc1"
      password = "..."                          or password_file = "/run/secrets/lseq"
      timeout = "10s"
      [serve]                                   options of `lseq serve`, with _ for -
      [doctor]                                  accept = ["ID", ...]: known findings of `lseq doctor`

    Exit codes:
      0  done
      1  refused, or a check found a violation
      2  bad arguments, environment or configuration
      3  outcome unknown: ids may be burned, never given twice
      4  store unavailable or busy, nothing was changed

    With --json, standard output has one JSON object a line (`lseq COMMAND --help` says which), and
    every error, warning and note on standard error is one too:
    {"error":..,"causes":[..],"hint":..,"exit":N}, {"warning":..}, {"note":..}. So is every line that
    -v or RUST_LOG logs: {"timestamp":..,"level":..,"message":..,"target":..}, and what belongs to it.
    "#);
    let bare = TestEnv::bare().run(&[]);
    assert!(bare.starts_with("--- exit 2\nUnique integer IDs"), "{bare}");
}

#[test]
fn create_help() {
    assert_snapshot!(TestEnv::bare().run(&["create", "--help"]), @r#"
    Create a sequence

    Words and defaults are those of PostgreSQL's CREATE SEQUENCE: a rising sequence starts at 1, a
    falling one at -1. The definition is immutable, but that `lseq alter` widens its bounds.

    Usage: lseq create [OPTIONS] <NAME>

    Arguments:
      <NAME>
              The sequence

    Options:
      -h, --help
              Print help (see a summary with '-h')

    Definition:
          --start <ID>
              The first id [default: the minimum of a rising sequence, the maximum of a falling one]

          --increment <N>
              The distance from one id to the next; negative for a falling sequence [default: 1]

          --min <ID>
              The smallest id [default: 1, or the type's smallest for a falling sequence]

          --max <ID>
              The largest id [default: the type's largest, or -1 for a falling sequence]

          --type <TYPE>
              What the ids must fit into [default: bigint]

              Possible values:
              - int:    32 bits: up to 2147483647
              - bigint: 64 bits: up to 9223372036854775807
              - js:     What a JavaScript number holds exactly: up to 9007199254740991

          --strict
              Give ids in the order of the calls over all clients. Nothing is buffered: an id costs a
              reservation, which callers of one process who wait together share

          --if-not-exists
              Accept a sequence that is there already, if it is defined alike

    Global options:
          --store <URL>
              Where the sequences live [env: LSEQ_STORE]

          --config <FILE>
              Read the configuration from this TOML file [env: LSEQ_CONFIG]

          --timeout <TIME>
              How long to wait for the store, as in 500ms, 10s or 2m, up to 1h [default: 10s, init 2m]

          --json
              Print one JSON object a line

      -v, --verbose...
              Log more on standard error: -v, -vv or -vvv

      -q, --quiet
              Only errors on standard error, and which file is used if no store is given

    With --json: {"sequence":..,"created":true,"start_value":..,"increment_by":..,"min_value":..,
    "max_value":..,"strict":..}
    "#);
}

#[test]
fn every_option_is_documented_within_100_columns() {
    let env = TestEnv::bare();
    std::fs::create_dir(env.path("pages")).unwrap();
    env.done(&["man", "--dir", "pages"]);
    for page in std::fs::read_dir(env.path("pages")).unwrap() {
        // File names look like `lseq-migrate-seed.1`.
        let page = page.unwrap().file_name().into_string().unwrap();
        let subcommand = page.trim_end_matches(".1").split('-').skip(1);
        let help = env.done(&subcommand.chain(["--help"]).collect::<Vec<_>>());
        let mut lines = help.lines().peekable();
        while let Some(line) = lines.next() {
            assert!(line.chars().count() <= 100, "{page}: {line}");
            let is_option = line.starts_with("      --") || line.starts_with("  -");
            let below = lines.peek().copied().unwrap_or_default();
            let text = line.trim().split_once("  ").map_or(below, |(_, beside)| beside).trim();
            assert!(!is_option || text.starts_with(char::is_alphabetic), "{page}: {line}");
        }
    }
}

#[test]
fn completions() {
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        assert!(TestEnv::bare().done(&["completions", shell]).contains("fail-above"), "{shell}");
    }
}

#[test]
#[cfg(feature = "migrate")]
fn man() {
    let env = TestEnv::bare();
    assert!(env.done(&["man"]).contains(".SH NAME"));
    assert!(env.done(&["man", "alloc"]).contains("lseq\\-alloc"));
    std::fs::create_dir(env.path("pages")).unwrap();
    env.done(&["man", "--dir", "pages"]);
    let page = std::fs::read_to_string(env.path("pages/lseq-advance.1")).unwrap();
    assert!(page.contains("dry\\-run"), "{page}");
    assert!(
        std::fs::read_to_string(env.path("pages/lseq-migrate-seed.1"))
            .unwrap()
            .contains("recreate")
    );
    assert!(env.done(&["man", "migrate", "seed"]).contains("lseq\\-migrate\\-seed"));
    assert_snapshot!(env.run(&["man", "alloc", "seed"]), @"
    --- exit 2
    error: there is no subcommand `seed`

    hint: `alloc` has none
    ");
    assert_snapshot!(env.run(&["man", "--dir", "absent"]), @"
    --- exit 1
    error: can't write absent/lseq.1
    caused by: No such file or directory (os error 2)

    hint: --dir must be an existing, writable directory
    ");
}

#[test]
fn version() {
    assert_eq!(
        TestEnv::bare().done(&["--version"]),
        format!("lseq {}\n", env!("CARGO_PKG_VERSION"))
    );
}
