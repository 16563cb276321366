//! Changing the protection while clients run (S34).

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use super::claims::{EMPTY, REQUIRED, URL, VARIABLE, assert_continues, restore, used};
use super::hosts::on;
use super::journal::{restore_from, serve};
use crate::env::{TestEnv, finish, ids, wait_until};

const NEW: &str = "sqlite:new.db";
const TO_NEW: &str = "--watermark-store=sqlite:new.db";
const DECLARE: [&str; 2] = ["init", "--protection=independent"];
const DISPUTED: &str = "has no record of the change";
const REPLACE: [&str; 4] = ["init", TO_NEW, "--replace-watermark-store", URL];
const REMOVE: [&str; 3] = ["init", "--watermark-store=off", "--protection=skip-ahead"];

fn delete(env: &TestEnv, file: &str) {
    std::fs::remove_file(env.path(file)).unwrap();
}

/// Kills a command once it has written to the declaration in the old watermark store.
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
#[ignore = "real-time: races between processes"]
fn real_time_no_request_fails_during_a_replacement_and_a_removal() {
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
#[ignore = "real-time: races between processes"]
fn real_time_replacement_outlasts_a_kill_and_losses_of_the_store() {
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
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_interrupted_removal_can_be_repeated_or_canceled() {
    for is_repeated in [true, false] {
        let env = used();
        restore(&env, "ids");
        interrupt(&env, &REMOVE);
        env.ok(if is_repeated { &REMOVE } else { &DECLARE });
        assert_eq!(
            env.json(&["recover", "orders", "--complete"])["may_be_incomplete"],
            is_repeated
        );
        assert_continues(&if is_repeated { env.without(VARIABLE) } else { env });
    }
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_one_of_two_replacements_succeeds() {
    let env = used();
    let targets = [TO_NEW, "--watermark-store=sqlite:other.db"];
    let runs = targets.map(|to| env.spawn(&["init", to, "--replace-watermark-store", URL]));
    let won = runs.map(|run| finish(run).status.success());
    assert_ne!(won[0], won[1]);
    assert_eq!(targets.map(|to| env.output(&["alloc", "orders", to]).status.success()), won);
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_unreadable_store_is_replaced_only_if_it_is_called_lost() {
    let env = used().with(VARIABLE, NEW);
    delete(&env, "independent.db");
    env.fails(1, "does not exist", &REPLACE);
    env.fails(1, REQUIRED, &["init", "--replace-watermark-store", NEW]);
    env.ok(&["init", "--replace-watermark-store=lost"]);
    restore(&env, "ids");
    assert_continues(&env);
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_canceled_replacement_keeps_backups_valid() {
    let env = used();
    interrupt(&env, &REPLACE);
    env.ok(&DECLARE);
    restore(&env, "independent");
    assert_eq!(env.ok(&["alloc", "orders"]), "6\n");
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_addition_waits_for_the_recovery_of_an_unprotected_store() {
    for counter in ["orders", "tickets --key acme"] {
        let (env, alloc) = (TestEnv::embedded(), format!("alloc {counter} --create"));
        env.ok(&on("a", &alloc));
        env.copy("ids.db", "ids.old");
        env.ok(&on("a", &alloc));
        assert_eq!(env.ok(&on("b", &alloc)), "3\n");
        restore(&env, "ids");
        env.fails(1, "has stopped", &on("a", &alloc));
        let env = env.with(VARIABLE, URL);
        env.fails(1, "it has lost writes", &DECLARE);
        env.fails(1, "has stopped", &on("c", &alloc));
        env.ok(&on("b", "recover --execute --complete"));
        env.ok(&DECLARE);
        assert!(ids(env.ok(&on("c", &alloc)).as_bytes())[0] > 3);
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_removal_in_two_steps_keeps_the_evidence() {
    let (off, remove) = (["init", "--protection=off"], ["init", "--watermark-store=off"]);
    let env = used();
    restore(&env, "ids");
    env.ok(&off);
    env.copy("ids.db", "repaired.db");
    assert_continues(&env);

    // Without claims, only a recovery may act on what the database has learned since.
    restore_from(&env, "repaired.db", "ids.db");
    env.fails(1, "it has lost writes", &remove);
    env.ok(&["recover", "--execute", "--complete"]);
    env.ok(&remove);
    assert_eq!(env.without(VARIABLE).ok(&["alloc", "tickets:acme"]), "7\n");
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_removal_is_repeated_after_a_restore_only_once_the_store_is_recovered() {
    let env = used();
    env.ok(&REMOVE);
    let env = env.without(VARIABLE);
    assert_eq!(env.ok(&["alloc", "orders"]), "6\n");
    restore(&env, "ids");
    env.fails(1, "If the watermark store was removed, follow", &["alloc", "orders"]);
    let env = env.with(VARIABLE, URL);
    env.fails(1, "it has lost writes", &REMOVE);
    env.ok(&["recover", "--execute", "--incomplete", "--key-margin=100", "--without-keys"]);
    env.ok(&REMOVE);
    let env = env.without(VARIABLE);
    for name in ["orders", "tickets:acme"] {
        assert!(ids(env.ok(&["alloc", name]).as_bytes())[0] > 6, "{name}");
    }
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_restore_to_before_a_removal_stops_every_sequence() {
    for first in [&["alloc", "orders"][..], &["alloc", "tickets:acme"], &["doctor"], &REMOVE] {
        let env = used();
        // No location has evidence of the only ID that this backup lacks.
        env.copy("ids.db", "before.db");
        env.ok(&REMOVE);
        let env = env.without(VARIABLE);
        assert_eq!(env.ok(&["alloc", "orders"]), "6\n");
        restore_from(&env, "before.db", "ids.db");
        let env = env.with(VARIABLE, URL);
        for output in [(); 2].map(|()| env.spawn(first)).map(finish) {
            assert_eq!(output.status.code(), Some(1), "{first:?}: {output:?}");
        }
        env.fails(1, "has not been recovered", &["alloc", "orders"]);
        env.ok(&["recover", "--execute", "--key-margin=100", "--without-keys"]);
        assert!(ids(env.ok(&["alloc", "orders"]).as_bytes())[0] > 6, "{first:?}");
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_server_continues_a_key_that_a_removal_has_repaired() {
    let env = used();
    let server = serve(&env, &[]);
    let mut client = server.client();
    assert_eq!(client.request("INCR tickets:acme"), ":6");
    env.execute("DELETE FROM counters WHERE name = 'tickets:acme'");
    env.ok(&REMOVE);
    assert_eq!(client.request("INCR tickets:acme"), ":7");
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_running_server_stops_after_a_restore_to_before_a_removal() {
    let env = used();
    env.copy("ids.db", "before.db");
    env.ok(&REMOVE);
    let env = env.without(VARIABLE);
    let server = serve(&env, &[]);
    let mut client = server.client();
    client.id();
    // The server has no evidence for the key.
    assert_eq!(env.ok(&["alloc", "tickets:acme"]), "6\n");
    restore_from(&env, "before.db", "ids.db");
    let env = env.with(VARIABLE, URL);
    let store = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    let sql = "SELECT count(*) FROM watermarks WHERE scope = 'journal/margins'";
    wait_until("both stops", || store.query_row(sql, [], |row| row.get(0)) == Ok(2));
    env.fails(1, "has not been recovered", &["alloc", "tickets:acme"]);
}

#[test]
fn claims_do_not_end_while_a_sequence_is_stopped() {
    let env = used();
    restore(&env, "ids");
    restore(&env, "independent");
    env.fails(1, "has stopped", &on("a", "alloc orders"));
    for command in [&REMOVE[..], &["init", "--protection=off"]] {
        env.fails(1, "`orders` awaits a recovery", command);
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_only_a_replacement_switches_to_a_copy() {
    let env = used();
    env.copy("independent.db", "new.db");
    env.fails(1, "different copies", &["init", TO_NEW]);
    assert_eq!(env.ok(&["alloc", "orders"]), "6\n");
    env.ok(&REPLACE);
    env.fails(1, REQUIRED, &["alloc", "orders"]);
    assert_eq!(env.ok(&["alloc", "orders", TO_NEW]), "7\n");
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_recreated_store_does_not_override_its_independent_store() {
    for protection in ["--protection=skip-ahead", "--watermark-store=off"] {
        let env = used().without(VARIABLE);
        delete(&env, "ids.db");
        // The second entry is later than the declaration, even within the same second.
        env.ok(&["init", "--protection=off"]);
        env.ok(&["init", protection]);
        let env = env.with(VARIABLE, URL);
        env.fails(1, DISPUTED, &["alloc", "orders", "--create"]);
        env.fails(1, DISPUTED, &REMOVE);
        env.ok(&["init"]);
        assert_continues(&env);
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_host_does_not_carry_the_protection_of_a_clone_to_the_original() {
    let env = TestEnv::embedded().with(VARIABLE, URL).with("LSEQ_WATERMARK_SCOPE", "shared");
    env.ok(&DECLARE);
    env.ok(&on("a", "alloc orders --create"));
    env.copy("ids.db", "clone.db");
    let env = env.without(VARIABLE);
    env.ok(&[&REMOVE[..], &["--store=sqlite:clone.db"]].concat());
    env.ok(&on("a", "alloc trial --create --store=sqlite:clone.db"));
    env.fails(1, REQUIRED, &on("a", "alloc orders"));
    let env = env.with(VARIABLE, URL);
    env.fails(1, DISPUTED, &on("a", "alloc orders --store=sqlite:clone.db"));
    assert_eq!(env.ok(&on("a", "alloc orders")), "2\n");
    // Only a store that still claims repairs itself.
    env.execute(EMPTY);
    assert_eq!(env.ok(&["alloc", "orders"]), "4\n");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_simultaneous_commands_declare_and_repair_a_store() {
    let env = TestEnv::embedded();
    for name in ["a", "b", "c", "d", "e", "f"] {
        env.ok(&["alloc", name, "--create"]);
        env.ok(&["drop", name, "--yes"]);
    }
    let env = env.with(VARIABLE, URL);
    for _ in 0..2 {
        for output in [(); 4].map(|()| env.spawn(&DECLARE)).map(finish) {
            assert!(output.status.success(), "{output:?}");
        }
        env.fails(1, "it was dropped", &["alloc", "a", "--create"]);
        env.execute(EMPTY);
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_host_remembers_a_removal_that_the_store_has_lost() {
    let env = used();
    env.ok(&REMOVE);
    let env = env.without(VARIABLE);
    assert_eq!(env.ok(&on("a", "alloc orders")), "6\n");
    env.execute(EMPTY);
    env.ok(&on("a", "recover --execute --complete"));
    assert!(ids(env.ok(&on("a", "alloc orders")).as_bytes())[0] > 6);
}
