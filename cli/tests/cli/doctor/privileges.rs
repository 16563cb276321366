//! Tests with restricted roles on a cluster that requires a password and TLS.

use std::io::{BufRead as _, BufReader, Read as _};

use serde_json::Value;
use test_support::{assert_contains, nodetool};

use super::fixes::{findings, texts, with_id};
use super::node::Node;
use crate::env::{TestEnv, wait_until};
use crate::live::{administer, secured_url};

const KEYSPACE: &str = "doctor_rights";

/// Returns the TLS store URL for `user`.
fn url(user: &str) -> String {
    secured_url(user, KEYSPACE)
}

fn plaintext_url(user: &str) -> String {
    url(user).split_once('?').unwrap().0.to_owned()
}

fn env(user: &str, password: &str) -> TestEnv {
    TestEnv::bare().with("LSEQ_STORE", &url(user)).with("LSEQ_PASSWORD", password)
}

/// Returns the statements that `cqlsh -k KEYSPACE -f cql/grants.cql` runs.
fn grants() -> Vec<String> {
    let text = format!("USE {KEYSPACE};\n{}", include_str!("../../../../cql/grants.cql"));
    let lines = text.lines().filter(|line| !line.starts_with("--"));
    let text = lines.collect::<Vec<_>>().join("\n");
    text.split(';').map(str::trim).filter(|cql| !cql.is_empty()).map(str::to_owned).collect()
}

/// Creates a sequence, and a client role that cannot read the nodes' settings. Returns the
/// superuser's environment.
fn prepared() -> TestEnv {
    let superuser = env("cassandra", "cassandra");
    superuser.ok(&["init", "--rf", "1", "-q"]);
    superuser.ok(&["create", "orders"]);
    let mut grants = grants();
    grants.retain(|grant| !grant.contains("system_views.settings"));
    administer(&grants);
    superuser
}

fn clean_up() {
    administer(&[format!("DROP KEYSPACE {KEYSPACE}"), "DROP ROLE lseq_client".to_owned()]);
}

/// A check must not pass when it cannot read its input.
#[test]
#[ignore = "secured: needs a Cassandra with password and TLS"]
fn secured_files_doctor_suggests_the_missing_grants() {
    let node = Node::find(1);
    node.set("commitlog_sync: periodic");
    node.set("commitlog_sync_period: 10000ms");
    let tls_only = node.read("jvm.args");
    node.write("jvm.args", &tls_only.replace("optional=false", "optional=true"));
    assert!(node.restart().is_err(), "the cluster tool should report the changed settings");
    let superuser = prepared();
    let found = findings(&superuser);
    assert_eq!(with_id(&found, "superuser").len(), 1);
    assert_eq!(with_id(&found, "password-in-clear"), Vec::<Value>::new());
    let plaintext = superuser.with("LSEQ_STORE", &plaintext_url("cassandra"));
    assert_eq!(with_id(&findings(&plaintext), "password-in-clear").len(), 1);

    let client = env("lseq_client", "change me");
    let found = findings(&client);
    let periodic = with_id(&found, "commitlog-periodic");
    assert_eq!(periodic[0]["level"], "advice", "{found:#?}");
    assert_contains!(periodic[0]["problem"], "could not be read");
    let verdict = client.output(&["doctor", "--json"]).stdout;
    let verdict = String::from_utf8(verdict).unwrap();
    assert!(!verdict.contains("healthy"), "{verdict}");

    let is_unseen = |finding: &&Value| finding["level"] == "unseen";
    let mut privileges: Vec<_> =
        found.iter().filter(is_unseen).flat_map(|finding| texts(&finding["mend"])).collect();
    privileges.sort();
    privileges.dedup();
    assert!(privileges.iter().all(|grant| grant.starts_with("GRANT ")), "{privileges:?}");
    administer(&privileges);
    // Nodes cache permissions for two seconds.
    wait_until("all checks can run", || !findings(&client).iter().any(|found| is_unseen(&found)));
    let found = findings(&client);
    let periodic = with_id(&found, "commitlog-periodic");
    assert_eq!(periodic[0]["level"], "advice", "{found:#?}");
    assert_eq!(periodic[0]["mend"], serde_json::json!(["commitlog_sync: batch"]));
    assert_eq!(with_id(&found, "superuser"), Vec::<Value>::new());

    administer(&[format!("REVOKE MODIFY ON {KEYSPACE}.watermarks FROM lseq_client")]);
    let missing_grants = || {
        let mut found = with_id(&findings(&client), "watermark-unavailable");
        found.retain(|finding| finding["level"] == "outage");
        found
    };
    wait_until("the missing grant is reported", || !missing_grants().is_empty());
    administer(&texts(&missing_grants()[0]["mend"]));
    wait_until("the grant takes effect", || missing_grants().is_empty());

    administer(&[format!("GRANT ALTER ON KEYSPACE {KEYSPACE} TO lseq_client")]);
    wait_until("the grant is reported", || !with_id(&findings(&client), "wide-rights").is_empty());
    administer(&[format!("REVOKE ALTER ON KEYSPACE {KEYSPACE} FROM lseq_client")]);
    wait_until("the revocation takes effect", || {
        with_id(&findings(&client), "wide-rights").is_empty()
    });
    clean_up();
}

/// Many clusters keep the default replication of `system_auth`.
#[test]
#[ignore = "secured: needs a Cassandra with password and TLS"]
fn secured_doctor_fixes_under_replicated_system_auth() {
    let superuser = prepared();
    assert_eq!(with_id(&findings(&superuser), "login-replicas"), Vec::<Value>::new());
    let few = "ALTER KEYSPACE system_auth WITH replication = {'class': 'NetworkTopologyStrategy', \
        'dc1': 1}";
    administer(&[few.to_owned()]);
    let found = with_id(&findings(&superuser), "login-replicas");
    assert_eq!(found.len(), 1);
    for step in texts(&found[0]["mend"]) {
        let Some(arguments) = step.strip_prefix("nodetool ") else {
            administer(&[step]);
            continue;
        };
        for node in ["1", "2", "3"] {
            nodetool(node, arguments.split(' '));
        }
    }
    assert_eq!(with_id(&findings(&superuser), "login-replicas"), Vec::<Value>::new());
    clean_up();
}

/// Reservation records are written in the background, so failures must not affect allocation.
#[test]
#[ignore = "secured: needs a Cassandra with password and TLS"]
fn secured_revoking_access_to_reservation_records_loses_no_ids() {
    prepared();
    // With every grant, the client sees that the nodes are durable, and announces no wait.
    administer(&grants());
    let client = env("lseq_client", "change me").with("RUST_LOG", "lamport_seq=warn");
    let mut lseq = client.spawn(&["alloc", "orders", "--count", "3000", "--block", "1"]);
    let ids = BufReader::new(lseq.stdout.take().unwrap()).lines();
    let mut ids = ids.map(|id| id.unwrap().parse::<i64>().unwrap());
    assert_eq!(ids.by_ref().take(100).last(), Some(100));
    administer(&[format!("REVOKE MODIFY ON {KEYSPACE}.reservations FROM lseq_client")]);
    let mut stderr = BufReader::new(lseq.stderr.take().unwrap());
    let mut first = String::new();
    // Keep draining stdout while waiting, so that its pipe does not fill.
    std::thread::scope(|threads| {
        let reader = threads.spawn(|| stderr.read_line(&mut first));
        while !reader.is_finished() {
            assert!(ids.next().is_some());
        }
    });
    assert!(first.contains("cannot write reservation records"), "{first}");
    let next = ids.next().unwrap();
    assert_eq!(ids.by_ref().take(500).last(), Some(next + 500), "IDs were skipped");
    lseq.kill().unwrap();
    lseq.wait().unwrap();
    let mut rest = String::new();
    stderr.read_to_string(&mut rest).unwrap();
    assert_eq!(rest, "", "the warning should be logged only once");
    clean_up();
}
