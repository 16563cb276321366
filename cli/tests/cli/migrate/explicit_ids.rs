//! MySQL and SQLite tables generate IDs until cutover, and accept explicit target IDs after it.

use std::sync::atomic::{AtomicBool, Ordering};

use super::server::{Database, Session};
use super::{CUTOVER, FENCE, SEED, VERIFY, change, shop, try_change};
use crate::env::{TestEnv, assert_distinct};

/// The error for a row without an ID after cutover.
const REFUSED: &str = "lseq migrate: this table no longer generates IDs";
/// The error for a row beyond the boundary before cutover.
const TOO_EARLY: &str = "are fenced off; see `lseq migrate cutover`";

#[track_caller]
fn refused(run: impl FnOnce(&str) -> Result<(), String>, sql: &str, message: &str) {
    let error = run(sql).expect_err(sql);
    assert!(error.contains(message), "{sql}: {error}");
}

/// Without `AUTOINCREMENT`, SQLite continues from the largest stored ID.
#[test]
fn sqlite_switches_to_explicit_ids_at_cutover() {
    for counter in ["AUTOINCREMENT", ""] {
        let env = shop(&format!(
            "CREATE TABLE orders (id INTEGER PRIMARY KEY {counter}, x UNIQUE); INSERT INTO orders \
             VALUES (10, 0)"
        ));
        env.plan_and_fence("5");
        let run = |sql: &str| try_change(&env, sql);
        assert_eq!(env.ok(&["alloc", "orders", "--count", "2"]), "16\n17\n");
        refused(run, "INSERT INTO orders VALUES (16, 2)", TOO_EARLY);
        run("INSERT INTO orders (x) VALUES (1)").unwrap();
        env.ok(&CUTOVER);
        run("INSERT INTO orders VALUES (16, 2)").unwrap();
        for sql in [
            "INSERT INTO orders (x) VALUES (3)",
            "INSERT INTO orders VALUES (NULL, 3)",
            "INSERT OR IGNORE INTO orders (x) VALUES (3)",
            "REPLACE INTO orders (x) VALUES (3)",
            "INSERT INTO orders (x) VALUES (3) ON CONFLICT DO NOTHING",
            "INSERT INTO orders VALUES (17, 3), (NULL, 4)",
            "INSERT INTO orders SELECT NULL, x + 100 FROM orders",
        ] {
            refused(run, sql, REFUSED);
        }
        run(
            "REPLACE INTO orders VALUES (10, 5); INSERT INTO orders VALUES (16, 6) ON CONFLICT DO \
            UPDATE SET x = 6",
        )
        .unwrap();
        env.ok(&VERIFY);
        env.ok(&SEED);
        run("INSERT INTO orders VALUES (18, 18)").unwrap();
        // The target has not reserved ID 18.
        env.fails(1, "orders: the source has reached 18", &VERIFY);
        run("DELETE FROM orders WHERE id = 18").unwrap();
        run("INSERT INTO orders VALUES (17, 7); DELETE FROM orders WHERE id <> 10").unwrap();
        // Deleting the last rows does not reopen the table.
        refused(run, "INSERT INTO orders (x) VALUES (8)", REFUSED);
        env.ok(&VERIFY);
        env.ok(&FENCE);
    }
}

/// The fence triggers follow the table but keep their old names.
#[test]
fn a_renamed_sqlite_table_keeps_its_fence() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.plan_and_fence("5");
    change(&env, "ALTER TABLE orders RENAME TO sales");
    env.edit_plan("\"orders\", \"id\"", "\"sales\", \"id\"");
    env.ok(&VERIFY);
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let issued =
        (0..9).take_while(|_| source.execute("INSERT INTO sales DEFAULT VALUES", ()).is_ok());
    assert_eq!(issued.count(), 5);
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_mariadb_and_mysql_switch_to_explicit_ids_at_cutover() {
    for database in Database::mariadb_and_mysql() {
        let env = &database.env;
        database.run(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int UNIQUE); INSERT INTO \
             orders VALUES (10, 0)",
        );
        env.plan_and_fence("5");
        assert_eq!(env.ok(&["alloc", "orders", "--count", "2"]), "16\n17\n");
        let mut session = database.session();
        refused(|sql| session.run(sql), "INSERT INTO orders VALUES (16, 2)", TOO_EARLY);
        // The rejected row did not advance the counter.
        session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
        env.ok(&CUTOVER);
        session.run("INSERT INTO orders VALUES (16, 2), (12, 12)").unwrap();
        // Write outside the database directory, which DROP DATABASE requires to be empty.
        let file = format!("../{}.txt", database.name());
        session
            .run(&format!(
                "CREATE TABLE more (id int, x int); INSERT INTO more VALUES (18, 18), (0, 19); \
                 SELECT * FROM more INTO OUTFILE '{file}'"
            ))
            .unwrap();
        let load = format!("LOAD DATA INFILE '{file}' INTO TABLE orders");
        for sql in [
            "INSERT INTO orders (x) VALUES (3)",
            "INSERT INTO orders VALUES (NULL, 3)",
            "INSERT INTO orders VALUES (0, 3)",
            "INSERT INTO orders VALUES (DEFAULT, 3)",
            "INSERT IGNORE INTO orders (x) VALUES (3)",
            "INSERT IGNORE INTO orders (x) VALUES (2)",
            "REPLACE INTO orders (x) VALUES (3)",
            "INSERT INTO orders (x) VALUES (3) ON DUPLICATE KEY UPDATE x = 4",
            "INSERT INTO orders VALUES (17, 3), (NULL, 4)",
            "INSERT INTO orders SELECT NULL, x + 100 FROM orders",
            "INSERT INTO orders SELECT * FROM more",
            &load,
            "SET SESSION sql_mode = 'NO_AUTO_VALUE_ON_ZERO'; INSERT INTO orders (x) VALUES (3)",
        ] {
            refused(|sql| session.run(sql), sql, REFUSED);
        }
        session
            .run(
                "REPLACE INTO orders VALUES (10, 5); INSERT INTO orders VALUES (16, 2) ON \
                 DUPLICATE KEY UPDATE x = 6",
            )
            .unwrap();
        assert_eq!(
            session.ids("SELECT CAST(id AS SIGNED) FROM orders ORDER BY id"),
            [10, 11, 12, 16]
        );
        env.ok(&VERIFY);
        session.run("INSERT INTO orders VALUES (18, 18)").unwrap();
        // The target has not reserved ID 18.
        env.fails(1, "orders: the source has reached 18", &VERIFY);
        session.run("DELETE FROM orders WHERE id = 18").unwrap();
        env.ok(&VERIFY);
        env.ok(&FENCE);
    }
}

/// If a generated ID collided with an explicit one, an upsert would overwrite the other row and
/// `INSERT IGNORE` would lose its own.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_concurrent_upserts_cannot_overwrite_rows_with_target_ids() {
    for database in Database::mariadb_and_mysql() {
        let env = &database.env;
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int)");
        env.plan_and_fence("5");
        let new = crate::env::ids(env.ok(&["alloc", "orders", "--count", "500"]).as_bytes());
        let stop = AtomicBool::new(false);
        let refusals = std::thread::scope(|scope| {
            let (own, stop) = (database.session(), &stop);
            let writer = scope.spawn(move || {
                let (mut own, mut refusals) = (own, 0);
                while !stop.load(Ordering::Relaxed) {
                    for sql in [
                        "INSERT INTO orders (x) VALUES (-1) ON DUPLICATE KEY UPDATE x = -1",
                        "INSERT IGNORE INTO orders (x) VALUES (-2)",
                    ] {
                        refusals += i32::from(own.run(sql).is_err());
                    }
                }
                refusals
            });
            env.ok(&[&CUTOVER[..], &["--in-use"]].concat());
            let mut session = database.session();
            for id in &new {
                session.run(&format!("INSERT INTO orders VALUES ({id}, {id})")).unwrap();
            }
            stop.store(true, Ordering::Relaxed);
            writer.join().unwrap()
        });
        assert!(refusals > 100, "{refusals}");
        let changed = "SELECT count(*) FROM orders WHERE id > 5 AND x <> id";
        assert_eq!(database.session().ids(changed), [0]);
    }
}

/// An ID set by a trigger must not be mistaken for an explicit ID from the application.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_mysql_trigger_cannot_generate_a_target_id() {
    for database in Database::mariadb_and_mysql() {
        let env = &database.env;
        database.run(
            "CREATE TABLE counters (next bigint); INSERT INTO counters VALUES (11);
             CREATE TABLE orders (id bigint AUTO_INCREMENT PRIMARY KEY, x int); INSERT INTO \
             orders VALUES (10, 0);
             CREATE TABLE copies (id bigint AUTO_INCREMENT PRIMARY KEY);
             CREATE TRIGGER copied AFTER INSERT ON orders FOR EACH ROW INSERT INTO copies VALUES \
             (NEW.id);
             CREATE TRIGGER counted BEFORE INSERT ON orders FOR EACH ROW BEGIN
             IF NEW.x = 1 THEN SET NEW.id = (SELECT next FROM counters); UPDATE counters SET next \
             = next + 1; END IF; END",
        );
        env.plan_with("5", &["--ignore", "copies"]);
        let plan = env.plan();
        assert!(plan.contains("\"orders\", \"id\"]], fence = \"table\" }"), "{plan}");
        env.seed_and_fence();
        // A trigger created after the fence also fires after it.
        database.run(
            "CREATE TRIGGER doubled BEFORE INSERT ON orders FOR EACH ROW IF NEW.x = 2 THEN SET \
             NEW.id = 30; END IF",
        );
        let mut session = database.session();
        for _ in 11..=15 {
            session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
        }
        let mut assert_fenced = |x: u8| {
            let insert = format!("INSERT INTO orders (x) VALUES ({x})");
            refused(|sql| session.run(sql), &insert, TOO_EARLY);
        };
        assert_fenced(1); // An ID from the table of counters.
        assert_fenced(2); // An ID from the later trigger.
        assert_fenced(0); // An ID from the table's own counter.
        let first = "CREATE TRIGGER early BEFORE INSERT ON orders FOR EACH ROW PRECEDES counted \
            SET NEW.id = 40";
        database.run(first);
        assert_fenced(0);
        env.ok(&CUTOVER);
        (0..=2).for_each(assert_fenced);
        env.ok(&VERIFY);
    }
}

/// Covers updates by the application and by a trigger.
#[test]
fn sqlite_rejects_updates_beyond_the_boundary() {
    let env = shop(
        "CREATE TABLE orders (id INTEGER PRIMARY KEY, x); INSERT INTO orders VALUES (10, 0);
         CREATE TRIGGER scattered AFTER INSERT ON orders WHEN NEW.x = 7 BEGIN UPDATE orders SET \
         id = id * 7 WHERE id = NEW.id; END",
    );
    env.plan_and_fence("5");
    let source = change(
        &env,
        "INSERT INTO orders (x) VALUES (1); UPDATE orders SET id = 12, x = 2 WHERE id = 11",
    );
    for sql in ["INSERT INTO orders (x) VALUES (7)", "UPDATE orders SET id = 16 WHERE id = 12"] {
        let expected = "lseq migrate: cannot update an ID to a value beyond 15";
        refused(|sql| try_change(&env, sql), sql, expected);
    }
    env.ok(&VERIFY);
    // The first release installed no trigger against updates.
    source.execute_batch("DROP TRIGGER lseq_moves_15_orders").unwrap();
    env.fails(1, "the source is not fenced", &VERIFY);
}

/// Inserts with a generated ID, falling back to a target ID after cutover.
fn insert_with_fallback(session: &mut Session, env: &TestEnv) -> i64 {
    match session.run("INSERT INTO orders (x) VALUES (1)") {
        Ok(()) => session.ids("SELECT CAST(LAST_INSERT_ID() AS SIGNED)")[0],
        Err(message) => {
            assert!(message.contains(REFUSED), "{message}");
            insert_with_target_id(session, env)
        }
    }
}

/// Inserts with a target ID.
fn insert_with_target_id(session: &mut Session, env: &TestEnv) -> i64 {
    let id = env.ok(&["alloc", "orders"]).trim().parse().unwrap();
    session.run(&format!("INSERT INTO orders VALUES ({id}, 2)")).unwrap();
    id
}

/// No request fails if the application is deployed in two stages, before and after cutover.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_rolling_deployment_loses_no_row() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "CREATE TABLE orders (id bigint AUTO_INCREMENT PRIMARY KEY, x int); INSERT INTO \
             orders VALUES (10, 0)",
        );
        let env = &database.env;
        env.plan_and_seed("100000");
        env.ok(&FENCE);
        let is_deployed = AtomicBool::new(false);
        let sessions = [database.session(), database.session(), database.session()];
        let ids: Vec<Vec<i64>> = std::thread::scope(|scope| {
            let old = sessions.map(|mut session| {
                let is_deployed = &is_deployed;
                scope.spawn(move || {
                    let (mut ids, mut after) = (Vec::new(), 0);
                    while after < 5 {
                        after += i32::from(is_deployed.load(Ordering::Relaxed));
                        ids.push(insert_with_fallback(&mut session, env));
                    }
                    ids
                })
            });
            let cutover = ["migrate", "cutover", "plan.toml", "--measure", "3s", "--execute"];
            env.fails(1, "more IDs within", &cutover);
            env.ok(&[&CUTOVER[..], &["--in-use", "--only", "orders"]].concat());
            let mut session = database.session();
            let new = (0..5).map(|_| insert_with_target_id(&mut session, env)).collect();
            is_deployed.store(true, Ordering::Relaxed);
            old.into_iter().map(|old| old.join().unwrap()).chain([new]).collect()
        });
        let (all, boundary) = (ids.concat(), 100_010);
        assert!(
            ids[0].first().unwrap() <= &boundary && ids[0].last().unwrap() > &boundary,
            "{ids:?}"
        );
        let count = database.session().ids("SELECT COUNT(*) FROM orders")[0];
        assert_eq!(usize::try_from(count).unwrap(), all.len() + 1);
        assert_distinct(all);
        env.ok(&VERIFY);
    }
}

/// Fences of the first release rejected inserts beyond the boundary, but not updates.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_fence_of_the_first_release_is_upgraded() {
    for database in Database::mariadb_and_mysql() {
        let env = &database.env;
        database.run(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int); INSERT INTO orders \
             VALUES (10, 0)",
        );
        env.plan_and_seed("5");
        env.fails(1, "", &VERIFY);
        database.run(
            "CREATE TRIGGER lseq_fence_15_orders AFTER INSERT ON orders FOR EACH ROW IF NEW.`id` \
             > 15 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'lseq migrate: ids beyond 15 \
             are not given here any more'; END IF",
        );
        env.fails(1, "the source is not fenced", &VERIFY);
        env.fence_and_verify();
        assert!(env.ok(&FENCE).contains("already fenced"));
        env.ok(&CUTOVER);
        assert_eq!(env.ok(&["alloc", "orders"]), "16\n");
        database.run("INSERT INTO orders VALUES (16, 1)");
    }
}
