//! A plan for an old store: many hosts, dropped sequences and earlier recoveries.

use test_support::assert_contains;

use super::{rolled_back, sql};
use crate::env::TestEnv;

#[test]
fn plan_names_a_few_hosts_and_says_that_there_may_be_others() {
    let env = TestEnv::with_sequence(&["orders"]);
    for _ in 0..8 {
        env.ok(&["alloc", "orders"]);
    }
    sql(&env, "UPDATE reservations SET client = 'job-' || abs(random())");

    let plan = env.run(&["recover", "--incomplete"]);
    assert_eq!(plan.matches("note: host job-").count(), 5, "{plan}");
    assert_contains!(plan, "not shown: 3 more hosts", "other hosts may have reserved IDs too");
}

#[test]
fn plan_shows_a_few_intact_drops_and_every_damaged_one() {
    let env = TestEnv::with_sequence(&["orders"]);
    for name in ["a", "b", "c", "d", "e", "f"] {
        env.ok(&["alloc", name, "--create", "--count=5"]);
        env.ok(&["drop", name, "--yes"]);
    }
    assert_contains!(env.run(&["recover"]), "not shown: 3 more dropped sequences");
    assert_eq!(env.ok(&["recover", "--complete", "--json"]).lines().count(), 7);

    sql(&env, "UPDATE counters SET value = 1 WHERE name = 'f'");
    let plan = env.run(&["recover"]);
    assert_contains!(plan, "not shown: 2 more dropped sequences", "f: would advance");
    assert_contains!(plan, "conflict    5 from the reservation records");
}

#[test]
fn records_of_a_dropped_sequence_are_searched_only_if_they_may_matter() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "old", "--create", "--count=5"]);
    env.ok(&["drop", "old", "--yes"]);
    let has_records = |options: &[&str]| {
        env.run(&[&["recover", "--json"], options].concat()).contains("reservation records")
    };

    assert!(!has_records(&[]));
    for options in [&["old"][..], &["old", "--revive"], &["--incomplete"]] {
        assert!(has_records(options), "{options:?}");
    }
}

#[test]
fn finished_recovery_is_mentioned_before_another_is_offered() {
    const LAST: &str = "the last recovery that the store records finished";

    let env = rolled_back();
    assert!(!env.run(&["recover", "--incomplete", "--execute"]).contains(LAST));
    let plan = env.run(&["recover"]);
    assert!(plan.find(LAST).unwrap() < plan.find("otherwise pass --incomplete").unwrap(), "{plan}");
    assert_contains!(env.run(&["recover", "--incomplete"]), LAST, "adds the margin again");

    sql(&env, "UPDATE counters SET value = 10");
    assert!(!env.run(&["recover"]).contains(LAST));
}
