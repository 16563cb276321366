//! Following the server's error hints must never cause duplicate IDs.

use rustix::process::Signal;
use test_support::assert_contains;

use super::Served;
use crate::env::{TestEnv, wait_until};

#[test]
fn moved_store_file_can_be_restored() {
    let env = TestEnv::with_sequence(&["orders", "--strict"]);
    let (file, elsewhere) = (env.path("ids.db"), env.path("elsewhere.db"));
    let served = Served::start(&env, &[]);
    let mut client = served.client();
    assert_eq!(client.id(), 1);
    std::fs::rename(&file, &elsewhere).unwrap();
    let hint = client.request("INCR orders");
    assert!(hint.contains("put the file back unchanged, then restart the clients"), "{hint}");
    drop(served);
    std::fs::rename(elsewhere, file).unwrap();
    assert_eq!(env.ok(&["alloc", "orders"]), "2\n");
}

#[test]
fn missing_sequence_in_only_is_logged_with_a_hint() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--only", "invoices", "--linger", "1ms"]);
    wait_until("the server is ready", || served.get("/readyz").contains(" 200 "));
    served.signal(Signal::TERM);
    let (_, log) = served.wait();
    assert!(log.contains("not ready yet") && log.contains("`lseq create invoices`"), "{log}");
}

#[test]
fn the_default_store_is_named_before_any_advice_to_create() {
    const WARNING: &str = "issues IDs from the default file";
    let env = TestEnv::bare();
    let served = Served::start(&env, &["--quiet"]);
    served.wait_for_log(WARNING, 1);
    assert_eq!(served.client().id(), 1);

    let file = env.path("data/lseq/lseq.db").display().to_string();
    let (status, body) = served.post("/v1/sequences/invoices/ids");
    assert_eq!(status, 404);
    for error in [body, served.client().request("INCR invoices")] {
        let (first, _) = error.split_once("`lseq ").unwrap();
        assert_contains!(first, "no store is configured", &file, "LSEQ_STORE");
    }

    // The same file is no mistake once the operator has named it.
    let served = Served::start(&env, &["--store", &format!("sqlite:{file}"), "--linger=1ms"]);
    assert!(!served.client().request("INCR invoices").contains("no store is configured"));
    served.signal(Signal::TERM);
    assert!(!served.wait().1.contains(WARNING));
}
