//! Precedence of flags, environment and configuration file, and password handling.

use insta::assert_snapshot;
use test_support::assert_contains;

use crate::env::{TestEnv, exists};

#[test]
fn default_store_is_in_the_data_directory() {
    let env = TestEnv::bare();
    assert_snapshot!(env.run(&["alloc", "orders"]), @r#"
    --- exit 1
    note: no store is configured, so using the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    error: the default store [FOLDER]/data/lseq/lseq.db does not exist; nothing was changed

    hint: name your store with --store, LSEQ_STORE or LSEQ_CONFIG. To start with this file instead, run `lseq init`. If the file was lost, follow docs/guides/recovery.md
    "#);
    assert_snapshot!(env.run(&["alloc", "orders", "--create"]), @"
    1
    --- exit 0
    note: no store is configured, so using the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    ");
    assert_snapshot!(env.run(&["alloc", "orders", "-q"]), @"
    2
    --- exit 0
    note: no store is configured, so using the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    ");
    assert_snapshot!(env.run(&["alloc", "orders", "--json"]), @r#"
    {"id":3,"id_str":"3"}
    --- exit 0
    {"note":"no store is configured, so using the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE"}
    "#);
    assert!(exists(&env.path("data/lseq/lseq.db")));
    let home = env.path("home").display().to_string();
    let env = env.without("XDG_DATA_HOME").with("HOME", &home);
    assert_snapshot!(env.run(&["alloc", "orders", "--create"]), @"
    1
    --- exit 0
    note: no store is configured, so using the file [FOLDER]/home/.local/share/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    ");
    assert!(exists(&env.path("home/.local/share/lseq/lseq.db")));
    let env = env.with("XDG_DATA_HOME", "relative").without("HOME");
    assert_snapshot!(env.run(&["alloc", "orders"]), @"
    --- exit 2
    error: no store is configured, and neither XDG_DATA_HOME nor HOME is an absolute path

    hint: use sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE
    ");
}

#[test]
fn flags_override_environment_and_file() {
    let env = TestEnv::bare();
    env.write("lseq.toml", "store = 'sqlite:file.db'\ntimeout = '1m'\n");
    let config = ["alloc", "orders", "--create", "--config", "lseq.toml"];
    env.ok(&config);
    assert!(exists(&env.path("file.db")));
    let env = env.with("LSEQ_STORE", "sqlite:environment.db");
    env.fails(2, "name different databases", &config);
    assert!(!exists(&env.path("environment.db")));
    env.ok(&[&config[..], &["--store", "sqlite:option.db"]].concat());
    assert!(exists(&env.path("option.db")));
    let env = env.without("LSEQ_STORE").with("LSEQ_CONFIG", "lseq.toml");
    assert_eq!(env.ok(&["alloc", "orders"]), "2\n");
    let env = env.without("LSEQ_CONFIG");
    let note = env.run(&["list"]);
    assert!(
        note.contains("no store is configured"),
        "the file must not be read implicitly: {note}"
    );
}

#[test]
fn empty_variables_are_rejected() {
    let env = TestEnv::bare();
    for name in ["LSEQ_STORE", "LSEQ_CONFIG"] {
        let env = TestEnv::bare().with(name, "");
        env.fails(2, &format!("error: {name} is set but empty\n\nhint: "), &["list"]);
    }
    for name in ["LSEQ_PASSWORD", "LSEQ_PASSWORD_FILE"] {
        let env = TestEnv::bare().with(name, "").with("LSEQ_STORE", "cassandra://127.0.0.1/shop");
        env.fails(2, &format!("error: {name} is set but empty"), &["list"]);
    }
    assert_snapshot!(env.run(&["list", "--store", ""]), @"
    --- exit 2
    error: --store is empty

    hint: use sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE
    ");
}

#[test]
fn configuration_errors_name_the_line() {
    let env = TestEnv::bare();
    for (text, expected) in [
        ("stor = 'x'", "lseq.toml, line 1: unknown key `stor`"),
        ("\n\ntimeout = 10", "lseq.toml, line 3: `timeout` must be a quoted string"),
        ("timeout = 'soon'", "lseq.toml, line 1: `timeout`: invalid duration"),
        ("store = 'x", "lseq.toml, line 1: invalid TOML: "),
        ("store = ''", "lseq.toml, line 1: `store` is empty"),
        ("[store]\nurl = 'x'", "lseq.toml, line 1: `store` must be a quoted string"),
        ("password = 'a'\npassword_file = 'b'", "both `password` and `password_file`"),
        ("store = 'x'\nstore = 'y'", "lseq.toml, line 2: invalid TOML: duplicate key"),
    ] {
        env.write("lseq.toml", text);
        let shown = env.run(&["list", "--config", "lseq.toml"]);
        assert!(shown.starts_with("--- exit 2\nerror: "), "{shown}");
        assert!(shown.contains(expected), "{text}: {shown}");
        assert_contains!(shown, "lists the valid entries");
        assert_eq!(shown.lines().count(), 4, "{shown}");
    }
    let hint = "set --config or LSEQ_CONFIG to a TOML file, or omit both";
    for (file, cause) in [
        ("absent.toml", "No such file or directory (os error 2)"),
        (".", "Is a directory (os error 21)"),
    ] {
        let error = format!("cannot read the configuration file {file}\ncaused by: {cause}");
        env.assert_usage_error(&["list", "--config", file], &error, hint);
    }
}

#[test]
fn hints_include_the_store_options() {
    let env = TestEnv::bare();
    env.write("a b.toml", "store = 'sqlite:ids.db'\n");
    env.ok(&["init", "--store", "sqlite:ids.db"]);
    let hint = "`lseq --store sqlite:ids.db create orders`";
    env.fails(1, hint, &["alloc", "orders", "--store", "sqlite:ids.db"]);
    let shown = env.run(&["alloc", "orders", "--config", "a b.toml"]);
    assert_contains!(shown, "`lseq --config 'a b.toml' create orders`");
    // A sequence name that looks like `--store` is not treated as the option.
    let shown = env.run(&["--store=sqlite:ids.db", "alloc", "--", "--store=x"]);
    assert_contains!(shown, "`lseq --store sqlite:ids.db create -- --store=x`");
}

#[cfg(unix)]
#[test]
fn non_utf8_paths_are_accepted() {
    use std::os::unix::ffi::OsStrExt as _;

    let env = TestEnv::bare();
    let mut command = env.command(&["list", "--config"]);
    let output = command.arg(std::ffi::OsStr::from_bytes(b"\xff")).output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(errors.starts_with("error: cannot read the configuration file"), "{errors}");
}

#[test]
fn password_in_an_argument_is_rejected_and_redacted() {
    let env = TestEnv::bare();
    let url = "cassandra://shop:s3cret@127.0.0.1:1/shop";
    assert_snapshot!(env.run(&["list", "--store", url]), @"
    --- exit 2
    error: the store URL contains a password, which would be visible in process lists and shell history

    hint: set LSEQ_PASSWORD, LSEQ_PASSWORD_FILE or `password` in the file named by --config, and use cassandra://USER@HOST/KEYSPACE (encode any other @ as %40)
    ");
    env.write("lseq.toml", &format!("store = '{url}'"));
    let with_environment = TestEnv::bare().with("LSEQ_STORE", url);
    for shown in [
        env.run(&["list", "--store", url, "-vvv"]),
        env.run(&["list", "--json", "--store", url]),
        env.run(&["list", "--config", "lseq.toml", "-vvv"]),
        with_environment.run(&["list", "-vvv"]),
        env.run(&[url]),
        env.run(&["list", url]),
        env.run(&["list", "--json", url]),
        env.run(&["list", &format!("--stor={url}")]),
        env.run(&["list", "--timeout", url]),
        env.run(&["list", "--limit", url]),
        env.run(&["alloc", "orders", "--count", url]),
        env.run(&["create", "orders", "--type", url]),
        env.run(&["completions", url]),
        env.run(&["man", url]),
        env.run(&["list", "--config", url]),
        env.run(&["list", "--store", "cassandra://shop:s3cret/x?y#z@127.0.0.1:1/shop"]),
        env.run(&["list", "--store", "cassandra://127.0.0.1:1/shop?password=s3cret"]),
    ] {
        assert!(shown.starts_with("--- exit 2\n"), "{shown}");
        assert!(!shown.contains("s3cret"), "{shown}");
    }
}

#[test]
fn password_sources_are_validated() {
    let env = TestEnv::bare().with("LSEQ_STORE", "cassandra://shop@127.0.0.1:1/shop");
    let both = env.with("LSEQ_PASSWORD", "s3cret").with("LSEQ_PASSWORD_FILE", "secret");
    assert_snapshot!(both.run(&["list"]), @"
    --- exit 2
    error: both LSEQ_PASSWORD and LSEQ_PASSWORD_FILE are set

    hint: unset one of them
    ");
    let file = both.without("LSEQ_PASSWORD");
    let assert_rejected = |problem: &str| {
        let error = format!("the password file secret {problem}");
        file.assert_usage_error(&["list"], &error, "the file must contain only the password");
    };
    assert_rejected("cannot be read\ncaused by: No such file or directory (os error 2)");
    file.write("secret", "\n");
    assert_rejected("is empty");
    file.write("secret", "s3cret\nanother\n");
    assert_rejected("has more than one line");
    // SQLite ignores the password settings.
    let embedded = file.without("LSEQ_STORE").with("LSEQ_STORE", "sqlite:ids.db");
    embedded.ok(&["create", "orders"]);
}

/// Reading a pipe with no writer would block forever.
#[cfg(unix)]
#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_pipes_are_read_with_a_timeout() {
    use std::io::Write as _;
    use std::process::{Command, Stdio};

    let env = TestEnv::bare();
    for pipe in ["silent", "late"] {
        assert!(Command::new("mkfifo").arg(env.path(pipe)).status().unwrap().success());
    }
    assert_snapshot!(env.run(&["list", "--config", "silent", "--timeout", "300ms"]), @"
    --- exit 2
    error: cannot read the configuration file silent
    caused by: read timed out after 300ms; check that the pipe has a writer, or increase the timeout

    hint: set --config or LSEQ_CONFIG to a TOML file, or omit both
    ");
    let store = ["--store", "cassandra://shop@127.0.0.1:1/shop", "--timeout", "300ms"];
    let protected =
        TestEnv::bare().with("LSEQ_PASSWORD_FILE", env.path("silent").to_str().unwrap());
    let list = [&["list"][..], &store].concat();
    protected.fails(2, "caused by: read timed out after 300ms", &list);
    env.fails(2, "caused by: it is larger than 64 KiB", &["list", "--config", "/dev/zero"]);

    // Simulates `--config <(...)` with a slow writer.
    let text = "store = 'sqlite:ids.db'\n";
    let reader = env.spawn(&["alloc", "orders", "--create", "--config", "late"]);
    std::fs::write(env.path("late"), text).unwrap();
    assert_eq!(reader.wait_with_output().unwrap().stdout, b"1\n");
    let mut command = env.command(&["alloc", "orders", "--config", "/dev/stdin"]);
    let mut reader = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    reader.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    assert_eq!(reader.wait_with_output().unwrap().stdout, b"2\n");
}

#[test]
#[cfg(feature = "migrate")]
fn every_password_and_the_source_have_a_key() {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_CONFIG", "lseq.toml");
    let (sql, cluster) = ("postgres://shop@127.0.0.1:1/shop", "cassandra://shop@127.0.0.1:1/ids");
    for (role, arguments) in [
        ("watermark", &["list", "--watermark-store", sql][..]),
        ("target", &["move", "--to", cluster]),
        ("source", &["migrate", "discover"]),
    ] {
        let file = format!("source = '{sql}'\n{role}_password_file = 'absent'\n");
        env.write("lseq.toml", &file);
        env.fails(2, "the password file absent cannot be read", arguments);
        env.write("lseq.toml", &format!("{file}{role}_password = 'x'"));
        env.fails(2, &format!("both `{role}_password` and `{role}_password_file`"), arguments);
    }
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_the_timeout_has_a_variable() {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_TIMEOUT", "200ms\r");
    let _lock = env.execute("BEGIN IMMEDIATE");
    let started = std::time::Instant::now();
    assert!(!env.output(&["alloc", "orders"]).status.success());
    assert!(started.elapsed().as_secs() < 9, "the default is 10 s");
    let env = env.with("LSEQ_TIMEOUT", "2h");
    env.fails(2, "LSEQ_TIMEOUT: duration must be between", &["list"]);
    env.ok(&["list", "--timeout", "5s"]);
}

#[test]
fn init_prepares_an_independent_file_and_rejects_a_misspelled_url() {
    let new = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:marks.db");
    assert_contains!(new.run(&["init"]), "every client must claim its IDs");

    let env = TestEnv::with_sequence(&["old"]).with("LSEQ_WATERMARK_STORE", "sqlite:marks.db");
    assert_contains!(env.run(&["init"]), "created marks.db, which holds no evidence yet");
    env.ok(&["alloc", "orders", "--create"]);
    env.fails(2, "watermark store", &["init", "--watermark-store", "postgress://shop@db/ids"]);
}
