//! What a plan for every table needs: history tables, strict entries, tenants and an end.

use test_support::assert_contains;

use super::engine::{Engine, Shop, on_every_engine};
use super::{CUTOVER, EXTEND_ORDERS, ROLLBACK, SEED, VERIFY};

const ORDERS: &str = "CREATE TABLE orders (id SERIAL, n int)";

on_every_engine!(history_tables_keep_their_counters, rows_that_stayed_can_move);

fn history_tables_keep_their_counters(engine: Engine) {
    let mut shop = Shop::new(
        engine,
        "CREATE TABLE django_migrations (id SERIAL, app int);
         CREATE TABLE flyway_schema_history (installed_rank int PRIMARY KEY);
         CREATE TABLE DATABASECHANGELOGLOCK (ID int PRIMARY KEY, LOCKED int);
         CREATE TABLE migrations (id SERIAL, species int)",
    );
    let env = shop.env();
    env.plan_with("20", &["--rows", "stay"]);
    let add = ["migrate", "discover", "--headroom=20", "--add-to=plan.toml"];
    env.ok(&[&add[..], &["--ignore=flyway_schema_history"]].concat());
    env.seed_and_fence();
    env.ok(&CUTOVER);
    shop.session.run("INSERT INTO django_migrations (app) VALUES (1)").unwrap();
    shop.session.run("INSERT INTO migrations (species) VALUES (1)").unwrap_err();
}

fn rows_that_stayed_can_move(engine: Engine) {
    let mut shop = Shop::new(engine, ORDERS);
    shop.env().plan_with("20", &["--rows", "stay"]);
    shop.env().seed_and_fence();
    shop.env().ok(&CUTOVER);
    assert!(shop.accepts("orders", shop.alloc("orders", 1)[0]));
    shop.env().ok(&["alter", "orders", "--type", "bigint"]);
    shop.env().ok(&["advance", "orders", "--above", "3000000000", "--yes"]);
    shop.env().seed_and_fence();
    if engine != Engine::Sqlite {
        shop.env().fails(1, "widen them", &ROLLBACK);
    }
}

#[test]
fn entry_can_be_strict() {
    let shop = Shop::new(Engine::Sqlite, &format!("{ORDERS}; CREATE TABLE notes (id SERIAL)"));
    let env = shop.env();
    env.fails(2, "matches no new entry", &["migrate", "discover", "--strict", "order"]);
    env.plan_with("20", &["--strict", "orders"]);
    env.seed_and_fence();
    env.ok(&EXTEND_ORDERS);
    assert_contains!(env.ok(&["--json", "status", "orders"]), "\"strict\":true");
    assert_contains!(env.ok(&["--json", "status", "notes"]), "\"strict\":false");
    env.edit_plan("\nnotes = { start", "\nnotes = { strict = true, start");
    for step in [&SEED[..], &VERIFY] {
        env.fails(1, "strict", step);
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_each_tenant_has_its_own_counter() {
    let tenant = |name| {
        format!(
            "CREATE SCHEMA {name}; CREATE TABLE {name}.notes (id bigint PRIMARY KEY);
             CREATE SEQUENCE {name}.notes_seq INCREMENT 50;"
        )
    };
    let mut shop = Shop::new(Engine::Postgres, &(tenant("a") + &tenant("b")));
    let counter = "--counter=*={table}_seq";
    shop.env().plan_with("200", &["--rows=stay", counter]);
    shop.session.run(&tenant("c")).unwrap();
    let add = ["migrate", "discover", "--headroom=200", "--add-to=plan.toml", counter];
    assert_contains!(shop.env().ok(&add), "c.notes: starts at");
    shop.env().seed_and_fence();
}
