//! Runs the examples that need no server and checks their output.

use test_support::run_example;

#[test]
fn quick_start_prints_ten_ids() {
    let printed = run_example("quick_start", &[]);
    let mut expected: Vec<_> = (1..=10).map(|id| format!("order {id}")).collect();
    expected.push(format!("90 buffered, {} left", i64::MAX.unsigned_abs() - 10));
    assert_eq!(printed.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn several_sequences_advance_independently() {
    let printed = run_example("several_sequences", &[]);
    for line in ["customers: [6001, 6002]", "tickets: [1, 11]", "refunds: [-1, -2]"] {
        assert!(printed.lines().any(|printed| printed == line), "{line} in {printed}");
    }
}

#[test]
fn daily_numbers_prints_what_the_guide_shows() {
    let block = format!("```text\n{}```", run_example("daily_numbers", &[]));
    assert!(include_str!("../../docs/guides/per-key.md").contains(&block), "{block}");
}

#[test]
fn custom_store_counts_its_writes() {
    assert_eq!(run_example("custom_store", &[]), "1000 IDs, 10 conditional writes\n");
}

#[test]
fn fenced_rejects_stale_tokens() {
    let expected = "\
33 deposits 10: 110
33 again: 120
32 is rejected: the fence is at 33
34, the next holder: 130
33 is now rejected: true
";
    assert_eq!(run_example("fenced", &[]), expected);
}

#[test]
fn quorum_register_reads_are_monotonic_only_with_write_back() {
    let expected = "\
read twice: 8, then 7
with write-back: monotonic
with an interrupted write-back: monotonic
concurrent writers: all stores converge
";
    assert_eq!(run_example("quorum_register", &[]), expected);
}
