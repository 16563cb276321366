//! Following the server's error hints must never cause duplicate IDs.

use rustix::process::Signal;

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
