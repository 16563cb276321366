//! `fence`, `watch`, `cutover` and `rollback` on a SQLite source.

use insta::assert_snapshot;

use super::{CUTOVER, FENCE, ROLLBACK, SEED, VERIFY, change, shop};
use crate::env::TestEnv;

/// Inserts a row and returns its generated ID.
fn insert(env: &TestEnv, table: &str) -> Result<i64, String> {
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let inserted = source.execute(&format!("INSERT INTO {table} DEFAULT VALUES"), ());
    inserted.map(|_| source.last_insert_rowid()).map_err(|error| error.to_string())
}

fn seeded(headroom: &str) -> TestEnv {
    let env = shop(
        "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO orders VALUES \
         (5000);
         CREATE TABLE \"old \"\"items\" (id INTEGER PRIMARY KEY); INSERT INTO \"old \"\"items\" \
         VALUES (70);",
    );
    env.plan_and_seed(headroom);
    env
}

#[test]
fn the_source_stops_at_the_fence() {
    let env = seeded("3");
    assert_snapshot!(env.run(&VERIFY), @r#"
    --- exit 1
    error: old "items: the source is not fenced, or only in part; run `lseq migrate fence --execute plan.toml`
    error: orders: the source is not fenced, or only in part; run `lseq migrate fence --execute plan.toml`
    error: verification failed: 2 problems

    hint: see docs/guides/migration.md for how to resolve each problem
    "#);
    assert_snapshot!(env.run(&["migrate", "fence", "plan.toml", "--measure", "1ms"]), @r#"
    -- old "items: 3 IDs left, and the source is idle; inserts into main.old "items fail at the boundary
    .bail on
    BEGIN IMMEDIATE;
    SELECT CASE WHEN EXISTS (SELECT 1 FROM "old ""items" WHERE "id" > 73) THEN json_extract('{}', 'IDs beyond 73 already exist') END;
    CREATE TRIGGER "lseq_fence_73_old ""items" AFTER INSERT ON "old ""items" WHEN NEW."id" > 73 BEGIN SELECT RAISE(ABORT, 'lseq migrate: IDs beyond 73 are fenced off; see `lseq migrate cutover`'); END;
    CREATE TRIGGER "lseq_moves_73_old ""items" BEFORE UPDATE ON "old ""items" WHEN NEW."id" > 73 AND NEW."id" IS NOT OLD."id" BEGIN SELECT RAISE(ABORT, 'lseq migrate: cannot update an ID to a value beyond 73'); END;
    COMMIT;
    -- orders: 3 IDs left, and the source is idle; inserts into main.orders fail at the boundary
    .bail on
    BEGIN IMMEDIATE;
    SELECT CASE WHEN EXISTS (SELECT 1 FROM "orders" WHERE "id" > 5003) THEN json_extract('{}', 'IDs beyond 5003 already exist') END;
    SELECT CASE WHEN (SELECT seq FROM sqlite_sequence WHERE name = 'orders') > 5003 THEN json_extract('{}', 'IDs beyond 5003 were already issued') END;
    CREATE TRIGGER "lseq_fence_5003_orders" AFTER INSERT ON "orders" WHEN NEW."id" > 5003 BEGIN SELECT RAISE(ABORT, 'lseq migrate: IDs beyond 5003 are fenced off; see `lseq migrate cutover`'); END;
    CREATE TRIGGER "lseq_moves_5003_orders" BEFORE UPDATE ON "orders" WHEN NEW."id" > 5003 AND NEW."id" IS NOT OLD."id" BEGIN SELECT RAISE(ABORT, 'lseq migrate: cannot update an ID to a value beyond 5003'); END;
    COMMIT;
    --- exit 0
    note: at the fence, an INSERT fails with SQLITE_CONSTRAINT_TRIGGER and a message from lseq migrate. Until cutover, a table that generates IDs also rejects target IDs
    note: each entry takes the database's write lock, like any other writer; in WAL mode, reads do not wait
    note: dry run, nothing was changed; pass --execute to apply
    "#);
    let first = env.ok(&FENCE);
    assert!(first.contains("CREATE TRIGGER"), "{first}");
    assert_snapshot!(env.run(&FENCE), @r#"
    -- old "items: already fenced, 3 IDs left, and the source is idle; inserts into main.old "items fail at the boundary
    -- orders: already fenced, 3 IDs left, and the source is idle; inserts into main.orders fail at the boundary
    -- fencing succeeded for 2 sequences
    --- exit 0
    note: at the fence, an INSERT fails with SQLITE_CONSTRAINT_TRIGGER and a message from lseq migrate. Until cutover, a table that generates IDs also rejects target IDs
    "#);
    env.ok(&VERIFY);
    let issued: Vec<i64> = (0..3).map(|_| insert(&env, "orders").unwrap()).collect();
    assert_eq!(issued, [5001, 5002, 5003]);
    assert_eq!(env.ok(&["alloc", "orders"]), "5004\n");
    let refused = insert(&env, "orders").unwrap_err();
    assert_eq!(refused, "lseq migrate: IDs beyond 5003 are fenced off; see `lseq migrate cutover`");
    env.verify_exhausted();
}

/// Within a statement, SQLite advances its counter even for skipped rows and for rows that a
/// trigger deletes.
#[test]
fn no_statement_generates_an_id_beyond_the_boundary() {
    let users = "CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, email UNIQUE); INSERT \
         INTO users (email) VALUES ('a');";
    let queue = "CREATE TRIGGER queue AFTER INSERT ON users BEGIN DELETE FROM users WHERE id = \
         NEW.id; END;";
    let many = "INSERT OR IGNORE INTO users (email) VALUES ('a'), ('a'), ('a'), ('a'), ('a'), \
         ('a'), ('b')";
    for (trigger, insert) in [
        ("", "INSERT OR IGNORE INTO users VALUES (7, 'a'), (NULL, 'c')"),
        ("", "INSERT INTO users VALUES (7, 'a'), (NULL, 'c') ON CONFLICT DO NOTHING"),
        ("", "INSERT OR IGNORE INTO users VALUES (6, 'a'), (NULL, 'c')"),
        ("", many),
        (
            "",
            "DELETE FROM sqlite_sequence; INSERT OR IGNORE INTO users VALUES (7, 'a'), (NULL, 'c')",
        ),
        (queue, "INSERT INTO users (email) VALUES (1), (2), (3), (4), (5), (6), (7)"),
    ] {
        let env = shop(&format!("{users}{trigger}"));
        env.plan_and_seed("5");
        env.ok(&FENCE);
        let boundary = env.ok(&["alloc", "users"]).trim().parse::<i64>().unwrap() - 1;
        let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
        let refused = source.execute_batch(insert).unwrap_err().to_string();
        assert!(refused.contains(&format!("IDs beyond {boundary} are fenced off")), "{refused}");
        env.ok(&CUTOVER);
        let with_target_id = format!("INSERT OR IGNORE INTO users VALUES ({}, 'x')", boundary + 1);
        source.execute_batch(&with_target_id).unwrap();
        source.execute_batch("INSERT OR IGNORE INTO users (email) VALUES ('y')").unwrap_err();
        env.ok(&ROLLBACK);
        let left = "SELECT count(*) FROM sqlite_schema WHERE name LIKE 'lseq%'";
        assert_eq!(source.query_row(left, (), |row| row.get::<_, i64>(0)), Ok(0));
    }
}

/// The outer insert can supply an ID, but the trigger's insert needs a generated one.
#[test]
fn self_inserting_table_never_generates_a_target_id() {
    let env = shop(
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email); INSERT INTO users (email) VALUES \
         ('a');
         CREATE TRIGGER pairs BEFORE INSERT ON users WHEN NEW.email <> 'x' BEGIN INSERT INTO \
         users (email) VALUES ('x'); END;",
    );
    env.plan_and_fence("5");
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let insert = |row: &str| source.execute_batch(&format!("INSERT INTO users {row}"));
    let refused = (0..9).find_map(|_| insert("(email) VALUES (1)").err()).unwrap().to_string();
    assert!(refused.contains("IDs beyond 6 are fenced off"), "{refused}");
    assert!(env.ok(&CUTOVER).contains("users: not closed, because trigger pairs"));
    insert("VALUES (7, 'x')").unwrap_err();
}

#[test]
fn each_key_of_a_table_has_its_own_fence() {
    let env =
        shop("CREATE TABLE u (x INT UNIQUE, y INT UNIQUE); INSERT INTO u VALUES (1, 1), (2, 2);");
    env.plan_with("5", &["--independent", "u"]);
    env.seed_and_fence();
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    for row in ["(8, 3)", "(3, 8)"] {
        source.execute_batch(&format!("INSERT INTO u VALUES {row}")).unwrap_err();
    }
    env.ok(&ROLLBACK);
    source.execute_batch("INSERT INTO u VALUES (8, 8)").unwrap();
}

/// Follows SQLite's documented procedure for altering a table: create, copy, drop and rename.
#[test]
fn recreated_table_can_be_fenced_and_rolled_back() {
    let env = shop(
        "CREATE TABLE Orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x); INSERT INTO Orders (x) \
         VALUES (1), (2);",
    );
    env.plan_and_seed("5");
    env.ok(&FENCE);
    let recreate = "CREATE TABLE new (id INTEGER PRIMARY KEY AUTOINCREMENT, x, y); INSERT INTO \
         new (id, x) SELECT id, x FROM Orders;
        DROP TABLE Orders; ALTER TABLE new RENAME TO Orders;";
    change(&env, recreate);
    env.fails(1, "the source is not fenced", &VERIFY);
    env.fence_and_verify();
    assert_eq!(env.ok(&["alloc", "Orders", "--count", "2"]), "8\n9\n");
    change(&env, &recreate.replace("TO Orders", "TO orders"));
    env.ok(&ROLLBACK);
    let source = change(&env, "INSERT INTO orders (x) VALUES (1)");
    assert!(source.last_insert_rowid() > 9);
    let left = "SELECT count(*) FROM sqlite_schema WHERE name LIKE 'lseq%'";
    assert_eq!(source.query_row(left, (), |row| row.get::<_, i64>(0)), Ok(0));
}

/// Rolling back a hot journal needs write access, even in a read-only step.
#[test]
fn source_with_a_hot_journal_is_recovered() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x)");
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let write = "PRAGMA cache_size = 1; PRAGMA cache_spill = 1; BEGIN IMMEDIATE;
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
        INSERT INTO orders (x) SELECT hex(randomblob(200)) FROM n";
    source.execute_batch(write).unwrap();
    // Copy the files mid-transaction to simulate a power failure.
    for file in ["shop.db", "shop.db-journal"] {
        std::fs::copy(env.path(file), env.path(&format!("left-{file}"))).unwrap();
    }
    drop(source);
    for file in ["shop.db", "shop.db-journal"] {
        std::fs::rename(env.path(&format!("left-{file}")), env.path(file)).unwrap();
    }
    let found = env.ok(&["migrate", "discover", "--headroom", "5", "--json"]);
    assert!(found.contains("\"furthest\":0"), "{found}");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_concurrent_fence_runs_all_succeed() {
    let tables = (0..40).map(|table| format!("CREATE TABLE t{table} (id INTEGER PRIMARY KEY);"));
    let env = shop(&tables.collect::<String>());
    env.plan_and_seed("3");
    env.run_concurrently(&FENCE);
    env.ok(&VERIFY);
}

/// The sequence name alone may not identify the table.
#[test]
fn fence_errors_name_the_table() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY)");
    env.ok(&["migrate", "discover", "--headroom", "3", "-o", "plan.toml"]);
    env.edit_plan("\norders = {", "\nsales = {");
    env.ok(&SEED);
    let source = change(&env, "BEGIN IMMEDIATE");
    let fence = [&FENCE[..6], &["--lock-timeout", "100ms"]].concat();
    env.fails(1, "sales: main.orders.id: the source is busy", &fence);
    source.execute_batch("INSERT INTO orders VALUES (7); COMMIT").unwrap();
    env.fails(1, "sales: the source has reached 7 in main.orders.id, but", &FENCE);
    source.execute_batch("ALTER TABLE orders RENAME TO others").unwrap();
    env.fails(1, "sales: main.orders.id: cannot read the source: no such table", &FENCE);
}

#[test]
fn watch_fails_when_headroom_is_exhausted() {
    let env = seeded("3");
    assert_snapshot!(env.run(&["migrate", "watch", "plan.toml", "--measure", "1ms"]), @r#"
    old "items: the source is at 70, 3 IDs left, and the source is idle
    orders: the source is at 5000, 3 IDs left, and the source is idle
    "#);
    for _ in 0..3 {
        insert(&env, "orders").unwrap();
    }
    assert_snapshot!(env.run(&["migrate", "watch", "plan.toml", "--measure", "1ms"]), @r#"
    old "items: the source is at 70, 3 IDs left, and the source is idle
    orders: the source is at 5003, 0 IDs left, and the source is idle
    --- exit 1
    error: orders: 0 IDs left, and the source is idle
    error: headroom is low: 1 problem

    hint: cut over soon, or give the source more IDs with `lseq migrate extend --execute plan.toml`
    "#);
    assert_snapshot!(env.run(&["migrate", "watch", "plan.toml", "--measure", "1ms", "--json", "-q"]), @r#"
    {"sequence":"old \"items","furthest":70,"left":3,"per_day":0.0,"days_left":null}
    {"sequence":"orders","furthest":5003,"left":0,"per_day":0.0,"days_left":null}
    --- exit 1
    {"error":"orders: 0 IDs left, and the source is idle","causes":[],"hint":null,"exit":1}
    {"error":"headroom is low: 1 problem","causes":[],"hint":"cut over soon, or give the source more IDs with `lseq migrate extend --execute plan.toml`","exit":1}
    "#);
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_cutover_closes_nothing_if_any_check_fails() {
    let env = seeded("100000");
    let cutover = ["migrate", "cutover", "plan.toml", "--measure", "3s", "--execute"];
    change(&env, "CREATE TABLE late (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    let mut running = env.spawn(&cutover);
    while running.try_wait().unwrap().is_none() {
        insert(&env, "orders").unwrap();
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    let output = crate::env::finish(running);
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(stderr.contains("main.late.id: uses IDs but is not in the plan"), "{stderr}");
    assert!(stderr.contains("orders: the source issued "), "{stderr}");
    assert!(insert(&env, "orders").is_ok(), "nothing was closed");
}

#[test]
fn partial_cutover_does_not_claim_that_nothing_changed() {
    let env = seeded("3");
    let _source = change(&env, "BEGIN IMMEDIATE");
    assert_snapshot!(env.run(&[&CUTOVER[..6], &["--lock-timeout", "100ms"]].concat()), @r#"
    --- exit 1
    error: old "items: main.old "items.id: the source is busy: database is locked
    error: orders: main.orders.id: the source is busy: database is locked
    error: cutover incomplete: 2 problems

    hint: fix the errors above and retry; completed work is kept
    "#);
}

#[test]
fn a_step_for_part_of_the_plan_says_so() {
    let env = seeded("3");
    let shown = env.ok(&[&CUTOVER[..], &["--only", "orders"]].concat());
    assert!(shown.ends_with("\n-- cutover succeeded for 1 of 2 sequences\n"), "{shown}");
}

#[test]
fn source_stops_after_cutover_and_resumes_after_rollback() {
    let env = seeded("3");
    assert_eq!(insert(&env, "orders"), Ok(5001));
    assert_snapshot!(env.run(&CUTOVER), @r#"
    -- old "items: the source is idle at 70; inserts into main.old "items now fail without a target ID
    .bail on
    BEGIN IMMEDIATE;
    SELECT CASE WHEN EXISTS (SELECT 1 FROM "old ""items" WHERE "id" > 73) THEN json_extract('{}', 'IDs beyond 73 already exist') END;
    CREATE TRIGGER "lseq_closed_73_old ""items" BEFORE INSERT ON "old ""items" WHEN coalesce(NEW."id", 0) < 1 BEGIN SELECT RAISE(ABORT, 'lseq migrate: this table no longer generates IDs; insert an ID from its sequence'); END;
    CREATE TRIGGER "lseq_moves_73_old ""items" BEFORE UPDATE ON "old ""items" WHEN NEW."id" > 73 AND NEW."id" IS NOT OLD."id" BEGIN SELECT RAISE(ABORT, 'lseq migrate: cannot update an ID to a value beyond 73'); END;
    COMMIT;
    -- orders: the source is idle at 5001; inserts into main.orders now fail without a target ID
    .bail on
    BEGIN IMMEDIATE;
    SELECT CASE WHEN EXISTS (SELECT 1 FROM "orders" WHERE "id" > 5003) THEN json_extract('{}', 'IDs beyond 5003 already exist') END;
    SELECT CASE WHEN (SELECT seq FROM sqlite_sequence WHERE name = 'orders') > 5003 THEN json_extract('{}', 'IDs beyond 5003 were already issued') END;
    CREATE TRIGGER "lseq_closed_5003_orders" BEFORE INSERT ON "orders" WHEN coalesce(NEW."id", 0) < 1 BEGIN SELECT RAISE(ABORT, 'lseq migrate: this table no longer generates IDs; insert an ID from its sequence'); END;
    CREATE TRIGGER "lseq_moves_5003_orders" BEFORE UPDATE ON "orders" WHEN NEW."id" > 5003 AND NEW."id" IS NOT OLD."id" BEGIN SELECT RAISE(ABORT, 'lseq migrate: cannot update an ID to a value beyond 5003'); END;
    COMMIT;
    -- cutover succeeded for 2 sequences
    --- exit 0
    note: each entry takes the database's write lock, like any other writer; in WAL mode, reads do not wait
    note: running generators need no restart: their blocks are beyond the boundary
    "#);
    assert_snapshot!(env.run(&CUTOVER), @r#"
    -- old "items: the source is idle at 70, already closed; inserts into main.old "items now fail without a target ID
    -- orders: the source is idle at 5001, already closed; inserts into main.orders now fail without a target ID
    -- cutover succeeded for 2 sequences
    --- exit 0
    note: running generators need no restart: their blocks are beyond the boundary
    "#);
    assert!(insert(&env, "orders").is_err());
    assert!(insert(&env, "\"old \"\"items\"").is_err());
    env.ok(&VERIFY);

    assert_eq!(env.ok(&["alloc", "orders"]), "5004\n");
    assert_snapshot!(env.run(&["migrate", "rollback", "plan.toml"]), @r#"
    -- old "items: the source resumes after 70
    .bail on
    BEGIN IMMEDIATE;
    DROP TRIGGER "lseq_closed_73_old ""items";
    DROP TRIGGER "lseq_moves_73_old ""items";
    COMMIT;
    -- orders: the source resumes after 5004
    .bail on
    BEGIN IMMEDIATE;
    UPDATE sqlite_sequence SET seq = max(seq, 5004) WHERE name = 'orders';
    INSERT INTO sqlite_sequence (name, seq) SELECT 'orders', 5004 WHERE NOT EXISTS (SELECT 1 FROM sqlite_sequence WHERE name = 'orders');
    DROP TRIGGER "lseq_closed_5003_orders";
    DROP TRIGGER "lseq_moves_5003_orders";
    COMMIT;
    --- exit 0
    note: each entry takes the database's write lock, like any other writer; in WAL mode, reads do not wait
    note: dry run, nothing was changed; pass --execute to apply
    "#);
    assert_eq!(env.ok(&["alloc", "orders"]), "5005\n", "a dry run drops nothing");
    env.ok(&ROLLBACK);
    let reserved = env.json(&["status", "orders"]);
    assert_snapshot!(env.run(&ROLLBACK), @r#"
    -- old "items: the source resumes after 70
    -- orders: the source resumes after 5005
    -- rollback succeeded for 2 sequences
    "#);
    assert_eq!(insert(&env, "orders"), Ok(reserved["value"].as_i64().unwrap() + 1));
    assert_eq!(insert(&env, "\"old \"\"items\""), Ok(71));
    env.fails(1, "it was dropped", &["alloc", "orders"]);

    // Migrate again with a new plan.
    env.fails(1, "discover again", &SEED);
    std::fs::remove_file(env.path("plan.toml")).unwrap();
    env.ok(&["migrate", "discover", "--headroom", "1000", "-o", "plan.toml"]);
    env.fails(1, "retry with --adopt", &SEED);
    env.ok(&[&SEED[..], &["--adopt"]].concat());
    let start = reserved["value"].as_i64().unwrap() + 1 + 1000 + 1;
    assert_eq!(env.ok(&["alloc", "orders"]), format!("{start}\n"));
}

#[test]
fn application_triggers_with_similar_names_are_kept() {
    let env = seeded("3");
    change(
        &env,
        "CREATE TRIGGER lseq_fence_own AFTER INSERT ON orders BEGIN SELECT 1; END;
         CREATE TRIGGER lseqXfence_7 AFTER INSERT ON orders BEGIN SELECT 1; END;",
    );
    env.ok(&FENCE);
    env.ok(&ROLLBACK);
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let sql = "SELECT group_concat(name) FROM sqlite_schema WHERE type = 'trigger'";
    let left: String = source.query_row(sql, (), |row| row.get(0)).unwrap();
    assert_eq!(left, "lseq_fence_own,lseqXfence_7");
}

#[test]
fn long_table_names_with_a_common_prefix_are_both_fenced() {
    let name = "x".repeat(60);
    let env = shop(&format!(
        "CREATE TABLE {name}1 (id INTEGER PRIMARY KEY); CREATE TABLE {name}2 (id INTEGER PRIMARY \
         KEY);"
    ));
    env.plan_and_fence("3");
}

#[test]
fn fence_with_the_wording_of_an_earlier_release_is_intact() {
    let env = shop(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, edits);
         CREATE TRIGGER touch AFTER INSERT ON t BEGIN UPDATE t SET edits = 0; END",
    );
    env.plan_and_seed("5");
    let script = env.ok(&FENCE[..5]).replace(".bail on", "");
    let earlier = script.replace("cannot update an ID to a value", "no row gets an id");
    assert_ne!(earlier, script);
    change(&env, &earlier);
    env.ok(&VERIFY);
}
