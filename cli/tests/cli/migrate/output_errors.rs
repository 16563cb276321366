//! Migration steps run to completion even if standard output is a closed pipe or a full disk.

use std::process::Stdio;

use super::{FENCE, shop};
use crate::env::{TestEnv, closed_pipe};

const EXECUTE: [&[&str]; 3] = [
    &["fence", "plan.toml", "--measure", "1ms", "--execute"],
    &["cutover", "plan.toml", "--measure", "1ms", "--execute"],
    &["rollback", "plan.toml", "--execute"],
];

/// Returns a seeded source with three tables.
fn seeded() -> TestEnv {
    let env = shop(
        "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE b (id INTEGER \
         PRIMARY KEY AUTOINCREMENT);
         CREATE TABLE c (id INTEGER PRIMARY KEY AUTOINCREMENT);",
    );
    env.plan_and_seed("9");
    env
}

fn run(env: &TestEnv, step: &[&str], stdout: impl Into<Stdio>) -> String {
    env.run_into(stdout, &[&["migrate", "-q"], step].concat())
}

/// Returns whether rerunning a step finds nothing to do.
fn is_done(env: &TestEnv, step: &[&str]) -> bool {
    let lines = env.ok(&[&["migrate"], step].concat());
    lines.ends_with(" succeeded for 3 sequences\n")
        && lines.lines().all(|line| line.starts_with("-- "))
}

#[test]
fn a_step_completes_on_a_closed_pipe() {
    let env = seeded();
    for step in EXECUTE {
        assert_eq!(run(&env, step, closed_pipe()), "", "{step:?}");
        assert!(is_done(&env, step), "{step:?}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_step_completes_on_a_full_disk_and_reports_the_write_error() {
    let env = seeded();
    for step in EXECUTE {
        let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
        let output = run(&env, step, full);
        let expected = "--- exit 3\nerror: the operation succeeded, but ";
        assert!(output.starts_with(expected), "{step:?}: {output}");
        assert!(is_done(&env, step), "{step:?}");
    }
}

/// A cron job that pipes the output into a filter must not mistake a violation for success.
#[test]
fn problems_are_reported_despite_a_closed_pipe() {
    let env = seeded();
    env.ok(&FENCE);
    env.ok(&["drop", "c", "--yes"]);
    let output = run(&env, &["verify", "plan.toml"], closed_pipe());
    assert!(output.starts_with("--- exit 1\nerror: c: it was dropped: "), "{output}");
    let watch = ["watch", "plan.toml", "--measure", "1ms"];
    super::change(&env, "INSERT INTO c VALUES (9)");
    let output = run(&env, &watch, closed_pipe());
    assert!(output.starts_with("--- exit 1\nerror: c: 0 IDs left"), "{output}");
}
