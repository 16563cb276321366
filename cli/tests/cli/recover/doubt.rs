//! A run that finds lost writes protects every sequence, or asks whether it must.

use super::hosts::{on, restored};
use super::unfinished::continuing;
use crate::env::TestEnv;

fn next(env: &TestEnv, name: &str) -> i64 {
    env.ok(&on("off", &format!("alloc {name}"))).trim().parse().unwrap()
}

/// Returns a restored store in which host `a` has evidence about `orders`, and a lost host has taken
/// the sequence `refunds`, which `create` creates, to 500.
fn with_lost_host(create: &str) -> TestEnv {
    let env = TestEnv::with_sequence(&["orders"]);
    env.ok(&on("off", create));
    std::fs::copy(env.path("ids.db"), env.path("backup.db")).unwrap();
    env.ok(&on("a", "alloc orders --count 500 --range"));
    env.ok(&on("lost", "alloc refunds --count 500 --range"));
    std::fs::copy(env.path("backup.db"), env.path("ids.db")).unwrap();
    env
}

/// Makes every write to the row of `name` fail.
fn break_writes(env: &TestEnv, name: &str) {
    env.execute(&format!(
        "CREATE TRIGGER fail BEFORE INSERT ON counters WHEN NEW.name = '{name}'
         BEGIN SELECT RAISE(ABORT, 'injected failure'); END"
    ));
}

#[test]
fn loss_in_one_sequence_moves_all_of_them_once() {
    for command in
        ["recover --execute", "recover orders --execute", "recover --execute --margin 900"]
    {
        let env = with_lost_host("create refunds");
        env.ok(&on("a", command));
        let before = env.ok(&["list", "--json"]);
        env.fails(1, "another is needed only after a later loss", &on("a", command));
        assert_eq!(env.ok(&["list", "--json"]), before, "{command}");
        assert!(next(&env, "refunds") > 500, "{command}");
    }
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_later_run_finishes_a_recovery_whose_proof_is_gone() {
    for command in
        ["recover --execute", "recover orders --execute", "recover --execute --incomplete"]
    {
        let env = with_lost_host("create refunds");
        break_writes(&env, "refunds");
        assert!(!env.output(&on("a", "recover --execute --timeout 2s")).status.success());
        env.execute("DROP TRIGGER fail");
        let backup = env.run(&on("a", "backup ids.jsonl"));
        assert!(backup.contains("`refunds` is saved as stopped"), "{backup}");
        env.ok(&on("a", &continuing(&env, command)));
        assert_eq!((next(&env, "orders"), next(&env, "refunds")), (1_000_000_501, 1_000_000_001));
    }
}

#[test]
fn consecutive_numbers_get_no_gap_without_an_answer() {
    let env = with_lost_host("create refunds --strict");
    let before = env.ok(&["list", "--json"]);
    let plan = env.run(&on("a", "recover"));
    assert!(plan.contains("exit 1") && plan.contains("pass --incomplete"), "{plan}");
    assert_eq!(env.ok(&["list", "--json"]), before);
    env.fails(1, "no sequence was advanced", &on("a", "recover --execute"));
    assert_eq!(env.json(&["status", "refunds"])["value"], 0);
    // The evidence was published, so no other host can erase the proof.
    env.fails(1, "has stopped", &on("off", "alloc orders"));
    env.ok(&on("a", "recover --execute --incomplete"));
    assert_eq!(next(&env, "refunds"), 1_000_000_001);
}

#[test]
fn operator_can_declare_a_loss_that_no_source_shows() {
    let env = with_lost_host("create refunds");
    env.fails(1, "pass --incomplete", &on("off", "recover --execute --margin 900"));
    env.fails(2, "at least 1", &on("off", "recover --execute --margin 0 --incomplete"));
    env.ok(&on("off", "recover --execute --margin 900 --incomplete"));
    assert_eq!((next(&env, "orders"), next(&env, "refunds")), (901, 901));
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_declared_loss_includes_the_sequences_that_are_not_named() {
    let env = with_lost_host("create refunds --strict");
    let command = "recover orders --execute --incomplete --timeout 2s";
    break_writes(&env, "refunds");
    assert!(!env.output(&on("off", command)).status.success());
    env.execute("DROP TRIGGER fail");
    env.fails(1, "has not been recovered", &on("off", "alloc refunds"));
    env.ok(&on("off", &continuing(&env, command)));
    assert_eq!((next(&env, "orders"), next(&env, "refunds")), (1_000_000_001, 1_000_000_001));
}

#[test]
fn margin_for_a_named_sequence_does_not_reduce_a_larger_default() {
    let env = with_lost_host("create refunds");
    env.ok(&on("a", "alloc busy --create --count 30000000 --range"));
    env.ok(&on("a", "recover orders --execute --incomplete --margin 2000000000"));
    assert_eq!((next(&env, "orders"), next(&env, "refunds")), (2_000_000_501, 2_000_000_001));
    // Its default margin is 100 times its block.
    assert_eq!(next(&env, "busy"), 3_030_000_001);
}

#[test]
fn margin_for_a_named_sequence_is_no_consent_for_a_nearly_full_one() {
    let env = with_lost_host("create refunds");
    env.ok(&on("a", "create busy --max 101000000"));
    env.ok(&on("a", "alloc busy --count 1000000 --range"));
    let command = on("a", "recover orders --execute --incomplete --margin 2000000");
    env.fails(1, "the default margin is only 1000000", &command);
    env.fails(1, "has not been recovered", &on("off", "alloc busy"));
}

#[test]
fn sequence_without_room_for_the_whole_margin_is_recovered_with_a_warning() {
    let env = with_lost_host("create refunds --type int");
    let report = env.ok(&on("a", "recover --execute"));
    assert_eq!(report.matches("may not cover a day of reserves").count(), 1, "{report}");
    assert_eq!(next(&env, "refunds"), 21_474_837);
}

#[test]
fn margin_that_outgrows_32_bits_is_announced() {
    let env = with_lost_host("create refunds --start 1500000000");
    let plan = env.ok(&on("a", "recover"));
    assert_eq!(plan.matches("no longer fit in 32 bits").count(), 1, "{plan}");
}

#[test]
fn margin_that_the_bounds_cut_short_must_be_chosen() {
    let env = with_lost_host("create refunds --max 10000");
    env.fails(1, "the default margin is only 100", &on("a", "recover --execute"));
    env.ok(&on("a", &continuing(&env, "recover --execute --margin 600")));
    assert_eq!((next(&env, "orders"), next(&env, "refunds")), (1_000_000_501, 601));
}

#[test]
fn incomplete_evidence_needs_all_keys_and_moves_each_once() {
    let env = restored(&[
        ("a", "alloc orders"),
        ("lost", "alloc tickets:acme --count 30"),
        ("lost", "alloc tickets:new --count 7"),
    ]);
    env.write("partial.csv", "new,7\n");
    env.write("keys.csv", "acme,35\nnew,7\n");
    env.fails(1, "--key-margin", &on("a", "recover --execute --incomplete"));
    env.fails(1, "has stopped", &on("off", "alloc tickets:new"));
    // The other answer is no way around the blocker.
    for answer in ["--complete", "--margin 0"] {
        env.fails(
            1,
            "add --keys FILE to the next command",
            &on("a", &continuing(&env, &format!("recover --execute {answer}"))),
        );
    }
    let command = continuing(&env, "recover tickets --execute --incomplete") + " --keys";
    env.fails(1, "the given keys lack 1", &on("a", &format!("{command} partial.csv")));
    env.ok(&on("a", &format!("{command} keys.csv")));
    for (name, id) in [("orders", 1_000_000_002), ("tickets:acme", 36), ("tickets:new", 8)] {
        assert_eq!(next(&env, name), id, "{name}");
    }
}

#[test]
fn plan_shows_the_hosts_that_have_published_since_the_last_recovery() {
    let env = restored(&[("a", "alloc orders"), ("b", "alloc tickets:acme")]);
    env.fails(1, "no watermarks to publish", &on("off", "recover --publish"));
    std::fs::create_dir(env.path("empty")).unwrap();
    assert!(env.run(&on("empty", "recover --publish")).contains("does not count"));
    env.ok(&on("a", "recover --publish"));
    let plan = env.run(&on("off", "recover"));
    assert!(plan.contains("[FOLDER]/a): ") && !plan.contains("[FOLDER]/b): "), "{plan}");
    env.ok(&on("b", "recover --execute --complete"));
    assert_eq!(next(&env, "tickets:acme"), 12);

    next(&env, "orders");
    env.execute("UPDATE counters SET value = 0 WHERE name = 'orders'");
    let plan = env.run(&on("off", "recover"));
    assert!(plan.contains("no host has published"), "{plan}");
    assert!(plan.contains("has reserved IDs, but has not published"), "{plan}");
}

#[test]
fn more_evidence_gives_no_larger_gap() {
    for evidence in ["", " --keys keys.csv", " --from ids.jsonl"] {
        let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:witness.db");
        env.ok(&["init", "--store", "sqlite:witness.db"]);
        env.ok(&on("off", "alloc tickets --key acme --create --count 40"));
        env.write("keys.csv", "acme,40\n");
        env.ok(&["backup", "ids.jsonl"]);
        env.execute("UPDATE counters SET value = 10 WHERE name = 'tickets:acme'");
        env.ok(&on("off", &format!("recover tickets --execute{evidence}")));
        assert_eq!(next(&env, "tickets:acme"), 41, "{evidence}");
    }
}

#[test]
fn independent_store_keeps_the_gap_of_a_strict_sequence_minimal() {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:witness.db");
    env.ok(&["init", "--store", "sqlite:witness.db"]);
    env.ok(&["create", "invoices", "--strict"]);
    env.ok(&["alloc", "invoices", "--count", "40"]);
    env.execute("UPDATE counters SET value = 10");
    env.ok(&["recover", "--execute"]);
    assert_eq!(next(&env, "invoices"), 42);
}

#[test]
fn independent_store_that_a_client_has_bypassed_is_not_complete() {
    let env = TestEnv::embedded();
    env.ok(&["init", "--store", "sqlite:witness.db"]);
    for name in ["orders", "refunds"] {
        env.ok(&["alloc", name, "--create", "--watermark-store=sqlite:witness.db"]);
    }
    env.ok(&["alloc", "orders"]);
    env.execute("UPDATE counters SET value = 1");
    env.ok(&["recover", "--execute", "--watermark-store=sqlite:witness.db"]);
    assert_eq!(next(&env, "refunds"), 1_000_000_002);
}

/// Replaces the store with an empty one, to which the watermarks in `witness.db` do not belong.
fn recreate_tables(env: &TestEnv) {
    std::fs::remove_file(env.path("ids.db")).unwrap();
    env.ok(&["init"]);
    // A SQLite store has no table ID, so the watermarks get another one instead.
    let witness = rusqlite::Connection::open(env.path("witness.db")).unwrap();
    let ids = ["00000000-0000-0000-0000-000000000000", "11111111-1111-4111-8111-111111111111"];
    let relabel = "UPDATE watermarks SET scope = replace(scope, ?1, ?2), \
        watermark = replace(watermark, ' ' || ?1, ' ' || ?2), lineage = replace(lineage, ?1, ?2)";
    witness.execute(relabel, ids).unwrap();
}

#[test]
fn dropped_sequence_of_other_tables_is_not_taken_for_a_key() {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:witness.db");
    env.ok(&["init", "--store", "sqlite:witness.db"]);
    env.ok(&on("off", "alloc tickets:legacy --create"));
    env.ok(&on("off", "drop tickets:legacy --yes"));
    recreate_tables(&env);
    env.ok(&on("off", "create tickets --per-key"));
    env.fails(1, "--all-watermarks", &on("off", "recover --publish"));
    env.ok(&on("off", "recover --publish --all-watermarks"));
}

#[test]
fn watermarks_of_other_tables_must_be_accepted_or_rejected() {
    for (option, id) in [("--all-watermarks", 41), ("--own-watermarks", 11)] {
        let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:witness.db");
        env.ok(&["init", "--store", "sqlite:witness.db"]);
        env.ok(&on("off", "alloc tickets --key acme --create --count 10"));
        env.ok(&["backup", "ids.jsonl"]);
        env.ok(&on("off", "alloc tickets:acme --count 30"));
        recreate_tables(&env);

        let command = "recover --from ids.jsonl --execute --complete";
        env.fails(1, "--all-watermarks", &on("off", command));
        env.fails(1, "--all-watermarks", &on("off", "recover --publish"));
        env.ok(&on("off", &format!("{command} {option}")));
        assert_eq!(next(&env, "tickets:acme"), id);
    }
}

#[test]
fn margin_past_the_end_waits_for_a_lost_widening() {
    for (create, name) in [("create x --max 50", "x"), ("create x --max 50 --per-key", "x:k")] {
        let env = TestEnv::embedded();
        env.ok(&on("off", create));
        env.ok(&["alloc", name]);
        let command = "recover --execute --incomplete --without-keys --margin 60";
        env.fails(1, "alter --max N x`", &on("off", command));
        env.ok(&["alter", "--max", "1000", "x"]);
        env.ok(&on("off", &continuing(&env, command)));
        assert_eq!(next(&env, name), 62);
    }
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_run_that_stops_before_noting_a_sequence_still_moves_it() {
    let env = with_lost_host("create refunds");
    env.execute(
        "CREATE TRIGGER fail BEFORE INSERT ON watermarks WHEN NEW.name = 'refunds'
         BEGIN SELECT RAISE(ABORT, 'injected failure'); END",
    );
    let command = "recover --execute --incomplete --timeout 2s";
    assert!(!env.output(&on("off", command)).status.success());
    env.execute("DROP TRIGGER fail");
    env.ok(&on("off", &continuing(&env, command)));
    assert_eq!((next(&env, "orders"), next(&env, "refunds")), (1_000_000_001, 1_000_000_001));
}

#[test]
fn margin_for_a_named_sequence_only_enlarges_that_of_the_others() {
    for (margin, id) in
        [(5, 1_000_000_001), (2_000_000, 1_000_000_001), (2_000_000_000, 2_000_000_001)]
    {
        let env = with_lost_host("create refunds");
        env.ok(&on("a", &format!("recover orders --execute --margin {margin}")));
        assert_eq!(next(&env, "refunds"), id);
    }
}

#[test]
fn backup_restores_a_lost_widening() {
    let env = TestEnv::with_sequence(&["orders", "--max", "10"]);
    std::fs::copy(env.path("ids.db"), env.path("backup.db")).unwrap();
    env.ok(&on("a", "alloc orders --count 10"));
    env.ok(&on("a", "alter orders --max 1000"));
    env.ok(&on("a", "backup ids.jsonl"));
    std::fs::copy(env.path("backup.db"), env.path("ids.db")).unwrap();
    env.ok(&on("off", "recover --from ids.jsonl --execute --complete"));
    assert_eq!(env.ok(&on("a", "alloc orders")), "12\n");
}

#[test]
fn dropped_row_takes_a_wider_definition() {
    let env = TestEnv::with_sequence(&["orders", "--max", "10"]);
    env.ok(&["drop", "orders", "--yes"]);
    let revive = "recover orders --revive --above 60 --execute --complete";
    env.fails(1, "whole definition", &on("off", revive));
    env.ok(&on("off", &format!("{revive} --max 1000")));
    assert_eq!(next(&env, "orders"), 62);
}

#[test]
fn lost_row_takes_a_wider_definition() {
    let env = TestEnv::with_sequence(&["orders", "--max", "10"]);
    env.execute("DELETE FROM counters");
    env.fails(1, "whole definition", &on("off", "recover orders --above 60 --execute --complete"));
    env.ok(&on("off", "recover orders --above 60 --max 1000 --execute --complete"));
    assert_eq!(next(&env, "orders"), 62);
}
