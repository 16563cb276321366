//! What a role may not see is told, with what would show it; what it may do goes on.

use std::io::{BufRead as _, BufReader, Read as _};

use lamport_seq::store::cql::{CqlOptions, CqlStore};
use serde_json::Value;

use super::healing::{findings, nodetool, of, texts};
use super::node::Node;
use crate::env::{TestEnv, wait_until};
use crate::live::encrypted;

const KEYSPACE: &str = "doctor_rights";

/// The store's URL for `user`, on the node that wants a password and TLS.
fn url(user: &str) -> String {
    format!("{}?{}", url_in_clear(user), encrypted("ca.pem"))
}

fn url_in_clear(user: &str) -> String {
    let host = std::env::var("LSEQ_TEST_SECURED").expect("LSEQ_TEST_SECURED is a secured node");
    format!("cassandra://{user}@{host}/{KEYSPACE}")
}

fn env(user: &str, password: &str) -> TestEnv {
    TestEnv::bare().with("LSEQ_STORE", &url(user)).with("LSEQ_PASSWORD", password)
}

/// As the superuser.
fn administer(statements: &[String]) {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let options = CqlOptions::from_url(&url("cassandra")).unwrap().password("cassandra");
        let store = CqlStore::connect(options).await.unwrap();
        for statement in statements {
            let done = store.session().query_unpaged(statement.as_str(), ()).await;
            done.unwrap_or_else(|error| panic!("{statement}: {error}"));
        }
    });
}

/// The statements of cql/grants.cql.
fn grants() -> Vec<String> {
    let text =
        include_str!("../../../../cql/grants.cql").replace(" lseq.", &format!(" {KEYSPACE}."));
    let lines = text.lines().filter(|line| !line.starts_with("--"));
    let text = lines.collect::<Vec<_>>().join("\n");
    text.split(';').map(str::trim).filter(|cql| !cql.is_empty()).map(str::to_owned).collect()
}

/// A sequence, and the role that may use it. As the superuser sees it.
fn prepared() -> TestEnv {
    let superuser = env("cassandra", "cassandra");
    superuser.done(&["init", "--rf", "1", "-q"]);
    superuser.done(&["create", "orders"]);
    administer(&grants());
    superuser
}

fn clear_away() {
    administer(&[format!("DROP KEYSPACE {KEYSPACE}"), "DROP ROLE lseq_client".to_owned()]);
}

/// Drakon-Systems-Ltd/ShieldCortex#132: a check that could not read anything reported that all was well.
#[test]
#[ignore = "secured: needs a Cassandra with password and TLS"]
fn secured_files_doctor_says_which_right_shows_what_it_can_not_see() {
    let node = Node::find(1);
    node.set("commitlog_sync: periodic");
    node.set("commitlog_sync_period: 10000ms");
    let encrypted_alone = node.read("jvm.args");
    node.write("jvm.args", &encrypted_alone.replace("optional=false", "optional=true"));
    assert!(node.restart().is_err(), "the node is not as promised");
    let superuser = prepared();
    let found = findings(&superuser);
    assert_eq!(of(&found, "superuser").len(), 1);
    assert_eq!(of(&found, "password-in-clear"), Vec::<Value>::new());
    let in_clear = superuser.with("LSEQ_STORE", &url_in_clear("cassandra"));
    assert_eq!(of(&findings(&in_clear), "password-in-clear").len(), 1);

    let client = env("lseq_client", "change me");
    let found = findings(&client);
    let periodic = of(&found, "commitlog-periodic");
    assert_eq!(periodic[0]["level"], "unseen", "{found:#?}");
    let verdict = client.output(&["doctor", "--json"]).stdout;
    let verdict = String::from_utf8(verdict).unwrap();
    assert!(!verdict.contains("healthy"), "{verdict}");

    let is_unseen = |finding: &&Value| finding["level"] == "unseen";
    let mut rights: Vec<_> =
        found.iter().filter(is_unseen).flat_map(|finding| texts(&finding["mend"])).collect();
    rights.sort();
    rights.dedup();
    assert!(rights.iter().all(|right| right.starts_with("GRANT ")), "{rights:?}");
    administer(&rights);
    // Nodes remember rights for two seconds.
    wait_until("everything is seen", || !findings(&client).iter().any(|found| is_unseen(&found)));
    let found = findings(&client);
    let periodic = of(&found, "commitlog-periodic");
    assert_eq!(periodic[0]["level"], "danger", "{found:#?}");
    assert_eq!(of(&found, "superuser"), Vec::<Value>::new());

    administer(&[format!("GRANT ALTER ON KEYSPACE {KEYSPACE} TO lseq_client")]);
    wait_until("it may do too much", || !of(&findings(&client), "wide-rights").is_empty());
    administer(&[format!("REVOKE ALTER ON KEYSPACE {KEYSPACE} FROM lseq_client")]);
    wait_until("it may do less", || of(&findings(&client), "wide-rights").is_empty());
    clear_away();
}

/// As many clusters are: nobody has told Cassandra where to keep its users.
#[test]
#[ignore = "secured: needs a Cassandra with password and TLS"]
fn secured_doctor_heals_a_login_that_one_node_can_take_away() {
    let superuser = prepared();
    assert_eq!(of(&findings(&superuser), "login-replicas"), Vec::<Value>::new());
    let few = "ALTER KEYSPACE system_auth WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1}";
    administer(&[few.to_owned()]);
    let found = of(&findings(&superuser), "login-replicas");
    assert_eq!(found.len(), 1);
    for step in texts(&found[0]["mend"]) {
        let Some(arguments) = step.strip_prefix("nodetool ") else {
            administer(&[step]);
            continue;
        };
        for node in ["1", "2", "3"] {
            nodetool(node, arguments);
        }
    }
    assert_eq!(of(&findings(&superuser), "login-replicas"), Vec::<Value>::new());
    clear_away();
}

/// Records are written behind the callers' back: without the right to write them, ids come as before.
#[test]
#[ignore = "secured: needs a Cassandra with password and TLS"]
fn secured_a_right_to_the_records_that_is_taken_away_costs_no_id() {
    prepared();
    let client = env("lseq_client", "change me").with("RUST_LOG", "lamport_seq=warn");
    let mut lseq = client.spawn(&["alloc", "orders", "--count", "3000", "--block", "1"]);
    let ids = BufReader::new(lseq.stdout.take().unwrap()).lines();
    let mut ids = ids.map(|id| id.unwrap().parse::<i64>().unwrap());
    assert_eq!(ids.by_ref().take(100).last(), Some(100));
    administer(&[format!("REVOKE MODIFY ON {KEYSPACE}.reservations FROM lseq_client")]);
    let mut told = BufReader::new(lseq.stderr.take().unwrap());
    let mut first = String::new();
    // Read beside the ids, which would otherwise fill their pipe.
    std::thread::scope(|threads| {
        let reader = threads.spawn(|| told.read_line(&mut first));
        while !reader.is_finished() {
            assert!(ids.next().is_some());
        }
    });
    assert!(first.contains("a record of reserved ids can't be written"), "{first}");
    let next = ids.next().unwrap();
    assert_eq!(ids.by_ref().take(500).last(), Some(next + 500), "no id was lost");
    lseq.kill().unwrap();
    lseq.wait().unwrap();
    let mut rest = String::new();
    told.read_to_string(&mut rest).unwrap();
    assert_eq!(rest, "", "it is said once");
    clear_away();
}
