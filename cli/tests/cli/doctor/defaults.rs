//! The verdict on a mock cluster whose settings the role cannot read.

use scylla::errors::DbError;
use test_support::assert_contains;
use test_support::mock_cql::Cluster;
use tokio::runtime::Runtime;

use crate::env::TestEnv;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn unread_settings_fail_until_the_operator_says_otherwise() {
    let cluster = Cluster::with_tables().each(|node| {
        node.declare_off();
        node.refuse("system_views.settings", DbError::Unauthorized, "no SELECT permission");
    });
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());
    let shown = env.run(&["doctor", "--fail-on=danger", "--metrics=lseq.prom"]);
    assert_contains!(shown, "danger  commitlog-periodic", "advice  paxos-v1", "--- exit 1");
    assert!(!shown.contains("cannot remove"), "{shown}");
    let strict = env.run(&["doctor", "--fail-on=advice"]);
    let (_, instructions) = strict.split_once("cannot remove, pass `--accept ").unwrap();
    assert_contains!(instructions, "accept = [", r#""paxos-v1""#);
    env.write("lseq.toml", "doctor.accept = ['clocks']");
    let added = env.run(&["doctor", "--fail-on=advice", "--config=lseq.toml", "--accept=moved"]);
    assert_contains!(added, "`--accept moved,", r#"`accept = ["clocks", ""#);
    assert_contains!(env.read("lseq.prom"), r#"{id="commitlog-periodic",level="danger"} 1"#);

    env.ok(&["doctor", "--fail-on=danger", "--accept=commitlog-periodic"]);
    env.write("lseq.toml", "doctor.accept = ['paxos-v1']");
    let accepted = env.run(&["doctor", "-q", "--config=lseq.toml"]);
    assert_contains!(accepted, "danger  commitlog-periodic");
    assert!(!accepted.contains("paxos-v1"), "{accepted}");
}
