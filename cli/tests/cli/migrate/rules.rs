//! The rules in migrate/src/rules/mod.rs, and plans that earlier releases wrote.

use test_support::assert_contains;

use super::server::{Database, Session};
use super::{CUTOVER, FENCE, INDEPENDENT, ROLLBACK, SEED, VERIFY, objects, shop};
use crate::env::TestEnv;

const DISCOVER: [&str; 6] = ["migrate", "discover", "--headroom", "100", "-o", "plan.toml"];
const ADD: [&str; 6] = ["migrate", "discover", "--headroom", "100", "--add-to", "plan.toml"];
const HIBERNATE: &str = "CREATE SEQUENCE hibernate_sequence; CREATE TABLE customer (id bigint \
    PRIMARY KEY); CREATE TABLE click (id bigint PRIMARY KEY)";

fn alloc(env: &TestEnv, sequence: &str) -> i64 {
    env.ok(&["alloc", sequence]).trim().parse().unwrap()
}

/// Runs `statement` until the fence rejects it.
fn exhaust(session: &mut Session, statement: &str) {
    assert!((0..2000).any(|_| session.run(statement).is_err()), "{statement} was never rejected");
}

fn fill_from(sequence: &str, table: &str) -> String {
    format!(
        "CREATE FUNCTION fill_{table}() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.id := \
         nextval('{sequence}'); RETURN NEW; END$$;
         CREATE TRIGGER fill BEFORE INSERT ON {table} FOR EACH ROW WHEN (NEW.id IS NULL) EXECUTE \
         FUNCTION fill_{table}();"
    )
}

/// Replaces the entries of a new plan, as if an earlier release had proposed them.
fn write_entries(env: &TestEnv, entries: &str) {
    env.plan_with("100", &INDEPENDENT);
    let plan = env.plan();
    let (header, _) = plan.split_once("[scope]").unwrap();
    env.write("plan.toml", &format!("{header}[sequences]\n{entries}"));
}

fn assert_accepted_entry_stays_fenced(env: &TestEnv, mut session: Session) {
    env.plan_with("100", &[]);
    env.edit_plan("columns =", "accepted = 'only restores IDs', columns =");
    env.ok(&SEED);
    env.fails(1, "the source is not fenced", &VERIFY);
    env.ok(&FENCE);
    assert_contains!(env.run(&VERIFY), "--- exit 0\n", "`orders` is accepted: only restores IDs");
    let insert = format!("INSERT INTO orders VALUES ({}, 1)", alloc(env, "orders"));
    session.run(&insert).unwrap_err();
    env.ok(&CUTOVER);
    session.run(&insert).unwrap();
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    env.ok(&VERIFY);
    env.ok(&ROLLBACK);
    session.run("INSERT INTO orders (x) VALUES (2)").unwrap();
    assert!(session.ids("SELECT id FROM orders WHERE x = 2")[0] > 101);
}

#[test]
fn accepted_entry_stays_fenced() {
    let env = shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, x)");
    assert_accepted_entry_stays_fenced(&env, Session::sqlite(&env.path("shop.db")));
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_accepted_entry_stays_fenced() {
    for database in Database::mariadb_and_mysql() {
        database.run("CREATE TABLE orders (id bigint AUTO_INCREMENT PRIMARY KEY, x int)");
        assert_accepted_entry_stays_fenced(&database.env, database.session());
    }
}

/// Earlier releases closed every accepted table with triggers that name no real boundary.
#[test]
fn accepted_table_closed_by_an_earlier_release_still_verifies() {
    let env =
        shop("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES (7)");
    env.plan_and_seed("100");
    env.edit_plan("columns =", "accepted = 'reviewed', columns =");
    let script = env.ok(&["migrate", "cutover", "plan.toml", "--measure", "1ms"]);
    let mut session = Session::sqlite(&env.path("shop.db"));
    for trigger in script.lines().filter(|line| line.starts_with("CREATE TRIGGER")) {
        session.run(&trigger.replace("107", &i64::MAX.to_string())).unwrap();
    }
    session.run(&format!("INSERT INTO t VALUES ({})", alloc(&env, "t"))).unwrap();
    assert_contains!(env.ok(&VERIFY), "the source at 7\n");
    assert_contains!(env.ok(&CUTOVER), "already closed");
}

#[test]
fn keys_without_a_counter_are_one_decision() {
    let tables = (1..=20).map(|number| format!("CREATE TABLE t{number} (id bigint PRIMARY KEY);"));
    let env =
        shop(&(tables.collect::<Vec<_>>().concat() + "CREATE TABLE a (id INTEGER PRIMARY KEY)"));
    assert_contains!(env.run(&DISCOVER), "these 20 keys have no known counter", "1 problem\n");
    assert_eq!(env.plan().matches("# UNDECIDED: main.t").count(), 20);
    env.ok(&SEED);
    env.ok(&FENCE);
    env.fails(1, "these 20 keys have no known counter", &VERIFY);
    let unchanged = env.plan();
    for (options, message) in [
        (&["--ignore", "t21"][..], "`t21` matches no key"),
        (&["--independent", "a"], "`a` matches no key"),
        (&["--ignore", "t1", "--independent", "t1"], "`t1` matches no key"),
        (&["--counter", "*=ids"], "the source has no counter `ids`"),
        (&["--counter", "t1"], "expected KEYS=COUNTER"),
        (&["--ignore", "*", "--independent", "*"], "only one of"),
    ] {
        env.fails(2, message, &[&ADD, options].concat());
        assert_eq!(env.plan(), unchanged);
    }
    env.ok(&[&ADD[..], &["--ignore", "*", "--independent", "t1,main.t2.id"]].concat());
    assert!(!env.plan().contains("UNDECIDED") && !env.plan().contains("MISSING"), "{}", env.plan());
    env.seed_and_fence();
    assert_contains!(env.run(&VERIFY), "feeds these keys: main.t1.id, main.t2.id\n");
    let mut session = Session::sqlite(&env.path("shop.db"));
    session.run("INSERT INTO t1 VALUES (101)").unwrap_err();
    session.run("INSERT INTO t3 VALUES (3221225985)").unwrap();
}

#[test]
#[ignore = "sources: needs PostgreSQL and MariaDB"]
fn sources_keys_of_one_counter_share_a_bounded_entry() {
    let next = ["nextval('hibernate_sequence')", "nextval(hibernate_sequence)"];
    for (open, next) in [Database::postgres, Database::mariadb].into_iter().zip(next) {
        let database = open();
        let (env, mut session) = (&database.env, database.session());
        session.run(&HIBERNATE.replace("sequence;", "sequence INCREMENT BY 5 CACHE 2;")).unwrap();
        session.run(&format!("INSERT INTO customer VALUES ({next})")).unwrap();
        assert_contains!(env.run(&DISCOVER), "these 2 keys", "hibernate_sequence)");
        env.ok(&[&ADD[..], &["--counter", "*=hibernate_sequence"]].concat());
        env.edit_plan(", fence = \"table\" }", ", accepted = 'the values are unchanged' }");
        env.seed_and_fence();
        assert_eq!(env.ok(&["list", "--json"]).lines().count(), 1);
        let first = alloc(env, "hibernate_sequence");
        session.run(&format!("INSERT INTO customer VALUES ({first})")).unwrap();
        let insert = format!("INSERT INTO click VALUES ({next})");
        exhaust(&mut session, &insert);
        assert!(session.ids("SELECT max(id) FROM click")[0] + 4 < first);
        env.verify_exhausted();
        env.ok(&CUTOVER);
        assert_contains!(env.ok(&CUTOVER), "already closed");
        env.ok(&VERIFY);
        let last = alloc(env, "hibernate_sequence");
        env.ok(&ROLLBACK);
        session.run(&insert).unwrap();
        assert!(session.ids("SELECT max(id) FROM click")[0] - 4 > last);
    }
}

#[test]
#[ignore = "sources: needs MariaDB"]
fn sources_closed_mariadb_sequence_resumes_where_it_was() {
    let database = Database::mariadb();
    let (env, mut session) = (&database.env, database.session());
    session
        .run(
            "CREATE SEQUENCE ids NOCACHE; CREATE SEQUENCE unused;
             CREATE TABLE people (id bigint PRIMARY KEY DEFAULT nextval(ids));
             CREATE TABLE firms (id bigint PRIMARY KEY);
             CREATE TRIGGER fill BEFORE INSERT ON firms FOR EACH ROW SET NEW.id = \
             coalesce(NEW.id, nextval(ids));
             INSERT INTO people VALUES (), (); INSERT INTO firms VALUES (NULL)",
        )
        .unwrap();
    env.plan_with("100", &["--independent", "unused"]);
    env.seed_and_fence();
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 2);
    env.ok(&CUTOVER);
    for sequence in ["ids", "unused"] {
        session.run(&format!("SELECT nextval({sequence})")).unwrap_err();
    }
    env.ok(&ROLLBACK);
    assert_eq!(session.ids("SELECT nextval(ids)"), [6], "the seal takes two values");
    session.run("SELECT nextval(unused)").unwrap();
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_scope_keeps_the_counter_of_a_selected_table() {
    let database = Database::postgres_with(&format!(
        "CREATE SEQUENCE a START 5000; CREATE TABLE jobs (id bigint PRIMARY KEY); {}
         CREATE TABLE parts (job int, id bigint, PRIMARY KEY (job, id)); {}
         CREATE SEQUENCE b START 7000; CREATE DOMAIN entity AS bigint DEFAULT nextval('b');
         CREATE TABLE users (id entity PRIMARY KEY, boss entity REFERENCES users);
         CREATE TABLE other (id serial PRIMARY KEY)",
        fill_from("a", "jobs"),
        fill_from("a", "parts")
    ));
    let env = &database.env;
    env.plan_with("100", &["--table", "jobs", "--table", "users"]);
    env.ok(&SEED);
    let fenced = objects(&env.ok(&[&FENCE[..], &["--json"]].concat()), "sequence");
    assert_eq!(fenced.keys().collect::<Vec<_>>(), ["a", "users"]);
    assert_eq!(fenced["a"]["tables"], serde_json::json!(["public.jobs", "public.parts"]));
    env.ok(&VERIFY);
    assert_eq!([alloc(env, "a"), alloc(env, "users")], [5100, 7100]);
    let mut session = database.session();
    exhaust(&mut session, "SELECT nextval('a')");
    assert_eq!(session.ids("SELECT last_value FROM a"), [5099]);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_table_fences_need_no_review_and_roll_back_unaided() {
    let database = Database::postgres_with(
        "CREATE TABLE orders (id serial PRIMARY KEY, x int);
         CREATE SEQUENCE s; CREATE TABLE codes (id text PRIMARY KEY DEFAULT nextval('s'));
         CREATE FUNCTION run(q text) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE q; END$$",
    );
    let (env, mut session) = (&database.env, database.session());
    env.plan_with("100", &["--fence", "table"]);
    env.seed_and_fence();
    session.run("SELECT run('INSERT INTO orders VALUES (101)')").unwrap_err();
    session.run("INSERT INTO codes VALUES ('101')").unwrap_err();
    session.run("INSERT INTO codes VALUES ('99'), ('other')").unwrap();
    let last = alloc(env, "orders");
    env.ok(&CUTOVER);
    // Not even an open finding blocks the rollback.
    env.edit_plan(", fence = \"table\"", "");
    env.fails(1, "runs dynamic SQL", &VERIFY);
    env.ok(&ROLLBACK);
    assert!(session.ids("INSERT INTO orders (x) VALUES (1) RETURNING id::bigint")[0] > last);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_cutover_leaves_open_what_a_trigger_may_fill() {
    let database = Database::postgres_with(
        "CREATE TABLE users (id serial PRIMARY KEY, name text); INSERT INTO users DEFAULT VALUES;
         CREATE SEQUENCE audit_ids; CREATE TABLE audit (id bigint PRIMARY KEY);
         CREATE TABLE users_log (id serial PRIMARY KEY);
         CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
         INSERT INTO audit VALUES (nextval('audit_ids'));
         EXECUTE format('INSERT INTO %I DEFAULT VALUES', TG_TABLE_NAME || '_log');
         RETURN NULL; END$$;
         CREATE TRIGGER keep AFTER UPDATE ON users FOR EACH ROW EXECUTE FUNCTION keep()",
    );
    let (env, mut session) = (&database.env, database.session());
    env.plan_with("100", &["--fence", "table"]);
    env.seed_and_fence();
    let open = env.run(&CUTOVER);
    assert_eq!(open.matches("not closed, because trigger keep").count(), 3);
    assert_contains!(open, "--- exit 1", "2 of the entries were left open");
    env.fails(2, "no sequence `user_log`", &[&CUTOVER[..], &["--except", "user_log"]].concat());
    let closed = env.ok(&[&CUTOVER[..], &["--except", "users_log"]].concat());
    assert_contains!(closed, "audit: not closed", "inserts into public.users now fail");
    session.run("UPDATE users SET name = 'b'").unwrap();
    session.run("INSERT INTO users DEFAULT VALUES").unwrap_err();
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_cutover_of_idle_tables_leaves_a_busy_one_open() {
    let database = Database::postgres_with(
        "CREATE TABLE busy (id serial PRIMARY KEY); CREATE TABLE idle (id serial PRIMARY KEY)",
    );
    let (env, mut session) = (&database.env, database.session());
    env.plan_with("10000000", &["--rows", "move"]);
    env.seed_and_fence();
    let cutover = ["migrate", "cutover", "plan.toml", "--idle", "--measure", "2s", "--execute"];
    let mut running = env.spawn(&cutover);
    while running.try_wait().unwrap().is_none() {
        session.run("INSERT INTO busy DEFAULT VALUES").unwrap();
    }
    let output = crate::env::finish(running);
    assert_eq!(output.status.code(), Some(1));
    assert_contains!(String::from_utf8_lossy(&output.stderr), "busy: the source issued");
    session.run("INSERT INTO idle DEFAULT VALUES").unwrap_err();
}

/// Stored plans can have one accepted entry for each table.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_accepted_key_that_a_counter_can_overtake_fails() {
    let database = Database::postgres_with(HIBERNATE);
    let env = &database.env;
    let key = |table: &str| {
        format!(
            "{table} = {{ start_value = 101, furthest = 0, accepted = 'Hibernate', columns = \
             [['public', '{table}', 'id']] }}\n"
        )
    };
    let counter =
        "ids = { start_value = 901, furthest = 0, counter = ['public', 'hibernate_sequence'] }\n";
    write_entries(env, &[&key("customer"), &key("click"), counter].concat());
    env.ok(&SEED);
    env.ok(&FENCE);
    env.fails(1, "public.hibernate_sequence may feed public.click.id and can pass", &VERIFY);
    let only_counter = [&ROLLBACK[..], &["--only", "ids"]].concat();
    env.fails(1, "its counter may feed `click`, which has no other fence", &only_counter);
    let independent =
        "[scope]\nindependent = ['public.click.id', 'public.customer.id']\n[sequences]";
    env.edit_plan("[sequences]", independent);
    env.ok(&VERIFY);
    // The operator's word does not count against the catalog.
    database.run(&fill_from("hibernate_sequence", "click"));
    env.fails(1, "public.hibernate_sequence feeds public.click.id and can pass", &VERIFY);
    env.ok(&ROLLBACK);
}

/// Earlier releases left the counter of a table fence unbounded until cutover.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_fence_bounds_the_counter_of_an_earlier_table_fence() {
    let database = Database::postgres_with("CREATE TABLE orders (id bigserial PRIMARY KEY)");
    let (env, mut session) = (&database.env, database.session());
    env.plan_with("100", &[&["--fence", "table"], &INDEPENDENT[..]].concat());
    env.seed_and_fence();
    session.run("ALTER SEQUENCE orders_id_seq NO MAXVALUE").unwrap();
    env.fails(1, "run `lseq migrate fence --execute plan.toml`", &VERIFY);
    session.run("SELECT setval('orders_id_seq', 112)").unwrap();
    env.fails(1, "the change was applied, but the source has no IDs left", &FENCE);
    env.verify_exhausted();
    session.run("SELECT nextval('orders_id_seq')").unwrap_err();
}

/// A serial column's default proves nothing if the application computes the IDs itself.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_many_ids_ahead_of_a_default_need_a_table_fence() {
    let database = Database::postgres_with(
        "CREATE TABLE a (id bigserial PRIMARY KEY);
         INSERT INTO a SELECT hi * 50 + lo FROM nextval('a_id_seq') hi, generate_series(0, 49) lo",
    );
    let env = &database.env;
    env.plan_and_seed("100");
    env.ok(&FENCE);
    let evidence = "its IDs have reached 99, but public.a_id_seq is only at 1";
    env.fails(1, evidence, &VERIFY);
    env.edit_plan("columns =", "fence = 'table', columns =");
    env.fence_and_verify();
    env.ok(&CUTOVER);
    // A closed counter issues nothing, so the table can now accept target IDs.
    env.edit_plan("fence = 'table'", "accepted = 'closed'");
    env.ok(&VERIFY);
    env.ok(&FENCE);
    database.run(&format!("INSERT INTO a VALUES ({})", alloc(env, "a")));
    env.ok(&VERIFY);
    env.fails(1, "because its IDs have reached 99", &ROLLBACK);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_scope_does_not_hide_other_users_of_a_named_counter() {
    let database = Database::postgres_with(HIBERNATE);
    let env = &database.env;
    let scoped = |keys| [&DISCOVER[..], &["--table", "customer", "--counter", keys]].concat();
    env.fails(1, "outside the scope: public.click.id", &scoped("*=hibernate_sequence"));
    env.ok(&scoped("customer,click=Hibernate_Sequence"));
    env.seed_and_fence();
    let effect =
        "calls of hibernate_sequence and inserts into public.click, public.customer now fail";
    assert_contains!(env.ok(&CUTOVER), effect);
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_every_column_that_code_fills_from_a_counter_counts() {
    let database = Database::postgres_with(&format!(
        "CREATE SEQUENCE ids; CREATE TABLE a (id bigint PRIMARY KEY DEFAULT nextval('ids'));
         CREATE TABLE b (id bigint); {}
         CREATE PROCEDURE restore(old bigint) LANGUAGE sql AS 'INSERT INTO b VALUES (old)';
         CREATE FUNCTION next_id() RETURNS bigint RETURN nextval('ids');
         CREATE TABLE c (id bigint DEFAULT next_id())",
        fill_from("ids", "b")
    ));
    let env = &database.env;
    let options = ["--table", "a", "--fence", "table"];
    let discover = [&["migrate", "discover", "--headroom", "100"], &options[..]].concat();
    env.fails(1, "public.c.id: this key has no known counter", &discover);
    env.fails(1, "public.c.id: this key", &[&discover[..], &["--ignore", "*"]].concat());
    env.plan_with("100", &[&options[..], &["--counter", "*=ids"]].concat());
    env.seed_and_fence();
    assert_contains!(env.ok(&CUTOVER), "inserts into public.a, public.b, public.c now fail");
}
