//! Keys that take their ids from another table. SQLite gives one to a row that brings none, and it may be somebody else's.

use super::{CUTOVER, FENCE, ROLLBACK, VERIFY, change, shop};
use crate::env::{TestEnv, ids};

const PEOPLE: &str = "
CREATE TABLE people (id INTEGER PRIMARY KEY AUTOINCREMENT, name); INSERT INTO people (name) VALUES ('a'), ('b');
CREATE TABLE profiles (id INTEGER PRIMARY KEY REFERENCES People, x); INSERT INTO profiles VALUES (2, 1);
CREATE TABLE photos (id INTEGER PRIMARY KEY AUTOINCREMENT REFERENCES profiles (id), x);";

/// A row that brings no id, as the application writes it: SQLite does not look at references unless it is told to.
fn insert(env: &TestEnv, table: &str) -> Result<i64, String> {
    let source = rusqlite::Connection::open(env.path("shop.db")).unwrap();
    source.execute_batch("PRAGMA foreign_keys = OFF").unwrap();
    let inserted = source.execute(&format!("INSERT INTO {table} (x) VALUES (1)"), ());
    inserted.map(|_| source.last_insert_rowid()).map_err(|error| error.to_string())
}

#[test]
fn a_row_without_an_id_gets_none_of_the_new_side() {
    let env = shop(PEOPLE);
    env.plan_and_seed("3");
    env.done(&FENCE);
    env.done(&VERIFY);
    assert_eq!(ids(env.done(&["alloc", "people"]).as_bytes()), [6]);
    for id in 3..=5 {
        assert_eq!(insert(&env, "profiles"), Ok(id));
    }
    let refused = insert(&env, "profiles").unwrap_err();
    assert!(refused.contains("no id beyond 5 comes in here"), "{refused}");
    assert_eq!(insert(&env, "photos"), Ok(1));
    env.done(&VERIFY);
    env.done(&CUTOVER);
    change(&env, "INSERT INTO people VALUES (6, 'c'); INSERT INTO profiles VALUES (6, 1);");
    for table in ["profiles", "photos"] {
        let refused = insert(&env, table).unwrap_err();
        assert!(refused.contains("no ids are given here any more"), "{refused}");
    }
    change(&env, "INSERT INTO photos VALUES (6, 1)");
    env.done(&VERIFY);
    env.done(&ROLLBACK);
    change(&env, "INSERT INTO people (name) VALUES ('d'); INSERT INTO profiles VALUES (7, 1);");
    insert(&env, "photos").unwrap();
}

#[test]
fn a_key_that_refers_to_itself_has_its_own_ids() {
    let env = shop("CREATE TABLE t (id INTEGER PRIMARY KEY REFERENCES T (id), x)");
    env.plan_and_seed("3");
    assert_eq!(ids(env.done(&["alloc", "t"]).as_bytes()), [4]);
}

/// It may have rows with ids of the new side by the time that it gets its fence.
#[test]
fn a_table_that_is_added_later_is_missed_until_it_is_fenced() {
    let env = shop(PEOPLE);
    env.plan_and_seed("3");
    env.done(&CUTOVER);
    env.done(&["alloc", "people"]);
    change(
        &env,
        "INSERT INTO people VALUES (6, 'c'); CREATE TABLE pets (id INTEGER PRIMARY KEY REFERENCES people (id), x);
         INSERT INTO pets VALUES (6, 1);",
    );
    env.refuses(1, "people: nothing keeps the source from the ids of the new side", &VERIFY);
    env.done(&CUTOVER);
    env.done(&VERIFY);
    insert(&env, "pets").unwrap_err();
}
