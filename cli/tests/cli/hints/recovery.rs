//! Cases in which a SQLite store has lost data.

use lamport_seq::__private::{Suggestion, connect_store, open_sequence};
use lamport_seq::Definition;

use super::{Case, NAME, fail, next, succeed, used};
use crate::env::TestEnv;
use crate::migrate::server::Database;
use crate::recover::unfinished::offered_id;
use crate::serve::Served;

const ALLOC: &str = r#"lseq alloc -- "$NAME""#;

pub(super) fn lost_creation_record(case: &Case) {
    for command in [ALLOC, "lseq doctor"] {
        let env = used("");
        env.execute("DELETE FROM sequences");
        case.follow(&env, &fail(&env, command), Suggestion::Adopt, &[]);
        assert_eq!(next(&env, NAME), 6);
    }
}

pub(super) fn sources_missing_watermark_table(case: &Case) {
    let database = Database::postgres();
    let (env, alloc) = (&database.env, r#"lseq alloc orders --watermark-store "$LSEQ_SOURCE""#);
    succeed(env, "lseq alloc orders --create");
    case.follow(env, &fail(env, alloc), Suggestion::Init, &[]);
    assert_eq!(succeed(env, alloc), "2\n");
}

/// Only the host still has the declaration, and `lseq init` does not read its directory.
pub(super) fn both_files_lost(case: &Case) {
    let env = &TestEnv::embedded()
        .with("LSEQ_WATERMARK_STORE", "sqlite:independent.db")
        .with("LSEQ_WATERMARK_DIR", "host");
    succeed(env, "lseq init --protection independent && lseq alloc orders --create --count 5");
    succeed(env, "/bin/rm ids.db* independent.db* && (unset LSEQ_WATERMARK_STORE; lseq init)");
    succeed(env, "lseq init");
    let recover = "lseq recover --all-watermarks";
    case.follow(env, &fail(env, recover), Suggestion::Refill, &[]);
    super::finish_recovery(env, recover);
    assert!(next(env, "orders") > 5);
}

/// The suggestion also recovers the sequence that the failed command did not name.
pub(super) fn rolled_back_store(case: &Case) {
    // Without a name, `lseq status` only warns.
    let status = "! lseq status";
    for command in [ALLOC, status, r#"lseq status -- "$NAME""#, "lseq list", "lseq doctor"] {
        let env = used("");
        succeed(&env, "lseq alloc other --create --count 5");
        env.execute("UPDATE counters SET value = 2");
        case.recover(&env, &fail(&env, command), Suggestion::Recover, &[]);
        assert!(next(&env, NAME) > 5 && next(&env, "other") > 5, "{command}");
    }
}

/// Allocates four IDs of `orders` from a server, calls `inject_fault`, and returns the next reply.
fn reply_after(env: &TestEnv, inject_fault: impl FnOnce()) -> String {
    succeed(env, "lseq create orders --strict --increment -5 --min 1 --max 1000");
    let served = Served::start(env, &[]);
    let mut client = served.client();
    assert_eq!([(); 4].map(|()| client.id()), [1000, 995, 990, 985]);
    inject_fault();
    client.request("INCR orders")
}

pub(super) fn lost_row(case: &Case) {
    let env = TestEnv::embedded();
    let message = reply_after(&env, || drop(env.execute("DELETE FROM counters")));
    case.recover(&env, &message, Suggestion::Recover, &[]);
    assert!(next(&env, "orders") < 985);
}

pub(super) fn lost_file(case: &Case) {
    let env = TestEnv::embedded();
    let message = reply_after(&env, || {
        for file in ["ids.db", "ids.db-wal", "ids.db-shm"] {
            std::fs::remove_file(env.path(file)).unwrap();
        }
    });
    let descending = Definition::builder().increment_by(-5).min_value(1).max_value(1000);
    let definition = &descending.strict(true).build().unwrap();
    let recreate = Suggestion::Recreate { name: "orders", definition };
    case.follow(&env, &message, recreate, &[("N", "985")]);
    assert_eq!(next(&env, "orders"), 980);
}

pub(super) fn lost_per_key_row(case: &Case) {
    let env =
        TestEnv::with_sequence(&["t", "--per-key"]).with("LSEQ_WATERMARK_STORE", "sqlite:other.db");
    succeed(&env, "lseq --store sqlite:other.db init && lseq alloc t:a --count 5");
    env.execute("DELETE FROM counters");
    case.recover(
        &env,
        &fail(&env, "lseq advance t --recreate --above 0"),
        Suggestion::Recover,
        &[],
    );
    assert!(next(&env, "t:a") > 5);
}

pub(super) fn damaged_file(case: &Case) {
    let env = TestEnv::with_sequence(&["orders"]);
    env.copy("ids.db", "backup.db");
    assert_eq!(next(&env, "orders"), 1);
    env.write("ids.db", &"damaged ".repeat(1000));
    let message = fail(&env, "lseq alloc orders");
    std::fs::rename(env.path("backup.db"), env.path("ids.db")).unwrap();
    case.follow(&env, &message, Suggestion::Advance("NAME"), &[("NAME", "orders"), ("ID", "1")]);
    assert_eq!(next(&env, "orders"), 2);
}

/// Only the library can get this error.
pub(super) fn application_is_ahead(case: &Case) {
    let env = used("");
    let error = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let store =
            connect_store(format!("sqlite:{}", env.path("ids.db").display())).await.unwrap();
        open_sequence(&store, NAME).not_below(50).await.unwrap_err()
    });
    let recover = Suggestion::RecoverAbove { name: NAME, above: Some(50) };
    case.recover(&env, &error.hint().unwrap(), recover, &[]);
    assert!(next(&env, NAME) > 50);
}

pub(super) fn dropped_sequence(case: &Case) {
    let env = used("");
    succeed(&env, r#"lseq drop --yes -- "$NAME""#);
    apply(&env, &case.command(&fail(&env, ALLOC), Suggestion::Revive(NAME), &[]));
    assert!(next(&env, NAME) > 5);
}

pub(super) fn lost_new_store(case: &Case) {
    for (is_per_key, counter) in [(false, "orders"), (true, "orders:acme")] {
        let env = TestEnv::embedded();
        let key = if is_per_key { "--key acme" } else { "" };
        succeed(&env, &format!("lseq alloc orders {key} --create"));
        succeed(&env, "lseq move --to sqlite:new.db --execute");
        let last = env.ok(&["alloc", counter, "--store=sqlite:new.db", "--count=9"]);
        let last = last.lines().last().unwrap();
        env.write("keys.csv", &format!("acme,{last}\n"));

        let message = fail(&env, "lseq recover orders --revive");
        let revive = Suggestion::ReviveFromLostStore { name: "orders", is_per_key };
        apply(&env, &case.command(&message, revive, &[("N", last), ("FILE", "keys.csv")]));
        assert!(next(&env, counter) > last.parse().unwrap());
    }
}

/// Returns a store whose recovery has moved `orders` and has left [`NAME`] blocked, and the message
/// of that run.
fn blocked_recovery() -> (TestEnv, String) {
    let env = used("--max 1000").with("LSEQ_WATERMARK_DIR", "off");
    succeed(&env, "lseq create orders");
    let recover = r#"lseq -q --store "$LSEQ_STORE" recover --incomplete --execute --margin 2000"#;
    let message = fail(&env, &format!("{recover} --yes --above 5000 -- \"$NAME\""));
    succeed(&env, r#"lseq alter --max 1000000 -- "$NAME""#);
    (env, message)
}

fn arguments(options: &str) -> Vec<String> {
    options.split(' ').chain(["--", NAME]).map(str::to_owned).collect()
}

pub(super) fn unfinished_recovery(case: &Case) {
    let (env, message) = blocked_recovery();
    let id = offered_id(&message).unwrap().parse().unwrap();
    let arguments = &arguments("-q --incomplete --execute --margin 2000 --yes --above 5000");
    case.follow(&env, &message, Suggestion::ContinueRecovery { id, arguments }, &[]);
    assert_eq!((next(&env, "orders"), next(&env, NAME)), (1_000_000_001, 7001));
}

pub(super) fn restore_during_a_recovery(case: &Case) {
    let (env, _) = blocked_recovery();
    env.copy("ids.db", "snapshot.db");
    let issued = next(&env, "orders");
    std::fs::copy(env.path("snapshot.db"), env.path("ids.db")).unwrap();

    let question =
        fail(&env, r#"lseq recover --complete --execute --margin 50 --above 9 -- "$NAME""#);
    let arguments = &arguments("--execute --margin 50 --above 9");
    let start_over = Suggestion::StartRecoveryOver { lost: None, arguments };
    case.follow(&env, &question, start_over, &[("N", "1")]);
    assert!(next(&env, "orders") > issued);
}

/// Runs a dry run that needs no further answer, and then applies it.
#[track_caller]
fn apply(env: &TestEnv, dry_run: &str) {
    succeed(env, dry_run);
    succeed(env, &dry_run.replacen(" recover", " recover --execute", 1));
}
