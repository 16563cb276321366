//! Whoever does what a server advises gets no id twice.

use rustix::process::Signal;

use super::Served;
use crate::env::{TestEnv, ids, wait_until};

/// What the server advises once `happens` has happened to a sequence that was created with `flags`, and its last id.
fn advised(env: &TestEnv, flags: &[&str], happens: impl FnOnce()) -> (i64, String) {
    env.done(&[&["create", "orders", "--strict"], flags].concat());
    let served = Served::start(env, &[]);
    let mut client = served.client();
    let last = [(); 4].map(|()| client.id())[3];
    happens();
    let answer = client.ask("INCR orders");
    assert!(answer.starts_with('-'), "{answer}");
    (last, answer)
}

/// Carries out the one command in `advice`, with `last` for its N.
#[track_caller]
fn follow(env: &TestEnv, advice: &str, last: i64) {
    let command = advice.split('`').find_map(|part| part.strip_prefix("lseq ")).unwrap();
    let command = command.replace(" N ", &format!(" {last} "));
    env.done(&command.split(' ').collect::<Vec<_>>());
}

fn next(env: &TestEnv) -> i64 {
    ids(env.done(&["alloc", "orders"]).as_bytes())[0]
}

#[test]
fn a_file_that_was_moved_away_is_put_back() {
    let env = TestEnv::embedded();
    let (file, elsewhere) = (env.path("ids.db"), env.path("elsewhere.db"));
    let (last, advice) = advised(&env, &[], || std::fs::rename(&file, &elsewhere).unwrap());
    assert!(advice.contains("put the file back unchanged, then restart the clients"), "{advice}");
    std::fs::rename(elsewhere, file).unwrap();
    assert_eq!(next(&env), last + 1);
}

#[test]
fn a_sequence_whose_file_is_lost_comes_back_beyond_its_ids() {
    let env = TestEnv::embedded();
    let (last, advice) = advised(&env, &[], || {
        for file in ["ids.db", "ids.db-wal", "ids.db-shm"] {
            std::fs::remove_file(env.path(file)).unwrap();
        }
    });
    follow(&env, &advice, last);
    assert_eq!(next(&env), last + 1);
    assert!(env.done(&["status", "orders"]).contains("strict"));
}

#[test]
fn a_falling_sequence_that_has_lost_its_row_comes_back_falling() {
    let env = TestEnv::embedded();
    let flags = ["--increment", "-5", "--min", "1", "--max", "1000"];
    let (last, advice) = advised(&env, &flags, || {
        let file = rusqlite::Connection::open(env.path("ids.db")).unwrap();
        file.execute("DELETE FROM counters", ()).unwrap();
    });
    assert!(advice.contains("find the smallest ID in your data"), "{advice}");
    follow(&env, &advice, last);
    assert_eq!((last, next(&env)), (985, 980));
}

#[test]
fn a_sequence_that_is_to_be_offered_and_is_not_there_is_logged_with_what_to_do() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--only", "invoices", "--linger", "1ms"]);
    wait_until("it has looked for it", || served.get("/readyz").contains(" 200 "));
    served.signal(Signal::TERM);
    let (_, log) = served.ended();
    assert!(log.contains("not ready yet") && log.contains("`lseq create invoices`"), "{log}");
}
