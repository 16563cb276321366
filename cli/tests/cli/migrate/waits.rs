//! How long a step waits. On real servers, a fence that can't be set at once does not keep the application waiting.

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

/// A transaction that has taken an id keeps a fence waiting, and whoever wants an id then waits behind the fence.
fn gives_up(database: &Database, id: &str) {
    let env = &database.env;
    database.run(&format!("CREATE TABLE orders (id {id} PRIMARY KEY, what int)"));
    env.done(&["migrate", "discover", "--measure", "1ms", "-o", PLAN]);
    env.done(&SEED);
    let mut long = database.session();
    long.run("BEGIN").unwrap();
    long.run("INSERT INTO orders (what) VALUES (1)").unwrap();
    let fence = ["migrate", "fence", PLAN, "--measure", "1ms", "--execute", "--lock-timeout", "1s"];
    let mut running = env.spawn(&fence);
    let (mut session, mut longest) = (database.session(), Duration::ZERO);
    while running.try_wait().unwrap().is_none() {
        let since = Instant::now();
        session.run("INSERT INTO orders (what) VALUES (2)").unwrap();
        longest = longest.max(since.elapsed());
    }
    let output = finish(running);
    let told = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{told}");
    assert!(told.contains("not fenced: 1"), "{told}");
    assert!(longest > Duration::from_millis(500), "it has waited behind the fence: {longest:?}");
    assert!(longest < Duration::from_secs(3), "and no longer than the fence: {longest:?}");
    long.run("COMMIT").unwrap();
    env.done(&fence);
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_fence_in_postgresql_gives_up_before_the_application_does() {
    gives_up(&Database::postgres(), "serial");
}

/// Here the table itself is locked, and not only its counter.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_fence_around_a_table_in_postgresql_gives_up_before_the_application_does() {
    let database = Database::postgres();
    database.run("CREATE SEQUENCE s");
    gives_up(&database, "bigint DEFAULT nextval('s') * 2");
}

#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_a_fence_in_mariadb_and_mysql_gives_up_before_the_application_does() {
    for database in Database::mariadb_and_mysql() {
        gives_up(&database, "int AUTO_INCREMENT");
    }
}

/// Whoever wants the fence to wait longer than the client waits for any other answer.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_long_lock_timeout_is_kept_in_postgresql() {
    let database = Database::postgres();
    let env = &database.env;
    database.run("CREATE TABLE orders (id serial PRIMARY KEY, what int); ALTER SEQUENCE orders_id_seq MAXVALUE 2000000000");
    env.plan_and_seed("5");
    let (mut long, mut session) = (database.session(), database.session());
    long.run("BEGIN; ALTER SEQUENCE orders_id_seq CACHE 1").unwrap();
    let fence = env.spawn(&[&FENCE[..], &["--timeout", "1s"]].concat());
    // It waits six seconds for any other answer.
    let waits = "SELECT pid::bigint FROM pg_stat_activity WHERE datname = current_database() \
                 AND wait_event_type = 'Lock' AND now() - query_start > interval '7 seconds'";
    wait_until("it has waited for long", || !session.ids(waits).is_empty());
    long.run("ROLLBACK").unwrap();
    let output = finish(fence);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    env.done(&ROLLBACK);
    let end = "SELECT seqmax FROM pg_sequence WHERE seqrelid = 'orders_id_seq'::regclass";
    assert_eq!(session.ids(end), [2_000_000_000]);
}

/// A program that calls the steps itself, and has no limit of its own for them.
fn waits_without_end(env: &TestEnv, url: &str) {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let options = SourceOptions::default().timeout(Duration::MAX);
        let mut source = Source::connect(url, options).await.unwrap();
        let options = Discover { head_room: Some(5), ..Discover::default() };
        discover(&mut source, options).await.unwrap().write(&env.path(PLAN)).unwrap();
        let mut plan = Plan::read(&env.path(PLAN), Duration::MAX).unwrap();
        let store = StoreHandle::new(MemoryStore::new());
        let consent = Seed { execute: true, ..Seed::default() };
        seed(&mut plan, &mut source, &store, consent).await.unwrap();
        let change = Change { execute: true, lock_timeout: Duration::MAX };
        let fenced = fence(&plan, &mut source, &store, change, Duration::ZERO).await.unwrap();
        assert!(fenced.done.len() == 1 && fenced.problems.is_empty(), "{fenced:?}");
        let watching = watch(&plan, &mut source, Duration::MAX);
        assert!(timeout(Duration::from_millis(50), watching).await.is_err());
    });
}

#[test]
fn a_program_may_wait_without_end() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY)");
    waits_without_end(&env, &format!("sqlite:{}", env.path("shop.db").display()));
}

#[test]
#[ignore = "sources: needs a PostgreSQL, a MariaDB and a MySQL"]
fn sources_a_program_may_wait_without_end() {
    for database in [Database::postgres()].into_iter().chain(Database::mariadb_and_mysql()) {
        database.run("CREATE TABLE orders (id int PRIMARY KEY)");
        waits_without_end(&database.env, &database.url());
    }
}
