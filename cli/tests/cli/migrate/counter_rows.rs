//! Counter tables with a row for each entity, and large pools.

use std::thread;

use super::engine::{Engine, Shop, on_every_engine};
use super::{CUTOVER, ROLLBACK, VERIFY, WATCH, objects};

const SCHEMA: &str = "CREATE TABLE ids (name varchar(20) PRIMARY KEY, next_val bigint);
    INSERT INTO ids VALUES ('orders', 90100), ('events', 4000);
    CREATE TABLE orders (id bigint PRIMARY KEY); INSERT INTO orders VALUES (90010);
    CREATE TABLE events (id bigint PRIMARY KEY); INSERT INTO events VALUES (10)";
const EXTEND: [&str; 8] =
    ["migrate", "extend", "plan.toml", "--only", "ids", "--measure", "1ms", "--execute"];
const LAST_TARGET_ID: i64 = 100_200;

on_every_engine!(real_time: busy_lower_row_blocks_the_cutover);
on_every_engine!(
    large_pool_resumes_after_the_target,
    rollback_needs_a_row_for_each_table,
    reset_of_a_lower_row_is_reported,
    deleted_row_is_reported,
    rollback_advances_a_row_that_was_reset
);

fn unused(engine: Engine) -> Shop {
    let shop = Shop::new(engine, SCHEMA);
    shop.env().plan_with("10000", &["--rows=stay", "--counter=*=ids", "--pool-size=2000"]);
    shop.env().seed_and_fence();
    shop
}

fn fenced(engine: Engine) -> Shop {
    let shop = unused(engine);
    assert_eq!(shop.alloc("ids", 100)[99], LAST_TARGET_ID);
    shop
}

fn set(shop: &mut Shop, value: impl std::fmt::Display) -> bool {
    shop.session.run(&format!("UPDATE ids SET next_val = {value} WHERE name = 'events'")).is_ok()
}

fn large_pool_resumes_after_the_target(engine: Engine) {
    // Release 0.1.4 wrote its own estimate.
    for pool in ["pool_size = 2000", "block = 1000"] {
        let mut shop = fenced(engine);
        shop.env().edit_plan("pool_size = 2000", pool);
        shop.env().ok(&EXTEND);
        assert!(shop.values("ids", "next_val")[0] - 1999 > LAST_TARGET_ID);
        assert!(!set(&mut shop, LAST_TARGET_ID) && !set(&mut shop, LAST_TARGET_ID + 1));
        assert!(set(&mut shop, 11));
        shop.env().fails(1, "its counter was set back", &VERIFY);
        shop.env().ok(&EXTEND);
        let last = shop.alloc("ids", 1)[0];
        shop.verify_and_roll_back();
        assert!(shop.values("ids", "next_val")[0] - 1999 > last);
    }
}

fn busy_lower_row_blocks_the_cutover(engine: Engine) {
    let mut shop = fenced(engine);
    for write in [
        "UPDATE ids SET next_val = next_val + 1 WHERE name = 'events'",
        "INSERT INTO events SELECT max(id) + 1 FROM events",
    ] {
        let mut cutover =
            shop.env().spawn(&["migrate", "cutover", "plan.toml", "--measure=2s", "--execute"]);
        while cutover.try_wait().unwrap().is_none() {
            shop.session.run(write).unwrap();
            thread::sleep(std::time::Duration::from_millis(50));
        }
        let stderr = crate::env::finish(cutover).stderr;
        test_support::assert_contains!(String::from_utf8_lossy(&stderr), "more IDs within");
    }
    shop.env().ok(&CUTOVER);
    assert!(!set(&mut shop, "next_val + 1") && !set(&mut shop, 1));
}

fn reset_of_a_lower_row_is_reported(engine: Engine) {
    let mut shop = fenced(engine);
    assert!(set(&mut shop, 1));
    for step in [&VERIFY[..], &WATCH] {
        shop.env().fails(1, "its IDs have reached 10 in", step);
    }
    assert!(set(&mut shop, 4000));
    shop.env().ok(&VERIFY);
}

fn deleted_row_is_reported(engine: Engine) {
    let mut shop = fenced(engine);
    shop.session.run("DELETE FROM ids WHERE name = 'events'").unwrap();
    for step in [&VERIFY[..], &WATCH, &EXTEND] {
        shop.env().fails(1, "has only 1 of the 2 rows", step);
    }
    shop.session.run("INSERT INTO ids VALUES ('events', 6000)").unwrap();
    shop.env().ok(&VERIFY);
}

#[test]
fn unstated_pool_size_is_a_million() {
    let mut shop = Shop::new(Engine::Sqlite, SCHEMA);
    shop.env().plan_with("10000", &["--rows=stay", "--counter=*=ids"]);
    shop.env().seed_and_fence();
    let last = shop.alloc("ids", 1)[0];
    shop.verify_and_roll_back();
    assert_eq!(shop.values("ids", "next_val")[0], last + 1_000_000);
}

fn rollback_advances_a_row_that_was_reset(engine: Engine) {
    let mut shop = unused(engine);
    assert!(set(&mut shop, 1));
    shop.env().ok(&ROLLBACK);
    assert!(shop.values("ids", "next_val")[0] - 1999 > 90_010);
}

fn rollback_needs_a_row_for_each_table(engine: Engine) {
    let mut shop = fenced(engine);
    shop.env().ok(&CUTOVER);
    for sql in ["DELETE FROM ids WHERE name = 'events'", "INSERT INTO ids VALUES ('other', 0)"] {
        shop.session.run(sql).unwrap();
        shop.env().fails(1, "ids may have no row for", &ROLLBACK);
        shop.session.run("DELETE FROM events").unwrap();
    }
    shop.session.run("INSERT INTO ids VALUES ('Events', 0)").unwrap();
    shop.env().ok(&ROLLBACK);
    assert!(shop.values("ids", "next_val")[0] - 1999 > LAST_TARGET_ID);
}

/// MySQL and MariaDB commit each statement alone, so a killed step leaves any prefix of them.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_counter_table_is_fenced_after_every_statement() {
    for engine in [Engine::MariaDb, Engine::MySql] {
        let mut shop = fenced(engine);
        for step in [&CUTOVER[..5], &ROLLBACK[..3]] {
            let dry_run = objects(&shop.env().ok(&[step, &["--json"]].concat()), "sequence");
            let statements = dry_run["ids"]["statements"].as_array().unwrap().iter();
            let statements = statements.map(|statement| statement.as_str().unwrap());
            for statement in statements.filter(|statement| !statement.contains("LOCK TABLES")) {
                shop.session.run(statement).unwrap();
                let has_moved = shop.values("ids", "next_val")[0] > LAST_TARGET_ID;
                assert!(has_moved || !set(&mut shop, LAST_TARGET_ID), "after {statement}");
            }
        }
        assert!(
            shop.values("ids", "next_val")[0] > LAST_TARGET_ID && set(&mut shop, "next_val + 1")
        );
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_row_is_compared_with_a_text_key() {
    let mut shop = fenced(Engine::Postgres);
    let sql = "ALTER TABLE events ALTER id TYPE text; INSERT INTO events VALUES ('9'), ('none')";
    shop.session.run(sql).unwrap();
    shop.env().ok(&WATCH);
    assert!(set(&mut shop, 1));
    shop.env().fails(1, "its IDs have reached 10 in", &WATCH);
}
