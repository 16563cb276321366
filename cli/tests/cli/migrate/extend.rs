//! `lseq migrate extend`: more IDs for a source while both sides keep running.

use super::engine::{Engine, Shop, on_every_engine};
use super::{CUTOVER, FENCE, SEED, VERIFY, WATCH};

const ORDERS: &str = "CREATE TABLE orders (id SERIAL, n int); INSERT INTO orders (n) VALUES (1)";
const EXTEND: [&str; 8] =
    ["migrate", "extend", "plan.toml", "--headroom", "20", "--measure", "1ms", "--execute"];

on_every_engine!(
    exhausted_source_goes_on,
    table_fence_keeps_rejecting_target_ids,
    interrupted_extension_is_repeated,
    counter_that_was_set_back_is_reported,
);

/// Returns a source that has issued 1 to 11 and no more, whose target has issued 12 to 16.
fn exhausted(engine: Engine, rows: &str) -> Shop {
    let mut shop = Shop::new(engine, ORDERS);
    shop.env().plan_with("10", &["--rows", rows]);
    shop.env().seed_and_fence();
    assert_eq!(shop.alloc("orders", 5), [12, 13, 14, 15, 16]);
    assert_eq!(shop.insert(100), 10);
    shop
}

fn exhausted_source_goes_on(engine: Engine) {
    for rows in ["stay", "move"] {
        let mut shop = exhausted(engine, rows);
        // Each rejected insert advances an `AUTO_INCREMENT` counter, here beyond the new range.
        assert!((0..40).all(|_| shop.insert(1) == 0));
        shop.env().fails(1, "headroom is low", &WATCH);
        let plan = shop.env().plan();
        shop.env().ok(&EXTEND[..7]);
        assert_eq!((shop.env().plan(), shop.insert(1)), (plan, 0), "the dry run changed something");
        for first in [17, 38] {
            shop.env().ok(&EXTEND);
            // Nothing is low now, so this changes nothing.
            shop.env().ok(&EXTEND);
            for step in [&SEED[..], &FENCE, &VERIFY, &WATCH] {
                shop.env().ok(step);
            }
            assert_eq!(shop.insert(100), 20, "{engine:?}");
            assert_eq!(shop.last_order(), first + 19);
            assert_eq!(shop.alloc("orders", 1), [first + 20]);
        }
        shop.env().ok(&CUTOVER);
        shop.env().fails(1, "closed", &[&EXTEND[..], &["--only", "orders"]].concat());
        shop.verify_and_roll_back();
        assert_eq!((shop.insert(1), shop.last_order()), (1, 59));
    }
}

fn table_fence_keeps_rejecting_target_ids(engine: Engine) {
    let mut shop = Shop::new(engine, "CREATE TABLE orders (id bigint PRIMARY KEY, n int)");
    assert!(shop.accepts("orders", 1));
    shop.env().plan_with("10", &["--rows", "move", "--independent", "orders"]);
    shop.env().seed_and_fence();
    shop.alloc("orders", 5);
    let extend = [&EXTEND[..], &["--only", "orders"]].concat();
    shop.env().fails(1, "still before 17, advance it", &extend);
    shop.env().ok(&VERIFY);
    for (id, belongs_to_source) in [(11, true), (12, false), (16, false), (17, true), (37, false)] {
        assert_eq!(shop.accepts("orders", id), belongs_to_source, "{engine:?} {id}");
    }
    shop.session.run("UPDATE orders SET id = 14 WHERE id = 1").unwrap_err();
    shop.env().ok(&CUTOVER);
    assert!(!shop.accepts("orders", 14));
}

fn interrupted_extension_is_repeated(engine: Engine) {
    let mut shop = exhausted(engine, "stay");
    // The range was reserved and recorded, but the source was not changed.
    shop.alloc("orders", 20);
    shop.env().edit_plan("last_of_source = 11", "last_of_source = 11, ranges = [[17, 36]]");
    for step in [&FENCE[..], &VERIFY] {
        shop.env().fails(1, "the source has no IDs left", step);
    }
    assert_eq!(shop.insert(1), 0);
    shop.env().fails(1, "0 IDs left", &WATCH);
    shop.env().ok(&EXTEND);
    assert_eq!((shop.insert(1), shop.last_order()), (1, 37));
    shop.env().ok(&VERIFY);
}

fn counter_that_was_set_back_is_reported(engine: Engine) {
    let mut shop = exhausted(engine, "stay");
    shop.env().ok(&EXTEND);
    if engine == Engine::Postgres {
        // Release 0.1.4 set no lower bound.
        shop.session.run("ALTER SEQUENCE orders_id_seq MINVALUE 1").unwrap();
    }
    shop.skip_to(12);
    shop.env().fails(1, "its counter was set back", &VERIFY);
    shop.env().ok(&EXTEND);
    assert_eq!((shop.insert(1), shop.last_order()), (1, 37));
    shop.env().ok(&VERIFY);
}

#[test]
fn restored_source_is_reported() {
    let env = super::shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.plan_and_fence("10");
    let backup = std::fs::read(env.path("shop.db")).unwrap();
    env.ok(&super::EXTEND_ORDERS);
    std::fs::write(env.path("shop.db"), backup).unwrap();
    for step in [&VERIFY[..], &WATCH] {
        env.fails(1, "it was restored", step);
    }
    env.ok(&EXTEND);
    env.ok(&VERIFY);
    let source = super::change(&env, "INSERT INTO orders DEFAULT VALUES");
    assert_eq!(source.last_insert_rowid(), 1011);
}

#[test]
fn store_that_lost_the_range_is_reported() {
    let shop = exhausted(Engine::Sqlite, "move");
    shop.env().edit_plan("last_of_source = 11", "last_of_source = 11, ranges = [[17, 36]]");
    for step in [&VERIFY[..], &SEED, &super::ROLLBACK] {
        shop.env().fails(1, "recover --migration=plan.toml", step);
    }
    shop.env().fails(1, "`--only orders`", &VERIFY);
}

#[test]
fn table_without_a_counter_is_not_reported_as_moved() {
    let shop = Shop::new(Engine::Sqlite, "CREATE TABLE orders (id INTEGER PRIMARY KEY, n int)");
    shop.env().plan_and_fence("10");
    let extend = [&EXTEND[..], &["--only", "orders"]].concat();
    shop.env().fails(1, "its IDs do not come from a counter", &extend);
    assert_eq!(shop.alloc("orders", 1), [11]);
}

#[test]
fn watch_warns_about_an_idle_table_before_it_is_full() {
    let mut shop = Shop::new(Engine::Sqlite, ORDERS);
    shop.env().plan_and_fence("100");
    shop.insert(89);
    shop.env().ok(&WATCH);
    shop.insert(1);
    shop.env().fails(1, "10 IDs left", &WATCH);
}
