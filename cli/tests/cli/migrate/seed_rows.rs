//! Rows with fixed keys that lie ahead of their counter.

use super::engine::{Engine, Shop, on_every_engine};
use super::{CUTOVER, ROLLBACK, VERIFY};

on_every_engine!(lookup_table_needs_no_decision, growing_table_has_another_generator);

/// Returns a source whose table `country` has the IDs up to `rows`, and an unused counter.
fn lookup_table(engine: Engine, rows: u32) -> Shop {
    let counter = match engine {
        Engine::Postgres | Engine::MariaDb => "CREATE SEQUENCE ids INCREMENT BY 50",
        Engine::MySql => "CREATE TABLE ids (next_val bigint); INSERT INTO ids VALUES (1)",
        Engine::Sqlite => {
            "CREATE TABLE ids (name text, next_val bigint); CREATE TABLE city (id bigint PRIMARY KEY);
             INSERT INTO ids VALUES ('country', 0), ('city', 900)"
        }
    };
    let rows: Vec<_> = (1..=rows).map(|id| format!("({id})")).collect();
    let table = "CREATE TABLE country (id bigint PRIMARY KEY); INSERT INTO country VALUES";
    Shop::new(engine, &format!("{counter}; {table} {}", rows.join(", ")))
}

/// Fences a lookup table, and returns an ID from the target.
fn fence(shop: &Shop, rows: &str) -> i64 {
    shop.env().plan_with("1000", &["--rows", rows, "--counter=*=ids", "--pool-size=50"]);
    shop.env().seed_and_fence();
    shop.alloc(if shop.engine == Engine::Sqlite { "ids" } else { "country" }, 1)[0]
}

fn lookup_table_needs_no_decision(engine: Engine) {
    for rows in ["stay", "move"] {
        let mut shop = lookup_table(engine, 250);
        let id = fence(&shop, rows);
        assert_eq!(shop.accepts("country", id), rows == "stay");
        shop.env().ok(&CUTOVER);
        // A later release adds a seed row.
        assert_eq!(shop.accepts("country", 251), rows == "stay");
        shop.verify_and_roll_back();
        let next = match engine {
            Engine::Postgres => "SELECT nextval('ids')",
            Engine::MariaDb => "SELECT nextval(ids)",
            _ => "SELECT min(next_val) FROM ids",
        };
        assert!(shop.session.ids(next)[0] - 49 > id, "{engine:?}, {rows}");
    }
}

fn growing_table_has_another_generator(engine: Engine) {
    let mut shop = lookup_table(engine, 3);
    let id = fence(&shop, "stay");
    assert!(shop.accepts("country", id) && shop.accepts("country", 4));
    for step in [&VERIFY[..], &CUTOVER, &ROLLBACK] {
        shop.env().fails(1, "its IDs have reached 4", step);
    }
    shop.env().edit_plan("last_seed_row = 3", "last_seed_row = 4");
    shop.verify_and_roll_back();
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_large_table_is_not_taken_for_seed_rows() {
    let discover = ["migrate", "discover", "--rows=stay", "--headroom=1000", "--counter=*=ids"];
    lookup_table(Engine::Postgres, 1000).env().fails(1, "advance the counter", &discover);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_rollback_moves_a_default_past_its_seed_rows() {
    let sql =
        "CREATE TABLE orders (id SERIAL, n int); INSERT INTO orders SELECT generate_series(1, 30)";
    let mut shop = Shop::new(Engine::Postgres, sql);
    shop.env().plan_and_fence("100");
    shop.env().ok(&CUTOVER);
    shop.verify_and_roll_back();
    assert_eq!((shop.insert(1), shop.last_order()), (1, 31));
}
