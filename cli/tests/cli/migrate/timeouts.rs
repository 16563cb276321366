//! Request and lock timeouts. A blocked fence must not stall the application indefinitely.

use std::time::{Duration, Instant};

use lamport_seq::StoreHandle;
use lamport_seq::testing::MemoryStore;
use lamport_seq_migrate::{
    Change, Discover, Plan, Seed, Source, SourceOptions, discover, fence, seed, watch,
};
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::server::Database;
use super::{FENCE, ROLLBACK, SEED, shop};
use crate::env::{TestEnv, finish, wait_until};

const PLAN: &str = "plan.toml";

/// An open transaction blocks the fence, and new inserts queue behind the fence.
fn assert_fence_times_out(database: &Database, id: &str) {
    let env = &database.env;
    database.run(&format!("CREATE TABLE orders (id {id} PRIMARY KEY, what int)"));
    env.ok(&["migrate", "discover", "--measure", "1ms", "-o", PLAN]);
    env.ok(&SEED);
    let mut blocker = database.session();
    blocker.run("BEGIN").unwrap();
    blocker.run("INSERT INTO orders (what) VALUES (1)").unwrap();
    let fence = ["migrate", "fence", PLAN, "--measure", "1ms", "--execute", "--lock-timeout", "1s"];
    let started = Instant::now();
    let mut running = env.spawn(&fence);
    let (mut session, mut longest) = (database.session(), Duration::ZERO);
    while running.try_wait().unwrap().is_none() {
        let since = Instant::now();
        session.run("INSERT INTO orders (what) VALUES (2)").unwrap();
        longest = longest.max(since.elapsed());
    }
    let output = finish(running);
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("fencing incomplete: 1"), "{stderr}");
    assert!(started.elapsed() >= Duration::from_secs(1), "the fence did not wait for its lock");
    assert!(longest < Duration::from_secs(5), "the default lock timeout was used: {longest:?}");
    blocker.run("COMMIT").unwrap();
    env.ok(&FENCE);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_postgresql_counter_fence_honors_the_lock_timeout() {
    assert_fence_times_out(&Database::postgres(), "serial");
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_postgresql_table_fence_honors_the_lock_timeout() {
    let database = Database::postgres_with("CREATE SEQUENCE s");
    assert_fence_times_out(&database, "bigint DEFAULT nextval('s') * 2");
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_mysql_fence_honors_the_lock_timeout() {
    for database in Database::mariadb_and_mysql() {
        assert_fence_times_out(&database, "int AUTO_INCREMENT");
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_lock_timeout_can_exceed_the_request_timeout() {
    let database = Database::postgres_with(
        "CREATE TABLE orders (id serial PRIMARY KEY, what int); ALTER SEQUENCE orders_id_seq \
         MAXVALUE 2000000000",
    );
    let env = &database.env;
    env.plan_and_seed("5");
    let (mut blocker, mut session) = (database.session(), database.session());
    blocker.run("BEGIN; ALTER SEQUENCE orders_id_seq CACHE 1").unwrap();
    let fence = env.spawn(&[&FENCE[..], &["--timeout", "1s"]].concat());
    // Other requests time out after six seconds, including the grace period.
    let waits = "SELECT pid::bigint FROM pg_stat_activity WHERE datname = current_database() \
                 AND wait_event_type = 'Lock' AND now() - backend_start > interval '7 seconds'";
    wait_until("the fence has outlasted the request timeout", || !session.ids(waits).is_empty());
    blocker.run("ROLLBACK").unwrap();
    let output = finish(fence);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    env.ok(&ROLLBACK);
    let end = "SELECT seqmax FROM pg_sequence WHERE seqrelid = 'orders_id_seq'::regclass";
    assert_eq!(session.ids(end), [2_000_000_000]);
}

/// Calls the library with `Duration::MAX` for every timeout.
fn run_with_maximum_durations(env: &TestEnv, url: &str) {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let options = SourceOptions::default().timeout(Duration::MAX);
        let mut source = Source::connect(url, options).await.unwrap();
        let options = Discover { head_room: Some(5), ..Discover::default() };
        discover(&mut source, options).await.unwrap().write(&env.path(PLAN)).unwrap();
        let mut plan = Plan::read(&env.path(PLAN), Duration::MAX).unwrap();
        let store = StoreHandle::new(MemoryStore::new());
        let options = Seed { execute: true, ..Seed::default() };
        seed(&mut plan, &mut source, &store, options).await.unwrap().into_result().unwrap();
        let change = Change { execute: true, lock_timeout: Duration::MAX };
        let fenced = fence(&plan, &mut source, &store, change, Duration::ZERO).await.unwrap();
        assert!(fenced.done.len() == 1 && fenced.problems.is_empty(), "{fenced:?}");
        let watching = watch(&plan, &mut source, Duration::MAX);
        assert!(timeout(Duration::from_millis(50), watching).await.is_err());
    });
}

#[test]
fn maximum_durations_do_not_overflow() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY)");
    run_with_maximum_durations(&env, &format!("sqlite:{}", env.path("shop.db").display()));
}

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_maximum_durations_do_not_overflow() {
    for database in [Database::postgres()].into_iter().chain(Database::mariadb_and_mysql()) {
        database.run("CREATE TABLE orders (id serial PRIMARY KEY)");
        run_with_maximum_durations(&database.env, &database.url());
    }
}
