//! `lseq lease status`, `list` and `break`.

use insta::assert_snapshot;
use rustix::process::Signal;
use serde_json::Value;

use super::{Host, LONG_TTL, ready};
use crate::env::TestEnv;

/// Runs `lseq` and replaces host names, PIDs, tokens and times with placeholders.
fn shown(env: &TestEnv, arguments: &[&str]) -> String {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
    let text = env.run(arguments).replace(&format!("{}, ", host.trim()), "[HOST], ");
    let mut shown = String::new();
    for piece in text.split_inclusive(|c: char| !c.is_ascii_digit()) {
        let number = piece.trim_end_matches(|c: char| !c.is_ascii_digit());
        let rest = &piece[number.len()..];
        shown += if number.len() > 2 { "[N]" } else { number };
        shown += rest;
    }
    let lines = shown.lines().map(|line| match line.strip_suffix(" s ago") {
        Some(before) => format!("{} [N] s ago\n", before.trim_end_matches(|c| c != ' ').trim_end()),
        None => format!("{line}\n"),
    });
    let mut shown: String = lines.collect();
    // Column padding depends on the replaced values.
    while shown.contains("   ") {
        shown = shown.replace("   ", "  ");
    }
    shown
}

#[test]
fn shows_held_and_released_leases() {
    let env = ready();
    assert_snapshot!(shown(&env, &["lease", "status", "job"]), @"
    lease  job
    state  free
    ");
    assert_snapshot!(shown(&env, &["lease", "status", "job", "--json"]), @r#"{"lease":"job","state":"free","holder":null,"fencing_token":null,"ttl_ms":null,"renewed_ms":null}"#);
    assert_snapshot!(shown(&env, &["lease", "list"]), @"");
    let holder = Host::started(&env, "a", &LONG_TTL, "echo $$ > $0; sleep 600");
    assert_snapshot!(shown(&env, &["lease", "status", "job"]), @"
    lease  job
    state  held
    holder  [HOST], process [N]
    fencing token  [N]
    ttl  [N]s
    last renewal [N] s ago
    ");
    assert_snapshot!(shown(&env, &["lease", "status", "job", "--json"]), @r#"{"lease":"job","state":"held","holder":"[HOST], process [N]","fencing_token":[N],"ttl_ms":[N],"renewed_ms":[N]}"#);
    env.ok(&["lease", "run", "other/1", "--", "true"]);
    assert_snapshot!(shown(&env, &["lease", "list"]), @"
    STATE  TOKEN  HOLDER  NAME
    held  [N]  [HOST], process [N]  job
    free  [N]  -  other/1
    ");
    assert_snapshot!(shown(&env, &["lease", "list", "--prefix", "other/"]), @"
    STATE  TOKEN  HOLDER  NAME
    free  [N]  -  other/1
    ");
    holder.stop(Signal::TERM);
    assert_snapshot!(shown(&env, &["lease", "status", "job"]), @"
    lease  job
    state  free
    last holder  [HOST], process [N]
    fencing token  [N]
    released [N] s ago
    ");
    let listed = env.ok(&["lease", "list", "--json"]);
    let names: Vec<Value> = listed
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap()["lease"].clone())
        .collect();
    assert_eq!(names, ["job", "other/1"]);
}

#[test]
fn break_requires_a_holder_and_confirmation() {
    let env = ready();
    assert_snapshot!(shown(&env, &["lease", "break", "job"]), @"
    --- exit 0
    note: the lease is not held; nothing was changed
    ");
    assert_snapshot!(shown(&env, &["lease", "break", "job", "--yes"]), @"
    --- exit 0
    note: the lease is no longer held; nothing was changed
    ");
    let holder = Host::started(&env, "a", &LONG_TTL, "echo $$ > $0; sleep 600");
    assert_snapshot!(shown(&env, &["lease", "break", "job"]), @"
    --- exit 1
    error: breaking lease `job` lets a new holder start while [HOST], process [N] may still be running

    hint: to confirm, run `lseq lease break --yes job`
    ");
    assert_snapshot!(shown(&env, &["lease", "break", "job", "--yes"]), @"freed job, which [HOST], process [N] held");
    // The next client does not wait for the old holder to notice.
    assert_eq!(env.run(&["lease", "run", "job", "--no-wait", "--", "true"]), "");
    holder.stop(Signal::TERM);
}

#[test]
fn leases_and_sequences_have_separate_namespaces() {
    let env = ready();
    assert_eq!(env.ok(&["alloc", "job", "--create"]), "1\n");
    env.ok(&["lease", "run", "job", "--", "true"]);
    assert_eq!(env.ok(&["alloc", "job"]), "2\n");
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 1);
    assert_eq!(env.ok(&["lease", "list", "--json"]).lines().count(), 1);
}
