//! Logging, escaping of invisible characters, and output failures.

use insta::assert_snapshot;

use crate::env::{TestEnv, closed_pipe, full_disk};

#[test]
fn log_level_follows_flags_and_rust_log() {
    let env = TestEnv::with_sequence(&["orders"]);
    for arguments in [&["alloc", "orders"][..], &["alloc", "orders", "-q"]] {
        let output = env.output(arguments);
        assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{arguments:?}");
    }
    let output = env.output(&["alloc", "orders", "-vvv"]);
    assert_eq!(output.stdout, b"3\n");
    // RUST_LOG overrides -v and -q.
    let env = env.with("RUST_LOG", "off");
    let output = env.output(&["alloc", "orders", "-vvv"]);
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

#[test]
fn json_flag_applies_to_logs() {
    let absent = ["--store", "cassandra://127.0.0.1:1/shop"];
    let output = TestEnv::bare().output(&[&["list", "--json", "-vvv"][..], &absent].concat());
    let lines = String::from_utf8(output.stderr).unwrap();
    assert!(lines.lines().count() > 1, "expected log lines: {lines}");
    for line in lines.lines() {
        let object: serde_json::Value = serde_json::from_str(line).unwrap();
        let is_log = object["level"].is_string() && object["message"].is_string();
        assert!(is_log || object["error"].is_string(), "{line}");
    }
}

/// A name with invisible characters would look identical to `orders`.
#[test]
fn invisible_characters_are_escaped_except_in_json() {
    let env = TestEnv::embedded();
    for name in ["one", "other", "naïve o'brien", "two  blanks"] {
        env.ok(&["create", name]);
    }
    env.rename("one", "or\u{200b}ders");
    env.rename("other", "a\u{202e}b");
    assert_snapshot!(env.run(&["list"]), @r"
    VALUE            REMAINING      USED      FULL  STATE    NAME
        0  9223372036854775807       0 %       0 %  -        a\u{202e}b
        0  9223372036854775807       0 %       0 %  -        naïve o'brien
        0  9223372036854775807       0 %       0 %  -        or\u{200b}ders
        0  9223372036854775807       0 %       0 %  -        two  blanks
    ");
    assert_snapshot!(env.run(&["create", "a\u{202e}b"]), @r"
    --- exit 1
    error: sequence `a\u{202e}b` already exists in sqlite:[FOLDER]/ids.db

    hint: `lseq status $'a\u202eb'` shows its definition; pass `--if-not-exists` to accept an identical sequence
    ");
    let shown = env.run(&["status", "or\u{200b}ders"]);
    assert!(shown.contains("sequence     or\\u{200b}ders\n"), "{shown}");
    let shown = env.run(&["status", "two  blanks there"]);
    assert!(shown.contains("error: sequence `two  blanks there` does not exist"), "{shown}");
    let shown = env.run(&["al\u{202e}loc"]);
    assert!(shown.contains(r"error: unrecognized subcommand 'al\u{202e}loc'"), "{shown}");
    let shown = env.run(&["status", "or\u{200b}ders", "--json"]);
    assert!(shown.contains("\"sequence\":\"or\u{200b}ders\""), "{shown}");
}

#[test]
#[cfg(target_os = "linux")]
fn output_errors_report_whether_anything_changed() {
    let env = TestEnv::with_sequence(&["orders"]);
    for (arguments, exit, message) in [
        (&["advance", "orders", "--above", "9", "--dry-run"][..], 1, "standard output cannot be"),
        (&["advance", "orders", "--above", "9"], 3, "the operation succeeded, but standard"),
        (&["init", "--dry-run", "--store", "sqlite:new.db"], 1, "standard output cannot be"),
        (&["init", "--store", "sqlite:new.db"], 3, "the operation succeeded, but standard"),
    ] {
        let full = full_disk().unwrap();
        let shown = env.run_into(full, arguments);
        let expected = format!("--- exit {exit}\nerror: {message}");
        assert!(shown.starts_with(&expected), "{arguments:?}: {shown}");
    }
}

/// A cron job that pipes the status into a filter must still see the failure.
#[test]
fn fail_above_survives_a_closed_pipe() {
    let env = TestEnv::with_sequence(&["orders", "--max", "10"]);
    env.ok(&["alloc", "orders", "--count", "6"]);
    let fail_above =
        |share| env.run_into(closed_pipe(), &["status", "orders", "--fail-above", share]);
    assert!(fail_above("50").starts_with("--- exit 1\nerror: "));
    assert_eq!(fail_above("70"), "");
}

#[test]
#[cfg(target_os = "linux")]
fn help_fails_on_a_full_disk() {
    let env = TestEnv::embedded();
    for arguments in [&["--help"][..], &["--version"], &["man"]] {
        let full = full_disk().unwrap();
        let shown = env.run_into(full, arguments);
        let expected = "--- exit 1\nerror: standard output cannot be written\n";
        assert!(shown.starts_with(expected), "{arguments:?}: {shown}");
    }
}
