//! A server names its store, so that callers can tell it from another one.

use std::collections::BTreeSet;

use super::{Client, Served};
use crate::env::{TestEnv, words};

type Identities = BTreeSet<String>;

/// Returns the identities with which a new server responds to a request for an ID of `orders`.
fn identities(env: &TestEnv, options: &[&str]) -> Identities {
    let server =
        Served::start_exactly(env.command(&[]), [&["serve"], options].concat().into_iter());
    sent_by(&server)
}

fn sent_by(server: &Served) -> Identities {
    let mut client = Client::connect(server.http);
    client.request("POST /v1/sequences/orders/ids HTTP/1.1\r\n");
    let mut headers = std::iter::repeat_with(|| client.line()).take_while(|line| !line.is_empty());
    let header = headers.find_map(|line| Some(line.strip_prefix("lseq-store: ")?.to_owned()));
    header.iter().flat_map(|header| header.split(',')).map(str::to_owned).collect()
}

fn store() -> TestEnv {
    TestEnv::with_sequence(&["orders"]).with("LSEQ_WATERMARK_DIR", "off")
}

#[test]
fn another_store_has_another_identity_even_after_a_recovery() {
    let env = store();
    let other = store();
    let first = identities(&env, &[]);
    assert_eq!(first.len(), 1);

    other.ok(&words("recover --incomplete --execute"));
    let second = identities(&other, &[]);
    assert!(second.len() == 1 && second != first, "{second:?}");
}

#[test]
fn a_store_that_lacks_the_sequence_still_names_itself() {
    assert_eq!(identities(&TestEnv::with_sequence(&["invoices"]), &[]).len(), 1);
}

#[test]
fn the_identity_outlasts_a_restore_a_recovery_a_revival_and_a_move() {
    let env = store();
    env.copy("ids.db", "before_any_server.db");
    let first = identities(&env, &[]);

    let restored = "--store=sqlite:before_any_server.db";
    env.ok(&words(&format!("recover --incomplete --execute {restored}")));
    assert_eq!(identities(&env, &[restored]), first);

    env.ok(&words("drop orders --yes"));
    env.ok(&words("recover orders --revive --complete --execute"));
    assert_eq!(identities(&env, &[]), first);

    // The target's server has an identity of its own before the move.
    let target = "--store=sqlite:new.db";
    env.ok(&words(&format!("create invoices {target}")));
    let server = Served::start_exactly(env.command(&[]), ["serve", target].into_iter());
    let own = sent_by(&server);
    env.ok(&words("move --to sqlite:new.db --execute"));
    assert_eq!(sent_by(&server), &own | &first);
    assert_eq!(identities(&env, &[target]), &own | &first);
}

#[test]
fn a_store_that_is_recovered_from_a_backup_may_replace_any() {
    let env = store();
    env.ok(&words("backup ids.jsonl"));
    let new = "--store=sqlite:new.db";
    env.ok(&["init", new]);
    env.ok(&words(&format!("recover --from ids.jsonl --incomplete --execute {new}")));
    assert!(identities(&env, &[new]).contains("*"));
}

#[test]
fn a_watermark_store_keeps_the_identity_of_a_lost_store() {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:marks.db");
    env.ok(&["init"]);
    env.ok(&words("create orders"));
    let first = identities(&env, &[]);

    env.ok(&words("create invoices"));
    for file in ["ids.db", "ids.db-wal", "ids.db-shm"] {
        drop(std::fs::remove_file(env.path(file)));
    }
    env.ok(&["init"]);
    assert_eq!(identities(&env, &[]), first);
}
