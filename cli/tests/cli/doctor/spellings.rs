//! `lseq doctor --key-spellings`

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::fixes::{texts, with_id};
use crate::env::{LSEQ, TestEnv};

const UUID: &str = "7c9e6679-7425-40de-944b-e07fc1f90ae7";

/// Returns the exit code and the lines of the report.
fn examine(env: &TestEnv) -> (Option<i32>, Vec<Value>) {
    let output = env.output(&["doctor", "--key-spellings", "--json"]);
    let text = String::from_utf8(output.stdout).unwrap();
    (output.status.code(), text.lines().map(|line| serde_json::from_str(line).unwrap()).collect())
}

fn advance(env: &TestEnv, name: &str, key: &str, value: &str) {
    env.ok(&["advance", name, "--key", key, "--above", value, "--yes"]);
}

#[test]
fn the_fix_continues_each_key_past_its_other_spellings() {
    let env = TestEnv::embedded();
    env.ok(&["create", "t", "--per-key"]);
    env.ok(&["create", "down", "--per-key", "--increment", "-1"]);
    for (key, value) in [
        (UUID, "41"),
        (&UUID.replace('-', ""), "9000000000000000000"),
        ("o'b:2027-03-01T10:00:00", "1"),
        ("o'b:2027-03-01T11:00:00", "2"),
        ("2027-03-02 00:00:00 -0800 PST", "7"),
        ("-07", "5"),
        ("-7", "4"),
        ("008", "3"),
    ] {
        advance(&env, "t", key, value);
    }
    advance(&env, "down", "07", "-9");
    advance(&env, "down", "7", "-2");
    assert!(!env.ok(&["doctor"]).contains("spelling"));

    let (exit, findings) = examine(&env);
    let commands = texts(&with_id(&findings, "key-spellings")[0]["mend"]);
    assert_eq!((exit, commands.len()), (Some(1), 5), "{commands:?}");
    for command in commands {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &command]);
        let path = Path::new(LSEQ).parent().unwrap();
        let output = env.isolate(shell).env("PATH", path).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
    }

    let (exit, findings) = examine(&env);
    assert_eq!((exit, with_id(&findings, "key-spellings").len()), (Some(0), 0));
    assert_eq!(with_id(&findings, "old-spellings")[0]["level"], "advice");
    for (name, next) in [
        (&*format!("t:{UUID}"), "9000000000000000001"),
        ("t:o'b:2027-03-01", "3"),
        ("t:2027-03-02", "8"),
        ("t:-7", "6"),
        ("down:7", "-10"),
    ] {
        assert_eq!(env.ok(&["alloc", name]).trim(), next, "{name}");
    }
}
