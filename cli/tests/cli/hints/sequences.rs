//! Cases for everyday commands on a SQLite store.

use lamport_seq::__private::Suggestion;
use sqlx::{Connection, PgConnection};
use test_support::assert_contains;

use super::{Case, NAME, fail, next, succeed, used};
use crate::env::{TestEnv, finish, wait_until};
use crate::serve::Served;

/// The store is an option here, which the suggestion must repeat.
pub(super) fn missing_file(case: &Case) {
    let (env, list) = (TestEnv::bare(), "lseq --store sqlite:other.db list");
    case.follow(&env, &fail(&env, list), Suggestion::Init, &[]);
    succeed(&env, list);
}

pub(super) fn missing_sequence(case: &Case) {
    let env = TestEnv::with_sequence(&["other"]);
    case.follow(&env, &fail(&env, r#"lseq alloc -- "$NAME""#), Suggestion::Create(NAME), &[]);
    assert_eq!(next(&env, NAME), 1);
}

pub(super) fn missing_per_key_sequence(case: &Case) {
    for command in [
        "import t -",
        "keys t",
        "alloc t --key a",
        "alloc t:a",
        "status t --key a",
        "advance t --key a --above 5",
    ] {
        let env = TestEnv::with_sequence(&["other"]);
        let message = fail(&env, &format!("lseq {command}"));
        assert_eq!(message.matches("lseq create").count(), 1, "{message}");
        case.follow(&env, &message, Suggestion::CreatePerKey("t"), &[]);
        assert_eq!(next(&env, "t:a"), 1);
    }
}

pub(super) fn bigint_limit(case: &Case) {
    let env = used(&format!("--start {}", i64::MAX - 4));
    let values = [("MIN", "-9"), ("MAX", "-1"), ("NEW", "other")];
    case.follow(
        &env,
        &fail(&env, r#"lseq alloc -- "$NAME""#),
        Suggestion::CreateWithBounds,
        &values,
    );
    assert_eq!(next(&env, "other"), -9);
}

pub(super) fn nextval_subcommand(case: &Case) {
    let env = TestEnv::with_sequence(&["orders"]);
    let message = fail(&env, "lseq nextval orders");
    assert_eq!(
        case.follow(&env, &message, Suggestion::Alloc("NAME"), &[("NAME", "orders")]),
        "1\n"
    );
    assert_eq!(next(&env, "orders"), 2);
}

pub(super) fn empty_history(case: &Case) {
    let env = TestEnv::with_sequence(&["orders"]);
    let message = fail(&env, ": > h.jsonl; lseq check h.jsonl");
    case.follow(
        &env,
        &message,
        Suggestion::RecordHistory,
        &[("NAME", "orders"), ("FILE", "h.jsonl")],
    );
    succeed(&env, "lseq check h.jsonl");
}

pub(super) fn setval_subcommand(case: &Case) {
    let env = TestEnv::with_sequence(&["orders"]);
    let message = fail(&env, "lseq setval orders 50");
    case.follow(&env, &message, Suggestion::Advance("NAME"), &[("NAME", "orders"), ("ID", "50")]);
    assert_eq!(next(&env, "orders"), 51);
}

pub(super) fn unreserved_id_in_use(case: &Case) {
    let env = TestEnv::with_sequence(&["orders"]);
    let message = fail(&env, "echo 7 | lseq explain orders 1 9 --used -");
    case.follow(&env, &message, Suggestion::Advance("NAME"), &[("NAME", "orders"), ("ID", "7")]);
    assert_eq!(next(&env, "orders"), 8);
}

pub(super) fn other_spelling(case: &Case) {
    let env = TestEnv::with_sequence(&["t", "--per-key"]);
    succeed(&env, "lseq alloc t:-07 --count 5 && lseq alloc t:-7");
    let advance = Suggestion::AdvanceKey { name: "t", key: "-7", above: 5, is_large: false };
    case.follow(&env, &fail(&env, "lseq doctor --key-spellings"), advance, &[]);
    assert_eq!(next(&env, "t:-7"), 6);
}

pub(super) fn exhausted_sequence_or_key(case: &Case) {
    for (flags, name, counter, sign) in [
        ("--max 5", "t", "t", 1),
        ("--max 5", "t:a", "t:a", 1),
        ("--max 5 --per-key", "t", "t:a", 1),
        ("--min -5 --increment -1 --per-key", "t", "t:a", -1),
    ] {
        for command in ["alloc", "status --fail-full-above 90"] {
            let env = TestEnv::embedded();
            succeed(&env, &format!("lseq create {flags} {name} && lseq alloc --count 5 {counter}"));
            let message = fail(&env, &format!("lseq {command} {counter}"));
            assert_eq!(message.matches("lseq alter").count(), 1, "{message}");
            let widen = Suggestion::Widen { name, is_ascending: sign > 0 };
            case.follow(&env, &message, widen, &[("N", &(50 * sign).to_string())]);
            assert_eq!(next(&env, counter), 6 * sign);
        }
    }
}

pub(super) fn exhausted_in_server(case: &Case) {
    let env = TestEnv::with_sequence(&["t", "--per-key", "--max", "5"]);
    succeed(&env, "lseq alloc t:a --count 5");
    let served = Served::start(&env, &[]);
    let message = served.client().request("INCR t:a");
    case.follow(
        &env,
        &message,
        Suggestion::Widen { name: "t", is_ascending: true },
        &[("N", "50")],
    );
    assert_eq!(next(&env, "t:a"), 6);
}

pub(super) fn unconfirmed_drop(case: &Case) {
    let env = used("");
    case.follow(&env, &fail(&env, r#"lseq drop -- "$NAME""#), Suggestion::Drop(NAME), &[]);
    env.fails(1, "it was dropped", &["alloc", "--", NAME]);
}

pub(super) fn misspelled_name(case: &Case) {
    let env = TestEnv::with_sequence(&["orders"]);
    assert_contains!(
        case.follow(&env, &fail(&env, "lseq alloc ordres"), Suggestion::List, &[]),
        "orders"
    );
}

pub(super) fn existing_sequence(case: &Case) {
    let env = used("--max 777");
    let message = fail(&env, r#"lseq create -- "$NAME""#);
    assert_contains!(case.follow(&env, &message, Suggestion::Status(NAME), &[]), "777");
}

pub(super) fn explained_key(case: &Case) {
    let env = TestEnv::with_sequence(&["t", "--per-key"]);
    let message = fail(&env, "lseq alloc t:acme --count 5 && lseq explain t:acme 3");
    assert_contains!(case.follow(&env, &message, Suggestion::Keys("t"), &[]), "acme,5");
}

/// Runs `test` while another process holds the lease `it's due`.
fn with_held_lease(test: impl FnOnce(&TestEnv)) {
    let env = TestEnv::with_sequence(&["other"]);
    // The job also ends if a failed test removes its directory.
    let job = ": > held; while [ -e held ]; do /bin/sleep 0.05; done";
    let holder = env.spawn(&["lease", "run", "--ttl=10m", "it's due", "--", "/bin/sh", "-c", job]);
    wait_until("the lease is held", || env.path("held").exists());
    test(&env);
    std::fs::remove_file(env.path("held")).unwrap();
    finish(holder);
}

pub(super) fn real_time_held_lease(case: &Case) {
    with_held_lease(|env| {
        let message = fail(env, r#"lseq lease run --wait 3s "it's due" -- /bin/sh -c :"#);
        assert_contains!(
            case.follow(env, &message, Suggestion::LeaseStatus("it's due"), &[]),
            "holder"
        );
    });
}

pub(super) fn unconfirmed_break(case: &Case) {
    with_held_lease(|env| {
        let message = fail(env, r#"lseq lease break "it's due""#);
        case.follow(env, &message, Suggestion::BreakLease("it's due"), &[]);
        succeed(env, r#"lseq lease run --no-wait "it's due" -- /bin/sh -c :"#);
    });
}

pub(super) fn timestamp_as_key(case: &Case) {
    let env = TestEnv::with_sequence(&["t", "--per-key"]);
    succeed(&env, "lseq alloc 't:2027-01-31 00:00:00' --count 5");
    let served = Served::start(&env, &[]);
    let error = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let url = format!("postgres://app@{}/ids", served.postgres);
        let mut connection = PgConnection::connect(&url).await.unwrap();
        let call = sqlx::raw_sql("SELECT nextval('t', '2027-01-31 00:00:00'::timestamptz)");
        call.execute(&mut connection).await.unwrap_err()
    });
    let error =
        error.as_database_error().unwrap().downcast_ref::<sqlx::postgres::PgDatabaseError>();
    let report = fail(&env, &case.command(error.hint().unwrap(), Suggestion::DoctorSpellings, &[]));
    let advance =
        Suggestion::AdvanceKey { name: "t", key: "2027-01-31", above: 5, is_large: false };
    case.follow(&env, &report, advance, &[]);
    assert_eq!(next(&env, "t:2027-01-31"), 6);
}
