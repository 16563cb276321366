//! With a declared watermark store, a repair restores whatever an operator has decided.

use super::claims::{EMPTY, URL, VARIABLE, restore, used};
use super::hosts::on;
use super::journal::serve;
use crate::env::{TestEnv, finish, ids, wait_until};

const MOVE: &str = "move --to sqlite:new.db --execute";
const IN_TARGET: &str = "--store sqlite:new.db";

#[track_caller]
fn ok(env: &TestEnv, command: &str) -> String {
    env.ok(&on("off", command))
}

fn declared() -> TestEnv {
    let env = TestEnv::embedded().with(VARIABLE, URL);
    ok(&env, "init --protection independent");
    env
}

/// Makes the inserts that match `condition` fail in one table of `file`.
fn fail_inserts(env: &TestEnv, file: &str, table: &str, condition: &str) {
    let trigger = format!(
        "CREATE TRIGGER fail BEFORE INSERT ON {table} WHEN {condition}
         BEGIN SELECT RAISE(ABORT, 'injected failure'); END"
    );
    env.execute_on(file, &trigger);
}

fn count_rows(env: &TestEnv, file: &str, condition: &str) -> i64 {
    let file = rusqlite::Connection::open(env.path(file)).unwrap();
    let sql = format!("SELECT count(*) FROM counters WHERE {condition}");
    file.query_row(&sql, [], |row| row.get(0)).unwrap()
}

/// Returns a store in which a sequence and a key are exhausted at 2. Both databases have a backup.
fn exhausted() -> TestEnv {
    let env = declared();
    ok(&env, "create orders --max 2");
    ok(&env, "create tickets --per-key --max 2");
    ok(&env, "alloc orders --count 2");
    ok(&env, "alloc tickets:acme --count 2");
    env.copy("ids.db", "ids.old");
    env.copy("independent.db", "independent.old");
    env
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_every_kind_of_repair_restores_an_unused_widening() {
    let env = exhausted();
    ok(&env, "alter orders --max 100");
    ok(&env, "alter tickets --max 100");
    restore(&env, "independent");
    ok(&env, "init");
    let widened = || count_rows(&env, "ids.db", "max_value = 100");
    for command in ["init", "recover --execute"] {
        restore(&env, "ids");
        ok(&env, command);
        assert_eq!(widened(), 2, "{command}");
    }
    restore(&env, "ids");
    let server = serve(&env, &[]);
    wait_until("the server repairs both", || widened() == 2);
    drop(server);
    restore(&env, "ids");
    assert!(ids(ok(&env, "alloc orders").as_bytes())[0] > 2);
    assert_eq!(ok(&env, "alloc tickets:acme"), "3\n");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_simultaneous_widenings_of_a_lost_row_are_both_restored() {
    let env = exhausted();
    env.execute(EMPTY);
    let runs = ["--max=100", "--min=-100"].map(|bound| env.spawn(&["alter", "orders", bound]));
    assert!(runs.map(finish).iter().all(|run| run.status.success()));
    env.execute(EMPTY);
    ok(&env, "alloc orders");
    assert_eq!(count_rows(&env, "ids.db", "min_value = -100 AND max_value = 100"), 1);
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_widening_succeeds_only_once_the_independent_store_has_it() {
    let env = exhausted().without(VARIABLE);
    env.fails(1, "requires a watermark store", &on("off", "alter orders --max 100"));
    let env = env.with(VARIABLE, URL);
    fail_inserts(&env, "independent.db", "watermarks", "NEW.scope LIKE 'journal/bounds/%'");
    assert!(!env.output(&on("off", "alter orders --max 100 --timeout 2s")).status.success());
    env.execute_on("independent.db", "DROP TRIGGER fail");
    ok(&env, "alter orders --max 100");
    restore(&env, "ids");
    assert_eq!(ok(&env, "alloc orders"), "3\n");
}

#[test]
fn key_restores_a_widening_that_an_earlier_release_did_not_record() {
    let env = exhausted();
    env.execute("UPDATE counters SET max_value = 100 WHERE name = 'tickets'");
    ok(&env, "alloc tickets:acme");
    restore(&env, "ids");
    assert_eq!(ok(&env, "alloc tickets:acme"), "4\n");
}

#[test]
fn name_of_a_dropped_sequence_never_becomes_a_key() {
    let env = declared();
    ok(&env, "alloc tickets:acme --create --count 5");
    ok(&env, "drop tickets:acme --yes");
    ok(&env, "create tickets --per-key");
    env.write("keys.csv", "acme,2\n");
    for repair in ["init", "recover --execute --complete"] {
        env.execute(EMPTY);
        for command in ["alloc tickets --key acme", "import tickets keys.csv"] {
            env.fails(1, "ordinary sequence", &on("off", command));
        }
        ok(&env, repair);
        assert_eq!(count_rows(&env, "ids.db", "name = 'tickets:acme' AND retired"), 1);
    }
}

#[test]
fn lost_drop_does_not_prevent_a_per_key_sequence_with_that_prefix() {
    for loss in ["DELETE FROM counters", "UPDATE counters SET retired = 0"] {
        let env = declared();
        ok(&env, "alloc tickets:acme --create");
        ok(&env, "drop tickets:acme --yes");
        env.execute(loss);
        assert_eq!(ok(&env, "alloc tickets --key globex --create"), "1\n");
        env.fails(1, "ordinary sequence", &on("off", "alloc tickets --key acme"));
    }
}

/// Returns a store whose move has failed after `orders`, and before the keys of `tickets`.
fn interrupted_move() -> TestEnv {
    let env = used();
    ok(&env, &format!("init --protection independent {IN_TARGET}"));
    env.copy("new.db", "new.old");
    fail_inserts(&env, "new.db", "counters", "NEW.name = 'tickets:acme'");
    assert!(env.run(&on("off", MOVE)).contains("injected failure"));
    env
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_target_that_loses_an_unfinished_move_keeps_its_copies_dropped() {
    let env = interrupted_move();
    let alloc = format!("alloc tickets --key acme --create {IN_TARGET}");
    let revive = format!("recover tickets --revive --complete --execute {IN_TARGET}");
    for repair in ["alloc orders", "init", "recover --execute --complete"] {
        restore(&env, "new");
        ok(&env, &format!("{repair} {IN_TARGET}"));
        env.fails(1, "has stopped", &on("off", &alloc));
        env.fails(1, "is unfinished", &on("off", &revive));
    }
    restore(&env, "new");
    let server = serve(&env, &["--store=sqlite:new.db"]);
    wait_until("the repair", || count_rows(&env, "new.db", "name = 'tickets' AND retired") == 1);
    drop(server);
    env.copy("new.db", "unfinished.db");

    restore(&env, "new");
    ok(&env, MOVE);
    assert_eq!(ok(&env, &alloc), "6\n");
    super::journal::restore_from(&env, "unfinished.db", "new.db");
    assert_eq!(ok(&env, &alloc), "7\n");
}

#[test]
fn move_is_finished_even_if_another_run_revives_the_row_first() {
    let env = used();
    env.ok(&["init", "--store=sqlite:new.db"]);
    env.execute_on(
        "new.db",
        "CREATE TRIGGER other_run AFTER INSERT ON counters WHEN NEW.name = 'tickets:acme'
         BEGIN UPDATE counters SET retired = 0 WHERE name = 'tickets'; END",
    );
    ok(&env, MOVE);
    env.execute_on("new.db", &format!("DROP TRIGGER other_run; {EMPTY}"));
    assert_eq!(ok(&env, &format!("alloc tickets:acme {IN_TARGET}")), "6\n");
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_source_that_loses_an_unfinished_move_can_finish_only_that_move() {
    let env = used();
    fail_inserts(&env, "independent.db", "watermarks", "NEW.scope LIKE 'journal/departures/%'");
    assert!(env.run(&on("off", MOVE)).contains("injected failure"));
    env.execute_on("independent.db", "DROP TRIGGER fail");
    env.execute(EMPTY);
    env.fails(1, "to another store", &on("off", "move --to sqlite:third.db --execute"));
    ok(&env, MOVE);
    env.execute(EMPTY);
    ok(&env, "init");
    ok(&env, MOVE);
    assert_eq!(ok(&env, &format!("alloc tickets:acme {IN_TARGET}")), "6\n");
}

#[test]
fn lost_revival_is_repeated_unless_another_drop_has_followed() {
    let env = used();
    let drop_both = || ["orders", "tickets"].map(|name| ok(&env, &format!("drop {name} --yes")));
    drop_both();
    std::fs::remove_file(env.path("ids.old")).unwrap();
    env.copy("ids.db", "ids.old");
    ok(&env, "advance orders --recreate --above 100");
    ok(&env, "recover tickets --revive --complete --execute");
    for repair in ["init", "recover --execute --complete"] {
        restore(&env, "ids");
        env.fails(1, "lseq init", &["status", "tickets"]);
        ok(&env, repair);
        assert_eq!(count_rows(&env, "ids.db", "retired"), 0, "{repair}");
    }
    restore(&env, "ids");
    assert!(ids(ok(&env, "alloc orders").as_bytes())[0] > 100);
    assert_eq!(ok(&env, "alloc tickets:acme"), "6\n");
    restore(&env, "ids");
    drop_both();
    restore(&env, "ids");
    ok(&env, "init");
    assert_eq!(count_rows(&env, "ids.db", "retired"), 2);
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_simultaneous_revivals_outlast_a_restore() {
    let undeclared = TestEnv::embedded().with(VARIABLE, URL);
    ok(&undeclared, "init");
    for env in [declared(), undeclared] {
        revive_simultaneously(&env);
        ok(&env, "init --protection independent");
        restore(&env, "ids");
        ok(&env, "init");
        assert_eq!(count_rows(&env, "ids.db", "retired"), 0);
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_revival_outlasts_a_new_identity_and_a_loss_of_each_database() {
    let env = used();
    ok(&env, "drop tickets --yes");
    env.copy("ids.db", "dropped.db");
    ok(&env, "recover tickets --revive --complete --execute");
    // This recovery gives the sequence another identity.
    ok(&env, "recover tickets --incomplete --key-margin 100 --without-keys --execute");
    std::fs::remove_file(env.path("independent.db")).unwrap();
    ok(&env, "init --protection independent");
    super::journal::restore_from(&env, "dropped.db", "ids.db");
    assert_eq!(ok(&env, "alloc tickets:acme"), "106\n");
}

/// Backs up dropped sequences, and then revives each with three commands at once.
fn revive_simultaneously(env: &TestEnv) {
    let names = ["a", "b", "c", "d", "e", "f", "g", "h"];
    for name in names {
        ok(env, &format!("alloc {name} --create"));
        ok(env, &format!("drop {name} --yes"));
    }
    env.copy("ids.db", "ids.old");
    for name in names {
        let revive = format!("advance {name} --recreate --above 1");
        let outputs = [(); 3].map(|()| env.spawn(&on("off", &revive))).map(finish);
        assert!(outputs.iter().any(|output| output.status.success()), "{outputs:?}");
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_interrupted_revival_never_continues_behind_its_value() {
    let env = used();
    ok(&env, "drop orders --yes");
    fail_inserts(&env, "ids.db", "counters", "NEW.created NOT IN (SELECT created FROM counters)");
    assert!(!env.output(&on("off", "advance orders --recreate --above 100")).status.success());
    env.execute("DROP TRIGGER fail");
    ok(&env, "init");
    env.fails(1, "it was dropped", &["alloc", "orders"]);
    restore(&env, "ids");
    assert_eq!(ok(&env, "alloc orders"), "102\n");
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_sequence_that_cannot_be_repaired_does_not_hold_up_the_others() {
    let env = used();
    env.execute(EMPTY);
    fail_inserts(&env, "ids.db", "counters", "NEW.name = 'orders'");
    assert!(env.run(&["init", "--timeout=10s"]).contains("injected failure"));
    assert_eq!(count_rows(&env, "ids.db", "name = 'tickets:acme' AND value = 5"), 1);
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_clone_cannot_decide_for_its_original() {
    let env = TestEnv::embedded().with(VARIABLE, URL).with("LSEQ_WATERMARK_SCOPE", "shop");
    ok(&env, "init --protection independent");
    ok(&env, "create orders --max 100 --strict");
    env.copy("ids.db", "clone.db");
    ok(&env, "create later");
    let server = serve(&env, &["--store=sqlite:clone.db"]);
    wait_until("the repair", || count_rows(&env, "clone.db", "name = 'later'") == 1);
    for command in ["drop orders --yes", "alter orders --max 200", MOVE] {
        env.fails(1, "may be a clone", &on("off", &format!("{command} --store sqlite:clone.db")));
    }
    drop(server);
    assert_eq!(ok(&env, "alloc orders"), "1\n");
    ok(&env, "init --store sqlite:clone.db");
    ok(&env, "drop orders --yes --store sqlite:clone.db");
    env.fails(1, "it was dropped", &["alloc", "orders"]);
}

#[test]
fn recovery_of_one_sequence_stops_no_other() {
    let env = used();
    restore(&env, "ids");
    ok(&env, "recover orders --execute");
    assert_eq!(ok(&env, "alloc tickets:acme"), "6\n");
}
