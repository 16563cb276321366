//! Only the operator says whether a run continues an unfinished recovery.

use test_support::assert_contains;

use super::hosts::on;
use crate::env::{TestEnv, words};

const SMALL: &str = "recover small --margin 5 --execute";

/// Returns the ID in the command that `message` offers for continuing a recovery.
pub(crate) fn offered_id(message: &str) -> Option<&str> {
    message.split_once("recover --continue ")?.1.split([' ', '`']).next()
}

/// Returns the option that continues the store's unfinished recovery.
#[track_caller]
pub(crate) fn continue_option(env: &TestEnv) -> String {
    let question = env.output(&["recover"]).stderr;
    let question = str::from_utf8(&question).unwrap();
    let id = offered_id(question).unwrap_or_else(|| panic!("nothing is unfinished: {question}"));
    format!("--continue={id}")
}

/// Returns `command` with that option.
#[track_caller]
pub(crate) fn continuing(env: &TestEnv, command: &str) -> String {
    format!("{command} {}", continue_option(env))
}

/// Returns a store whose recovery has moved `orders`, and has left `small` blocked. The file
/// `before.db` is a snapshot from before that recovery.
fn unfinished() -> TestEnv {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_WATERMARK_DIR", "off");
    env.ok(&["create", "small", "--max=1000"]);
    env.copy("ids.db", "before.db");
    env.fails(1, "The recovery is unfinished", &["recover", "--incomplete", "--execute"]);
    env
}

fn next(env: &TestEnv, name: &str) -> i64 {
    env.ok(&["alloc", name]).trim().parse().unwrap()
}

#[test]
fn unfinished_recovery_does_not_hide_a_further_restore() {
    let env = unfinished();
    env.copy("ids.db", "snapshot.db");
    let issued = next(&env, "orders");
    std::fs::copy(env.path("snapshot.db"), env.path("ids.db")).unwrap();

    for answer in ["", " --complete", " --incomplete"] {
        let refusal = env.run(&on("off", &format!("{SMALL}{answer}")));
        assert_contains!(refusal, "exit 1", "nothing was changed", "--continue", "--start-over");
    }
    env.fails(2, "--incomplete", &on("off", &format!("{SMALL} --start-over")));

    env.ok(&on("off", &format!("{SMALL} --start-over --incomplete")));
    assert!(next(&env, "orders") > issued);
}

#[test]
fn printed_command_repeats_no_id_however_often_one_snapshot_is_restored() {
    let env = unfinished();
    let mut issued = vec![next(&env, "orders")];
    let mut message = env.run(&words(&continuing(&env, "recover --execute")));

    for _ in 0..3 {
        std::fs::copy(env.path("before.db"), env.path("ids.db")).unwrap();
        let options = message.split_once("recover --start-over").unwrap().1.split('`').next();
        message = env.run(&words(&format!("recover --start-over{}", options.unwrap())));
        issued.push(next(&env, "orders"));
    }
    assert_eq!(issued, [1_000_000_001, 2_000_000_001, 3_000_000_001, 4_000_000_001]);
}

#[test]
fn refused_run_asks_how_many_recoveries_a_restore_has_undone() {
    let env = unfinished();
    env.copy("ids.db", "snapshot.db");
    let mut issued = vec![next(&env, "orders")];

    for later in 0..3 {
        std::fs::copy(env.path("snapshot.db"), env.path("ids.db")).unwrap();
        let question = env.run(&words(SMALL));
        assert_contains!(question, "--lost-recoveries N ", "N is 1 plus the number of recoveries");
        let answer = format!("--start-over --incomplete --lost-recoveries {}", 1 + later);
        env.ok(&words(&format!("{SMALL} {answer}")));
        issued.push(next(&env, "orders"));
    }
    assert_eq!(issued, [1_000_000_001, 3_000_000_001, 4_000_000_001, 5_000_000_001]);
}

/// Returns a restored store whose recovery with a backup has left `small` and `tickets` blocked.
fn unfinished_with_backup() -> TestEnv {
    let env = TestEnv::with_sequence(&["small", "--max=10000"]).with("LSEQ_WATERMARK_DIR", "off");
    env.ok(&words("create tickets --per-key"));
    env.copy("ids.db", "snapshot.db");
    env.ok(&words("alloc small --count 200"));
    env.ok(&words("alloc tickets --key acme --count 30"));
    env.ok(&words("backup ids.jsonl"));
    std::fs::copy(env.path("snapshot.db"), env.path("ids.db")).unwrap();

    let first_run = words("recover --from ids.jsonl --incomplete --execute");
    env.fails(1, "The recovery is unfinished", &first_run);
    env
}

const MARGINS: &str = "recover --margin 100 --key-margin 5 --without-keys --incomplete --execute";

#[test]
fn printed_command_cannot_omit_the_backup_although_a_further_restore_erases_its_record() {
    let env = unfinished_with_backup();
    let message = env.run(&words(&continuing(&env, MARGINS)));
    let options = message.split_once("recover --start-over").unwrap().1.split('`').next();
    let command = format!("recover --start-over{}", options.unwrap());
    std::fs::copy(env.path("snapshot.db"), env.path("ids.db")).unwrap();

    assert!(!env.output(&words(&command)).status.success(), "{command}");
    env.ok(&words(&command.replace("FILE", "ids.jsonl")));
    assert!(next(&env, "small") > 200);
}

#[test]
fn later_run_needs_the_backup_of_an_earlier_one() {
    for (choice, expected) in [(None, (301, 36)), (Some("--start-over"), (401, 41))] {
        let env = unfinished_with_backup();
        let choice = choice.map_or_else(|| continue_option(&env), str::to_owned);
        let refusal = env.run(&words(&format!("{MARGINS} {choice}")));
        assert_contains!(refusal, "small: blocked", "tickets: blocked", "earlier run had --from");

        env.ok(&words(&continuing(&env, &format!("{MARGINS} --from ids.jsonl"))));
        assert_eq!((next(&env, "small"), next(&env, "tickets:acme")), expected);

        // The next recovery is a new one.
        env.ok(&words(MARGINS));
    }
}

#[test]
fn later_run_needs_the_margin_and_the_last_id_of_an_earlier_one() {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_WATERMARK_DIR", "off");
    let margin = "--margin 5000000000";
    let above = "--above 9000000000000000000";
    let run = "recover orders --incomplete --execute";
    env.fails(1, "pass --yes", &words(&format!("{run} {margin} {above}")));
    env.fails(1, "--lost-recoveries N --above ID --margin IDS`", &["recover"]);

    let run = continuing(&env, run);
    env.fails(1, "earlier run had --margin", &words(&format!("{run} --above 900")));
    env.fails(1, "earlier run had --above", &words(&format!("{run} {margin}")));
    env.ok(&words(&format!("{run} {margin} --above 900")));
    assert_eq!(next(&env, "orders"), 5_000_000_901);
}

#[test]
fn every_question_for_a_margin_includes_the_lost_recoveries() {
    let env = unfinished_with_backup();
    let question = "at least as large as that of every such recovery";
    let count = |command: &str| env.run(&words(command)).matches(question).count();
    assert_eq!(count(&continuing(&env, "recover --from ids.jsonl")), 0);
    assert_eq!(count("recover --from ids.jsonl --start-over --incomplete"), 2);
}

#[test]
fn operator_can_do_without_the_input_of_an_earlier_run() {
    let env = unfinished_with_backup();
    env.ok(&words(&continuing(&env, &format!("{MARGINS} --ignore-unreadable"))));
    assert_eq!(next(&env, "small"), 101);
}

#[test]
fn lost_recoveries_are_remembered_until_the_recovery_has_finished() {
    let env = unfinished();
    std::fs::copy(env.path("before.db"), env.path("ids.db")).unwrap();
    let first_run = words("recover --incomplete --lost-recoveries 2 --execute");
    env.fails(1, "The recovery is unfinished", &first_run);
    env.fails(1, "N is 3 plus", &["recover"]);

    let command = continuing(&env, SMALL);
    let higher_count = format!("{command} --incomplete --lost-recoveries 3");
    env.fails(1, "nothing was changed", &on("off", &higher_count));
    env.ok(&on("off", &command));
    assert_eq!((next(&env, "orders"), next(&env, "small")), (3_000_000_001, 16));

    // Only the command still has the count.
    std::fs::copy(env.path("before.db"), env.path("ids.db")).unwrap();
    env.fails(1, "N is 3 plus", &on("off", &command));
}

#[test]
fn starting_over_passes_what_the_replaced_recovery_has_let_clients_issue() {
    let env = unfinished();
    env.copy("ids.db", "snapshot.db");
    env.ok(&on("off", &continuing(&env, SMALL)));
    assert_eq!(next(&env, "small"), 6);

    std::fs::copy(env.path("snapshot.db"), env.path("ids.db")).unwrap();
    env.ok(&on("off", &format!("{SMALL} --start-over --incomplete")));
    assert_eq!(next(&env, "small"), 11);
}

#[test]
fn keys_get_a_margin_for_each_lost_recovery() {
    let env = TestEnv::with_sequence(&["invoices", "--per-key"]).with("LSEQ_WATERMARK_DIR", "off");
    env.ok(&words("alloc invoices --key acme"));

    let options = "--incomplete --key-margin 10 --lost-recoveries 1 --without-keys --execute";
    env.ok(&words(&format!("recover invoices {options}")));
    assert_eq!(env.ok(&words("alloc invoices --key acme")).trim(), "22");
}

#[test]
fn recovery_is_continued_without_a_second_margin_at_any_age() {
    let env = unfinished();
    // The value of a journal entry is twice its time, plus one if it is open.
    let entries = "scope IN ('journal/margins', 'journal/recovery')";
    let day_before = "(position - 2 * 86400)";
    env.execute(&format!(
        "UPDATE watermarks SET position = {day_before},
         watermark = replace(watermark, position || '@', {day_before} || '@') WHERE {entries}"
    ));

    env.ok(&on("off", &continuing(&env, &format!("{SMALL} --incomplete"))));
    assert_eq!((next(&env, "orders"), next(&env, "small")), (1_000_000_001, 6));
}

#[test]
fn command_continues_only_its_own_recovery() {
    let env = unfinished();
    let command = continuing(&env, SMALL);
    env.ok(&on("off", &command));
    env.fails(1, "has no unfinished recovery", &on("off", &command));

    std::fs::copy(env.path("before.db"), env.path("ids.db")).unwrap();
    env.fails(1, "has no unfinished recovery", &on("off", &command));

    env.fails(1, "The recovery is unfinished", &["recover", "--incomplete", "--execute"]);
    env.fails(1, "has the unfinished recovery", &on("off", &command));
}

#[test]
fn continued_recovery_moves_every_sequence_again_if_it_finds_a_new_loss() {
    let env = unfinished();
    env.copy("ids.db", "snapshot.db");
    let issued: i64 = env.ok(&on("a", "alloc orders")).trim().parse().unwrap();
    std::fs::copy(env.path("snapshot.db"), env.path("ids.db")).unwrap();

    env.ok(&on("a", &continuing(&env, SMALL)));
    assert_eq!(next(&env, "orders"), issued + 1_000_000_001);
}

#[test]
fn continued_recovery_asks_about_a_sequence_that_it_has_not_stopped() {
    let env = unfinished();
    // This looks like a sequence that an interrupted run had yet to reach.
    env.ok(&["create", "refunds"]);

    env.fails(1, "refunds: blocked", &on("off", &continuing(&env, SMALL)));
    env.ok(&on("off", &continuing(&env, &format!("{SMALL} --incomplete"))));
    assert_eq!((next(&env, "orders"), next(&env, "refunds")), (1_000_000_001, 1_000_000_001));
}
