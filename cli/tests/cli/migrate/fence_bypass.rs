//! Code that writes no ID of its own, but lets one pass a fence.

use test_support::assert_contains;

use super::server::Database;
use super::{CUTOVER, VERIFY, change, shop, try_change};

const MYSQL_ORDERS: &str = "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int)";
const REFENCE: &str = "run `lseq migrate fence --execute plan.toml`";

#[test]
fn a_newer_trigger_that_can_skip_the_fence_fails_verification() {
    for (audit, statement) in [
        ("(x)", "SELECT RAISE(IGNORE)"),
        ("(x)", "SELECT raise ( fail, 'no')"),
        ("(x NOT NULL ON CONFLICT FAIL)", "INSERT INTO audit VALUES (NULL)"),
        ("(x NOT NULL)", "INSERT OR FAIL INTO audit VALUES (NULL)"),
        (
            "(x); CREATE TRIGGER full BEFORE INSERT ON audit BEGIN SELECT RAISE(FAIL, 'no'); END",
            "INSERT INTO audit VALUES (1)",
        ),
    ] {
        let env = shop(&format!(
            "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE audit {audit}"
        ));
        env.plan_and_fence("3");
        change(&env, &format!("CREATE TRIGGER g AFTER INSERT ON orders BEGIN {statement}; END"));
        env.fails(1, REFENCE, &VERIFY);
        env.fence_and_verify();
        let insert = |_| try_change(&env, "INSERT INTO orders DEFAULT VALUES").err();
        let errors: String = (0..5).filter_map(insert).collect();
        assert_contains!(errors, "IDs beyond 3 are fenced off");
        let source = change(&env, "");
        let largest = source.query_row("SELECT max(id) FROM orders", (), |row| row.get(0));
        assert_eq!(largest, Ok(3), "{statement}");
    }
}

#[test]
fn newer_triggers_that_cannot_skip_the_fence_are_allowed() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY); CREATE TABLE audit (failed)");
    env.plan_and_fence("3");
    change(
        &env,
        "CREATE TRIGGER log AFTER INSERT ON orders BEGIN INSERT INTO audit VALUES (0); END;
         CREATE TRIGGER skip BEFORE INSERT ON orders BEGIN SELECT RAISE(IGNORE); END",
    );
    env.ok(&VERIFY);
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_newer_trigger_that_clears_the_id_fails_verification() {
    for database in Database::mariadb_and_mysql() {
        let env = &database.env;
        let deploy = |statement: &str| {
            database.run(&format!(
                "DROP TRIGGER IF EXISTS g; CREATE TRIGGER g BEFORE INSERT ON orders FOR EACH ROW \
                 {statement}"
            ));
        };
        database.run(MYSQL_ORDERS);
        env.plan_and_fence("3");
        env.ok(&CUTOVER);
        deploy("SET NEW.x = NEW.id");
        env.ok(&VERIFY);
        for statement in
            ["IF NEW.x = 1 THEN SET NEW.id = NULL; END IF", "SET NEW.id = NULLIF(NEW.id, NEW.x)"]
        {
            deploy(statement);
            env.fails(1, REFENCE, &VERIFY);
            env.fence_and_verify();
            let mut session = database.session();
            let id = env.ok(&["alloc", "orders"]);
            session.run(&format!("INSERT INTO orders VALUES ({id}, 0)")).unwrap();
            let error = session.run("INSERT INTO orders VALUES (1, 1)").unwrap_err();
            assert_contains!(error, "no longer generates IDs");
        }
    }
}

/// Even a table fence checks updates in a `BEFORE` trigger.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_newer_trigger_that_renumbers_rows_fails_verification() {
    let trigger = "DROP TRIGGER IF EXISTS g; CREATE TRIGGER g BEFORE UPDATE ON orders FOR EACH \
        ROW SET NEW.id = OLD.id + 10";
    for database in Database::mariadb_and_mysql() {
        let env = &database.env;
        database.run(&format!("{MYSQL_ORDERS}; INSERT INTO orders VALUES (1, 1)"));
        env.plan_and_seed("3");
        env.edit_plan("columns =", "fence = \"table\", columns =");
        env.fence_and_verify();
        database.run(trigger);
        env.fails(1, REFENCE, &VERIFY);
        env.fence_and_verify();
        let error = database.session().run("UPDATE orders SET x = 2").unwrap_err();
        assert_contains!(error, "cannot update an ID to a value beyond 4");
    }
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_procedure_that_can_return_rejected_ids_fails_verification() {
    for database in Database::mariadb_and_mysql() {
        let env = &database.env;
        let deploy = |handler: &str| {
            database.run(&format!(
                "DROP PROCEDURE IF EXISTS p; CREATE PROCEDURE p() BEGIN DECLARE {handler};
                 INSERT INTO orders (x) VALUES (1); SET @id = LAST_INSERT_ID(); END"
            ));
        };
        let last_id = || {
            let mut session = database.session();
            let _ = session.run("CALL p()");
            session.ids("SELECT CAST(COALESCE(@id, 0) AS SIGNED)")[0]
        };
        database.run(MYSQL_ORDERS);
        env.plan_and_seed("0");
        env.edit_plan("columns =", "fence = \"table\", columns =");
        env.fence_and_verify();
        deploy("CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END");
        assert!(last_id() > 0, "the server no longer returns rejected IDs");
        env.fails(1, "p catches errors and may write to orders", &VERIFY);
        for handler in [
            "CONTINUE HANDLER FOR SQLEXCEPTION RESIGNAL",
            "EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; END",
            "CONTINUE HANDLER FOR NOT FOUND, SQLWARNING, 1062, SQLSTATE '23000' BEGIN END",
        ] {
            deploy(handler);
            env.ok(&VERIFY);
            assert_eq!(last_id(), 0, "{handler}");
        }
    }
}
