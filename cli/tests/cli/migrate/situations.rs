//! `discover --rows`: the operator says whether the rows stay in the source or move.

use test_support::assert_contains;

use super::engine::{Engine, Shop};
use super::{CUTOVER, ROLLBACK, VERIFY};

const ORDERS: &str = "CREATE TABLE orders (id SERIAL, n int)";
const SERVERS: [Engine; 3] = [Engine::Postgres, Engine::MariaDb, Engine::MySql];
const INT_MAX: i64 = i32::MAX as i64;

#[test]
#[ignore = "sources: needs PostgreSQL, MariaDB and MySQL"]
fn sources_target_outgrows_an_int_key() {
    for engine in SERVERS {
        let mut shop = Shop::new(engine, ORDERS);
        shop.skip_to(INT_MAX - 9);
        shop.insert(1);
        shop.env().plan_with("1000", &["--rows", "move"]);
        shop.env().seed_and_fence();
        assert_eq!(shop.insert(5), 5);
        assert_eq!(shop.alloc("orders", 1), [INT_MAX + 1], "{engine:?}");
        shop.env().ok(&CUTOVER);
        shop.env().fails(1, "the source's columns end at 2147483647", &ROLLBACK);
        assert_eq!(shop.alloc("orders", 1), [INT_MAX + 2], "the sequence was dropped");
        let widen = match engine {
            Engine::Postgres => {
                "ALTER TABLE orders ALTER id TYPE bigint; ALTER SEQUENCE orders_id_seq AS bigint"
            }
            _ => "ALTER TABLE orders MODIFY id bigint AUTO_INCREMENT",
        };
        shop.session.run(widen).unwrap();
        shop.verify_and_roll_back();
        assert_eq!((shop.insert(1), shop.last_order()), (1, INT_MAX + 3));
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_only_a_table_fence_allows_ids_beyond_the_column() {
    for (fence, status) in [("table", 0), ("counter", 1)] {
        let shop = Shop::new(Engine::Postgres, ORDERS);
        shop.env().plan_with("10", &["--fence", fence]);
        shop.env().seed_and_fence();
        shop.env().ok(&["alter", "orders", "--type", "bigint"]);
        shop.env().ok(&["advance", "orders", "--above", &(INT_MAX - 1).to_string(), "--yes"]);
        shop.env().ok(&VERIFY);
        let is_warned = shop.env().run(&VERIFY).contains("can hold only the next 1 IDs");
        assert_eq!(is_warned, fence == "counter");

        assert_eq!(shop.alloc("orders", 1), [INT_MAX]);
        assert_eq!(shop.env().output(&VERIFY).status.code(), Some(status));
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_rows_stay_without_an_edit_of_the_plan() {
    let table = |name| {
        format!(
            "CREATE SEQUENCE {name}_seq INCREMENT 50; CREATE TABLE {name} (id bigint PRIMARY KEY)"
        )
    };
    let mut shop = Shop::new(Engine::Postgres, &table("orders"));
    shop.env().plan_with("500", &["--rows", "stay", "--counter", "*={table}_seq"]);
    shop.session.run(&table("refunds")).unwrap();
    let add = [
        "migrate",
        "discover",
        "--add-to",
        "plan.toml",
        "--counter",
        "*={table}_seq",
        "--headroom",
        "500",
    ];
    shop.env().fails(
        2,
        "differs from what the plan states",
        &[&add[..], &["--rows", "move"]].concat(),
    );
    shop.env().ok(&add);
    shop.env().seed_and_fence();
    for name in ["orders", "refunds"] {
        let id = shop.alloc(name, 1)[0];
        assert!(shop.accepts(name, id));
    }
    shop.env().ok(&CUTOVER);
    shop.verify_and_roll_back();
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_rows_cannot_stay_in_a_table_that_rejects_target_ids() {
    let shop = Shop::new(
        Engine::Postgres,
        "CREATE SEQUENCE hi; CREATE TABLE hilo (id bigint PRIMARY KEY); INSERT INTO hilo VALUES (nextval('hi') * 50);
         CREATE TABLE strict (id int GENERATED ALWAYS AS IDENTITY)",
    );
    let discover = ["migrate", "discover", "--counter", "hilo=hi", "--headroom", "9", "--rows"];
    let stay = shop.env().run(&[&discover[..], &["stay"]].concat());
    assert_contains!(stay, "hilo: its IDs are not a counter's own values");
    assert_contains!(stay, "strict: public.strict.id is GENERATED ALWAYS");
    let plan = shop.env().ok(&[&discover[..], &["move"]].concat());
    assert!(!plan.contains("GENERATED ALWAYS"), "{plan}");
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_small_columns_get_usable_headroom() {
    let shop = Shop::new(
        Engine::MariaDb,
        "CREATE TABLE tiny (id tinyint AUTO_INCREMENT PRIMARY KEY);
         CREATE TABLE small (id smallint AUTO_INCREMENT PRIMARY KEY)",
    );
    let plan = shop.env().ok(&["migrate", "discover", "--measure", "1ms"]);
    assert_contains!(plan, "tiny = { start_value = 64,");
    assert_contains!(plan, "small = { start_value = 10001,");
}
