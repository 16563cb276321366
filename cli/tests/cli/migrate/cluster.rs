//! Onto a real Cassandra, where a sequence comes into being in two steps.

use super::{CUTOVER, FENCE, SEED, VERIFY, change};
use crate::env::{TestEnv, assert_distinct, finish, ids, wait_until};
use crate::live::{Live, plain};

/// A source with so many tables, and a plan that brings them onto the cluster.
fn planned(live: &Live, tables: usize) -> TestEnv {
    let env = live.another_world().with("LSEQ_SOURCE", "sqlite:shop.db");
    let tables = (0..tables).map(|table| {
        format!(
            "CREATE TABLE t{table} (id INTEGER PRIMARY KEY AUTOINCREMENT);
             INSERT INTO t{table} VALUES ({table});"
        )
    });
    change(&env, &tables.collect::<String>());
    env.done(&["migrate", "discover", "--head-room", "1000", "-o", "plan.toml"]);
    env
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_a_plan_is_carried_out_by_two_operators_at_once() {
    let live = Live::ready();
    let env = planned(&live, 40);
    let seed = [&SEED[..], &["--timeout", "60s"]].concat();
    let operators = [env.spawn(&seed), env.spawn(&seed)];
    for operator in operators {
        let output = finish(operator);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    for step in [&FENCE[..], &VERIFY, &CUTOVER] {
        env.done(step);
    }
    let crowd: Vec<_> = (0..4).map(|_| env.spawn(&["alloc", "t7", "--count", "500"])).collect();
    let given: Vec<i64> =
        crowd.into_iter().flat_map(|process| ids(&finish(process).stdout)).collect();
    assert_eq!((given.len(), given.iter().min()), (2000, Some(&1008)));

    let table = format!("\"{}\".orders", live.keyspace());
    let largest = given.iter().max().unwrap();
    let rows = [7, *largest].map(|id| format!("INSERT INTO {table} (id, place) VALUES ({id}, 1)"));
    let create = format!("CREATE TABLE {table} (id bigint, place int, PRIMARY KEY ((place, id)))");
    plain(&[&[create], &rows[..]].concat()).unwrap();
    let target = format!("t7={}.orders.id", live.keyspace());
    let verify = [&VERIFY[..], &["--target", &target]].concat();
    let shown = env.done(&verify);
    assert!(shown.contains(&format!("its table at {largest}\n")), "{shown}");
    plain(&[format!("INSERT INTO {table} (id, place) VALUES (5000000, 2)")]).unwrap();
    env.refuses(1, "t7: its table holds id 5000000, and only ids up to", &verify);
    assert_distinct(given);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_a_seeding_that_is_killed_is_finished_by_the_next() {
    let live = Live::ready();
    let env = planned(&live, 300);
    let seed = [&SEED[..], &["--timeout", "60s"]].concat();
    let mut killed = env.spawn(&seed);
    wait_until("a sequence is there", || !env.done(&["list"]).is_empty());
    killed.kill().unwrap();
    killed.wait().unwrap();
    let left = env.done(&["list", "--json"]).lines().count();
    assert!(left < 300, "it was killed half way");
    env.done(&[&seed[..], &["--recreate"]].concat());
    assert_eq!(env.done(&["list", "--json"]).lines().count(), 300);
}
