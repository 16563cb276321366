//! Migration to a real Cassandra cluster, where creating a sequence takes two writes.

use super::{CUTOVER, FENCE, SEED, VERIFY, change, objects};
use crate::env::{TestEnv, assert_distinct, finish, ids, wait_until};
use crate::live::{Live, plain};

/// Creates a SQLite source with `tables` tables and writes its plan.
fn planned(live: &Live, tables: usize) -> TestEnv {
    let env = live.new_env().with("LSEQ_SOURCE", "sqlite:shop.db");
    let tables = (0..tables).map(|table| {
        format!(
            "CREATE TABLE t{table} (id INTEGER PRIMARY KEY AUTOINCREMENT);
             INSERT INTO t{table} VALUES ({table});"
        )
    });
    change(&env, &tables.collect::<String>());
    env.ok(&["migrate", "discover", "--headroom", "1000", "-o", "plan.toml"]);
    env
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_migration_survives_concurrent_seeding() {
    let live = Live::ready();
    let env = planned(&live, 40);
    let seed = [&SEED[..], &["--timeout", "60s"]].concat();
    let operators = [env.spawn(&seed), env.spawn(&seed)];
    for operator in operators {
        let output = finish(operator);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    for step in [&FENCE[..], &VERIFY, &CUTOVER] {
        env.ok(step);
    }
    let clients: Vec<_> = (0..4).map(|_| env.spawn(&["alloc", "t7", "--count", "500"])).collect();
    let issued: Vec<i64> =
        clients.into_iter().flat_map(|process| ids(&finish(process).stdout)).collect();
    assert_eq!((issued.len(), issued.iter().min()), (2000, Some(&1008)));

    let table = format!("\"{}\".orders", live.keyspace());
    let largest = issued.iter().max().unwrap();
    let rows = [7, *largest].map(|id| format!("INSERT INTO {table} (id, place) VALUES ({id}, 1)"));
    let create = format!("CREATE TABLE {table} (id bigint, place int, PRIMARY KEY ((place, id)))");
    plain(&[&[create], &rows[..]].concat()).unwrap();
    let target = format!("t7={}.orders.id", live.keyspace());
    let verify = [&VERIFY[..], &["--target", &target]].concat();
    let output = env.ok(&verify);
    assert!(output.contains(&format!("its table at {largest}\n")), "{output}");
    plain(&[format!("INSERT INTO {table} (id, place) VALUES (5000000, 2)")]).unwrap();
    env.fails(1, "t7: the target table contains ID 5000000, but only IDs up to", &verify);
    assert_distinct(issued);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_killed_seed_can_be_resumed() {
    let live = Live::ready();
    let env = planned(&live, 300);
    let seed = [&SEED[..], &["--timeout", "60s"]].concat();
    let mut killed = env.spawn(&seed);
    // `list` exits with 1 while any sequence has a creation record but no row.
    let created = || {
        let listed = String::from_utf8(env.output(&["list", "--json"]).stdout).unwrap();
        objects(&listed, "sequence").values().filter(|row| row["value"].is_i64()).count()
    };
    wait_until("a sequence exists", || created() > 0);
    killed.kill().unwrap();
    killed.wait().unwrap();
    assert!(created() < 300, "seed finished before it was killed");
    env.ok(&[&seed[..], &["--recreate"]].concat());
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 300);
}
