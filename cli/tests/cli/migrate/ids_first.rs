//! The application allocates IDs from the target while its tables stay in the source.

use test_support::assert_contains;

use super::server::Database;
use super::{CUTOVER, FENCE, ROLLBACK, VERIFY};
use crate::env::ids;

const PLAN: &str = "plan.toml";

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_postgresql_accepts_target_ids_before_and_after_cutover() {
    let database = Database::postgres_with(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders (x) VALUES (1), \
         (2), (3)",
    );
    let env = &database.env;
    env.plan_and_seed("10");
    env.ok(&FENCE);
    let insert_target_id = || {
        let id = ids(env.ok(&["alloc", "orders"]).as_bytes())[0];
        database.run(&format!("INSERT INTO orders (id, x) VALUES ({id}, 1)"));
        id
    };
    assert_eq!(insert_target_id(), 14);
    assert!(env.ok(&VERIFY).contains("orders: at 14, the source at 3"));
    let watch = env.ok(&["migrate", "watch", PLAN, "--measure", "1ms"]);
    assert_contains!(watch, "the source is at 3, 10 IDs left");
    // An ID that the target never reserved fails verification.
    database.run("INSERT INTO orders VALUES (16)");
    env.fails(1, "orders: the source has reached 16", &VERIFY);
    database.run("DELETE FROM orders WHERE id = 16");

    env.ok(&CUTOVER);
    assert_eq!(insert_target_id(), 15);
    let refused = database.session().run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    assert_contains!(refused, "reached maximum value of sequence \"orders_id_seq\"");
    env.ok(&VERIFY);
    env.ok(&ROLLBACK);
    let next = database.session().ids("INSERT INTO orders (x) VALUES (1) RETURNING id::bigint");
    assert_eq!(next, [16]);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_plan_suggests_a_working_fix_for_generated_always() {
    let database = Database::postgres_with(
        "CREATE TABLE \"Orders\" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, x int)",
    );
    let env = &database.env;
    env.plan_and_fence("10");
    let plan = env.plan();
    let (_, rest) = plan.split_once("public.Orders.id is GENERATED ALWAYS").unwrap();
    let (_, rest) = rest.split_once("ALTER TABLE ").unwrap();
    let (statement, _) = rest.split_once(", or add OVERRIDING SYSTEM VALUE").unwrap();
    let id = ids(env.ok(&["alloc", "Orders"]).as_bytes())[0];
    let (mut session, insert) =
        (database.session(), format!("INSERT INTO \"Orders\" VALUES ({id}, 1)"));
    session.run(&insert).unwrap_err();
    session.run(&format!("ALTER TABLE {statement}")).unwrap();
    session.run(&insert).unwrap();
    env.ok(&VERIFY);
}

/// Comparing only high-water marks would miss the counter's movement.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_cutover_detects_traffic_below_a_manual_high_id() {
    let database = Database::postgres_with(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders VALUES (5000)",
    );
    let env = &database.env;
    env.plan_and_seed("100000");
    let cutover = ["migrate", "cutover", PLAN, "--measure", "3s", "--execute"];
    let (mut running, mut session) = (env.spawn(&cutover), database.session());
    while running.try_wait().unwrap().is_none() {
        session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    let output = crate::env::finish(running);
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert_contains!(stderr, "orders: the source issued ", "cutover blocked: 1");
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
}
