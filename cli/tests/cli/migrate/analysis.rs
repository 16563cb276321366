//! The decisions that triggers and routines require, and those that they must not require.

use test_support::assert_contains;

use super::server::Database;
use super::{CUTOVER, FENCE, SEED, VERIFY, change, shop};
use crate::env::TestEnv;

const DISCOVER: [&str; 6] = ["migrate", "discover", "--headroom", "3", "-o", "plan.toml"];
const POSTGRES_TABLES: &str = "CREATE TABLE orders (x int, id serial PRIMARY KEY); CREATE TABLE \
    inbox (x int); INSERT INTO orders (x) VALUES (1)";
const DYNAMIC: &str = "CREATE FUNCTION run(q text) RETURNS void LANGUAGE plpgsql AS 'BEGIN \
    EXECUTE q; END'";

fn postgres_trigger(event: &str, body: &str) -> String {
    format!(
        "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN {body}; RETURN NEW; \
         END$$;
         CREATE TRIGGER g {event} FOR EACH ROW EXECUTE FUNCTION f()"
    )
}

/// Adds the `[accepted]` line that `verify` asks for, which must be its only request.
pub(super) fn accept(env: &TestEnv, output: &str, reason: &str) {
    let lines: Vec<_> =
        output.lines().filter_map(|line| line.split_once("with a reason: ")).collect();
    let [(_, line)] = lines[..] else { panic!("expected one decision: {output}") };
    let (plan, line) = (env.plan(), line.replace("\"\"", &format!("{reason:?}")));
    let rest = plan.split("\n[accepted]\n").next().unwrap();
    env.write("plan.toml", &format!("{rest}\n[accepted]\n{line}\n"));
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_ordinary_triggers_that_generate_ids_get_a_table_fence() {
    let atomic = "CREATE FUNCTION h() RETURNS void BEGIN ATOMIC INSERT INTO orders (id, x) VALUES \
        ({next}, 1); END";
    for (setup, timing, table, body) in [
        (
            "",
            "AFTER",
            "inbox",
            "INSERT INTO orders (x, id) OVERRIDING SYSTEM VALUE VALUES (NEW.x, {next})",
        ),
        (atomic, "AFTER", "inbox", "PERFORM h()"),
        (
            "",
            "AFTER",
            "orders",
            "UPDATE orders SET x = (SELECT count(*) FROM inbox WHERE x = 1), id = id + 4 WHERE id \
             = NEW.id",
        ),
        ("", "AFTER", "inbox", "INSERT INTO orders VALUES (NULL, {next})"),
        ("", "BEFORE", "orders", "/* a /* b */ c */ NEW.id := NEW.id + 4"),
    ] {
        let database = Database::postgres();
        let trigger = postgres_trigger(&format!("{timing} INSERT ON {table}"), body);
        let sql = format!("{POSTGRES_TABLES}; {setup}; {trigger}");
        database.run(&sql.replace("{next}", "(SELECT max(id) + 1 FROM orders)"));
        database.env.plan_and_fence("3");
        assert_eq!(database.env.ok(&["alloc", "orders"]), "5\n");
        let (mut session, insert) =
            (database.session(), format!("INSERT INTO {table} (x) VALUES (1)"));
        let error = (0..5).find_map(|_| session.run(&insert).err()).expect(body);
        assert!(error.contains("lseq_fence_4_id"), "{body}: {error}");
        assert_eq!(session.ids("SELECT count(*) FROM orders WHERE id >= 5"), [0], "{body}");
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_a_key_and_the_sequence_in_its_trigger_share_one_entry() {
    // Only the first trigger proves where the IDs come from.
    for (body, decision, problem) in [
        ("NEW.id := nextval('s')", &[][..], "are in the separate plan entries `orders`, `s`"),
        ("SELECT next_id() INTO NEW.id", &["--counter", "orders=s"], "s may feed public.orders.id"),
    ] {
        let database = Database::postgres_with(
            "CREATE SEQUENCE s; CREATE FUNCTION next_id() RETURNS bigint RETURN nextval('s');
             CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1500)",
        );
        let env = &database.env;
        // Without the trigger, the plan has the two entries that earlier releases proposed with it.
        env.plan_with("500", &["--independent", "orders,s"]);
        env.seed_and_fence();
        database.run(&postgres_trigger("BEFORE INSERT ON orders", body));
        env.fails(1, problem, &VERIFY);
        let plan = env.ok(&[&["migrate", "discover", "--headroom", "500"], decision].concat());
        assert!(plan.contains("Sequences: 1.") && plan.contains("start_value = 2001"), "{plan}");
        assert!(plan.contains(r#"counter = ["public", "s"]"#), "{plan}");
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_verify_notices_every_indirect_writer_added_after_fencing() {
    let database = Database::postgres();
    database.run(&format!(
        "{POSTGRES_TABLES}; CREATE TABLE parts (id serial, x int) PARTITION BY LIST (x)"
    ));
    database.env.plan_and_fence("3");
    let function =
        |body: &str| format!("CREATE FUNCTION h() RETURNS void LANGUAGE sql AS $${body}$$");
    for (sql, expected) in [
        (
            format!(
                "CREATE TABLE p (x int, id int NOT NULL); ALTER TABLE parts ATTACH PARTITION p \
                 DEFAULT; {}",
                function("INSERT INTO p VALUES (NULL, 9)")
            ),
            "public.parts.id: receives IDs from function extra.h()",
        ),
        (
            format!("CREATE TABLE orders (id int); {}", function("UPDATE orders SET id = 9")),
            "public.orders.id: receives IDs from function extra.h()",
        ),
        (
            format!(
                "CREATE TABLE trash (id int); {}",
                postgres_trigger(
                    "AFTER DELETE ON trash",
                    "INSERT INTO orders (id) VALUES (OLD.id)"
                )
            ),
            "public.orders.id: receives IDs from trigger g",
        ),
        (
            "CREATE TABLE p (n int UNIQUE); ALTER TABLE orders ADD CONSTRAINT k FOREIGN KEY (id) \
             REFERENCES p (n) ON UPDATE CASCADE NOT VALID"
                .to_owned(),
            "public.orders.id: receives IDs from foreign key k",
        ),
        (
            "CREATE VIEW v AS SELECT * FROM orders; ALTER VIEW v ALTER id SET DEFAULT \
             nextval('parts_id_seq')"
                .to_owned(),
            "extra.v.id",
        ),
        (
            "CREATE FUNCTION e() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN UPDATE orders \
             SET id = 9 WHERE false; END';
             CREATE EVENT TRIGGER e ON table_rewrite EXECUTE FUNCTION e()"
                .to_owned(),
            "receives IDs from function extra.e()",
        ),
        (
            "CREATE EXTENSION autoinc; CREATE TRIGGER a BEFORE INSERT ON orders FOR EACH ROW \
             EXECUTE FUNCTION autoinc(id, parts_id_seq)"
                .to_owned(),
            "function extra.autoinc(): is written in an unsupported language",
        ),
        (
            format!("CREATE EXTENSION dblink; {}", function("SELECT dblink_exec('')")),
            "function extra.h(): calls an extension function",
        ),
    ] {
        database.run(&format!("CREATE SCHEMA extra; SET search_path = extra, public; {sql}"));
        database.env.fails(1, expected, &VERIFY);
        database.run("DROP SCHEMA extra CASCADE");
    }
    database.env.ok(&VERIFY);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_common_triggers_and_extensions_need_no_review() {
    let database = Database::postgres_with(include_str!("harmless.sql"));
    database.env.plan_and_fence("100");
    let plan = database.env.plan();
    assert!(
        plan.starts_with("# Sequences: 2. To review (listed first): 0. Unresolved: 0."),
        "{plan}"
    );
    database.run(
        "INSERT INTO posts (title) VALUES ('a'); UPDATE posts SET title = 'b'; DELETE FROM posts",
    );
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_one_opaque_routine_among_500_tables_is_one_decision() {
    let database = Database::postgres_with(include_str!("harmless.sql"));
    database.run(DYNAMIC);
    let mut session = database.session();
    for table in 0..500 {
        session
            .run(&format!(
                "CREATE TABLE t{table} (id serial PRIMARY KEY, updated_at timestamptz);
                 CREATE TRIGGER touch BEFORE UPDATE ON t{table} FOR EACH ROW EXECUTE FUNCTION \
                 touch();
                 CREATE TRIGGER log AFTER UPDATE ON t{table} FOR EACH ROW EXECUTE FUNCTION \
                 audit.log()"
            ))
            .unwrap();
    }
    database.env.fails(1, "function public.run(text): runs dynamic SQL", &DISCOVER);
    let plan = database.env.plan();
    assert_eq!(
        plan.lines().next(),
        Some("# Sequences: 502. To review (listed first): 0. Unresolved: 1.")
    );
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_a_new_caller_revokes_an_acceptance() {
    let database = Database::postgres();
    let env = &database.env;
    database.run(&format!("{POSTGRES_TABLES}; {DYNAMIC}"));
    accept(env, &env.run(&DISCOVER), "only used for reports");
    env.seed_and_fence();
    database.run("CREATE FUNCTION unrelated() RETURNS int RETURN 1");
    env.ok(&VERIFY);
    database
        .run(&postgres_trigger("AFTER INSERT ON inbox", "PERFORM run('UPDATE orders SET id = 9')"));
    env.fails(1, "has changed since it was accepted", &VERIFY);
}

/// Plans store digests, so the same code must have the same digest in every release.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_digests_match_those_of_earlier_releases() {
    let database = Database::postgres_with(&format!(
        "{POSTGRES_TABLES}; {DYNAMIC};
         CREATE FUNCTION report(q text) RETURNS void LANGUAGE plpgsql STABLE AS 'BEGIN EXECUTE q; \
         PERFORM run(q); END';
         CREATE FUNCTION quoted() RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT \
         run(''SELECT 1'')'; END$$"
    ));
    database.env.fails(1, "may call opaque code from a string", &DISCOVER);
    let plan = database.env.plan();
    assert_contains!(plan, "3017c1def9ae0e48", "f1dc5104699869aa");
    assert!(!plan.contains("public.report"), "{plan}");
}

/// The analysis relies on the server to reject these writes.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_a_read_only_function_is_trusted_unless_it_can_change_its_row() {
    let database = Database::postgres_with(POSTGRES_TABLES);
    database.run(&DYNAMIC.replace("plpgsql", "plpgsql STABLE"));
    database.env.plan_and_fence("3");
    for sql in [
        "UPDATE orders SET id = 9",
        "WITH w AS (UPDATE orders SET id = 9 RETURNING 1) SELECT 1",
        "DO $$BEGIN UPDATE orders SET id = 9; END$$",
        "ALTER SEQUENCE orders_id_seq NO MAXVALUE",
    ] {
        let error = database.session().run(&format!("SELECT run('{sql}')")).unwrap_err();
        assert_contains!(error, "not allowed in a non-volatile function");
    }
    let trigger = postgres_trigger("BEFORE INSERT ON orders", "EXECUTE TG_ARGV[0] INTO NEW.x");
    database.run(&trigger.replace("plpgsql", "plpgsql STABLE"));
    database.env.fails(1, "runs dynamic SQL", &VERIFY);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_a_view_passes_on_client_ids_only_if_it_has_no_default() {
    let database = Database::postgres_with(&format!(
        "{POSTGRES_TABLES}; CREATE VIEW v AS SELECT * FROM orders;
         CREATE RULE r AS ON INSERT TO v DO INSTEAD INSERT INTO orders (id) VALUES \
         (coalesce(NEW.id, nextval('orders_id_seq')))"
    ));
    database.env.plan_and_fence("3");
    assert!(!database.env.plan().contains("fence = "), "{}", database.env.plan());
    database.run("ALTER VIEW v ALTER id SET DEFAULT 9");
    database.env.fails(1, "trigger r", &VERIFY);
}

/// A subscriber receives rows whose IDs the publisher's counters have issued.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_a_logical_replication_subscriber_requires_the_replica_flag() {
    let (publisher, subscriber) =
        (Database::postgres_with(POSTGRES_TABLES), Database::postgres_with(POSTGRES_TABLES));
    subscriber.run(&format!(
        "CREATE SUBSCRIPTION s CONNECTION '{}' PUBLICATION p WITH (connect = false, slot_name = \
         NONE)",
        publisher.url()
    ));
    subscriber.env.fails(1, "the source is a replica", &DISCOVER);
    subscriber.env.ok(&[&DISCOVER[..], &["--replica"]].concat());
    // The catalog of subscriptions is shared by all databases of a server.
    publisher.env.ok(&DISCOVER);
    subscriber.run("DROP SUBSCRIPTION s");
}

#[test]
fn an_opaque_trigger_needs_a_current_acceptance_or_table_fences() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    env.plan_and_fence("3");
    let install = |function: &str| {
        change(
            &env,
            &format!(
                "DROP TRIGGER IF EXISTS lseq_like; CREATE TRIGGER lseq_like AFTER INSERT ON \
                 orders BEGIN SELECT {function}(); END"
            ),
        );
    };
    install("notify_app");
    for step in [&VERIFY[..], &CUTOVER] {
        env.fails(1, "calls an unknown routine", step);
    }
    let output = env.run(&VERIFY);
    accept(&env, &output, " ");
    env.fails(2, "the `reason` for trigger lseq_like is empty", &VERIFY);
    accept(&env, &output, "only sends a message");
    env.seed_and_fence();
    install("renumber");
    env.fails(1, "has changed since it was accepted", &VERIFY);
    env.edit_plan("columns =", "fence = \"table\", columns =");
    env.seed_and_fence();
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_code_is_followed_across_mysql_databases() {
    for database in Database::mariadb_and_mysql() {
        let (env, name) = (&database.env, database.name());
        database.run(&format!(
            "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY);
             CREATE DATABASE {name}_audit; CREATE TABLE {name}_audit.orders (id int);
             CREATE TRIGGER log AFTER INSERT ON orders FOR EACH ROW INSERT INTO \
             {name}_audit.orders VALUES (NEW.id + 1)"
        ));
        env.plan_and_fence("3");
        database.run(&format!(
            "USE {name}_audit; CREATE TRIGGER back AFTER DELETE ON orders FOR EACH ROW INSERT \
             INTO {name}.orders VALUES (9)"
        ));
        let output = env.run(&VERIFY);
        database.run(&format!("DROP DATABASE {name}_audit"));
        assert!(output.contains("orders.id: receives IDs from trigger back"), "{output}");
        env.fails(1, "writes to an unknown table", &VERIFY);
    }
}

/// Cascades do not fire triggers, so not even a table fence stops them.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_a_cascading_key_cannot_be_fenced_in_mysql() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "CREATE TABLE people (id int AUTO_INCREMENT PRIMARY KEY);
             CREATE TABLE users (id int AUTO_INCREMENT PRIMARY KEY, CONSTRAINT k FOREIGN KEY (id) \
             REFERENCES people (id) ON UPDATE CASCADE)",
        );
        database.env.fails(1, "users.id: receives IDs from foreign key k", &DISCOVER);
        database.env.ok(&SEED);
        database.env.fails(1, "without firing the fence triggers", &FENCE);
    }
}
