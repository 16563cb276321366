//! Tables and counters outside the plan: those of a job library, and those of later releases.

use test_support::assert_contains;

use super::engine::{Engine, Shop, on_every_engine};
use super::{CUTOVER, ROLLBACK, SEED, VERIFY};

const ORDERS: &str = "CREATE TABLE orders (id SERIAL, n int)";
const DISCOVER: [&str; 4] = ["migrate", "discover", "--rows=stay", "--headroom=20"];

on_every_engine!(rollback_prints_the_sql_for_later_tables);

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_counter_without_a_column_is_closed_only_on_request() {
    let schema = format!(
        "{ORDERS}; CREATE TABLE job (id bigint PRIMARY KEY); CREATE SEQUENCE job_seq;
         CREATE SEQUENCE owned OWNED BY job.id; CREATE SEQUENCE runs; CREATE SEQUENCE tickets"
    );
    for answers in [["--ignore=runs", "--independent=*"], ["--ignore=*", "--independent=tickets"]] {
        let mut shop = Shop::new(Engine::Postgres, &schema);
        let env = shop.env();
        let question = "error: public.runs, public.tickets: feeds no known column";
        env.fails(1, question, &[&DISCOVER[..], &["--ignore=job", "-o", "plan.toml"]].concat());
        env.ok(&SEED);
        for step in [&VERIFY[..], &CUTOVER] {
            env.fails(1, question, step);
        }
        env.ok(&[&DISCOVER[..], &["--add-to=plan.toml"], &answers].concat());
        assert!(!env.plan().contains("UNDECIDED") && !env.plan().contains("MISSING"));
        env.seed_and_fence();
        env.ok(&CUTOVER);
        shop.session.run("SELECT nextval('job_seq'), nextval('owned'), nextval('runs')").unwrap();
        shop.session.run("SELECT nextval('tickets')").unwrap_err();
    }
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_counter_that_an_ignored_table_shares_stays_open() {
    let mut shop = Shop::new(
        Engine::Postgres,
        &format!(
            "{ORDERS}; CREATE TABLE notes (id SERIAL);
             CREATE TABLE job (id int PRIMARY KEY DEFAULT nextval('orders_id_seq'))"
        ),
    );
    shop.env().plan_with("20", &["--rows=stay", "--ignore=job"]);
    shop.env().seed_and_fence();
    shop.env().fails(1, "`--except orders_id_seq`", &CUTOVER);
    shop.env().ok(&[&CUTOVER[..], &["--except", "orders_id_seq"]].concat());
    shop.session.run("INSERT INTO job DEFAULT VALUES").unwrap();
}

fn rollback_prints_the_sql_for_later_tables(engine: Engine) {
    let mut shop = Shop::new(
        engine,
        &format!("{ORDERS}; CREATE TABLE kept (id SERIAL, n int); CREATE TABLE other (id SERIAL)"),
    );
    for table in ["--table=other", "--table=orders"] {
        drop(std::fs::remove_file(shop.env().path("plan.toml")));
        shop.env().plan_with("20", &["--rows=stay", table]);
        shop.env().seed_and_fence();
    }
    let bare = match engine {
        Engine::Sqlite => {
            "CREATE TABLE bare (id INTEGER PRIMARY KEY AUTOINCREMENT, n int);
             CREATE TRIGGER lseq_no_counter_1 BEFORE INSERT ON bare WHEN NEW.id = -1
             BEGIN SELECT RAISE(ABORT, 'no counter'); END"
        }
        _ => "CREATE TABLE bare (id bigint PRIMARY KEY, n int)",
    };
    let others = "CREATE TABLE part (bare bigint, FOREIGN KEY (bare) REFERENCES bare (id));
        CREATE TABLE renamed (id bigint PRIMARY KEY)";
    shop.session.run(&format!("{bare}; {others}")).unwrap();
    for table in ["bare", "kept"] {
        shop.env().ok(&["create", table]);
        assert!(shop.accepts(table, shop.alloc(table, 7)[0]));
    }

    let output = shop.env().run(&ROLLBACK);
    assert_contains!(output, "--- exit 0", "renamed.id: has no known counter");
    assert!(!output.contains("other.id"), "it belongs to another plan: {output}");
    for table in ["bare", "kept"] {
        let drop = format!("`lseq drop --yes {table}`");
        let warning = output.lines().find(|line| line.contains(&drop)).expect(&output);
        shop.env().ok(&["drop", "--yes", table]);
        shop.session.run(warning.split_once("run this SQL: ").unwrap().1).unwrap();
        shop.session.run(&format!("INSERT INTO {table} (n) VALUES (1)")).unwrap();
        assert_eq!(shop.values(table, "id"), [1, 8], "{engine:?}");
    }
    assert!(!shop.env().run(&ROLLBACK).contains("is not in the plan"));
}
