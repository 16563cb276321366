//! A recovery says what it could not examine, and which sequences it moves unasked.

use std::io::Write;
use std::process::{Command, Stdio};

use test_support::assert_contains;

use super::hosts::restored;
use super::rolled_back;
use crate::env::{LSEQ, TestEnv, finish};

#[test]
fn recovery_that_cannot_rule_out_a_restore_needs_an_answer() {
    for command in
        [&["recover"][..], &["recover", "--execute"], &["recover", "orders", "--execute"]]
    {
        let env = restored(&[("lost", "alloc orders")]);
        env.fails(1, "a restore can erase all evidence of itself", command);
        env.ok(&["recover", "--complete"]);
    }

    let env = TestEnv::with_sequence(&["orders"]);
    let env = env.with("LSEQ_WATERMARK_STORE", "sqlite:independent.db");
    env.ok(&["init", "--protection=independent"]);
    assert_eq!(env.json(&["recover", "--execute"])["action"], "keep");
}

#[test]
fn script_is_told_which_other_sequences_move() {
    let env = rolled_back();
    let report = env.run(&["recover", "orders", "--execute", "--quiet"]);
    assert_contains!(report, "cannot be undone: `invoices` (margin 1000000000)");
    assert_eq!(env.ok(&["alloc", "invoices"]), "1000000051\n");
}

/// Runs `lseq` with `arguments` at a terminal, types `line`, and returns the exit code.
fn answer(env: &TestEnv, arguments: &str, line: &str) -> Option<i32> {
    let mut script = env.isolate(Command::new("script"));
    script.args(["-qec", &format!(r#""$PROGRAM" {arguments}"#), "/dev/null"]);
    script.env("PROGRAM", LSEQ).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = script.spawn().unwrap();
    writeln!(child.stdin.as_mut().unwrap(), "{line}").unwrap();
    finish(child).status.code()
}

#[test]
#[ignore = "tools: needs `script` from util-linux"]
fn tools_other_sequences_move_only_with_consent_at_a_terminal() {
    let env = rolled_back();
    let before = env.ok(&["recover", "--json"]);
    let recover = "recover orders --execute --yes";

    for refusal in ["", "n"] {
        assert_eq!(answer(&env, recover, refusal), Some(1));
        assert_eq!(env.ok(&["recover", "--json"]), before);
    }
    assert_eq!(answer(&env, recover, "y"), Some(0));
    assert_eq!(env.ok(&["alloc", "invoices"]), "1000000051\n");
}

#[test]
#[ignore = "tools: needs `script` from util-linux"]
fn tools_margin_first_passes_32_bits_only_with_consent_at_a_terminal() {
    let env = TestEnv::with_sequence(&["orders", "--start=1500000001"]);
    let recover = "recover --incomplete --execute";

    assert_eq!(answer(&env, recover, "n"), Some(1));
    assert_eq!(env.ok(&["alloc", "orders"]), "1500000001\n");
    assert_eq!(answer(&env, recover, "y"), Some(0));
    assert_eq!(answer(&env, recover, "n"), Some(0), "the limit is behind the sequence");
    assert_eq!(env.ok(&["alloc", "orders"]), "3500000002\n");
}

#[test]
fn a_recovery_asks_for_a_new_backup() {
    let report = rolled_back().run(&["recover", "--incomplete", "--execute"]);
    assert_contains!(report, "write a new backup now");
}
