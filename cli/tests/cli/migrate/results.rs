//! Each step checks its result, before and after it changes the source, and runs alone.

use test_support::assert_contains;

use super::engine::{Engine, Shop, on_every_engine};
use super::{CUTOVER, EXTEND_ORDERS, FENCE, ROLLBACK, VERIFY, WATCH};
use crate::env::finish;

const ORDERS: &str = "CREATE TABLE orders (id SERIAL, n int)";

on_every_engine!(real_time: simultaneous_extensions_take_turns, lock_ends_with_a_killed_step);
on_every_engine!(
    counter_is_not_moved_to_a_rejected_id,
    constraint_on_a_pooled_key_is_checked,
    rollback_resumes_after_ids_from_elsewhere,
);

fn counter_is_not_moved_to_a_rejected_id(engine: Engine) {
    let sql = match engine {
        Engine::Sqlite => {
            "CREATE TABLE orders (id SERIAL CHECK (\"id\" < 5), -- check (id < 0)
             n int CHECK (json_valid(\"n\")))"
        }
        Engine::Postgres => {
            "CREATE TABLE orders (id serial, n int) PARTITION BY LIST (n);
             CREATE TABLE ones PARTITION OF orders FOR VALUES IN (1) PARTITION BY RANGE (id);
             CREATE TABLE low PARTITION OF ones FOR VALUES FROM (MINVALUE) TO (5);
             CREATE TABLE high PARTITION OF ones FOR VALUES FROM (900) TO (MAXVALUE)"
        }
        _ => {
            "CREATE TABLE orders (id SERIAL, n int)
             PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (5))"
        }
    };
    let mut shop = Shop::new(engine, sql);
    let stay = ["migrate", "discover", "--rows=stay", "--headroom=20"];
    shop.env().fails(1, "would reject ID 21", &stay);
    shop.env().plan_with("20", &["--rows", "move"]);
    assert_contains!(shop.env().plan(), "would reject ID 21");
    shop.env().seed_and_fence();
    shop.alloc("orders", 1);
    for step in [&EXTEND_ORDERS[..], &ROLLBACK] {
        shop.env().fails(1, "would reject ID 22", step);
    }
    assert_eq!((shop.alloc("orders", 1), shop.insert(4)), (vec![22], 4));
    for step in [&VERIFY[..], &WATCH, &FENCE] {
        shop.env().fails(1, "would reject ID 5", step);
    }
}

fn constraint_on_a_pooled_key_is_checked(engine: Engine) {
    let shop = Shop::new(
        engine,
        "CREATE TABLE orders (id bigint PRIMARY KEY, n int CHECK (n > 0), CHECK (id < 100),
             CHECK (id > n));
         CREATE TABLE ids (next_val bigint); INSERT INTO ids VALUES (1)",
    );
    shop.env().plan_with("80", &["--rows=stay", "--counter=orders=ids", "--pool-size=50"]);
    shop.env().seed_and_fence();
    shop.alloc("orders", 1);
    shop.env().edit_plan(", furthest", ", accepted = \"another reason\", furthest");
    shop.env().fails(1, "would reject ID 132", &ROLLBACK);
    shop.alloc("orders", 20);
    shop.env().fails(1, "would reject ID 103", &VERIFY);
    let stderr = String::from_utf8(finish(shop.env().spawn(&VERIFY)).stderr).unwrap();
    let waiver = stderr.split('`').find(|text| text.starts_with("accepted")).unwrap();
    shop.env().edit_plan("accepted = \"another reason\"", waiver);
    shop.env().ok(&VERIFY);
}

#[test]
fn exhausted_source_does_not_hide_a_rejected_target_id() {
    let mut shop =
        Shop::new(Engine::Sqlite, "CREATE TABLE orders (id SERIAL CHECK (id < 5), n int)");
    shop.env().plan_with("3", &["--rows=stay"]);
    shop.env().seed_and_fence();
    assert_eq!((shop.insert(3), shop.alloc("orders", 1)), (3, vec![4]));
    assert_contains!(shop.env().run(&VERIFY), "has no IDs left", "would reject ID 5");
}

#[test]
fn constraint_that_cannot_be_tested_is_reported() {
    let sql = "CREATE TABLE orders (id SERIAL CHECK (json(orders.id || 'x')))";
    let stay = ["migrate", "discover", "--rows=stay", "--headroom=20"];
    Shop::new(Engine::Sqlite, sql).env().fails(1, "may reject ID 21", &stay);
}

fn rollback_resumes_after_ids_from_elsewhere(engine: Engine) {
    for (command, next) in
        [(["advance", "orders", "--above=600"], 601), (["drop", "orders", "--yes"], 501)]
    {
        let mut shop = Shop::new(engine, ORDERS);
        shop.env().plan_and_fence("20");
        shop.env().ok(&CUTOVER);
        shop.session.run("INSERT INTO orders (id) VALUES (500)").unwrap();
        shop.env().fails(1, "has ID 500, which the sequence has not reserved", &ROLLBACK);
        shop.env().ok(&command);
        shop.env().ok(&ROLLBACK);
        assert_eq!((shop.insert(1), shop.last_order()), (1, next));
    }
}

fn simultaneous_extensions_take_turns(engine: Engine) {
    let mut shop = Shop::new(engine, ORDERS);
    shop.env().plan_with("20", &["--rows", "move"]);
    shop.env().seed_and_fence();
    shop.alloc("orders", 1);
    shop.env().run_concurrently(&EXTEND_ORDERS);
    shop.env().ok(&VERIFY);
    assert_eq!((shop.insert(1), shop.last_order()), (1, 2022));
}

fn lock_ends_with_a_killed_step(engine: Engine) {
    let shop = Shop::new(engine, ORDERS);
    let env = shop.env();
    env.plan_and_fence("20");
    let mut cutover = env.spawn(&["migrate", "cutover", "plan.toml", "--measure=1m", "--execute"]);
    let impatient = [&FENCE[..7], &["1ms"]].concat();
    while finish(env.spawn(&impatient)).status.success() {
        assert!(cutover.try_wait().unwrap().is_none(), "the cutover never had the lock");
    }
    env.fails(1, "another step is changing the source", &[&ROLLBACK[..5], &["1s"]].concat());
    env.ok(&VERIFY);
    cutover.kill().unwrap();
    cutover.wait().unwrap();
    env.ok(&ROLLBACK);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_rollback_reopens_a_sequence_that_was_closed_after_it() {
    let mut shop = Shop::new(Engine::Postgres, ORDERS);
    shop.env().plan_and_fence("20");
    shop.alloc("orders", 1);
    shop.env().ok(&ROLLBACK);
    shop.session.run("ALTER SEQUENCE orders_id_seq MAXVALUE 21").unwrap();
    shop.env().ok(&ROLLBACK);
    assert_eq!((shop.insert(1), shop.last_order()), (1, 22));
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_copy_of_an_earlier_fence_is_named() {
    let mut shop = Shop::new(Engine::Postgres, ORDERS);
    shop.env().plan_with("20", &["--rows", "move"]);
    shop.env().seed_and_fence();
    shop.session.run("CREATE TABLE archive (LIKE orders INCLUDING CONSTRAINTS)").unwrap();
    for step in [&EXTEND_ORDERS[..], &ROLLBACK] {
        let stderr = finish(shop.env().spawn(step)).stderr;
        assert_contains!(String::from_utf8_lossy(&stderr), "archive may have a copy");
    }
}
