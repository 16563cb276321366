//! The forecast of exhaustion counts only the IDs that clients keep reserving.

use test_support::assert_contains;

use super::fixes::{findings, with_id};
use super::rollbacks::{assert_healthy, execute};
use crate::env::TestEnv;
use crate::live::{Live, plain};

const RANGE: &[&str] = &["alloc", "orders", "--range", "--count=30000"];

#[test]
fn jumps_and_a_single_range_are_not_daily_use() {
    let jumps: [&[&str]; 3] = [
        &["advance", "orders", "--above=60000"],
        &["recover", "orders", "--above=60000", "--margin=50000", "--execute", "--yes"],
        RANGE,
    ];
    for jump in jumps {
        let env = TestEnv::embedded();
        env.ok(&["create", "orders", "--max=1000000"]);
        env.ok(&["alloc", "orders"]);
        env.ok(jump);
        env.ok(&["alloc", "orders"]);
        assert_healthy(&env);

        env.ok(RANGE);
        env.ok(RANGE);
        env.fails(1, "outage  exhaustion", &["doctor"]);
    }
}

#[test]
fn overlapping_records_on_several_days_and_pages_count_once() {
    for (sign, bound) in [(1, "--max=100000"), (-1, "--min=-100000")] {
        let env = TestEnv::embedded();
        env.ok(&["create", "orders", &format!("--increment={sign}"), bound]);
        env.ok(&["advance", "orders", &format!("--above={}", sign * 50_000)]);
        // Clients have used 2,500 IDs on each of the last two days.
        execute(
            &env,
            &format!(
                "WITH RECURSIVE ids (id, age) AS
                     (SELECT 1, 2 UNION ALL SELECT id + 1, 2 - id / 2500 FROM ids WHERE id < 5000)
                 INSERT INTO reservations SELECT name, day - age, {sign} * (id + 2), attempt,
                     'among', {sign} * id, 0, before_attempt, 0, client, at - age * 86400000
                 FROM ids, reservations"
            ),
        );
        env.fails(1, "in 20 days at its average rate", &["doctor"]);
    }
}

#[test]
fn the_age_of_a_sequence_does_not_hide_its_recent_use() {
    let env = TestEnv::embedded();
    env.ok(&["create", "orders", "--max=100000"]);
    for _ in 0..3 {
        env.ok(&["alloc", "orders", "--range", "--count=24000"]);
    }
    execute(&env, "UPDATE sequences SET created_at = created_at - 1461 * 86400000");

    env.fails(1, "outage  exhaustion", &["doctor"]);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_forecasts_exhaustion_even_without_records() {
    let live = Live::ready();
    let forecasts = || with_id(&findings(&live.env), "exhaustion");
    live.env.ok(&["create", "orders", "--max=1000000"]);
    live.env.ok(RANGE);
    assert!(forecasts().is_empty());

    let keyspace = format!("\"{}\"", live.keyspace());
    let created = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() - 3_600_000;
    plain(&[
        format!("TRUNCATE {keyspace}.reservations"),
        format!("UPDATE {keyspace}.sequences SET created_at = {created} WHERE name = 'orders'"),
    ])
    .unwrap();
    assert_contains!(forecasts()[0].to_string(), "outage", "no reservation records");
}
