//! Corrects a plan that was seeded with `--rows move`, because the application needs dual writes.

use test_support::assert_contains;

use super::engine::{Engine, Shop, on_every_engine};
use super::{CUTOVER, EXTEND_ORDERS, FENCE, ROLLBACK, VERIFY};

const ORDERS: &str = "CREATE TABLE orders (id SERIAL, n int); INSERT INTO orders (n) VALUES (1)";
const CORRECT: [&str; 5] =
    ["migrate", "discover", "--add-to=plan.toml", "--rows=stay", "--measure=1ms"];

on_every_engine!(real_time: corrected_plan_allows_dual_writes);
on_every_engine!(
    plan_can_be_corrected_after_an_extension_and_the_cutover,
    new_plan_keeps_the_name_after_a_rollback,
);

/// Returns a source that is fenced with `--rows move`, and has ten IDs left.
fn fenced_for_a_move(engine: Engine, sql: &str, answers: &[&str]) -> Shop {
    let shop = Shop::new(engine, sql);
    shop.env().plan_with("10", &[&["--rows=move"], answers].concat());
    shop.env().seed_and_fence();
    shop
}

fn accepts_target_id(shop: &mut Shop, table: &str) -> bool {
    shop.accepts(table, shop.alloc(table, 1)[0])
}

fn corrected_plan_allows_dual_writes(engine: Engine) {
    let mut shop = fenced_for_a_move(engine, ORDERS, &[]);
    assert!(!accepts_target_id(&mut shop, "orders"));

    shop.env().run_concurrently(&CORRECT);
    if engine == Engine::Postgres {
        shop.env().fails(1, "still has a table fence", &VERIFY);
    }
    shop.env().fence_and_verify();
    assert_eq!(accepts_target_id(&mut shop, "orders"), engine == Engine::Postgres);
    assert_eq!(shop.insert(20), 10, "the boundary must hold");

    shop.env().ok(&CUTOVER);
    assert!(accepts_target_id(&mut shop, "orders"));
    shop.verify_and_roll_back();
}

fn plan_can_be_corrected_after_an_extension_and_the_cutover(engine: Engine) {
    let mut shop = fenced_for_a_move(engine, ORDERS, &[]);
    shop.alloc("orders", 5);
    shop.env().ok(&EXTEND_ORDERS);
    assert_eq!(shop.insert(1), 1);
    shop.env().ok(&CUTOVER);

    for step in [&CORRECT[..], &FENCE, &CUTOVER, &VERIFY] {
        shop.env().ok(step);
        assert_eq!(shop.insert(1), 0, "{step:?} reopened the counter");
    }
    assert!(accepts_target_id(&mut shop, "orders"));
}

fn new_plan_keeps_the_name_after_a_rollback(engine: Engine) {
    let mut shop = fenced_for_a_move(engine, ORDERS, &[]);
    let first = shop.alloc("orders", 1)[0];
    shop.env().ok(&ROLLBACK);

    std::fs::remove_file(shop.env().path("plan.toml")).unwrap();
    shop.env().plan_with("10", &["--rows=stay"]);
    shop.env().seed_and_fence();
    shop.env().ok(&CUTOVER);

    assert!(accepts_target_id(&mut shop, "orders"));
    assert!(shop.last_order() > first + 10);
}

#[test]
#[ignore = "sources: needs PostgreSQL and MariaDB"]
fn sources_table_with_a_named_counter_accepts_target_ids_before_the_cutover() {
    for engine in [Engine::Postgres, Engine::MariaDb] {
        let sql = "CREATE SEQUENCE orders_seq; CREATE TABLE orders (id bigint PRIMARY KEY)";
        let mut shop = fenced_for_a_move(engine, sql, &["--counter=orders=orders_seq"]);

        assert_contains!(shop.env().run(&CORRECT), "the source is unchanged");
        shop.env().fails(1, "still has a table fence", &VERIFY);
        shop.env().fence_and_verify();

        assert!(accepts_target_id(&mut shop, "orders"), "{engine:?}");
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_ids_that_no_counter_bounds_keep_their_table_fence() {
    let sql = "CREATE TABLE orders (id SERIAL);
        CREATE TABLE manual (id bigint PRIMARY KEY);
        CREATE SEQUENCE tens;
        CREATE TABLE computed (id bigint PRIMARY KEY DEFAULT nextval('tens') * 10);
        CREATE SEQUENCE hi;
        CREATE TABLE hilo (id bigint PRIMARY KEY);
        INSERT INTO hilo VALUES (nextval('hi') * 50)";
    let answers = ["--counter=hilo=hi", "--independent=manual"];
    let mut shop = fenced_for_a_move(Engine::Postgres, sql, &answers);

    shop.env().fails(1, "the plan is incomplete: 3 problems", &CORRECT);
    shop.env().fence_and_verify();

    assert!(accepts_target_id(&mut shop, "orders"));
    for table in ["manual", "computed", "hilo"] {
        assert!(!accepts_target_id(&mut shop, table), "{table}");
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_correction_reports_what_a_table_fence_made_irrelevant() {
    let sql = "CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY);
        CREATE FUNCTION run(query text) RETURNS void LANGUAGE plpgsql AS 'BEGIN EXECUTE query; END'";
    let shop = fenced_for_a_move(Engine::Postgres, sql, &[]);

    let output = shop.env().run(&CORRECT);

    assert_contains!(output, "--- exit 1", "is GENERATED ALWAYS", "may write IDs to any table");
}

#[test]
fn accepted_entry_keeps_its_table_fence() {
    let shop = fenced_for_a_move(Engine::Sqlite, ORDERS, &[]);
    shop.env().edit_plan("orders = { start", "orders = { accepted = \"it is fenced\", start");

    shop.env().fails(1, "its table fence stays", &CORRECT);

    assert_contains!(shop.env().plan(), "rows = \"stay\"", "fence = \"table\"");
}

#[test]
fn other_changes_of_the_answer_name_their_alternative() {
    let env = super::shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    let change = ["migrate", "discover", "--add-to=plan.toml", "--rows=move"];
    env.plan_with("10", &["--rows=stay"]);
    env.fails(2, "delete it and write a new one", &change);

    env.seed_and_fence();
    let before = env.plan();
    env.fails(2, "also works if the source never stores a target ID", &change);
    assert_eq!(env.plan(), before);
}
