//! Services that imitate Cassandra, simulated by a mock cluster.

use tokio::runtime::Runtime;

use crate::env::TestEnv;
use crate::mock;

/// Runs `test` against a cluster that reports `value` in a column of `system.local`.
fn with_server(column: &'static str, value: &str, test: impl Fn(&TestEnv, &[&str])) {
    let runtime = Runtime::new().unwrap();
    let cluster = mock::with_protection_off().each(|node| node.local(column, value));
    let running = runtime.block_on(cluster.start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());
    for command in [&["init", "--dry-run"][..], &["list"], &["doctor"]] {
        test(&env, command);
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn unsupported_service_is_refused_by_name() {
    with_server("cluster_name", "Amazon Keyspaces", |env, command| {
        env.fails(1, "Amazon Keyspaces is not supported: it rejects", command);
    });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn untested_service_gets_one_warning() {
    with_server("release_version", "3.9-SNAPSHOT", |env, command| {
        let output = env.output(command);
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{command:?}: {stderr}");
        assert_eq!(stderr.matches("YugabyteDB is untested").count(), 1, "{command:?}: {stderr}");
    });
}
