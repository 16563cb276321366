//! A reader that goes away, as `head` does, and a full disk: what was asked for is done to its end all the same.

use std::process::Stdio;

use super::{FENCE, shop};
use crate::env::{TestEnv, closed_pipe, full_disk};

const EXECUTE: [&[&str]; 3] = [
    &["fence", "plan.toml", "--measure", "1ms", "--execute"],
    &["cutover", "plan.toml", "--measure", "1ms", "--execute"],
    &["rollback", "plan.toml", "--execute"],
];

/// Three tables, seeded.
fn seeded() -> TestEnv {
    let env = shop(
        "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE b (id INTEGER PRIMARY KEY AUTOINCREMENT);
         CREATE TABLE c (id INTEGER PRIMARY KEY AUTOINCREMENT);",
    );
    env.plan_and_seed("9");
    env
}

fn run(env: &TestEnv, step: &[&str], stdout: impl Into<Stdio>) -> String {
    env.run_into(stdout, &[&["migrate", "-q"], step].concat())
}

/// Whether nothing is left to do for a step.
fn is_done(env: &TestEnv, step: &[&str]) -> bool {
    let lines = env.done(&[&["migrate"], step].concat());
    lines.lines().count() == 3 && lines.lines().all(|line| line.starts_with("-- "))
}

#[test]
fn a_step_whose_reader_has_gone_is_done_to_its_end() {
    let env = seeded();
    for step in EXECUTE {
        assert_eq!(run(&env, step, closed_pipe()), "", "{step:?}");
        assert!(is_done(&env, step), "{step:?}");
    }
}

#[test]
fn a_step_on_a_full_disk_is_done_to_its_end_and_says_so() {
    let env = seeded();
    for step in EXECUTE {
        let Ok(full) = full_disk() else { return };
        let shown = run(&env, step, full);
        let expected = "--- exit 3\nerror: the operation succeeded, but ";
        assert!(shown.starts_with(expected), "{step:?}: {shown}");
        assert!(is_done(&env, step), "{step:?}");
    }
}

/// A cron job that pipes it into a filter must not take a violation for a success.
#[test]
fn what_is_wrong_is_told_though_nobody_reads_what_is_right() {
    let env = seeded();
    env.done(&FENCE);
    env.done(&["drop", "c", "--yes"]);
    let shown = run(&env, &["verify", "plan.toml"], closed_pipe());
    assert!(shown.starts_with("--- exit 1\nerror: c: it was dropped: "), "{shown}");
    let watch = ["watch", "plan.toml", "--measure", "1ms"];
    super::change(&env, "INSERT INTO c VALUES (9)");
    let shown = run(&env, &watch, closed_pipe());
    assert!(shown.starts_with("--- exit 1\nerror: c: 0 ids are left"), "{shown}");
}
