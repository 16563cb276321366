//! `rollback` restores the source's original settings.

use super::server::Database;
use super::{CUTOVER, FENCE, ROLLBACK};
use crate::env::{assert_distinct, ids};

/// Selects the bound, cycle flag, last value, `is_called` and comment length.
const STATE: &str = "SELECT unnest(ARRAY[seqmax, seqcycle::int, last_value, is_called::int, \
    coalesce(length(obj_description(seqrelid)), 0)]) FROM pg_sequence, orders_id_seq \
    WHERE seqrelid = 'orders_id_seq'::regclass";

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_rollback_of_an_unused_target_restores_the_counter_exactly() {
    let database = Database::postgres_with(
        "CREATE TABLE orders (id bigserial PRIMARY KEY, x int); INSERT INTO orders (x) VALUES \
         (1), (2), (3);
         INSERT INTO orders VALUES (70); ALTER SEQUENCE orders_id_seq MAXVALUE 2000000000 CYCLE;
         COMMENT ON SEQUENCE orders_id_seq IS 'it''s ours'",
    );
    let env = &database.env;
    let mut session = database.session();
    let before = session.ids(STATE);
    assert_eq!(before, [2_000_000_000, 1, 3, 1, 9]);
    env.plan_and_seed("1000");
    env.ok(&FENCE);
    assert_eq!(session.ids(STATE)[..3], [1070, 0, 3]);
    env.ok(&CUTOVER);
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap_err();
    env.ok(&ROLLBACK);
    assert_eq!(session.ids(STATE), before);
    assert!(!env.ok(&ROLLBACK).contains("ALTER"), "rollback must be idempotent");
    session.run("INSERT INTO orders (x) VALUES (1)").unwrap();
}

/// MySQL's default `sql_mode` rejects altering such a table, which would fail after the sequence
/// was dropped.
#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_table_with_zero_dates_can_be_rolled_back() {
    for database in Database::mariadb_and_mysql() {
        database.run(
            "SET SESSION sql_mode = ''; CREATE TABLE posts (id int AUTO_INCREMENT PRIMARY KEY, x \
             int, d datetime NOT NULL DEFAULT '0000-00-00 00:00:00')",
        );
        let env = &database.env;
        env.plan_and_fence("5");
        assert_eq!(env.ok(&["alloc", "posts"]), "6\n");
        env.ok(&ROLLBACK);
        database.run("SET SESSION sql_mode = ''; INSERT INTO posts (x) VALUES (1)");
    }
}

/// Each new plan for a sequence descending from two billion has a lower `max_value`.
#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_descending_sequence_can_be_seeded_again_after_rollback() {
    let database = Database::postgres_with(
        "CREATE SEQUENCE s INCREMENT -1 MINVALUE 1 MAXVALUE 2000000000 START 2000000000;
         CREATE TABLE orders (id int PRIMARY KEY DEFAULT nextval('s'), x int); INSERT INTO \
         orders (x) VALUES (1)",
    );
    let env = &database.env;
    env.plan_and_fence("10");
    assert_eq!(env.ok(&["alloc", "orders"]), "1999999989\n");
    env.ok(&ROLLBACK);
    std::fs::remove_file(env.path("plan.toml")).unwrap();
    env.plan_and_fence("10");
    let mut issued = ids(env.ok(&["alloc", "orders", "--count", "20"]).as_bytes());
    issued.extend(database.session().ids("INSERT INTO orders (x) VALUES (1) RETURNING id::bigint"));
    issued.push(1_999_999_989);
    assert_distinct(issued);
}
