//! `lseq alloc`: output formats, exhaustion and output failures.

use std::io::{BufRead as _, BufReader};

use insta::assert_snapshot;

use crate::env::{TestEnv, full_disk, ids};

#[test]
fn prints_one_id_per_line() {
    let env = TestEnv::embedded();
    assert_snapshot!(env.run(&["alloc", "orders", "--create", "--count", "3"]), @"
    1
    2
    3
    ");
    assert_snapshot!(env.run(&["alloc", "orders"]), @"4");
    assert_snapshot!(env.run(&["alloc", "orders", "--count", "2", "--json"]), @r#"
    {"id":5,"id_str":"5"}
    {"id":6,"id_str":"6"}
    "#);
}

#[test]
fn a_range_is_one_line() {
    let env = TestEnv::with_sequence(&["evens", "--start", "2", "--increment", "2"]);
    assert_snapshot!(env.run(&["alloc", "evens", "--range", "--count", "10"]), @"2 20 2");
    assert_snapshot!(env.run(&["alloc", "evens", "--range", "--count", "10", "--json"]), @r#"{"sequence":"evens","first":22,"last":40,"increment":2,"count":10,"first_str":"22","last_str":"40"}"#);
    env.ok(&["create", "plain"]);
    assert_snapshot!(env.run(&["alloc", "plain", "--range", "--count", "1000000"]), @"1 1000000");
    assert_snapshot!(env.run(&["alloc", "plain", "--range"]), @"1000001 1000001");
}

#[test]
fn each_worker_gets_a_range_or_none_does() {
    let env = TestEnv::with_sequence(&["down", "--increment=-2", "--start=-1", "--min=-99"]);
    let arguments = ["alloc", "down", "--range", "--count=10", "--workers=3"];
    assert_eq!(env.ok(&arguments), "-1 -19 -2\n-21 -39 -2\n-41 -59 -2\n");
    env.fails(1, "30 requested", &arguments);
    assert_eq!(env.ok(&["alloc", "down"]), "-61\n");
}

#[test]
fn workers_need_a_range_and_a_possible_total() {
    let env = TestEnv::with_sequence(&["orders", "--max=100000000"]);
    env.fails(2, "--range", &["alloc", "orders", "--workers=2"]);
    env.fails(2, "--range", &["alloc", "orders", "--workers=2", "--block=9"]);
    let too_many = ["alloc", "orders", "--range", "--workers=4000000000", "--yes"];
    env.fails(2, "at most 1000000 workers", &too_many);
    let ranges = |count| ["alloc", "orders", "--range", "--workers=50", "--count", count];
    env.fails(2, "more IDs than", &ranges("1000000000000000000"));
    env.fails(1, "--yes", &ranges("1000000"));
    assert_eq!(env.ok(&["alloc", "orders"]), "1\n");
}

#[test]
fn other_ways_to_ask_for_a_block_name_the_right_one() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.fails(2, "`--range --count 1000`", &["alloc", "orders", "--block=1000"]);
    assert_snapshot!(env.run(&["alloc", "orders", "--block=1"]), @"1");
    assert_eq!(env.run(&["alloc", "orders", "--count=2", "--block=1000"]), "2\n3\n");
    env.fails(2, "--range --count N", &["alloc", "orders", "--range", "--block=9"]);
    env.fails(2, "--range --count N", &["alloc", "orders", "-n", "9"]);
    env.fails(2, "lseq alloc", &["reserve", "orders"]);
}

#[test]
fn issues_the_largest_bigint_then_is_exhausted() {
    let env = TestEnv::with_sequence(&["last", "--start", "9223372036854775804"]);
    assert_snapshot!(env.run(&["alloc", "last", "--count", "10"]), @"
    9223372036854775804
    9223372036854775805
    9223372036854775806
    9223372036854775807
    --- exit 1
    error: only 4 of 10 IDs were issued
    caused by: sequence `last` is exhausted: 0 IDs remain before its limit 9223372036854775807, 6 requested

    hint: the sequence ends at the bigint limit; create another with non-overlapping bounds: `lseq create --min MIN --max MAX NEW`
    ");
    assert_snapshot!(env.run(&["alloc", "last"]), @"
    --- exit 1
    error: sequence `last` is exhausted: 0 IDs remain before its limit 9223372036854775807, 1 requested

    hint: the sequence ends at the bigint limit; create another with non-overlapping bounds: `lseq create --min MIN --max MAX NEW`
    ");
}

#[test]
fn descending_sequence_ends_at_its_minimum() {
    let env =
        TestEnv::with_sequence(&["down", "--increment", "-1", "--start", "-1", "--min", "-3"]);
    assert_snapshot!(env.run(&["alloc", "down", "--count", "9"]), @"
    -1
    -2
    -3
    --- exit 1
    error: only 3 of 9 IDs were issued
    caused by: sequence `down` is exhausted: 0 IDs remain before its limit -3, 6 requested

    hint: `lseq alter --min N down` widens the bounds; first check that the ID column can hold the new range and that no other system issues IDs in it
    ");
    env.ok(&["create", "deep", "--increment", "-1"]);
    assert_eq!(env.ok(&["alloc", "deep", "--count", "3"]), "-1\n-2\n-3\n");
    env.ok(&["create", "floor", "--increment", "-1", "--start", "-9223372036854775806"]);
    assert_snapshot!(env.run(&["alloc", "floor", "--count", "9"]), @"
    -9223372036854775806
    -9223372036854775807
    -9223372036854775808
    --- exit 1
    error: only 3 of 9 IDs were issued
    caused by: sequence `floor` is exhausted: 0 IDs remain before its limit -9223372036854775808, 6 requested

    hint: the sequence ends at the bigint limit; create another with non-overlapping bounds: `lseq create --min MIN --max MAX NEW`
    ");
}

#[test]
fn last_block_is_truncated() {
    let env = TestEnv::with_sequence(&["few", "--max", "3"]);
    assert_snapshot!(env.run(&["alloc", "few", "--count", "9", "--block", "2"]), @"
    1
    2
    3
    --- exit 1
    error: only 3 of 9 IDs were issued
    caused by: sequence `few` is exhausted: 0 IDs remain before its limit 3, 2 requested

    hint: `lseq alter --max N few` widens the bounds; first check that the ID column can hold the new range and that no other system issues IDs in it
    ");
}

#[test]
fn a_range_is_all_or_nothing() {
    let env = TestEnv::with_sequence(&["few", "--max", "3"]);
    assert_snapshot!(env.run(&["alloc", "few", "--range", "--count", "4"]), @"
    --- exit 1
    error: sequence `few` is exhausted: 3 IDs remain before its limit 3, 4 requested

    hint: `lseq alter --max N few` widens the bounds; first check that the ID column can hold the new range and that no other system issues IDs in it
    ");
    assert_snapshot!(env.run(&["alloc", "few", "--range", "--count", "3"]), @"1 3");
    assert_snapshot!(env.run(&["alloc", "few", "--range", "--json"]), @r#"
    --- exit 1
    {"error":"sequence `few` is exhausted: 0 IDs remain before its limit 3, 1 requested","causes":[],"hint":"`lseq alter --max N few` widens the bounds; first check that the ID column can hold the new range and that no other system issues IDs in it","exit":1}
    "#);
}

#[test]
fn reserves_exactly_what_it_prints() {
    let env = TestEnv::with_sequence(&["orders"]);
    for (count, block) in [("10", "1"), ("10", "3"), ("10", "10"), ("10", "1000")] {
        env.ok(&["alloc", "orders", "--count", count, "--block", block]);
    }
    assert_eq!(env.ok(&["alloc", "orders"]), "41\n");
}

#[test]
fn large_allocations_need_confirmation() {
    let env = TestEnv::with_sequence(&["small", "--max", "5000000"]);
    let blocks = env.run(&["alloc", "small", "--count", "1000001", "--block", "10"]);
    assert_snapshot!(blocks, @"
    --- exit 1
    error: sequence `small` has 5000000 IDs left, and this would consume 1000001 of them at once

    hint: this cannot be undone; pass `--yes` to confirm
    ");
    assert_eq!(env.run(&["alloc", "small", "--count", "1000001", "--range"]), blocks);
    assert_eq!(
        env.ok(&["alloc", "small", "--count", "1000001", "--range", "--yes"]),
        "1 1000001\n"
    );
    env.ok(&["alloc", "small", "--count", "3999000", "--range", "--yes"]);
    let rest = env.output(&["alloc", "small", "--count", "9000000", "--yes"]);
    assert_eq!(rest.status.code(), Some(1));
    assert!(ids(&rest.stdout).into_iter().eq(4_999_002..=5_000_000));
}

#[test]
fn create_flag_keeps_an_existing_definition() {
    let env = TestEnv::with_sequence(&["orders", "--start", "5001"]);
    assert_eq!(env.ok(&["alloc", "orders", "--create"]), "5001\n");
}

#[test]
fn missing_sequence_hint_is_shell_quoted() {
    let env = TestEnv::with_sequence(&["other"]);
    assert_snapshot!(env.run(&["alloc", "o'brien"]), @r#"
    --- exit 1
    error: sequence `o'brien` does not exist in sqlite:[FOLDER]/ids.db

    hint: check the name and the store with `lseq list`. If the sequence is new, `lseq create 'o'\''brien'` creates it, starting at 1; add `--start` to skip IDs that your data already has, or `--per-key` if it needs keys
    "#);
    assert_snapshot!(env.run(&["alloc", "--", "-x"]), @r#"
    --- exit 1
    error: sequence `-x` does not exist in sqlite:[FOLDER]/ids.db

    hint: check the name and the store with `lseq list`. If the sequence is new, `lseq create -- -x` creates it, starting at 1; add `--start` to skip IDs that your data already has, or `--per-key` if it needs keys
    "#);
}

#[test]
fn closed_pipe_exits_quietly() {
    let env = TestEnv::with_sequence(&["orders"]);
    let mut child = env.spawn(&["alloc", "orders", "--count", "5000000", "--block", "100000"]);
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let read: Vec<String> = lines.by_ref().take(3).map(Result::unwrap).collect();
    assert_eq!(read, ["1", "2", "3"]);
    drop(lines);
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    // At most the pipe's contents and one block were burned.
    let next: i64 = env.ok(&["alloc", "orders"]).trim().parse().unwrap();
    assert!(next <= 200_001, "{next}");
}

#[test]
#[cfg(target_os = "linux")]
fn full_disk_reports_burned_ids() {
    let env = TestEnv::with_sequence(&["orders"]);
    let full = full_disk().unwrap();
    assert_snapshot!(env.run_into(full, &["alloc", "orders", "--count", "5"]), @"
    --- exit 3
    error: the reserved IDs could not be printed and are burned
    caused by: standard output cannot be written
    caused by: No space left on device (os error 28)

    hint: free up disk space and retry to get new IDs
    ");
}

#[test]
#[cfg(target_os = "linux")]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn large_allocations_use_little_memory() {
    let status = |pid: u32| std::fs::read_to_string(format!("/proc/{pid}/status"));
    let env = TestEnv::embedded();
    let arguments = ["alloc", "orders", "--create", "--count", "10000000"];
    let mut child = env.command(&arguments).stdout(std::process::Stdio::null()).spawn().unwrap();
    let mut peak: u64 = 0;
    while child.try_wait().unwrap().is_none() {
        let text = status(child.id()).unwrap_or_default();
        let line = text.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kib = line.and_then(|line| line.trim().trim_end_matches(" kB").parse().ok());
        peak = peak.max(kib.unwrap_or(0));
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    assert!(child.wait().unwrap().success());
    assert!((1..40 * 1024).contains(&peak), "{peak} KiB");
}
