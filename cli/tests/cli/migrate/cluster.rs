//! Migration to a real Cassandra cluster, where creating a sequence takes two writes.

use super::proxy::Proxy;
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

    let table = format!("\"{}\".data", live.keyspace());
    let largest = issued.iter().max().unwrap();
    let rows = [7, *largest].map(|id| format!("INSERT INTO {table} (id, place) VALUES ({id}, 1)"));
    let create = format!("CREATE TABLE {table} (id bigint, place int, PRIMARY KEY ((place, id)))");
    plain(&[&[create], &rows[..]].concat()).unwrap();
    let target = format!("t7={}.data.id", live.keyspace());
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
    let (live, proxy) = (Live::ready(), Proxy::start());
    let env = planned(&live, 10).with("LSEQ_STORE", &proxy.url(live.keyspace()));
    // `t8` gets a creation record but no row, which binds its start value and then its increment.
    proxy.discard(&1009_i64.to_be_bytes(), 8);
    // `t9` gets neither: its creation record binds its name and then a UUID.
    proxy.discard(b"t9", 16);
    let mut killed = env.spawn(&[&SEED[..], &["--timeout", "1h"]].concat());
    // `list` exits with 1 while any sequence has a creation record but no row.
    let list = || String::from_utf8(env.output(&["list", "--json"]).stdout).unwrap();
    wait_until("all other writes are done", || {
        let listed = objects(&list(), "sequence");
        listed.len() == 9 && listed.values().filter(|row| row["value"].is_i64()).count() == 8
    });
    killed.kill().unwrap();
    killed.wait().unwrap();
    proxy.forward_all();
    assert_eq!(objects(&list(), "sequence")["t8"]["corrupt"], "its row is missing");
    env.ok(&[&SEED[..], &["--recreate", "--timeout", "20s"]].concat());
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 10);
    assert_eq!(["t8", "t9"].map(|name| env.ok(&["alloc", name])), ["1009\n", "1010\n"]);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_target_column_must_hold_the_next_id() {
    let live = Live::ready();
    let env = planned(&live, 1);
    env.ok(&SEED);
    env.ok(&FENCE);
    let keyspace = live.keyspace();
    plain(&[format!("CREATE TABLE \"{keyspace}\".data (id int PRIMARY KEY)")]).unwrap();
    let target = format!("t0={keyspace}.data.id");
    let verify = [&VERIFY[..], &["--target", &target]].concat();

    env.ok(&["advance", "t0", "--above=2147483646"]);
    let report = env.run(&verify);
    assert!(report.contains("exit 0") && report.contains("can hold only 1 more"), "{report}");

    env.ok(&["alloc", "t0"]);
    env.fails(1, "has type int, which cannot hold the next ID, 2147483648", &verify);
}
