//! Replacing and removing the independent store while clients run (S34).

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use super::claims::{EMPTY, REQUIRED, URL, VARIABLE, assert_continues, restore, used};
use super::journal::serve;
use crate::env::{TestEnv, finish, wait_until};

const NEW: &str = "sqlite:new.db";
const TO_NEW: &str = "--watermark-store=sqlite:new.db";
const REPLACE: [&str; 4] = ["init", TO_NEW, "--replace-watermark-store", URL];
const REMOVE: [&str; 3] = ["init", "--watermark-store=off", "--protection=skip"];

fn delete(env: &TestEnv, file: &str) {
    std::fs::remove_file(env.path(file)).unwrap();
}

/// Kills a command once it has written to the declaration in the old independent store.
fn interrupt(env: &TestEnv, command: &[&str]) {
    let old = rusqlite::Connection::open(env.path("independent.db")).unwrap();
    let sql = "SELECT position FROM watermarks WHERE scope LIKE 'journal/protection%'";
    let position = || old.query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap();
    let (before, mut child) = (position(), env.spawn(command));
    wait_until("the suspension", || position() > before);
    child.kill().unwrap();
    child.wait().unwrap();
}

#[test]
fn no_request_fails_during_a_replacement_and_a_removal() {
    let env = used();
    let start = |env: &TestEnv| {
        let server = serve(env, &["--block-size=100000"]);
        let mut client = server.client();
        (vec![client.id()], client, server)
    };
    let servers = &[(); 2].map(|()| Mutex::new(start(&env)));
    let restart = |env: &TestEnv| {
        for server in servers {
            let (mut new, mut old) = (start(env), server.lock().unwrap());
            new.0.append(&mut old.0);
            *old = new;
        }
    };
    thread::scope(|scope| {
        let operator = scope.spawn(|| {
            env.ok(&REPLACE);
            let env = env.with(VARIABLE, NEW);
            restart(&env);
            delete(&env, "independent.db");
            env.ok(&REMOVE);
            let env = env.without(VARIABLE);
            restart(&env);
            delete(&env, "new.db");
            assert_eq!(env.ok(&["alloc", "tickets:acme"]), "6\n");
            env
        });
        while !operator.is_finished() {
            for server in servers {
                let (ids, client, _) = &mut *server.lock().unwrap();
                ids.push(client.id());
            }
            thread::sleep(Duration::from_millis(5));
        }
    });
    let issued = servers.each_ref().map(|it| it.lock().unwrap().0.clone()).concat();
    assert_eq!(BTreeSet::from_iter(&issued).len(), issued.len());
}

#[test]
fn replacement_outlasts_a_kill_and_losses_of_the_store() {
    let env = used();
    env.ok(&["create", "old"]);
    env.ok(&["drop", "old", "--yes"]);
    interrupt(&env, &REPLACE);
    env.execute(EMPTY);
    assert!(!env.output(&["alloc", "orders", "--timeout=500ms"]).status.success());
    env.ok(&REPLACE);
    restore(&env, "ids");
    env.fails(1, REQUIRED, &["alloc", "orders"]);
    env.fails(1, REQUIRED, &["init"]);
    env.ok(&REPLACE);
    let env = env.with(VARIABLE, NEW);
    assert_eq!(env.ok(&["alloc", "orders"]), "8\n", "each repair skips one ID");
    assert_eq!(env.ok(&["alloc", "tickets:acme"]), "6\n");
    env.fails(1, "it was dropped", &["alloc", "old", "--create"]);
}

#[test]
fn interrupted_removal_can_be_repeated_or_canceled() {
    for is_repeated in [true, false] {
        let env = used();
        restore(&env, "ids");
        interrupt(&env, &REMOVE);
        env.ok(if is_repeated { &REMOVE } else { &["init", "--protection=independent"] });
        assert_eq!(env.json(&["recover", "orders"])["may_be_incomplete"], is_repeated);
        assert_continues(&if is_repeated { env.without(VARIABLE) } else { env });
    }
}

#[test]
fn one_of_two_replacements_succeeds() {
    let env = used();
    let targets = [TO_NEW, "--watermark-store=sqlite:other.db"];
    let runs = targets.map(|to| env.spawn(&["init", to, "--replace-watermark-store", URL]));
    let won = runs.map(|run| finish(run).status.success());
    assert_ne!(won[0], won[1]);
    assert_eq!(targets.map(|to| env.output(&["alloc", "orders", to]).status.success()), won);
}

#[test]
fn unreadable_store_is_replaced_only_if_it_is_called_lost() {
    let env = used().with(VARIABLE, NEW);
    delete(&env, "independent.db");
    env.fails(1, "does not exist", &REPLACE);
    env.fails(1, REQUIRED, &["init", "--replace-watermark-store", NEW]);
    env.ok(&["init", "--replace-watermark-store=lost"]);
    restore(&env, "ids");
    assert_continues(&env);
}
