//! A verified PostgreSQL migration never duplicates an ID, however the source generates it.

use std::collections::BTreeSet;

use test_support::assert_contains;

use super::server::Database;
use super::{CUTOVER, FENCE, INDEPENDENT, ROLLBACK, SEED, VERIFY, objects};
use crate::env::{TestEnv, assert_distinct, ids};

const PLAN: &str = "plan.toml";
const HEADROOM: &str = "100";

fn discovered(sql: &str) -> Database {
    let database = Database::postgres_with(sql);
    database.env.plan_with(HEADROOM, &INDEPENDENT);
    database
}

/// Issues IDs on both sides, asserts that they are distinct, and counts the rejected inserts.
fn issue_on_both_sides(database: &Database, table: &str, insert: &str) -> usize {
    let mut session = database.session();
    let refused = (0..400).filter(|_| session.run(insert).is_err()).count();
    let mut issued = session.ids(&format!("SELECT id::bigint FROM {table}"));
    issued.extend(ids(database.env.ok(&["alloc", table, "--count", "1000"]).as_bytes()));
    assert_distinct(issued);
    refused
}

/// The name, definition and insert statement of one table for each way of generating IDs.
const ORIGINS: [(&str, &str, &str); 17] = [
    (
        "multiplied",
        "CREATE SEQUENCE s1; CREATE TABLE multiplied (id bigint PRIMARY KEY DEFAULT nextval('s1') \
         * 2 - 1, x int)",
        "INSERT INTO multiplied (x) VALUES (1)",
    ),
    // Hibernate's hi/lo generator turns each sequence value into 50 IDs.
    (
        "hilo",
        "CREATE SEQUENCE hibernate_sequence; CREATE TABLE hilo (id bigint PRIMARY KEY, x int)",
        "INSERT INTO hilo SELECT value * 50 + i FROM nextval('hibernate_sequence') AS value, \
         generate_series(0, 49) AS i",
    ),
    (
        "mixed",
        "CREATE SEQUENCE s2; CREATE FUNCTION mix(bigint) RETURNS bigint IMMUTABLE LANGUAGE sql AS \
         'SELECT $1 * 7919 % 1000003';
         CREATE TABLE mixed (id bigint PRIMARY KEY DEFAULT mix(nextval('s2')), x int)",
        "INSERT INTO mixed (x) VALUES (1)",
    ),
    (
        "timed",
        "CREATE TABLE timed (id bigint PRIMARY KEY DEFAULT extract(epoch FROM clock_timestamp()) \
         * 1000000, x int)",
        "INSERT INTO timed (x) VALUES (1)",
    ),
    (
        "hidden",
        "CREATE SEQUENCE s3; CREATE FUNCTION next_w() RETURNS bigint LANGUAGE sql AS $$SELECT \
         nextval('s3') * 3$$;
         CREATE TABLE hidden (id bigint PRIMARY KEY DEFAULT next_w(), x int)",
        "INSERT INTO hidden (x) VALUES (1)",
    ),
    (
        "triggered",
        "CREATE SEQUENCE s4; CREATE TABLE triggered (id bigserial PRIMARY KEY, x int);
         CREATE FUNCTION set_id() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.id := \
         nextval('s4') * 5; RETURN NEW; END$$;
         CREATE TRIGGER set_id BEFORE INSERT ON triggered FOR EACH ROW EXECUTE FUNCTION set_id()",
        "INSERT INTO triggered (x) VALUES (1)",
    ),
    (
        "tabled",
        "CREATE TABLE hibernate_sequences (sequence_name text PRIMARY KEY, next_val bigint);
         INSERT INTO hibernate_sequences VALUES ('tabled', 1); CREATE TABLE tabled (id bigint \
         PRIMARY KEY, x int)",
        "WITH next AS (UPDATE hibernate_sequences SET next_val = next_val + 1 RETURNING next_val) \
         INSERT INTO tabled SELECT next_val FROM next",
    ),
    (
        "domained",
        "CREATE SEQUENCE s5; CREATE DOMAIN number AS bigint; CREATE DOMAIN key AS number CHECK \
         (VALUE > 0);
         CREATE TABLE domained (id key PRIMARY KEY DEFAULT nextval('s5'), x int)",
        "INSERT INTO domained (x) VALUES (1)",
    ),
    (
        "parted",
        "CREATE SEQUENCE s6; CREATE TABLE parted (id bigint DEFAULT nextval('s6') * 2, x int, \
         PRIMARY KEY (id, x)) PARTITION BY RANGE (x);
         CREATE TABLE parted1 PARTITION OF parted FOR VALUES FROM (0) TO (9); CREATE TABLE \
         parted2 PARTITION OF parted DEFAULT",
        "INSERT INTO parted (x) VALUES (1)",
    ),
    (
        "descending",
        "CREATE SEQUENCE s7 INCREMENT -1; CREATE TABLE descending (id bigint PRIMARY KEY DEFAULT \
         nextval('s7') * 2, x int)",
        "INSERT INTO descending (x) VALUES (1)",
    ),
    (
        "cycled",
        "CREATE TABLE cycled (id int GENERATED ALWAYS AS IDENTITY (MAXVALUE 300 CYCLE) PRIMARY \
         KEY, x int)",
        "INSERT INTO cycled (x) VALUES (1)",
    ),
    // An explicit ID is far beyond the counter, and '9' sorts last as text.
    (
        "texts",
        "CREATE SEQUENCE s8; CREATE TABLE texts (id text PRIMARY KEY DEFAULT nextval('s8'), x \
         int); INSERT INTO texts VALUES ('9', 1), ('300', 1)",
        "INSERT INTO texts (x) VALUES (1)",
    ),
    // IDs written by rules, by triggers on other tables, and by called functions.
    (
        "ruled",
        "CREATE SEQUENCE s10; CREATE TABLE ruled (id bigserial PRIMARY KEY, x int); CREATE VIEW \
         rules AS SELECT * FROM ruled;
         CREATE RULE counted AS ON INSERT TO rules DO INSTEAD INSERT INTO ruled (id, x) VALUES \
         (nextval('s10'), NEW.x)",
        "INSERT INTO rules (x) VALUES (1)",
    ),
    (
        "billed",
        "CREATE TABLE billed (id bigserial PRIMARY KEY, x int); CREATE TABLE payments (x int);
         CREATE FUNCTION bill() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
         INSERT INTO billed (id, x) VALUES ((SELECT coalesce(max(id), 0) + 1 FROM billed), \
         NEW.x); RETURN NEW; END$$;
         CREATE TRIGGER bill AFTER INSERT ON payments FOR EACH ROW EXECUTE FUNCTION bill()",
        "INSERT INTO payments VALUES (1)",
    ),
    (
        "merged",
        "CREATE SEQUENCE s11; CREATE TABLE merged (id bigserial PRIMARY KEY, x int); CREATE TABLE \
         parts (x int);
         CREATE FUNCTION merge_in() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
         MERGE INTO merged USING (SELECT 1) AS one ON false WHEN NOT MATCHED THEN INSERT (id, x) \
         VALUES (nextval('s11'), 1);
         RETURN NEW; END$$;
         CREATE TRIGGER merge_in AFTER INSERT ON parts FOR EACH ROW EXECUTE FUNCTION merge_in()",
        "INSERT INTO parts VALUES (1)",
    ),
    (
        "scattered",
        "CREATE TABLE scattered (id bigserial PRIMARY KEY, x int);
         CREATE FUNCTION scatter(bigint) RETURNS void LANGUAGE plpgsql AS $$BEGIN UPDATE \
         scattered SET id = id * 1000 + 1 WHERE id = $1; END$$;
         CREATE FUNCTION call_scatter() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM \
         scatter(NEW.id); RETURN NEW; END$$;
         CREATE TRIGGER scatter AFTER INSERT ON scattered FOR EACH ROW EXECUTE FUNCTION \
         call_scatter()",
        "INSERT INTO scattered (x) VALUES (1)",
    ),
    // A trigger on the child affects the parent's fence.
    (
        "parents",
        "CREATE TABLE parents (id bigserial PRIMARY KEY, x int); CREATE TABLE children () \
         INHERITS (parents);
         CREATE TRIGGER set_id BEFORE INSERT ON children FOR EACH ROW EXECUTE FUNCTION set_id()",
        "INSERT INTO children (x) VALUES (1)",
    ),
];

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_no_id_origin_causes_duplicates() {
    let sql: Vec<String> = ORIGINS
        .iter()
        .map(|(_, create, insert)| format!("{create}; {insert}; {insert}; {insert}"))
        .collect();
    let database = Database::postgres_with(&sql.join("; "));
    let timed = format!("timed={}", database.session().ids("SELECT max(id) + 100 FROM timed")[0]);
    let decisions = [
        ["--counter", "hilo=hibernate_sequence"],
        ["--counter", "hidden=s3"],
        ["--independent", "tabled"],
        ["--clock", &timed],
    ];
    let discover =
        [&["migrate", "discover", "--headroom", HEADROOM], decisions.as_flattened(), &INDEPENDENT];
    database.env.fails(1, "public.s10 may feed public.ruled.id", &discover.concat());
    // These sequences feed columns that already have a counter, so the target does not need them.
    let ignored = [decisions.as_flattened(), &["--ignore", "s4,s10,s11"]];
    database.env.plan_with(HEADROOM, &ignored.concat());
    database.env.seed_and_fence();
    for (table, _, insert) in ORIGINS {
        assert!(
            issue_on_both_sides(&database, table, insert) > 0,
            "{table}: the fence rejected nothing"
        );
    }
    database.env.verify_exhausted();
    database.env.fails(1, "because an expression computes its IDs", &ROLLBACK);
}

/// Plans of the first release had only counter fences.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_verify_explains_an_insufficient_counter_fence() {
    let database = discovered(ORIGINS[0].1);
    let env = &database.env;
    env.edit_plan(", fence = \"table\"", "");
    env.ok(&SEED);
    env.ok(&FENCE);
    let output = env.run(&VERIFY);
    assert_contains!(
        output,
        "--- exit 1\n",
        "public.multiplied.id: a counter fence does not limit its IDs",
        "set `fence = \"table\"` in the plan entry `multiplied`, or set `accepted"
    );
    let seeded = env.plan();
    let columns = "columns = [[\"public\", \"multiplied\", \"id\"]]";
    let accepted = format!("{columns}, accepted = \"nobody inserts there\"");
    env.write(PLAN, &seeded.replace(columns, &accepted));
    env.ok(&VERIFY);
    database.run(&[ORIGINS[0].2; 2].join(";"));
    env.fails(1, "its IDs have reached 3, but public.s1 is only at 2", &VERIFY);
    env.write(PLAN, &seeded.replace(columns, &format!("{columns}, fence = \"table\"")));
    env.fails(1, "multiplied: the source is not fenced", &VERIFY);
    env.seed_and_fence();
    assert!(issue_on_both_sides(&database, "multiplied", ORIGINS[0].2) > 0);
    env.ok(&CUTOVER);
    assert!(env.ok(&CUTOVER).contains("already closed"));
    env.ok(&VERIFY);
}

/// A foreign table accepts a CHECK constraint but does not enforce it.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_a_foreign_table_cannot_be_fenced() {
    let database = Database::postgres();
    let [user, password, host, port, name] = database.parts();
    database.run(&format!(
        "CREATE EXTENSION postgres_fdw; CREATE SEQUENCE s; CREATE TABLE near (id bigint);
         CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '{host}', port \
         '{port}', dbname '{name}');
         CREATE USER MAPPING FOR {user} SERVER other OPTIONS (user '{user}', password \
         '{password}');
         CREATE FOREIGN TABLE far (id bigint DEFAULT nextval('s') * 2) SERVER other OPTIONS \
         (table_name 'near')"
    ));
    let env = &database.env;
    database.run(
        "CREATE SEQUENCE t; CREATE TABLE sharded (id bigint DEFAULT nextval('t') * 2, x int) \
         PARTITION BY LIST (x);
         CREATE TABLE rest (id bigint, x int); CREATE FOREIGN TABLE shard PARTITION OF sharded \
         DEFAULT SERVER other OPTIONS (table_name 'rest')",
    );
    let discover = ["migrate", "discover", "--headroom", HEADROOM, "-o", PLAN];
    let discovered = env.run(&discover);
    env.ok(&SEED);
    for output in [discovered, env.run(&FENCE), env.run(&VERIFY)] {
        assert_contains!(
            output,
            "--- exit 1\n",
            "far: cannot fence \"public\".\"far\" because far is not a local table",
            "sharded: cannot fence \"public\".\"sharded\" because shard is not a local table"
        );
    }
    // The operator has fenced the other server. The counters are bounded all the same.
    env.edit_plan("fence = \"table\"", "fence = \"table\", accepted = \"fenced there\"");
    env.fence_and_verify();
    let bounded = "SELECT count(*) FROM pg_sequence WHERE seqmax = 100";
    assert_eq!(database.session().ids(bounded), [2]);
}

/// Foreign keys, inherited keys and `currval` defaults take their IDs from another column.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_every_key_is_planned_unless_it_is_derived() {
    let database = discovered(
        "CREATE TABLE users (id serial PRIMARY KEY);
         CREATE TABLE profiles (user_id int PRIMARY KEY REFERENCES users, x int);
         CREATE TABLE copies (id int PRIMARY KEY DEFAULT currval('users_id_seq'));
         CREATE TABLE admins () INHERITS (users);
         CREATE TABLE codes (code smallint UNIQUE, name text UNIQUE, price numeric(9, 2) UNIQUE, \
         pair int, UNIQUE (code, pair));
         CREATE TABLE small (id serial PRIMARY KEY); ALTER SEQUENCE small_id_seq MAXVALUE 50000",
    );
    let discover = ["migrate", "discover", "--json", "--headroom", HEADROOM, "--independent", "*"];
    let found = objects(&database.env.ok(&discover), "source");
    let names: BTreeSet<&str> = found.keys().map(String::as_str).collect();
    assert_eq!(names, BTreeSet::from(["public.codes.code", "public.small.id", "public.users.id"]));
    let remarks = |name: &str| found[name]["remarks"].to_string();
    assert!(remarks("public.users.id").contains("public.copies.id copies its IDs with currval"));
    assert!(remarks("public.codes.code").contains("it has no counter of its own"));
    assert!(remarks("public.small.id").contains("its counter ends at 50000"));
    let plan = database.env.plan();
    let derived = "need no sequence: public.profiles.user_id\n\n[sequences]\n";
    assert_contains!(plan, derived);
}

/// Hidden rows would lower the high-water mark, so the target would start among existing IDs.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_row_level_security_is_reported() {
    let database = Database::postgres();
    let role = format!("{}_reader", database.name());
    database.run(&format!(
        "CREATE ROLE {role} LOGIN PASSWORD 'reader'; CREATE TABLE orders (id serial PRIMARY KEY, \
         tenant int);
         INSERT INTO orders VALUES (101, 2); ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
         CREATE POLICY own ON orders USING (tenant = 1); GRANT SELECT ON orders, orders_id_seq TO \
         {role}"
    ));
    let url = database.url();
    let (_, address) = url.split_once('@').unwrap();
    let source = format!("postgres://{role}@{address}");
    let env = TestEnv::embedded().with("PGPASSWORD", "reader").with("LSEQ_SOURCE", &source);
    let output = env.run(&["migrate", "discover", "--headroom", "0", "-o", PLAN]);
    database.run(&format!("DROP OWNED BY {role}; DROP ROLE {role}"));
    assert_contains!(output, "--- exit 1\n", "public.orders.id: ", "row-level security policy");
}

/// Tables are locked one at a time, so a lock timeout leaves the earlier ones fenced.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_partly_fenced_sequence_is_reported_and_finished() {
    let database = discovered(
        "CREATE SEQUENCE s; CREATE TABLE a (id bigint PRIMARY KEY DEFAULT nextval('s') * 2);
         CREATE TABLE b (id bigint PRIMARY KEY DEFAULT nextval('s') * 2)",
    );
    let env = &database.env;
    env.ok(&SEED);
    let mut long = database.session();
    long.run("BEGIN; SELECT * FROM b").unwrap();
    let fence = ["migrate", "fence", PLAN, "--measure", "1ms", "--execute", "--lock-timeout", "1s"];
    env.fails(1, "2 of 3 tables and counters were changed", &fence);
    env.fails(1, "not fenced, or only in part", &VERIFY);
    let fences = "SELECT count(*) FROM pg_constraint WHERE conname LIKE 'lseq%'";
    let mut session = database.session();
    assert_eq!(session.ids(fences), [1]);
    long.run("COMMIT").unwrap();
    env.ok(&FENCE);
    assert_eq!(session.ids(fences), [2]);
    env.ok(&VERIFY);
    env.ok(&ROLLBACK);
    assert_eq!(session.ids(fences), [0]);
}
