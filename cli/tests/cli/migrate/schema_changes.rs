//! Schema changes and plan edits between migration steps.

use super::server::Database;
use super::{CUTOVER, FENCE, ROLLBACK, SEED, VERIFY, change, shop};
use crate::env::{TestEnv, finish};

const ORDERS: &str = "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x); INSERT INTO \
     orders (x) VALUES (1);
    CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT)";

fn postgres_with_one_order() -> Database {
    let database = Database::postgres_with("CREATE TABLE orders (id serial PRIMARY KEY, x int)");
    database.run("INSERT INTO orders (x) VALUES (1)");
    database
}

/// Replaces the first `from` in the plan with `to`, and returns the original plan.
fn edit(env: &TestEnv, from: &str, to: &str) -> String {
    let plan = env.plan();
    let edited = plan.replacen(from, to, 1);
    assert_ne!(plan, edited, "{from}");
    env.write("plan.toml", &edited);
    plan
}

/// The sequence still issues IDs, but its table would never be fenced.
#[test]
fn removed_plan_entry_is_reported() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    let plan = edit(&env, "\norders = ", "\n# orders = ");
    edit(&env, "ignored = []", "ignored = [\"main.orders.id\"]");
    env.ok(&FENCE);
    for step in [&VERIFY[..], &ROLLBACK] {
        env.fails(1, "orders: the sequence was seeded, but its plan entry was removed", step);
    }
    env.ok(&["drop", "orders", "--yes"]);
    env.ok(&ROLLBACK);
    env.write("plan.toml", &plan);
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_concurrent_seed_does_not_undo_a_rollback() {
    for _ in 0..8 {
        let env = shop(ORDERS);
        env.plan_and_fence("2");
        env.ok(&["alloc", "orders", "--count", "3"]);
        let (rollback, again) = (env.spawn(&ROLLBACK), env.spawn(&SEED));
        let (rollback, _) = (finish(rollback), finish(again));
        assert!(rollback.status.success(), "{}", String::from_utf8_lossy(&rollback.stderr));
        env.fails(1, "it was dropped", &["alloc", "orders"]);
    }
}

#[test]
fn rollback_removes_triggers_after_a_column_rename() {
    let env = shop(ORDERS);
    env.plan_and_fence("2");
    change(&env, "ALTER TABLE orders RENAME COLUMN id TO ID");
    env.ok(&ROLLBACK);
    change(&env, "INSERT INTO orders (x) VALUES (1)");
    change(&env, "ALTER TABLE orders RENAME COLUMN ID TO number");
    env.fails(1, "orders.id", &VERIFY);
}

/// A second sequence would duplicate the IDs of the first.
#[test]
fn renamed_table_gets_no_second_sequence() {
    let env = shop(ORDERS);
    env.plan_and_fence("2");
    change(&env, "ALTER TABLE orders RENAME TO sales");
    env.fails(1, "if it was renamed, update its plan entry", &VERIFY);
    let add = ["migrate", "discover", "--headroom", "2", "--add-to", "plan.toml"];
    env.fails(1, "orders: ", &add);
    edit(&env, "\"orders\", \"id\"", "\"sales\", \"id\"");
    env.fence_and_verify();
    change(&env, "CREATE TABLE late (id INTEGER PRIMARY KEY)");
    env.ok(&add);
}

/// Django alters SQLite tables by recreating them. This runs the manual's recipe for that case.
#[test]
fn fence_can_be_restored_on_a_recreated_table() {
    let env = shop(ORDERS);
    env.plan_and_fence("2");
    env.ok(&CUTOVER);
    assert_eq!(env.ok(&["alloc", "orders", "--count", "2"]), "4\n5\n");
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let keep = include_str!("../../../../docs/reference/migration-reference.md")
        .split('"')
        .find(|text| text.starts_with("SELECT replace(sql"));
    let mut triggers = source.prepare(keep.unwrap()).unwrap();
    let triggers =
        triggers.query_map((), |row| row.get(0)).unwrap().collect::<Result<Vec<String>, _>>();
    source
        .execute_batch(
            "INSERT INTO orders VALUES (4, 1); CREATE TABLE new (id INTEGER PRIMARY KEY \
             AUTOINCREMENT, x, y); INSERT INTO new (id, x) SELECT * FROM orders; DROP TABLE \
             orders; ALTER TABLE new RENAME TO orders",
        )
        .unwrap();
    env.fails(1, "after `lseq migrate rollback --execute plan.toml`", &VERIFY);
    source.execute_batch(&triggers.unwrap().concat()).unwrap();
    env.ok(&VERIFY);
    source.execute_batch("INSERT INTO orders (x) VALUES (1)").unwrap_err();
}

/// SQLite names are case-insensitive, but plan entries are not.
#[test]
fn table_can_be_fenced_again_after_a_case_change() {
    let env = shop(ORDERS);
    env.plan_and_fence("2");
    change(&env, "ALTER TABLE orders RENAME TO other; ALTER TABLE other RENAME TO Orders");
    edit(&env, "\"orders\", \"id\"", "\"Orders\", \"id\"");
    env.fence_and_verify();
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_renamed_column_can_be_fenced_again() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int); INSERT INTO orders \
             VALUES (1, 1)",
        );
        let env = &database.env;
        env.plan_and_fence("5");
        database.run("ALTER TABLE orders CHANGE id number int AUTO_INCREMENT");
        edit(env, "\"orders\", \"id\"", "\"orders\", \"number\"");
        env.fence_and_verify();
        database.run("INSERT INTO orders (x) VALUES (1)");
        env.ok(&CUTOVER);
        let id = env.ok(&["alloc", "orders"]);
        database.run(&format!(
            "INSERT INTO orders VALUES ({id}, 1); ALTER TABLE orders CHANGE number id int \
             AUTO_INCREMENT"
        ));
        edit(env, "\"orders\", \"number\"", "\"orders\", \"id\"");
        // Repairing the fence must keep the table closed.
        env.fence_and_verify();
        let error = database.session().run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
        assert!(error.contains("this table no longer generates IDs"), "{error}");
        env.ok(&ROLLBACK);
        database.run("INSERT INTO orders (x) VALUES (1)");
    }
}

/// Non-transactional engines keep rows that a trigger rejects.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_switching_to_myisam_fails_verification() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int)");
        database.env.plan_and_fence("5");
        database.run("ALTER TABLE orders ENGINE = MyISAM");
        database.env.fails(1, "orders: MyISAM keeps rows that a trigger rejects", &VERIFY);
    }
}

/// Recreating a table to widen its key replaces the counter that the plan names.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_rollback_rejects_a_replaced_counter() {
    let database = Database::postgres_with(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders (x) VALUES (1), \
         (2)",
    );
    let env = &database.env;
    env.plan_and_fence("5");
    env.ok(&["alloc", "orders", "--count", "10"]);
    database.run(
        "CREATE TABLE wide (id bigint GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY, x int); \
         INSERT INTO wide SELECT * FROM orders;
         SELECT setval('wide_id_seq', 2); ALTER TABLE orders RENAME TO narrow; ALTER TABLE wide \
         RENAME TO orders",
    );
    let advice = "set `counter = [\"public\", \"wide_id_seq\"]` in its plan entry";
    for step in [&VERIFY[..], &ROLLBACK] {
        env.fails(1, advice, step);
    }
    edit(env, "orders_id_seq", "wide_id_seq");
    env.ok(&ROLLBACK);
    let mut session = database.session();
    assert_eq!(session.ids("INSERT INTO orders (x) VALUES (3) RETURNING id"), [18]);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_rollback_rejects_a_changed_default() {
    let database = postgres_with_one_order();
    let env = &database.env;
    env.plan_and_fence("5");
    env.ok(&["alloc", "orders", "--count", "3"]);
    database.run(
        "CREATE FUNCTION next_id() RETURNS int LANGUAGE sql AS 'SELECT max(id) + 1 FROM orders';
         ALTER TABLE orders ALTER id SET DEFAULT next_id()",
    );
    env.fails(1, "because an expression computes its IDs", &ROLLBACK);
    assert_eq!(env.ok(&["alloc", "orders"]), "10\n", "the sequence must not be dropped");
}

/// Otherwise a read-only user would stop the target without being able to resume the source.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_rollback_without_privileges_drops_nothing() {
    let database = postgres_with_one_order();
    let env = &database.env;
    env.plan_and_fence("5");
    let reader = format!("reader_{}", database.name());
    let password = database.parts()[1].clone();
    database.run(&format!(
        "CREATE ROLE {reader} LOGIN PASSWORD '{password}'; GRANT pg_read_all_data, pg_monitor TO \
         {reader}"
    ));
    let [_, _, host, port, name] = database.parts();
    let source = format!("postgres://{reader}@{host}:{port}/{name}");
    let rollback = ["migrate", "rollback", "plan.toml", "--execute", "--source", &source];
    env.fails(1, "must be owner of sequence orders_id_seq", &rollback);
    assert_eq!(env.ok(&["alloc", "orders"]), "7\n");
    database.run(&format!("DROP ROLE {reader}"));
}

/// The second plan would duplicate the IDs of the first.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_second_plan_detects_a_fence_at_any_boundary() {
    let database = postgres_with_one_order();
    let env = &database.env;
    env.plan_and_fence("1000");
    env.ok(&["migrate", "discover", "--headroom", "100", "-o", "second.toml"]);
    env.ok(&["init", "--store", "sqlite:other.db"]);
    let second = ["migrate", "seed", "second.toml", "--execute", "--store", "sqlite:other.db"];
    env.fails(1, "the source is already fenced or bounded", &second);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_accepted_entry_removes_the_table_fence() {
    let database = Database::postgres_with(
        "CREATE TABLE orders (id int PRIMARY KEY, x int); INSERT INTO orders VALUES (1, 1)",
    );
    let env = &database.env;
    env.plan_with("5", &["--independent", "orders"]);
    env.seed_and_fence();
    let mut session = database.session();
    session.run("INSERT INTO orders VALUES (7, 1)").unwrap_err();
    edit(env, "fence = \"table\"", "accepted = \"all IDs come from the target\"");
    env.ok(&FENCE);
    session.run("INSERT INTO orders VALUES (7, 1)").unwrap();
    env.ok(&["alloc", "orders", "--count", "10"]);
    env.ok(&VERIFY);
}

/// Hibernate uses one sequence per entity and allocates 50 IDs per value.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_hibernate_entity_and_sequence_share_one_entry() {
    let database = Database::postgres_with(
        "CREATE SEQUENCE customer_seq INCREMENT 50; CREATE TABLE customer (id int PRIMARY KEY, x \
         int);
         INSERT INTO customer SELECT value, 1 FROM nextval('customer_seq') AS value",
    );
    let env = &database.env;
    env.plan_with("100", &["--counter", "*={table}_seq"]);
    let plan = env.plan();
    assert_eq!(plan.matches("start_value = ").count(), 1, "{plan}");
    assert!(plan.contains("counter = [\"public\", \"customer_seq\"]"), "{plan}");
    edit(env, "fence = \"table\"", "accepted = \"Hibernate uses customer_seq only\"");
    env.seed_and_fence();
    let first: i64 = env.ok(&["alloc", "customer"]).trim().parse().unwrap();
    // An old instance uses the rest of its batch while a new one inserts a target ID.
    database.run(&format!("INSERT INTO customer VALUES (50, 1), ({first}, 2)"));
    env.ok(&VERIFY);
    env.ok(&ROLLBACK);
    assert!(database.session().ids("SELECT nextval('customer_seq')")[0] > first);
}

/// Hibernate can share one sequence among tables without any column default, so a small table's
/// next ID may be far beyond its rows.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_small_table_does_not_block_a_shared_sequence() {
    let database = Database::postgres_with(
        "CREATE SEQUENCE hibernate_sequence; SELECT setval('hibernate_sequence', 500000);
         CREATE TABLE small (id bigint PRIMARY KEY, x int); INSERT INTO small VALUES (3, 1)",
    );
    database.env.plan_with("5", &["--counter", "small=hibernate_sequence"]);
    database.env.seed_and_fence();
    database.run("INSERT INTO small VALUES (nextval('hibernate_sequence'), 2)");
    database.env.ok(&VERIFY);
}
