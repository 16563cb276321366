//! End-to-end tests of per-key sequences.

mod commands;
mod hints;
mod import;
mod live;
mod recover;

use crate::env::{TestEnv, words};

/// Returns a store whose sequence `tickets` has key `acme` at 5 and key `globex` at 2.
fn tickets() -> TestEnv {
    let env = TestEnv::with_sequence(&["tickets", "--per-key", "--type=int"]);
    ok(&env, "alloc tickets --key acme --count 5");
    ok(&env, "alloc tickets:globex --count 2");
    env
}

const KEYS: &str = "lseq_key,value\nacme,5\nglobex,2\n";

fn ok(env: &TestEnv, command: &str) -> String {
    env.ok(&words(command))
}

#[track_caller]
fn fails(env: &TestEnv, exit: i32, message: &str, command: &str) {
    env.fails(exit, message, &words(command));
}

/// Asserts that a command succeeds and prints `expected` on either stream.
#[track_caller]
fn prints(env: &TestEnv, expected: &str, command: &str) {
    let output = env.run(&words(command));
    let is_success = !output.contains("--- exit") || output.contains("--- exit 0");
    assert!(is_success && output.contains(expected), "{command}: {output}");
}

#[test]
fn examples_print_what_the_guide_shows() {
    crate::recover::docs::run_examples(include_str!("../../../../docs/guides/per-key.md"), 1);
    crate::recover::docs::run_examples(include_str!("../../../../docs/guides/import.md"), 1);
}
