//! What docs/consistency.md says of a rule over several rows, in SQL: of those on duty, two must stay.

use std::thread;

use crate::migrate::server::{Database, Session};

const COUNT: &str = "SELECT count(*) FROM duties WHERE event = 42 AND on_duty";

/// Three are on duty.
fn three_on_duty() -> Database {
    let database = Database::postgres();
    database.run(
        "CREATE TABLE events (id int PRIMARY KEY);
         CREATE TABLE duties (event int REFERENCES events, person text, on_duty boolean, PRIMARY KEY (event, person));
         INSERT INTO events VALUES (42);
         INSERT INTO duties VALUES (42, 'a', true), (42, 'b', true), (42, 'c', true)",
    );
    database
}

/// A person leaves, if three are on duty in the eyes of this transaction.
fn leave(session: &mut Session, person: char) -> Result<(), String> {
    if session.ids(COUNT) == [3] {
        let leaves =
            format!("UPDATE duties SET on_duty = false WHERE event = 42 AND person = '{person}'");
        session.run(&leaves)?;
    }
    Ok(())
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_under_snapshot_isolation_two_leave_at_once_and_one_is_left() {
    let database = three_on_duty();
    let mut sessions = [database.session(), database.session()];
    for session in &mut sessions {
        session.run("BEGIN ISOLATION LEVEL REPEATABLE READ").unwrap();
        assert_eq!(session.ids(COUNT), [3]);
    }
    for (session, person) in sessions.iter_mut().zip(['a', 'b']) {
        leave(session, person).unwrap();
    }
    for session in &mut sessions {
        session.run("COMMIT").unwrap();
    }
    assert_eq!(database.session().ids(COUNT), [1]);
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_who_locks_the_event_before_counting_leaves_two_on_duty() {
    let database = three_on_duty();
    thread::scope(|scope| {
        for person in ['a', 'b', 'c'] {
            let mut session = database.session();
            scope.spawn(move || {
                session.run("BEGIN").unwrap();
                session.run("SELECT id FROM events WHERE id = 42 FOR UPDATE").unwrap();
                leave(&mut session, person).unwrap();
                session.run("COMMIT").unwrap();
            });
        }
    });
    assert_eq!(database.session().ids(COUNT), [2]);
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_a_serializable_transaction_is_refused_and_counts_anew() {
    let database = three_on_duty();
    let begin = "BEGIN ISOLATION LEVEL SERIALIZABLE";
    let [mut first, mut second] = [database.session(), database.session()];
    for session in [&mut first, &mut second] {
        session.run(begin).unwrap();
        assert_eq!(session.ids(COUNT), [3]);
    }
    leave(&mut first, 'a').unwrap();
    first.run("COMMIT").unwrap();
    let refused = leave(&mut second, 'b').and_then(|()| second.run("COMMIT")).unwrap_err();
    assert!(refused.contains("could not serialize access"), "{refused}");
    // The whole again, from the count on.
    second.run("ROLLBACK").unwrap();
    second.run(begin).unwrap();
    leave(&mut second, 'b').unwrap();
    second.run("COMMIT").unwrap();
    assert_eq!(database.session().ids(COUNT), [2]);
}
