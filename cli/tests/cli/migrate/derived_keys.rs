//! SQLite keys that reference another table. If a row omits such a key, SQLite generates an ID that
//! may belong to an unrelated row.

use test_support::assert_contains;

use super::{CUTOVER, ROLLBACK, VERIFY, change, shop};
use crate::env::{TestEnv, ids};

const PEOPLE: &str = "
CREATE TABLE people (id INTEGER PRIMARY KEY AUTOINCREMENT, name); INSERT INTO people (name) VALUES
    ('a'), ('b');
CREATE TABLE profiles (id INTEGER PRIMARY KEY REFERENCES People, x); INSERT INTO profiles VALUES
    (2, 1);
CREATE TABLE photos (id INTEGER PRIMARY KEY AUTOINCREMENT REFERENCES profiles (id), x);";

/// Inserts a row without an ID. Foreign keys are not enforced, as is SQLite's default.
fn insert(env: &TestEnv, table: &str) -> Result<i64, String> {
    let source = env.execute_on("shop.db", "PRAGMA foreign_keys = OFF");
    let inserted = source.execute(&format!("INSERT INTO {table} (x) VALUES (1)"), ());
    inserted.map(|_| source.last_insert_rowid()).map_err(|error| error.to_string())
}

#[test]
fn a_derived_key_cannot_generate_a_target_id() {
    let env = shop(PEOPLE);
    env.plan_and_fence("3");
    assert_eq!(ids(env.ok(&["alloc", "people"]).as_bytes()), [6]);
    for id in 3..=5 {
        assert_eq!(insert(&env, "profiles"), Ok(id));
    }
    assert_contains!(insert(&env, "profiles").unwrap_err(), "IDs beyond 5 are fenced off");
    assert_eq!(insert(&env, "photos"), Ok(1));
    env.verify_exhausted();
    env.ok(&CUTOVER);
    change(&env, "INSERT INTO people VALUES (6, 'c'); INSERT INTO profiles VALUES (6, 1);");
    for table in ["profiles", "photos"] {
        assert_contains!(insert(&env, table).unwrap_err(), "this table no longer generates IDs");
    }
    change(&env, "INSERT INTO photos VALUES (6, 1)");
    env.ok(&VERIFY);
    env.ok(&ROLLBACK);
    change(&env, "INSERT INTO people (name) VALUES ('d'); INSERT INTO profiles VALUES (7, 1);");
    insert(&env, "photos").unwrap();
}

#[test]
fn a_self_referencing_key_gets_a_sequence() {
    let env = shop("CREATE TABLE t (id INTEGER PRIMARY KEY REFERENCES T (id), x)");
    env.plan_and_seed("3");
    assert_eq!(ids(env.ok(&["alloc", "t"]).as_bytes()), [4]);
}

/// The new table may already hold target IDs when it is fenced.
#[test]
fn verify_fails_until_a_new_derived_table_is_fenced() {
    let env = shop(PEOPLE);
    env.plan_and_seed("3");
    env.ok(&CUTOVER);
    env.ok(&["alloc", "people"]);
    change(
        &env,
        "INSERT INTO people VALUES (6, 'c'); CREATE TABLE pets (id INTEGER PRIMARY KEY REFERENCES \
         people (id), x);
         INSERT INTO pets VALUES (6, 1);",
    );
    env.fails(1, "people: the source is not fenced", &VERIFY);
    env.ok(&CUTOVER);
    env.ok(&VERIFY);
    insert(&env, "pets").unwrap_err();
}
