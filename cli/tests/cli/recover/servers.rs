//! Running servers resume after a recovery.

use super::sql;
use crate::env::{TestEnv, wait_until};
use crate::serve::Served;

const ROLLBACK: &str = "UPDATE counters SET value = 0";
const LOSS: &str = "DELETE FROM counters; DELETE FROM sequences";
const ERASE_EVIDENCE: &str = "DELETE FROM watermarks; DELETE FROM reservations";

fn wait_for_recovery(server: &Served) {
    let mut client = server.client();
    wait_until("the server issues IDs past the margin", || {
        client.request("INCR orders")[1..].parse().is_ok_and(|id: i64| id > 1_000_000)
    });
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_s20_refusing_server_resumes_without_a_restart() {
    for damage in [ROLLBACK, LOSS] {
        let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:watermarks.db");
        env.ok(&["init", "--store=sqlite:watermarks.db"]);
        let server = Served::start(&env, &[]);
        let mut client = server.client();
        client.id();
        sql(&env, &format!("{damage}; {ERASE_EVIDENCE}"));
        wait_until("the server refuses", || client.request("INCR orders").starts_with('-'));
        let report = env.run(&["recover", "--execute"]);
        assert!(report.contains("exit 0") && !report.contains("incomplete"), "{report}");
        wait_for_recovery(&server);
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_s19_idle_server_supplies_the_only_evidence() {
    let env = TestEnv::embedded();
    let server = Served::start(&env, &[]);
    server.client().id();
    sql(&env, &format!("{ROLLBACK}; {ERASE_EVIDENCE}"));
    let report = env.ok(&["recover", "--execute", "--wait=5s"]);
    assert!(report.contains("orders: advanced"), "{report}");
    wait_for_recovery(&server);
}
