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
        node.refuse("system_views.settings", DbError::Unauthorized, "no SELECT permission");
    });
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());
    let shown = env.run(&["doctor", "--fail-on=danger", "--metrics=lseq.prom"]);
    assert_contains!(shown, "danger  commitlog-periodic", "danger  paxos-v1", "--- exit 1");
    assert_contains!(shown, "cannot remove, pass `--accept paxos-v1`", r#"accept = ["paxos-v1"]"#);
    assert_contains!(env.read("lseq.prom"), r#"{id="commitlog-periodic",level="danger"} 1"#);
    assert_contains!(
        env.run(&["init"]),
        "a crash can cause duplicate IDs",
        "--protection skip-ahead"
    );

    let passes = |options: &[&str]| {
        env.ok(&[&["doctor", "--fail-on=danger", "--accept=paxos-v1"], options].concat())
    };
    passes(&["--accept=commitlog-periodic"]);
    assert_contains!(passes(&["--auto-recover"]), "advice  commitlog-periodic", "skip a million");
    env.ok(&["--store=sqlite:independent.db", "init"]);
    env.write("lseq.toml", "watermark_store = 'sqlite:independent.db'\nserve.auto_recover = true");
    assert_contains!(passes(&["--config=lseq.toml"]), "sequences and keys continue");
    env.write("lseq.toml", "serve.auto_recover = false");
    assert_contains!(env.run(&["doctor", "--config=lseq.toml"]), "danger  commitlog-periodic");
}
