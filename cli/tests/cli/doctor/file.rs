//! On a file, which needs no cluster.

use insta::assert_snapshot;

use crate::env::{TestEnv, closed_pipe, exists, full_disk};

/// With a sequence that is nearly used up.
fn nearly_full() -> TestEnv {
    let env = TestEnv::embedded();
    env.done(&["create", "orders", "--max", "100"]);
    env.done(&["alloc", "orders", "--count", "60", "--range"]);
    env
}

#[test]
fn a_healthy_file() {
    let env = TestEnv::embedded();
    env.done(&["create", "orders"]);
    assert_snapshot!(env.run(&["doctor"]), @"
    sqlite:[FOLDER]/ids.db: 1 sequence
    healthy: all 5 checks were made
    ");
    assert_snapshot!(env.run(&["doctor", "--json"]), @r#"{"verdict":"healthy","danger":0,"outage":0,"unseen":0,"advice":0,"accepted":[],"checks":5}"#);
    assert_snapshot!(env.run(&["doctor", "-q"]), @"");
    let verbose = env.done(&["doctor", "-v"]);
    assert!(verbose.contains("\nfine    damaged-file, missing-row, corrupt-row"), "{verbose}");
}

/// npm/cli#1226 and EnterpriseDB/repmgr#481: a command that had found something exited with 0.
#[test]
fn a_finding_is_no_success() {
    let env = nearly_full();
    assert_snapshot!(env.run(&["doctor"]), @"
    sqlite:[FOLDER]/ids.db: 1 sequence
    outage  exhaustion: orders has ids for 16 h more at its pace since it was created; then it ends at 100
            if the column that takes the ids can hold more, and nobody else gives those: `lseq alter --max N orders`
    1 outage; all 5 checks were made
    --- exit 1
    ");
    assert_snapshot!(env.run(&["doctor", "-q"]), @"
    outage  exhaustion: orders has ids for 16 h more at its pace since it was created; then it ends at 100
            if the column that takes the ids can hold more, and nobody else gives those: `lseq alter --max N orders`
    --- exit 1
    ");
    assert_snapshot!(env.run(&["doctor", "--json"]), @r#"
    {"level":"outage","id":"exhaustion","nodes":[],"sequences":["orders"],"problem":"orders has ids for 16 h more at its pace since it was created; then it ends at 100","how":"if the column that takes the ids can hold more, and nobody else gives those: `lseq alter --max N orders`","mend":[],"remove":[]}
    {"verdict":"outage","danger":0,"outage":1,"unseen":0,"advice":0,"accepted":[],"checks":5}
    --- exit 1
    "#);
    env.done(&["doctor", "-q", "--fail-on", "danger"]);
    // A reader that has gone changes nothing of it.
    assert_eq!(env.run_into(closed_pipe(), &["doctor"]), "--- exit 1\n");
}

/// Homebrew/homebrew-brew-vulns#79: "found something" and "could not look" had one exit code.
#[test]
fn no_answer_is_another_end_than_a_finding() {
    let env = nearly_full();
    env.write("lseq.prom", "lamport_seq_doctor_up 1\n");
    let absent = ["doctor", "--store", "cassandra://127.0.0.1:1/shop", "--timeout", "300ms"];
    env.refuses(4, "error: ", &[&absent[..], &["--metrics", "lseq.prom"]].concat());
    assert!(
        std::fs::read_to_string(env.path("lseq.prom"))
            .unwrap()
            .ends_with("\nlamport_seq_doctor_up 0\n")
    );
}

/// Cron has another environment than the person who tried the line out.
#[test]
fn without_a_store_there_is_no_verdict_and_no_new_file() {
    let env = TestEnv::bare();
    env.refuses(1, "lseq.db", &["doctor", "-q", "--metrics", "lseq.prom"]);
    env.refuses(1, "lseq.db", &["explain", "orders", "1"]);
    assert!(!env.path("data").exists());
    assert!(std::fs::read_to_string(env.path("lseq.prom")).unwrap().ends_with("_up 0\n"));
}

/// The store's own error matters more than that of the file beside it.
#[test]
fn a_missing_store_is_named_though_the_metrics_can_not_be_written() {
    let env = TestEnv::bare().with("LSEQ_STORE", "sqlite:none.db");
    let shown = env.run(&["doctor", "-q", "--metrics", "nowhere/lseq.prom"]);
    assert!(shown.contains("none.db") && shown.contains("nowhere/lseq.prom"), "{shown}");
}

#[test]
fn a_finding_that_is_known_is_named_and_does_not_count() {
    let env = nearly_full();
    assert_snapshot!(env.run(&["doctor", "--accept", "exhaustion"]), @"
    sqlite:[FOLDER]/ids.db: 1 sequence
    healthy: all 5 checks were made; accepted: exhaustion
    ");
    let verdict = env.done(&["doctor", "--accept", "exhaustion", "--json"]);
    assert!(verdict.starts_with("{\"verdict\":\"healthy\""), "{verdict}");
    assert!(verdict.contains("\"accepted\":[\"exhaustion\"]"), "{verdict}");
    env.write("lseq.toml", "store = 'sqlite:ids.db'\n[doctor]\naccept = ['exhaustion']\n");
    assert_snapshot!(env.run(&["doctor", "-q", "--config", "lseq.toml"]), @"");
}

#[test]
fn what_can_not_be_accepted_is_refused() {
    let env = nearly_full();
    let shown = env.run(&["doctor", "--accept", "exhausted"]);
    assert!(shown.starts_with("--- exit 2\nerror: there is no check `exhausted`"), "{shown}");
    assert!(shown.contains("hint: the checks are two-histories, "), "{shown}");
    env.write("lseq.toml", "store = 'sqlite:ids.db'\n\n[doctor]\nexcept = 'exhaustion'\n");
    let key = "line 4: [doctor] has no key `except`";
    env.refuses(2, key, &["doctor", "--config", "lseq.toml"]);
    env.refuses(2, "", &["doctor", "--fail-on", "never"]);
}

#[test]
fn metrics_are_replaced_whole() {
    let env = nearly_full();
    env.write("lseq.prom", &"lamport_seq_doctor_up 1\n".repeat(1000));
    env.refuses(1, "", &["doctor", "-q", "--metrics", "lseq.prom"]);
    let text = std::fs::read_to_string(env.path("lseq.prom")).unwrap();
    assert!(text.contains("{id=\"exhaustion\",level=\"outage\"} 1\n"), "{text}");
    assert!(text.ends_with("lamport_seq_used_ratio{sequence=\"orders\"} 0.6\n"), "{text}");
    let left: Vec<_> =
        std::fs::read_dir(env.path("")).unwrap().map(|f| f.unwrap().file_name()).collect();
    assert!(left.iter().all(|name| !name.to_string_lossy().contains("draft")), "{left:?}");
    let metrics = ["doctor", "--metrics", "no/such/folder.prom"];
    env.refuses(2, "can't write no/such/folder.prom", &metrics);
    assert!(!exists(&env.path("no")));
}

/// Once it took the place of a device, and of the store itself.
#[test]
fn metrics_replace_nothing_but_metrics() {
    let env = nearly_full();
    let store = std::fs::read(env.path("ids.db")).unwrap();
    let refuses = |file: &str| {
        env.refuses(2, "holds something else than metrics", &["doctor", "--metrics", file]);
    };
    refuses("ids.db");
    assert_eq!(std::fs::read(env.path("ids.db")).unwrap(), store);
    env.write("precious.csv", "1,2\n");
    refuses("precious.csv");
    std::fs::create_dir(env.path("folder")).unwrap();
    refuses("folder");
    #[cfg(unix)]
    {
        env.write("last.prom", "");
        std::os::unix::fs::symlink(env.path("last.prom"), env.path("link")).unwrap();
        env.refuses(1, "", &["doctor", "-q", "--metrics", "link"]);
        assert!(std::fs::symlink_metadata(env.path("link")).unwrap().is_symlink());
        assert!(std::fs::read_to_string(env.path("last.prom")).unwrap().contains("lamport_seq_"));
    }
}

/// The check for damage could not be made, and that was no finding.
#[test]
fn a_file_with_pages_of_something_else_is_damaged() {
    let env = nearly_full();
    let mut file = std::fs::read(env.path("ids.db")).unwrap();
    // All but the first page, which says what the tables are.
    file[4096..].fill(0x5a);
    std::fs::write(env.path("ids.db"), file).unwrap();
    let shown = env.run(&["doctor"]);
    assert!(shown.contains("outage  damaged-file: the file is damaged: "), "{shown}");
    assert!(shown.ends_with("--- exit 1\n"), "{shown}");
}

#[test]
fn a_verdict_that_can_not_be_printed_is_none() {
    let env = TestEnv::embedded();
    env.done(&["create", "orders"]);
    let healthy = env.run_into(full_disk().unwrap(), &["doctor"]);
    assert!(healthy.starts_with("--- exit 2\nerror: there is no finding that counts, and "));
    let sick = nearly_full().run_into(full_disk().unwrap(), &["doctor"]);
    assert!(sick.starts_with("--- exit 1\nerror: there are findings, and "), "{sick}");
}

/// What a person did to the file at a SQLite prompt.
#[test]
fn rows_and_creation_records_are_compared() {
    let env = TestEnv::embedded();
    for name in ["lost", "unborn", "fine"] {
        env.done(&["create", name]);
    }
    let file = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    file.execute_batch(
        "UPDATE sequences SET created_at = created_at - 3600000;
         DELETE FROM counters WHERE name = 'lost'; DELETE FROM sequences WHERE name = 'unborn';",
    )
    .unwrap();
    assert_snapshot!(env.run(&["doctor"]), @"
    sqlite:[FOLDER]/ids.db: 2 sequences
    outage  missing-row: lost was created, and the row is missing: no ids come
            stop all clients, find the largest id in your data (the smallest of a falling sequence), and go on beyond it: `lseq advance --above N --recreate lost` with the flags that `lseq create` had
    outage  unborn-row: unborn has a row and no creation record: clients refuse to open it
            find out what wrote it; then stop all clients and restore it from a backup, then move every sequence beyond each id ever given: `lseq advance --above N NAME`, for one that the backup lacks with `--recreate` and the flags that `lseq create` had
    2 outages; all 5 checks were made
    --- exit 1
    ");
    // What it says is done, word for word.
    env.done(&["advance", "--above", "500", "--recreate", "lost"]);
    let shown = env.run(&["doctor"]);
    assert!(!shown.contains("missing-row") && shown.contains("unborn-row"), "{shown}");
}

/// Rows were not missed for a minute after their creation, and a value before the start was taken for one.
#[test]
fn a_sequence_that_stops_a_moment_after_its_creation_is_found() {
    let env = TestEnv::embedded();
    for name in ["a", "b"] {
        env.done(&["create", name]);
    }
    let file = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    file.execute_batch(
        "DELETE FROM counters WHERE name = 'a'; UPDATE counters SET value = -5 WHERE name = 'b';",
    )
    .unwrap();
    drop(file);
    assert_snapshot!(env.run(&["doctor"]), @"
    sqlite:[FOLDER]/ids.db: 1 sequence
    outage  missing-row: a was created, and the row is missing: no ids come
            stop all clients, find the largest id in your data (the smallest of a falling sequence), and go on beyond it: `lseq advance --above N --recreate a` with the flags that `lseq create` had
    outage  corrupt-row: the row of b is no sequence's: its value is -5, but its IDs start at 1; no ids come
            stop its clients, find out what wrote the row, and mend its columns by a conditional update, `value` beyond each id ever given (docs/protocol.md has them)
    2 outages; all 5 checks were made
    --- exit 1
    ");
    for command in ["alloc", "status"] {
        env.refuses(1, "its row is missing", &[command, "a"]);
        env.refuses(1, "its row is corrupt: its value is -5", &[command, "b"]);
    }
    env.refuses(1, "corrupt  b: its value is -5", &["list"]);
}

#[test]
fn a_pasted_command_means_the_same_store() {
    let env = nearly_full();
    let hint = "`lseq --store sqlite:ids.db alter --max N orders`";
    env.refuses(1, hint, &["doctor", "--store", "sqlite:ids.db"]);
}
