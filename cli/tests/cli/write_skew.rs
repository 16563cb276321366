//! The write skew example in `examples/on_duty.rs`: at least two people must stay on duty.

use std::thread;

use crate::migrate::server::{Database, Session};

const COUNT: &str = "SELECT count(*) FROM duties WHERE event = 42 AND on_duty";

fn three_on_duty() -> Database {
    let database = Database::postgres();
    database.run(
        "CREATE TABLE events (id int PRIMARY KEY);
         CREATE TABLE duties (event int REFERENCES events, person text, on_duty boolean, PRIMARY \
         KEY (event, person));
         INSERT INTO events VALUES (42);
         INSERT INTO duties VALUES (42, 'a', true), (42, 'b', true), (42, 'c', true)",
    );
    database
}

/// Takes `person` off duty if this transaction sees three people on duty.
fn leave(session: &mut Session, person: char) -> Result<(), String> {
    if session.ids(COUNT) == [3] {
        let leaves =
            format!("UPDATE duties SET on_duty = false WHERE event = 42 AND person = '{person}'");
        session.run(&leaves)?;
    }
    Ok(())
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_snapshot_isolation_allows_write_skew() {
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
#[ignore = "sources: needs PostgreSQL"]
fn sources_a_lock_on_the_parent_row_prevents_write_skew() {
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
#[ignore = "sources: needs PostgreSQL"]
fn sources_serializable_isolation_prevents_write_skew() {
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
    // Retry the whole transaction, including the count.
    second.run("ROLLBACK").unwrap();
    second.run(begin).unwrap();
    leave(&mut second, 'b').unwrap();
    second.run("COMMIT").unwrap();
    assert_eq!(database.session().ids(COUNT), [2]);
}
