//! One stopped sequence does not hold up the others.

use test_support::assert_contains;

use super::unfinished::continuing;
use crate::env::{TestEnv, words};

/// Returns a store whose recovery has moved `orders`, and has left `small` stopped.
fn one_stopped() -> TestEnv {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_WATERMARK_DIR", "off");
    env.ok(&words("create small --max=1000"));
    env.ok(&words("alloc small --count=7"));
    env.fails(1, "small: blocked", &words("recover --incomplete --execute"));
    env
}

fn lose_store(env: &TestEnv) {
    for file in ["ids.db", "ids.db-wal", "ids.db-shm"] {
        drop(std::fs::remove_file(env.path(file)));
    }
    env.ok(&["init"]);
}

#[test]
fn a_stop_that_a_backup_has_saved_needs_a_margin_after_the_loss_of_the_store() {
    let env = one_stopped();
    let written = env.run(&words("backup ids.jsonl"));
    assert_contains!(written, "wrote 2 sequences", "exit 0", "`small` is saved as stopped");
    lose_store(&env);

    let recover = "recover --from ids.jsonl --complete --execute";
    assert_contains!(env.run(&words(recover)), "orders: restored", "small: blocked", "exit 1");
    env.ok(&words("create small --max=1000"));
    env.fails(1, "lseq recover", &words("alloc small"));

    env.ok(&words(&continuing(&env, &format!("{recover} small --margin 5"))));
    assert_eq!(env.ok(&words("alloc small")), "13\n");
    assert_eq!(env.ok(&words("alloc orders")), "1000000001\n");

    // The row now shows that the stop in the backup was dealt with.
    env.ok(&words(recover));
    assert_eq!(env.ok(&words("alloc small")), "14\n");
}

#[test]
fn a_stopped_sequence_does_not_show_the_others_as_blocked() {
    let env = one_stopped();
    // A client's stop differs from that of a recovery in its tag, which is nil.
    let id = continuing(&env, "");
    let id = id.trim_start_matches(" --continue=");
    env.execute(&format!(
        "DELETE FROM watermarks WHERE scope = 'journal/recovery';
         UPDATE watermarks SET watermark = replace(watermark, '{id}', '{}')",
        uuid::Uuid::nil()
    ));

    let review = env.run(&words("recover --margin 5"));
    assert_contains!(review, "orders: no lost writes found", "small: would advance", "exit 1");
    assert_contains!(review, "name the stopped sequences");

    let applied = env.run(&words("recover --margin 5 --execute"));
    assert_contains!(applied, "small: advanced", "exit 1", "nothing more is needed");
    assert_eq!(env.ok(&words("alloc small")), "13\n");
    assert_eq!(env.ok(&words("alloc orders")), "1000000001\n");
}
