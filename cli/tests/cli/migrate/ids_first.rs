//! Ids first, rows later: the application draws its ids from the new side while its tables stay where they are.

use super::server::Database;
use super::{CUTOVER, FENCE, ROLLBACK, VERIFY};
use crate::env::ids;

const PLAN: &str = "plan.toml";

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_rows_with_ids_of_the_new_side_stay_in_postgresql_before_and_after_the_cut_over() {
    let database = Database::postgres();
    let env = &database.env;
    database.run(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders (x) VALUES (1), (2), (3)",
    );
    env.plan_and_seed("10");
    env.done(&FENCE);
    let bring = || {
        let id = ids(env.done(&["alloc", "orders"]).as_bytes())[0];
        database.run(&format!("INSERT INTO orders (id, x) VALUES ({id}, 1)"));
        id
    };
    assert_eq!(bring(), 14);
    assert!(env.done(&VERIFY).contains("orders: at 14, the source at 3"));
    let watch = env.done(&["migrate", "watch", PLAN, "--measure", "1ms"]);
    assert!(watch.contains("the source is at 3, 10 ids are left"), "{watch}");
    // An id that nobody has drawn there is another matter.
    database.run("INSERT INTO orders VALUES (16)");
    env.refuses(1, "orders: the source has come to 16", &VERIFY);
    database.run("DELETE FROM orders WHERE id = 16");

    env.done(&CUTOVER);
    assert_eq!(bring(), 15);
    let refused = database.session().run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    assert!(refused.contains("reached maximum value of sequence \"orders_id_seq\""), "{refused}");
    env.done(&VERIFY);
    env.done(&ROLLBACK);
    let next = database.session().ids("INSERT INTO orders (x) VALUES (1) RETURNING id::bigint");
    assert_eq!(next, [16]);
}

/// The plan has the statement that lets them in.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_column_that_refuses_ids_of_the_new_side_is_named() {
    let database = Database::postgres();
    let env = &database.env;
    database
        .run("CREATE TABLE \"Orders\" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, x int)");
    env.plan_and_fence("10");
    let plan = std::fs::read_to_string(env.path(PLAN)).unwrap();
    let (_, rest) = plan.split_once("public.Orders.id is GENERATED ALWAYS").unwrap();
    let (_, rest) = rest.split_once("ALTER TABLE ").unwrap();
    let (statement, _) = rest.split_once(", or write OVERRIDING SYSTEM VALUE").unwrap();
    let id = ids(env.done(&["alloc", "Orders"]).as_bytes())[0];
    let (mut session, insert) =
        (database.session(), format!("INSERT INTO \"Orders\" VALUES ({id}, 1)"));
    session.run(&insert).unwrap_err();
    session.run(&format!("ALTER TABLE {statement}")).unwrap();
    session.run(&insert).unwrap();
    env.done(&VERIFY);
}

/// The row hides what the counter gives, if only the larger of the two is looked at.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_source_is_not_closed_while_rows_come_below_one_that_was_written_by_hand() {
    let database = Database::postgres();
    let env = &database.env;
    database.run(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders VALUES (5000)",
    );
    env.plan_and_seed("100000");
    let cutover = ["migrate", "cutover", PLAN, "--measure", "1s", "--execute"];
    let (mut running, mut session) = (env.spawn(&cutover), database.session());
    while running.try_wait().unwrap().is_none() {
        session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    let output = crate::env::finish(running);
    let told = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{told}");
    assert!(told.contains("orders: the source has given ") && told.contains("open: 1"), "{told}");
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
}
