//! What makes the ids of a PostgreSQL: a counter by itself, or anything else. Whenever `verify` is content, none comes twice.

use std::collections::BTreeSet;

use super::server::Database;
use super::{CUTOVER, FENCE, ROLLBACK, SEED, VERIFY, objects};
use crate::env::{TestEnv, assert_distinct, ids};

const PLAN: &str = "plan.toml";
/// What a server gives before the line.
const HEAD_ROOM: &str = "100";

fn discovered(sql: &str) -> Database {
    let database = Database::postgres();
    database.run(sql);
    database.env.done(&["migrate", "discover", "--head-room", HEAD_ROOM, "-o", PLAN]);
    database
}

/// Both sides give ids for a table: the source by `insert`, until it is refused or has tried often enough.
fn give(database: &Database, table: &str, insert: &str) -> usize {
    let mut session = database.session();
    let refused = (0..400).filter(|_| session.run(insert).is_err()).count();
    let mut given = session.ids(&format!("SELECT id::bigint FROM {table}"));
    given.extend(ids(database.env.done(&["alloc", table, "--count", "1000"]).as_bytes()));
    assert_distinct(given);
    refused
}

/// Each makes ids of a counter's values, or of something else: the table, how it gets a row, and the rows that it has.
const ORIGINS: [(&str, &str, &str); 17] = [
    (
        "multiplied",
        "CREATE SEQUENCE s1; CREATE TABLE multiplied (id bigint PRIMARY KEY DEFAULT nextval('s1') * 2 - 1, x int)",
        "INSERT INTO multiplied (x) VALUES (1)",
    ),
    // Hibernate's old way: a value of the sequence is fifty ids.
    (
        "hilo",
        "CREATE SEQUENCE hibernate_sequence; CREATE TABLE hilo (id bigint PRIMARY KEY, x int)",
        "INSERT INTO hilo SELECT value * 50 + i FROM nextval('hibernate_sequence') AS value, generate_series(0, 49) AS i",
    ),
    (
        "mixed",
        "CREATE SEQUENCE s2; CREATE FUNCTION mix(bigint) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT $1 * 7919 % 1000003';
         CREATE TABLE mixed (id bigint PRIMARY KEY DEFAULT mix(nextval('s2')), x int)",
        "INSERT INTO mixed (x) VALUES (1)",
    ),
    (
        "timed",
        "CREATE TABLE timed (id bigint PRIMARY KEY DEFAULT extract(epoch FROM clock_timestamp()) * 1000000, x int)",
        "INSERT INTO timed (x) VALUES (1)",
    ),
    (
        "hidden",
        "CREATE SEQUENCE s3; CREATE FUNCTION next_w() RETURNS bigint LANGUAGE sql AS $$SELECT nextval('s3') * 3$$;
         CREATE TABLE hidden (id bigint PRIMARY KEY DEFAULT next_w(), x int)",
        "INSERT INTO hidden (x) VALUES (1)",
    ),
    (
        "triggered",
        "CREATE SEQUENCE s4; CREATE TABLE triggered (id bigserial PRIMARY KEY, x int);
         CREATE FUNCTION set_id() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.id := nextval('s4') * 5; RETURN NEW; END$$;
         CREATE TRIGGER set_id BEFORE INSERT ON triggered FOR EACH ROW EXECUTE FUNCTION set_id()",
        "INSERT INTO triggered (x) VALUES (1)",
    ),
    (
        "tabled",
        "CREATE TABLE hibernate_sequences (sequence_name text PRIMARY KEY, next_val bigint);
         INSERT INTO hibernate_sequences VALUES ('tabled', 1); CREATE TABLE tabled (id bigint PRIMARY KEY, x int)",
        "WITH next AS (UPDATE hibernate_sequences SET next_val = next_val + 1 RETURNING next_val) INSERT INTO tabled SELECT next_val FROM next",
    ),
    (
        "domained",
        "CREATE SEQUENCE s5; CREATE DOMAIN number AS bigint; CREATE DOMAIN key AS number CHECK (VALUE > 0);
         CREATE TABLE domained (id key PRIMARY KEY DEFAULT nextval('s5'), x int)",
        "INSERT INTO domained (x) VALUES (1)",
    ),
    (
        "parted",
        "CREATE SEQUENCE s6; CREATE TABLE parted (id bigint DEFAULT nextval('s6') * 2, x int, PRIMARY KEY (id, x)) PARTITION BY RANGE (x);
         CREATE TABLE parted1 PARTITION OF parted FOR VALUES FROM (0) TO (9); CREATE TABLE parted2 PARTITION OF parted DEFAULT",
        "INSERT INTO parted (x) VALUES (1)",
    ),
    (
        "falling",
        "CREATE SEQUENCE s7 INCREMENT -1; CREATE TABLE falling (id bigint PRIMARY KEY DEFAULT nextval('s7') * 2, x int)",
        "INSERT INTO falling (x) VALUES (1)",
    ),
    (
        "cycled",
        "CREATE TABLE cycled (id int GENERATED ALWAYS AS IDENTITY (MAXVALUE 300 CYCLE) PRIMARY KEY, x int)",
        "INSERT INTO cycled (x) VALUES (1)",
    ),
    // Somebody wrote a row by hand, far beyond the counter. As texts, '9' is the largest.
    (
        "texts",
        "CREATE SEQUENCE s8; CREATE TABLE texts (id text PRIMARY KEY DEFAULT nextval('s8'), x int); INSERT INTO texts VALUES ('9', 1), ('300', 1)",
        "INSERT INTO texts (x) VALUES (1)",
    ),
    // By way of other tables, and of functions that a trigger calls.
    (
        "ruled",
        "CREATE SEQUENCE s10; CREATE TABLE ruled (id bigserial PRIMARY KEY, x int); CREATE VIEW rules AS SELECT * FROM ruled;
         CREATE RULE counted AS ON INSERT TO rules DO INSTEAD INSERT INTO ruled (id, x) VALUES (nextval('s10'), NEW.x)",
        "INSERT INTO rules (x) VALUES (1)",
    ),
    (
        "billed",
        "CREATE TABLE billed (id bigserial PRIMARY KEY, x int); CREATE TABLE payments (x int);
         CREATE FUNCTION bill() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
             INSERT INTO billed (id, x) VALUES ((SELECT coalesce(max(id), 0) + 1 FROM billed), NEW.x); RETURN NEW; END$$;
         CREATE TRIGGER bill AFTER INSERT ON payments FOR EACH ROW EXECUTE FUNCTION bill()",
        "INSERT INTO payments VALUES (1)",
    ),
    (
        "merged",
        "CREATE SEQUENCE s11; CREATE TABLE merged (id bigserial PRIMARY KEY, x int); CREATE TABLE parts (x int);
         CREATE FUNCTION merge_in() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
             MERGE INTO merged USING (SELECT 1) AS one ON false WHEN NOT MATCHED THEN INSERT (id, x) VALUES (nextval('s11'), 1);
             RETURN NEW; END$$;
         CREATE TRIGGER merge_in AFTER INSERT ON parts FOR EACH ROW EXECUTE FUNCTION merge_in()",
        "INSERT INTO parts VALUES (1)",
    ),
    (
        "scattered",
        "CREATE TABLE scattered (id bigserial PRIMARY KEY, x int);
         CREATE FUNCTION scatter(bigint) RETURNS void LANGUAGE plpgsql AS $$BEGIN UPDATE scattered SET id = id * 1000 + 1 WHERE id = $1; END$$;
         CREATE FUNCTION call_scatter() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM scatter(NEW.id); RETURN NEW; END$$;
         CREATE TRIGGER scatter AFTER INSERT ON scattered FOR EACH ROW EXECUTE FUNCTION call_scatter()",
        "INSERT INTO scattered (x) VALUES (1)",
    ),
    // What only the child does is seen with its parent.
    (
        "parents",
        "CREATE TABLE parents (id bigserial PRIMARY KEY, x int); CREATE TABLE children () INHERITS (parents);
         CREATE TRIGGER set_id BEFORE INSERT ON children FOR EACH ROW EXECUTE FUNCTION set_id()",
        "INSERT INTO children (x) VALUES (1)",
    ),
];

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_no_id_comes_twice_whatever_makes_it() {
    let sql: Vec<String> = ORIGINS
        .iter()
        .map(|(_, create, insert)| format!("{create}; {insert}; {insert}; {insert}"))
        .collect();
    let database = discovered(&sql.join("; "));
    database.env.seed_and_fence();
    for (table, _, insert) in ORIGINS {
        assert!(give(&database, table, insert) > 0, "{table}: the source went on for ever");
    }
    database.env.done(&VERIFY);
    database.env.refuses(1, "multiplied: this step moves public.s1 beyond", &ROLLBACK);
}

/// As the first release has written it: it knows counters alone, and said of these that all was well.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_verify_says_what_to_write_where_a_bound_on_the_counter_is_not_enough() {
    let database = discovered(ORIGINS[0].1);
    let env = &database.env;
    let plan = std::fs::read_to_string(env.path(PLAN)).unwrap();
    let old = plan.replace(", fence = \"table\"", "");
    assert_ne!(plan, old);
    env.write(PLAN, &old);
    env.done(&SEED);
    env.done(&FENCE);
    let shown = env.run(&VERIFY);
    assert!(
        shown.contains("--- exit 1\n")
            && shown.contains("public.multiplied.id: its ids are not its counter's values")
            && shown
                .contains("write `fence = \"table\"` into the line of `multiplied`, or `accepted"),
        "{shown}"
    );
    let seeded = std::fs::read_to_string(env.path(PLAN)).unwrap();
    let columns = "columns = [[\"public\", \"multiplied\", \"id\"]]";
    let accepted = format!("{columns}, accepted = \"nobody inserts there\"");
    env.write(PLAN, &seeded.replace(columns, &accepted));
    env.done(&VERIFY);
    env.write(PLAN, &seeded.replace(columns, &format!("{columns}, fence = \"table\"")));
    env.refuses(1, "multiplied: nothing keeps the source from", &VERIFY);
    env.seed_and_fence();
    assert!(give(&database, "multiplied", ORIGINS[0].2) > 0);
    env.done(&CUTOVER);
    assert!(env.done(&CUTOVER).contains("closed already"));
    env.done(&VERIFY);
}

/// A foreign table takes the constraint, and then any row.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_table_whose_rows_are_elsewhere_is_not_taken_for_fenced() {
    let database = Database::postgres();
    let [user, password, host, port, name] = database.parts();
    database.run(&format!(
        "CREATE EXTENSION postgres_fdw; CREATE SEQUENCE s; CREATE TABLE near (id bigint);
         CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '{host}', port '{port}', dbname '{name}');
         CREATE USER MAPPING FOR {user} SERVER other OPTIONS (user '{user}', password '{password}');
         CREATE FOREIGN TABLE far (id bigint DEFAULT nextval('s') * 2) SERVER other OPTIONS (table_name 'near')"
    ));
    let env = &database.env;
    env.plan_and_seed(HEAD_ROOM);
    for step in [&FENCE[..], &VERIFY] {
        env.refuses(1, "far: the rows of \"public\".\"far\" are elsewhere", step);
    }
}

/// The ids of a key that refers to another table, or that takes over its parent's or another column's, come from there.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_every_key_is_named_unless_its_ids_come_from_another() {
    let database = discovered(
        "CREATE TABLE users (id serial PRIMARY KEY);
         CREATE TABLE profiles (user_id int PRIMARY KEY REFERENCES users, x int);
         CREATE TABLE copies (id int PRIMARY KEY DEFAULT currval('users_id_seq'));
         CREATE TABLE admins () INHERITS (users);
         CREATE TABLE codes (code smallint UNIQUE, name text UNIQUE, price numeric(9, 2) UNIQUE, pair int, UNIQUE (code, pair));
         CREATE TABLE small (id serial PRIMARY KEY); ALTER SEQUENCE small_id_seq MAXVALUE 50000",
    );
    let discover = ["migrate", "discover", "--json", "--head-room", HEAD_ROOM];
    let found = objects(&database.env.done(&discover), "source");
    let names: BTreeSet<&str> = found.keys().map(String::as_str).collect();
    assert_eq!(names, BTreeSet::from(["public.codes.code", "public.small.id", "public.users.id"]));
    let remarks = |name: &str| found[name]["remarks"].to_string();
    assert!(remarks("public.users.id").contains("public.copies.id takes over its ids by currval"));
    assert!(remarks("public.codes.code").contains("an application makes its ids"));
    assert!(remarks("public.small.id").contains("its counter ends at 50000"));
    let plan = std::fs::read_to_string(database.env.path(PLAN)).unwrap();
    let borrowed = "need no sequence: public.profiles.user_id\n\n[sequences]\n";
    assert!(plan.contains(borrowed), "{plan}");
}

/// The largest id would be too small, and the new side would start among those that exist.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_rows_that_the_user_may_not_see_are_not_passed_over() {
    let database = Database::postgres();
    let role = format!("{}_reader", database.name());
    database.run(&format!(
        "CREATE ROLE {role} LOGIN PASSWORD 'reader'; CREATE TABLE orders (id serial PRIMARY KEY, tenant int);
         INSERT INTO orders VALUES (101, 2); ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
         CREATE POLICY own ON orders USING (tenant = 1); GRANT SELECT ON orders, orders_id_seq TO {role}"
    ));
    let url = database.url();
    let (_, place) = url.split_once('@').unwrap();
    let source = format!("postgres://{role}@{place}");
    let env = TestEnv::embedded().with("PGPASSWORD", "reader").with("LSEQ_SOURCE", &source);
    let shown = env.run(&["migrate", "discover", "--head-room", "0", "-o", PLAN]);
    database.run(&format!("DROP OWNED BY {role}; DROP ROLE {role}"));
    assert!(
        shown.contains("--- exit 1\n")
            && shown.contains("public.orders.id: ")
            && shown.contains("row-level security policy"),
        "{shown}"
    );
}

/// A lock that can't be had leaves both tables as they were, and both sides of the fence are one change.
#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_sequence_is_fenced_in_all_its_tables_or_in_none() {
    let database = discovered(
        "CREATE SEQUENCE s; CREATE TABLE a (id bigint PRIMARY KEY DEFAULT nextval('s') * 2);
         CREATE TABLE b (id bigint PRIMARY KEY DEFAULT nextval('s') * 2)",
    );
    let env = &database.env;
    env.done(&SEED);
    let mut long = database.session();
    long.run("BEGIN; SELECT * FROM b").unwrap();
    let fence = ["migrate", "fence", PLAN, "--measure", "1ms", "--execute", "--lock-timeout", "1s"];
    env.refuses(1, "not fenced: 1", &fence);
    let fences = "SELECT count(*) FROM pg_constraint WHERE conname LIKE 'lseq%'";
    let mut session = database.session();
    assert_eq!(session.ids(fences), [0]);
    long.run("COMMIT").unwrap();
    env.done(&fence);
    assert_eq!(session.ids(fences), [2]);
    env.done(&VERIFY);
    env.done(&ROLLBACK);
    assert_eq!(session.ids(fences), [0]);
}
