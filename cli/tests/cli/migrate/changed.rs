//! What people do to a source and to its plan between the steps.

use super::server::Database;
use super::{CUTOVER, FENCE, ROLLBACK, SEED, VERIFY, change, shop};
use crate::env::{TestEnv, finish};

const ORDERS: &str = "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x); INSERT INTO orders (x) VALUES (1);
    CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT)";

fn edit(env: &TestEnv, from: &str, to: &str) -> String {
    let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
    let edited = plan.replacen(from, to, 1);
    assert_ne!(plan, edited, "{from}");
    env.write("plan.toml", &edited);
    plan
}

/// Its sequence gives ids, and nothing keeps the table from them.
#[test]
fn a_sequence_whose_line_was_taken_out_is_not_forgotten() {
    let env = shop(ORDERS);
    env.plan_and_seed("5");
    let plan = edit(&env, "\norders = ", "\n# orders = ");
    edit(&env, "ignored = []", "ignored = [\"main.orders.id\"]");
    env.done(&FENCE);
    for step in [&VERIFY[..], &ROLLBACK] {
        env.refuses(1, "orders: this plan has seeded it, and its line was taken out", step);
    }
    env.done(&["drop", "orders", "--yes"]);
    env.done(&ROLLBACK);
    env.write("plan.toml", &plan);
}

/// Whoever seeds again does not bring back what somebody else is just dropping.
#[test]
fn a_sequence_on_its_way_back_to_the_source_is_not_revived() {
    for _ in 0..8 {
        let env = shop(ORDERS);
        env.plan_and_fence("2");
        env.done(&["alloc", "orders", "--count", "3"]);
        let (back, again) = (env.spawn(&ROLLBACK), env.spawn(&SEED));
        let (back, _) = (finish(back), finish(again));
        assert!(back.status.success(), "{}", String::from_utf8_lossy(&back.stderr));
        env.refuses(1, "it was dropped", &["alloc", "orders"]);
    }
}

#[test]
fn a_column_with_another_name_leaves_no_trigger_behind() {
    let env = shop(ORDERS);
    env.plan_and_fence("2");
    change(&env, "ALTER TABLE orders RENAME COLUMN id TO ID");
    env.done(&ROLLBACK);
    change(&env, "INSERT INTO orders (x) VALUES (1)");
    change(&env, "ALTER TABLE orders RENAME COLUMN ID TO number");
    env.refuses(1, "orders.id", &VERIFY);
}

/// A second sequence for it would give the ids of the first.
#[test]
fn a_table_with_another_name_gets_no_second_sequence() {
    let env = shop(ORDERS);
    env.plan_and_fence("2");
    change(&env, "ALTER TABLE orders RENAME TO sales");
    env.refuses(1, "if it was renamed, write its new names into the line that it had", &VERIFY);
    let add = ["migrate", "discover", "--head-room", "2", "--add-to", "plan.toml"];
    env.refuses(1, "orders: ", &add);
    edit(&env, "\"orders\", \"id\"", "\"sales\", \"id\"");
    env.done(&FENCE);
    env.done(&VERIFY);
    change(&env, "CREATE TABLE late (id INTEGER PRIMARY KEY)");
    env.done(&add);
}

/// As Django changes a table. The manual keeps the triggers and puts them back.
#[test]
fn a_table_that_was_made_anew_gets_its_fence_back() {
    let env = shop(ORDERS);
    env.plan_and_fence("2");
    env.done(&CUTOVER);
    assert_eq!(env.done(&["alloc", "orders", "--count", "2"]), "4\n5\n");
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    let keep = include_str!("../../../../docs/migration.md")
        .split('"')
        .find(|text| text.starts_with("SELECT replace(sql"));
    let mut triggers = source.prepare(keep.unwrap()).unwrap();
    let triggers =
        triggers.query_map((), |row| row.get(0)).unwrap().collect::<Result<Vec<String>, _>>();
    source
        .execute_batch(
            "INSERT INTO orders VALUES (4, 1); CREATE TABLE new (id INTEGER PRIMARY KEY AUTOINCREMENT, x, y); \
             INSERT INTO new (id, x) SELECT * FROM orders; DROP TABLE orders; ALTER TABLE new RENAME TO orders",
        )
        .unwrap();
    env.refuses(1, "after `lseq migrate rollback`", &VERIFY);
    source.execute_batch(&triggers.unwrap().concat()).unwrap();
    env.done(&VERIFY);
    source.execute_batch("INSERT INTO orders (x) VALUES (1)").unwrap_err();
}

/// To SQLite it is the same name, and not to the plan.
#[test]
fn a_table_whose_name_is_in_another_case_can_be_fenced_anew() {
    let env = shop(ORDERS);
    env.plan_and_fence("2");
    change(&env, "ALTER TABLE orders RENAME TO other; ALTER TABLE other RENAME TO Orders");
    edit(&env, "\"orders\", \"id\"", "\"Orders\", \"id\"");
    env.done(&FENCE);
    env.done(&VERIFY);
}

#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_a_column_with_another_name_can_be_fenced_anew() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int); INSERT INTO orders VALUES (1, 1)");
        let env = &database.env;
        env.plan_and_fence("5");
        database.run("ALTER TABLE orders CHANGE id number int AUTO_INCREMENT");
        edit(env, "\"orders\", \"id\"", "\"orders\", \"number\"");
        env.done(&FENCE);
        env.done(&VERIFY);
        database.run("INSERT INTO orders (x) VALUES (1)");
        env.done(&CUTOVER);
        let id = env.done(&["alloc", "orders"]);
        database.run(&format!("INSERT INTO orders VALUES ({id}, 1); ALTER TABLE orders CHANGE number id int AUTO_INCREMENT"));
        edit(env, "\"orders\", \"number\"", "\"orders\", \"id\"");
        // It was closed, and stays so.
        env.done(&FENCE);
        env.done(&VERIFY);
        let told = database.session().run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
        assert!(told.contains("no ids are given here any more"), "{told}");
        env.done(&ROLLBACK);
        database.run("INSERT INTO orders (x) VALUES (1)");
    }
}

/// Such a table keeps the rows that a trigger refuses.
#[test]
#[ignore = "sources: needs a MariaDB and a MySQL"]
fn sources_a_table_whose_engine_was_changed_has_no_fence_any_more() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, x int)");
        database.env.plan_and_fence("5");
        database.run("ALTER TABLE orders ENGINE = MyISAM");
        database.env.refuses(1, "orders: MyISAM keeps a row that a trigger refuses", &VERIFY);
    }
}

/// As a table is made anew to widen its key: the counter that the plan names gives it no ids any more.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_table_that_counts_by_another_counter_does_not_go_back() {
    let database = Database::postgres();
    database.run("CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders (x) VALUES (1), (2)");
    let env = &database.env;
    env.plan_and_fence("5");
    env.done(&["alloc", "orders", "--count", "10"]);
    database.run(
        "CREATE TABLE wide (id bigint GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY, x int); INSERT INTO wide SELECT * FROM orders;
         SELECT setval('wide_id_seq', 2); ALTER TABLE orders RENAME TO narrow; ALTER TABLE wide RENAME TO orders",
    );
    let advice = "public.orders.id takes its ids from public.wide_id_seq now: write `counter = [\"public\", \"wide_id_seq\"]`";
    for step in [&VERIFY[..], &ROLLBACK] {
        env.refuses(1, advice, step);
    }
    edit(env, "orders_id_seq", "wide_id_seq");
    env.done(&ROLLBACK);
    let mut session = database.session();
    assert_eq!(session.ids("INSERT INTO orders (x) VALUES (3) RETURNING id"), [18]);
}

/// The counter that would be moved gives its ids no more.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_table_whose_ids_are_made_otherwise_by_now_does_not_go_back() {
    let database = Database::postgres();
    database.run(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders (x) VALUES (1)",
    );
    let env = &database.env;
    env.plan_and_fence("5");
    env.done(&["alloc", "orders", "--count", "3"]);
    database.run(
        "CREATE FUNCTION next_id() RETURNS int LANGUAGE sql AS 'SELECT max(id) + 1 FROM orders';
         ALTER TABLE orders ALTER id SET DEFAULT next_id()",
    );
    env.refuses(1, "public.orders.id: its ids are not its counter's values", &ROLLBACK);
    assert_eq!(env.done(&["alloc", "orders"]), "10\n", "it was not dropped");
}

/// Who may only read would stop the new side, and could not let the source go on.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_who_may_not_change_the_source_drops_nothing() {
    let database = Database::postgres();
    database.run(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders (x) VALUES (1)",
    );
    let env = &database.env;
    env.plan_and_fence("5");
    let reader = format!("reader_{}", database.name());
    let password = database.parts()[1].clone();
    database.run(&format!(
        "CREATE ROLE {reader} LOGIN PASSWORD '{password}'; GRANT pg_read_all_data, pg_monitor TO {reader}"
    ));
    let [_, _, host, port, name] = database.parts();
    let source = format!("postgres://{reader}@{host}:{port}/{name}");
    let back = ["migrate", "rollback", "plan.toml", "--execute", "--source", &source];
    env.refuses(1, "must be owner of sequence orders_id_seq", &back);
    assert_eq!(env.done(&["alloc", "orders"]), "7\n");
    database.run(&format!("DROP ROLE {reader}"));
}

/// The second would give the ids of the first.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_second_plan_sees_the_fence_of_the_first_wherever_it_is() {
    let database = Database::postgres();
    database.run(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int); INSERT INTO orders (x) VALUES (1)",
    );
    let env = &database.env;
    env.plan_and_fence("1000");
    env.done(&["migrate", "discover", "--head-room", "100", "-o", "second.toml"]);
    env.done(&["init", "--store", "sqlite:other.db"]);
    let second = ["migrate", "seed", "second.toml", "--execute", "--store", "sqlite:other.db"];
    env.refuses(1, "the source is limited already", &second);
}

/// What stands in the place of `fence` lets in rows that bring their id.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_table_that_somebody_answers_for_is_opened() {
    let database = Database::postgres();
    database
        .run("CREATE TABLE orders (id int PRIMARY KEY, x int); INSERT INTO orders VALUES (1, 1)");
    let env = &database.env;
    env.plan_and_fence("5");
    let mut session = database.session();
    session.run("INSERT INTO orders VALUES (7, 1)").unwrap_err();
    edit(env, "fence = \"table\"", "accepted = \"the new side makes all ids\"");
    env.done(&FENCE);
    session.run("INSERT INTO orders VALUES (7, 1)").unwrap();
    env.done(&["alloc", "orders", "--count", "10"]);
    env.done(&VERIFY);
}

/// Hibernate asks a sequence for each entity, and gives out its fifty ids by itself.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_an_entity_and_its_sequence_are_one_line() {
    let database = Database::postgres();
    database.run(
        "CREATE SEQUENCE customer_seq INCREMENT 50; CREATE TABLE customer (id int PRIMARY KEY, x int);
         INSERT INTO customer SELECT value, 1 FROM nextval('customer_seq') AS value",
    );
    let env = &database.env;
    env.done(&["migrate", "discover", "--head-room", "100", "-o", "plan.toml"]);
    let plan = std::fs::read_to_string(env.path("plan.toml")).unwrap();
    assert_eq!(plan.matches("start_value = ").count(), 1, "{plan}");
    assert!(plan.contains("counter = [\"public\", \"customer_seq\"]"), "{plan}");
    edit(env, "fence = \"table\"", "accepted = \"Hibernate asks customer_seq alone\"");
    env.seed_and_fence();
    let first: i64 = env.done(&["alloc", "customer"]).trim().parse().unwrap();
    // An old instance goes on with its fifty, beside rows of the new side.
    database.run(&format!("INSERT INTO customer VALUES (50, 1), ({first}, 2)"));
    env.done(&VERIFY);
    env.refuses(1, &format!("moves public.customer_seq beyond {first}"), &ROLLBACK);
    edit(env, "customer_seq alone", &format!("customer_seq alone, which goes on beyond {first}"));
    env.done(&ROLLBACK);
    assert!(database.session().ids("SELECT nextval('customer_seq')")[0] > first);
}

/// Hibernate asks one sequence for all tables, and no default tells of it: the next id of a small table is far beyond its rows.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_counter_that_an_application_asks_is_not_stopped_by_a_small_table() {
    let database = Database::postgres();
    database.run(
        "CREATE SEQUENCE hibernate_sequence; SELECT setval('hibernate_sequence', 500000);
         CREATE TABLE small (id bigint PRIMARY KEY, x int); INSERT INTO small VALUES (3, 1)",
    );
    database.env.plan_and_fence("5");
    database.run("INSERT INTO small VALUES (nextval('hibernate_sequence'), 2)");
    database.env.done(&VERIFY);
}
