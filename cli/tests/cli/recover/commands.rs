//! No command trusts a row that its evidence contradicts, and `recover` ignores no option.

use super::{rolled_back, sql};
use crate::env::{TestEnv, words};

#[test]
fn commands_report_a_rolled_back_sequence() {
    let env = rolled_back();
    for command in [
        "status orders",
        "list",
        "explain orders 30",
        "advance orders --above 30",
        "advance orders --above 50",
        "advance orders --above 50 --dry-run",
    ] {
        env.fails(1, "lseq recover", &words(command));
    }
    assert!(env.run(&["list"]).contains("behind   orders"));
    env.ok(&["advance", "orders", "--above", "51"]);
    assert_eq!(env.ok(&["alloc", "orders"]), "52\n");
}

#[test]
fn commands_report_a_rolled_back_key() {
    for fault in ["UPDATE counters SET value = 1", "DELETE FROM counters"] {
        let env = TestEnv::embedded();
        env.ok(&words("alloc tickets --key acme --create --count 5"));
        env.write("keys.csv", "acme,3\n");
        sql(&env, &format!("{fault} WHERE name = 'tickets:acme'"));
        for command in ["status tickets:acme", "keys tickets", "import tickets keys.csv --dry-run"]
        {
            env.fails(1, "`lseq recover`", &words(command));
        }
        // None of these has stopped the other keys.
        env.ok(&["alloc", "tickets:globex"]);
        for command in ["advance tickets:acme --above 9", "alloc tickets:globex", "status tickets"]
        {
            env.fails(1, "`lseq recover`", &words(command));
        }
    }
}

#[test]
fn list_of_a_rolled_back_store_is_not_taken_as_final() {
    let env = rolled_back();
    let listed = env.output(&["list", "--json"]).stdout;
    env.write("list.json", str::from_utf8(&listed).unwrap());
    let env = env.with("LSEQ_STORE", "sqlite:new.db");
    env.ok(&["init"]);
    env.fails(
        1,
        "behind: it has lost writes",
        &words("recover --from list.json --margin 0 --execute"),
    );
}

#[test]
fn list_reports_a_sequence_of_which_only_a_watermark_is_left() {
    let env = TestEnv::with_sequence(&["orders"]);
    sql(&env, "DELETE FROM counters; DELETE FROM sequences");
    env.fails(
        1,
        "1 sequence is affected by lost writes; only a watermark is left of `orders`",
        &["list"],
    );
}

#[test]
fn dropped_sequence_moves_past_its_evidence_and_stays_dropped() {
    let env = rolled_back();
    assert!(env.run(&["drop", "orders", "--yes"]).contains("has lost writes, so later IDs"));
    env.ok(&["recover", "--execute"]);
    let status = env.json(&["status", "orders"]);
    assert_eq!((&status["value"], &status["retired"]), (&1_000_000_050.into(), &true.into()));
}

#[test]
fn lost_sequence_that_a_list_shows_as_dropped_returns_as_dropped() {
    for create in ["alloc orders --create", "alloc orders --key acme --create"] {
        let env = TestEnv::embedded();
        env.ok(&words(create));
        env.ok(&["drop", "orders", "--yes"]);
        env.write("list.json", &env.ok(&["list", "--json"]));
        sql(&env, "DELETE FROM counters; DELETE FROM sequences");
        env.ok(&words("recover --from list.json --execute"));
        assert_eq!(env.json(&["list"])["retired"], true);
        env.fails(1, "it was dropped", &words(create));
    }
}

#[test]
fn list_that_may_be_outdated_is_reported_if_there_is_no_margin() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.write("list.json", &env.ok(&["list", "--json"]));
    let env = env.with("LSEQ_STORE", "sqlite:new.db");
    env.ok(&["init"]);
    let plan = env.json(&words("recover --from list.json --margin 0"));
    assert!(plan["warnings"].to_string().contains("list-not-final"), "{plan}");
}

#[test]
fn missing_directory_is_never_healthy() {
    let env = TestEnv::with_sequence(&["tickets", "--per-key"]).with("LSEQ_WATERMARK_DIR", "typo");
    for command in ["status tickets", "list", "keys tickets", "recover", "recover tickets"] {
        env.fails(1, "typo: it does not exist", &words(command));
    }
    assert!(env.run(&["alloc", "tickets:acme"]).contains("holds no evidence"));
    env.ok(&["recover", "--complete"]);
}

#[test]
fn options_without_effect_are_reported() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.ok(&words("alloc tickets --key acme --create"));
    for (command, expected) in [
        ("recover orders --margin 5000", "pass --incomplete"),
        ("recover tickets --margin 5000", "pass --incomplete"),
        ("recover orders --revive --complete", "--revive was not used"),
        ("recover orders --increment 1 --complete", "the definition was not used"),
    ] {
        let output = env.run(&words(command));
        assert!(output.contains(expected), "{command}: {output}");
    }
    env.ok(&words("recover tickets --margin 5000 --incomplete --without-keys --execute"));
    assert_eq!(env.ok(&["alloc", "tickets:acme"]), "5002\n");
}
