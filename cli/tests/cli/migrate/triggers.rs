//! Fencing, cutover and rollback of tables that triggers write to.

use test_support::assert_contains;

use super::server::Database;
use super::{CUTOVER, ROLLBACK, VERIFY, change, shop, try_change};
use crate::env::TestEnv;

/// Plans, seeds and fences the source, and returns the plan.
fn fenced(env: &TestEnv) -> String {
    env.plan_and_fence("5");
    env.plan()
}

/// A payment creates an invoice with the ID `max(id) + 1`.
#[test]
fn a_trigger_cannot_generate_ids_beyond_the_boundary() {
    let env = shop(
        "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, paid); INSERT INTO orders \
         (paid) VALUES (0);
         CREATE TABLE invoices (id INTEGER PRIMARY KEY AUTOINCREMENT, orders);
         CREATE TRIGGER bill AFTER UPDATE OF paid ON orders BEGIN
         INSERT INTO invoices (id, orders) VALUES ((SELECT coalesce(max(id), 0) + 1 FROM \
         invoices), NEW.id); END",
    );
    assert!(fenced(&env).contains("bill may set its IDs"));
    assert_eq!(env.ok(&["alloc", "invoices", "--count", "2"]), "6\n7\n");
    for _ in 1..=5 {
        try_change(&env, "UPDATE orders SET paid = 1").unwrap();
    }
    let message = try_change(&env, "UPDATE orders SET paid = 1").unwrap_err();
    assert_contains!(message, "IDs beyond 5 are fenced off");
    env.verify_exhausted();
}

#[test]
fn ids_written_through_rowid_or_a_query_are_detected() {
    for (statement, expected) in [
        ("(rowid, x) SELECT max(id) + 1, 1 FROM orders", "bill may set its IDs"),
        (
            "(id, x) SELECT NULL, 1 UNION ALL SELECT max(id) + 1, 1 FROM orders",
            "receives IDs from trigger bill",
        ),
        (
            "(id, x) SELECT next, 1 FROM (SELECT max(id) + 1 AS next FROM orders)",
            "receives IDs from trigger bill",
        ),
        ("(id, x) VALUES (NEW.id, 1)", "receives IDs from trigger bill"),
    ] {
        let env = shop(&format!(
            "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x); CREATE TABLE carts \
             (id INT, x);
             CREATE TRIGGER bill AFTER INSERT ON carts BEGIN INSERT INTO orders {statement}; END"
        ));
        let discovered = env.run(&["migrate", "discover", "--headroom", "5", "-o", "plan.toml"]);
        assert_contains!(env.plan(), expected, "\norders = {");
        if expected.starts_with("receives") {
            assert_contains!(discovered, "--- exit 1");
            env.ok(&super::SEED);
            env.ok(&super::FENCE);
            env.fails(1, "main.orders.id: receives IDs from trigger bill", &VERIFY);
            env.edit_plan(r#""orders", "id"]] }"#, r#""orders", "id"]], fence = "table" }"#);
        }
        env.seed_and_fence();
    }
}

/// Deleted rows move to the archive and keep their IDs.
#[test]
fn an_archive_table_needs_no_sequence() {
    let env = shop(
        "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x); INSERT INTO orders VALUES \
         (5000, 1);
         CREATE TABLE archive (id INTEGER PRIMARY KEY AUTOINCREMENT, x);
         CREATE TRIGGER keep AFTER DELETE ON orders BEGIN INSERT INTO archive VALUES (OLD.id, \
         OLD.x); END",
    );
    let plan = fenced(&env);
    assert!(
        plan.contains("and need no sequence: main.archive.id\n") && !plan.contains("archive = ")
    );
    assert_eq!(env.ok(&["alloc", "orders"]), "5006\n");
    env.ok(&CUTOVER);
    try_change(&env, "INSERT INTO orders VALUES (5006, 2); DELETE FROM orders").unwrap();
    env.ok(&VERIFY);
}

/// Only a trigger writes to `audit`. Closing that table would make every update of an order fail.
const AUDITED: &str = "CREATE TABLE orders (id {} PRIMARY KEY, x int); CREATE TABLE audit (id {} \
    PRIMARY KEY, x int);";

fn stays_open(env: &TestEnv, mut run: impl FnMut(&str) -> Result<(), String>) {
    env.plan_and_fence("5");
    assert_contains!(env.ok(&CUTOVER), "audit: not closed, because trigger trail may insert");
    let id: i64 = env.ok(&["alloc", "orders"]).trim().parse().unwrap();
    run(&format!("INSERT INTO orders VALUES ({id}, 1)")).unwrap();
    run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    run("UPDATE orders SET x = 2").unwrap();
    env.ok(&VERIFY);
    // Roll back only the audit table.
    env.ok(&[&ROLLBACK[..], &["--only", "audit"]].concat());
    for _ in 0..9 {
        run("UPDATE orders SET x = 1").unwrap();
    }
    env.fails(1, "audit: it was dropped", &VERIFY);
    env.fails(
        2,
        "the plan has no sequence `orders2`",
        &[&ROLLBACK[..], &["--only", "orders2"]].concat(),
    );
    env.ok(&["alloc", "orders"]);
}

#[test]
fn cutover_leaves_a_table_filled_by_a_trigger_open() {
    let trail = "CREATE TRIGGER trail AFTER UPDATE ON orders BEGIN INSERT INTO audit (x) VALUES \
        (NEW.x); END";
    let env = shop(&(AUDITED.replace("{}", "INTEGER") + trail));
    stays_open(&env, |sql| try_change(&env, sql));
}

#[test]
#[ignore = "sources: needs MariaDB, MySQL and PostgreSQL"]
fn sources_cutover_leaves_a_table_filled_by_a_trigger_open() {
    let trail = "CREATE TRIGGER trail AFTER UPDATE ON orders FOR EACH ROW INSERT INTO audit (x) \
        VALUES (NEW.x)";
    for database in Database::mariadb_and_mysql() {
        database.run(&(AUDITED.replace("{}", "int AUTO_INCREMENT") + trail));
        let mut session = database.session();
        stays_open(&database.env, |sql| session.run(sql));
    }
    let trail = "CREATE FUNCTION trail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO \
        audit (x) VALUES (NEW.x); RETURN NEW; END';
        CREATE TRIGGER trail AFTER UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION trail()";
    let database =
        Database::postgres_with(&(AUDITED.replace("{} PRIMARY", "serial PRIMARY") + trail));
    let mut session = database.session();
    stays_open(&database.env, |sql| session.run(sql));
}

/// Rollback cannot advance a counter that is stored in an ordinary table.
#[test]
fn rollback_warns_about_ids_generated_by_a_trigger() {
    let env = shop(
        "CREATE TABLE counters (last); INSERT INTO counters VALUES (0);
         CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x);
         CREATE TRIGGER number AFTER INSERT ON orders BEGIN
         UPDATE counters SET last = last + 1; UPDATE orders SET id = (SELECT last FROM counters) \
         WHERE id = NEW.id; END;
         INSERT INTO orders (x) VALUES (1)",
    );
    fenced(&env);
    assert_eq!(env.ok(&["alloc", "orders"]), "7\n");
    assert_contains!(env.run(&ROLLBACK), "--- exit 0\n", "trigger number writes main.orders.id");
}

/// Some ORMs add `id = VALUES(id)` to upserts, which assigns a new ID to the existing row.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_an_upsert_cannot_move_a_row_beyond_the_boundary() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, mail varchar(9) UNIQUE); \
             INSERT INTO orders VALUES (1, 'a')",
        );
        fenced(&database.env);
        let mut session = database.session();
        let upsert = "INSERT INTO orders VALUES (DEFAULT, 'a') ON DUPLICATE KEY UPDATE id = \
            VALUES(id)";
        let refused = (0..9).find_map(|_| session.run(upsert).err()).unwrap();
        assert_contains!(refused, "cannot update an ID to a value beyond 6");
        assert_eq!(session.ids("SELECT id FROM orders"), [6]);
        database.env.verify_exhausted();
    }
}

/// In `information_schema`, MySQL drops the escapes from string literals and MariaDB rewrites them.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_escaped_quotes_hide_no_statement() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            r"CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int);
             CREATE TRIGGER number BEFORE INSERT ON orders FOR EACH ROW BEGIN
                 IF NEW.x < 0 THEN
                     SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'x can''t be negative';
                 END IF;
                 SET NEW.id = (SELECT COALESCE(MAX(id), 0) + 1 FROM orders); END;
             CREATE TABLE invoices (id int AUTO_INCREMENT PRIMARY KEY, why varchar(50));
             CREATE PROCEDURE bill() BEGIN # It's for an order.
                 INSERT INTO invoices (why, id)
                 SELECT '5\' wide, \\', COALESCE(MAX(id), 0) + 1 FROM invoices; END;
             CREATE TRIGGER bills AFTER INSERT ON orders FOR EACH ROW CALL bill();
             CREATE TABLE files (id int AUTO_INCREMENT PRIMARY KEY, path varchar(50));
             SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
             CREATE TRIGGER file BEFORE INSERT ON files FOR EACH ROW
                 SET NEW.path = 'C:\', NEW.id = UUID_SHORT() % 1000",
        );
        let plan = fenced(&database.env);
        for trigger in ["number", "bill", "file"] {
            assert_contains!(plan, &format!("{trigger} may set its IDs"));
        }
    }
}

/// Updating part of a period inserts rows whose generated IDs look explicit to a trigger.
#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_splitting_a_period_cannot_cross_the_boundary() {
    let database = Database::mariadb();
    database.run(
        "CREATE TABLE rents (id int AUTO_INCREMENT PRIMARY KEY, x int, s date, e date, PERIOD FOR \
         p (s, e));
         INSERT INTO rents VALUES (1, 1, '2020-01-01', '2021-01-01')",
    );
    fenced(&database.env);
    let mut session = database.session();
    let split = |day: u8| {
        format!(
            "UPDATE rents FOR PORTION OF p FROM '2020-02-{day}' TO '2020-02-{}' SET x = {day}",
            day + 1
        )
    };
    assert!((10..20).any(|day| session.run(&split(day)).is_err()));
    assert_eq!(session.ids("SELECT count(*) FROM rents WHERE id > 6"), [0]);
    database.env.verify_exhausted();
}

/// The server keeps a rejected row if an enclosing trigger catches the error.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_trigger_that_catches_errors_is_reported() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int);
             CREATE TABLE log (id int AUTO_INCREMENT PRIMARY KEY, x int);
             CREATE TRIGGER note AFTER INSERT ON orders FOR EACH ROW BEGIN
             DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; INSERT INTO log (x) VALUES \
             (NEW.x); END",
        );
        let env = &database.env;
        let discover = ["migrate", "discover", "--headroom", "5", "-o", "plan.toml"];
        env.fails(1, "note catches errors and may write to log", &discover);
        env.ok(&super::SEED);
        env.fails(1, "note catches errors and may write to log", &super::FENCE);
        env.fails(1, "note catches errors and may write to log", &VERIFY);
        env.edit_plan("\"log\", \"id\"]] }\n", "\"log\", \"id\"]], accepted = \"unused\" }\n");
        env.seed_and_fence();
    }
}

#[test]
fn a_key_that_references_a_dropped_table_gets_a_sequence() {
    let env = shop(
        "CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT REFERENCES users__old (id))",
    );
    change(&env, "PRAGMA foreign_keys = OFF; INSERT INTO users DEFAULT VALUES");
    assert!(fenced(&env).contains("users = {"));
}
