//! Password authentication and mutual TLS. `cargo xtask test secured` starts a suitable cluster.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use lamport_seq::__private::store::Level::Quorum;
use lamport_seq::__private::store::{ClusterBackend as _, Nodes, Partition, ReplicaRead, Reply};
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use lamport_seq::store::{Change, Store, StoreErrorKind, Swapped};
use lamport_seq::{Client, Definition, Error, StoreHandle};
use test_support::{SharedBuffer, assert_contains, assert_matches, certificate};
use tracing::Level;

use super::forwarder::Forwarder;
use super::{at, deadline, fresh, name};
use crate::support::{TIMEOUT, init, run};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

fn variable(name: &str) -> String {
    std::env::var(name)
        .unwrap_or_else(|_| panic!("{name} is not set; run `cargo xtask test secured`"))
}

fn file(name: &str) -> PathBuf {
    PathBuf::from(variable("LSEQ_TEST_TLS_DIR")).join(name)
}

fn keyspace() -> String {
    format!("secured_{}", std::process::id())
}

fn plain() -> CqlOptions {
    let options = CqlOptions::new(&variable("LSEQ_TEST_SECURED"), &keyspace()).unwrap();
    options.connect_timeout(CONNECT_TIMEOUT)
}

/// Returns options with TLS and the client certificate that the nodes require.
pub(super) fn encrypted() -> CqlOptions {
    with_tls(plain())
}

fn with_tls(options: CqlOptions) -> CqlOptions {
    options.tls(file("ca.pem")).client_certificate(file("client.pem"), file("client-key.pem"))
}

pub(super) fn superuser() -> CqlOptions {
    encrypted().user("cassandra").password("cassandra")
}

/// Asserts that connecting fails in time without leaking the password. Returns the error and its
/// full text.
async fn failure(options: CqlOptions) -> (Error, String) {
    let started = Instant::now();
    let error = CqlStore::connect(options.password("s3cret")).await;
    let error = error.map(|_| ()).unwrap_err();
    assert!(started.elapsed() < 2 * CONNECT_TIMEOUT, "{error}");
    let message = format!("{:#}; hint: {:?}", anyhow::Error::from(error.clone()), error.hint());
    assert!(!format!("{message}{error:?}").contains("s3cret"), "{message}");
    assert!(!message.contains('\n'), "{message}");
    (error, message)
}

#[tokio::test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
async fn secured_failures_are_distinct_clear_and_in_time() {
    let (error, message) = failure(encrypted().user("cassandra")).await;
    assert_matches!(error, Error::Refused { .. });
    assert!(message.contains("login refused") && message.contains("LSEQ_PASSWORD"), "{message}");

    let (error, message) = failure(encrypted()).await;
    assert_matches!(error, Error::Refused { .. });
    assert!(message.contains("login needed") && message.contains("USER@HOST"), "{message}");

    let (error, message) = failure(plain().tls(file("other-ca.pem")).user("cassandra")).await;
    assert_matches!(error, Error::Refused { .. });
    assert!(message.contains("not signed by a trusted authority"), "{message}");

    let (_, message) = failure(plain().user("cassandra")).await;
    assert!(message.contains("closed before any response"), "{message}");
    assert!(message.contains("tls=true&ca=FILE"), "{message}");

    let (error, message) = failure(plain().tls(file("ca.pem")).user("cassandra")).await;
    assert_matches!(error, Error::Refused { .. });
    assert!(message.contains("cert=FILE&key=FILE"), "{message}");
}

/// Runs `cql/grants.cql` for `role`, skipping statements that contain `without`.
async fn grant(store: &CqlStore, role: &str, without: &str) {
    let tables = format!(" ON {}.", keyspace());
    let file = include_str!("../../../cql/grants.cql");
    let lines = file.lines().filter(|line| !line.starts_with("--"));
    let text = lines.collect::<Vec<_>>().join("\n");
    let text = text.replace("lseq_client", role).replace(" ON ", &tables);
    let text = text.replace(&format!("{tables}system_views"), " ON system_views");
    for statement in text.split(';').map(str::trim).filter(|s| !s.is_empty()) {
        if without.is_empty() || !statement.contains(without) {
            run(store, statement).await;
        }
    }
}

#[tokio::test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
async fn secured_the_grants_suffice_for_a_client() {
    let admin = CqlStore::connect(superuser()).await.unwrap();
    init(&admin, Some(1), false).await;
    grant(&admin, "suffices", "").await;
    let client = encrypted().user("suffices").password("change me");
    let client = CqlStore::connect(client).await.unwrap();
    client.check(deadline()).await.unwrap();
    let orders = name("suffices");
    let row = fresh(Definition::default());
    assert!(client.confirm_absent(&orders, deadline()).await.unwrap());
    let creation = client.write_birth(&orders, row.created.unwrap(), None, deadline()).await;
    assert_eq!(creation.unwrap(), Swapped::Applied);
    let inserted = client.insert(&orders, &row, deadline()).await;
    assert_eq!(inserted.unwrap(), Swapped::Applied);
    let moved = client.swap(&orders, &row, Change::Move { to: at(9, 1) }, deadline()).await;
    assert_eq!(moved.unwrap(), Swapped::Applied);
    let found = client.read(&orders, deadline()).await.unwrap().unwrap();
    assert_eq!(found.timestamp, at(9, 1));
    assert!(!client.list(None, 10, deadline()).await.unwrap().is_empty());
}

#[tokio::test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
async fn secured_s42_only_a_role_with_the_grant_proves_that_a_read_has_left_out_a_node() {
    let admin = CqlStore::connect(superuser()).await.unwrap();
    init(&admin, Some(1), false).await;

    for (role, omitted, expected) in
        [("with_counts", "", Some(Reply::Absent)), ("without_counts", "internode_inbound", None)]
    {
        grant(&admin, role, omitted).await;
        let store = CqlStore::connect(encrypted().user(role).password("change me")).await.unwrap();
        let nodes = store.nodes(&Nodes::default(), deadline()).unwrap().await;

        let coordinator = nodes.all.keys().next().copied();
        let read = ReplicaRead { partition: Partition::Row, level: Quorum, coordinator };
        let replicas = store.replicas().unwrap();
        let name = name("unknown");
        let reply = replicas.read_without(uuid::Uuid::max(), &name, read, deadline()).await;
        assert_eq!(reply.unwrap(), expected, "{role}");
    }
}

#[tokio::test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
async fn secured_missing_privilege_is_reported() {
    let admin = CqlStore::connect(superuser()).await.unwrap();
    init(&admin, Some(1), false).await;
    grant(&admin, "reads_only", "MODIFY").await;
    let client = encrypted().user("reads_only").password("change me");
    let client = CqlStore::connect(client).await.unwrap();
    client.check(deadline()).await.unwrap();
    let (missing, row) = (name("none"), fresh(Definition::default()));
    let moved = client.swap(&missing, &row, Change::Move { to: at(9, 1) }, deadline());
    let error = moved.await.unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Refused);
    let message = format!("{:#}", anyhow::Error::from(error.clone()));
    assert!(message.contains("MODIFY permission"), "{message}");
    assert!(error.hint().unwrap().contains("grants.cql"), "{message}");
}

#[tokio::test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
async fn secured_s32_only_a_role_that_can_use_the_journal_reserves() {
    let admin = CqlStore::connect(superuser()).await.unwrap();
    init(&admin, Some(1), false).await;
    let take_id = async |role: &str, omitted| {
        grant(&admin, role, omitted).await;
        let store = CqlStore::connect(encrypted().user(role).password("change me")).await?;
        let client = Client::from_handle(StoreHandle::new(store)).await?;
        let open = client.sequence("journal").timeout(TIMEOUT);
        open.create_if_missing(Definition::default()).await?.next_id().await
    };

    assert_eq!(take_id("with_journal", "").await.unwrap(), 1);
    // S25: this role relies on the sync period that `init` has recorded.
    assert!(take_id("without_settings", "system_views").await.unwrap() > 1);
    let error = take_id("without_journal", "watermarks").await.unwrap_err();
    assert_contains!(error.hint().unwrap(), "grants.cql");
}

#[tokio::test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
async fn secured_password_is_never_logged() {
    let admin = CqlStore::connect(superuser()).await.unwrap();
    init(&admin, Some(1), false).await;
    let create = "CREATE ROLE IF NOT EXISTS careful WITH LOGIN = true AND PASSWORD = 's3cret'";
    run(&admin, create).await;
    drop(admin);

    let log = SharedBuffer::default();
    let _guard = log.listen_to(Level::TRACE);
    let options = encrypted().user("careful").password("s3cret");
    CqlStore::connect(options).await.unwrap();
    failure(encrypted().user("nobody")).await;
    let log = log.text();
    assert!(log.contains("control connection"), "the driver's log was not captured: {log}");
    assert!(!log.contains("s3cret"), "{log}");
}

pub(super) async fn wait_until(what: &str, condition: impl AsyncFn() -> bool) {
    let deadline = deadline();
    while !condition().await {
        assert!(tokio::time::Instant::now() < deadline, "timed out waiting until {what}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

#[tokio::test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
async fn secured_client_reconnects_with_the_rotated_password() {
    let admin = CqlStore::connect(superuser()).await.unwrap();
    let role = format!("rotated_{}", std::process::id());
    run(&admin, &format!("CREATE ROLE {role} WITH LOGIN = true AND PASSWORD = 'old'")).await;
    let password = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&password, "old\n").unwrap();

    let forwarders = Forwarder::for_each_node(&admin).await;
    let options = CqlOptions::new(&forwarders[0].address.to_string(), &keyspace()).unwrap();
    let options = forwarders.iter().fold(options, |o, f| o.map_address(f.node, f.address));
    let options = with_tls(options).user(&role).password_file(password.path());
    let client = CqlStore::connect(options).await.unwrap();

    let alter = format!("ALTER ROLE {role} WITH PASSWORD = 'new'");
    admin.session().query_unpaged(alter, ()).await.unwrap();
    // Cassandra caches the old password briefly.
    let old = || CqlStore::connect(encrypted().user(&role).password("old"));
    let is_rejected = async || matches!(old().await, Err(Error::Refused { .. }));
    wait_until("the old password is rejected", is_rejected).await;

    // The second round checks that an invalid file keeps the new password.
    for content in ["new\n", ""] {
        std::fs::write(&password, content).unwrap();
        for forwarder in &forwarders {
            assert!(forwarder.disconnect().await > 0, "the client bypassed the forwarder");
        }
        let query = || client.session().query_unpaged("SELECT key FROM system.local", ());
        wait_until("the client reconnects", async || query().await.is_ok()).await;
    }
}

/// Replaces a running node's certificate, and restores the original when dropped.
struct NodeCertificate {
    node: usize,
    path: PathBuf,
    original: Vec<u8>,
}

impl NodeCertificate {
    fn new(node: usize) -> Self {
        let path = file(&format!("node-{node}.pem"));
        Self { node, original: std::fs::read(&path).unwrap(), path }
    }

    fn replace(&self, name: &str) {
        self.install(&["key", name].map(|name| std::fs::read(certificate(name)).unwrap()).concat());
    }

    fn install(&self, pem: &[u8]) {
        std::fs::write(&self.path, pem).unwrap();
        let reload = ["nodetool", &self.node.to_string(), "reloadssl"];
        let status = test_support::cluster().args(reload).status().unwrap();
        assert!(status.success() || std::thread::panicking(), "{reload:?}: {status}");
    }
}

impl Drop for NodeCertificate {
    fn drop(&mut self) {
        self.install(&self.original);
    }
}

/// Logs in and returns the number of connected nodes.
async fn connected_nodes(options: CqlOptions) -> usize {
    let state = CqlStore::connect(options).await.unwrap().session().get_cluster_state();
    state.get_nodes_info().iter().filter(|node| node.is_connected()).count()
}

#[tokio::test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
async fn secured_ordinary_certificates_are_verified() {
    let trusted = tempfile::NamedTempFile::new().unwrap();
    let roots = [file("ca.pem"), certificate("ca"), certificate("keytool")];
    std::fs::write(&trusted, roots.map(|path| std::fs::read(path).unwrap()).concat()).unwrap();
    let by_default = || superuser().tls(trusted.path());
    let by_name = |name| by_default().tls_server_name(name).unwrap();
    let by_chain = || superuser().tls_verify_ca(trusted.path());

    // The third node keeps a certificate for its IP address.
    let (contact, peer) = (NodeCertificate::new(1), NodeCertificate::new(2));
    contact.replace("localhost");
    peer.replace("wildcard");
    let both_names = by_name("localhost").tls_server_name("node2.db.example.test").unwrap();
    assert_eq!(connected_nodes(both_names).await, 2);
    assert_contains!(failure(by_name("other.test")).await.1, "is not valid for other.test");
    let wrong_ca = by_name("localhost").tls(file("other-ca.pem"));
    assert_contains!(failure(wrong_ca).await.1, "not signed by a trusted authority");

    // The name comes from the URL, and does not cover the second node.
    let node = SocketAddr::new(variable("LSEQ_TEST_SECURED").parse().unwrap(), 9042);
    let forwarder = Forwarder::start_on(Ipv4Addr::LOCALHOST.into(), node).await;
    let named = CqlOptions::new(&format!("localhost:{}", forwarder.address.port()), &keyspace());
    let mut named = with_tls(named.unwrap()).user("cassandra").password("cassandra");
    for other in Forwarder::for_each_node(&CqlStore::connect(by_chain()).await.unwrap()).await {
        named = named.map_address(other.node, other.address);
    }
    let log = SharedBuffer::default();
    let _guard = log.listen_to(Level::WARN);
    assert_eq!(connected_nodes(named.tls(trusted.path())).await, 2);
    assert_contains!(log.text(), "cannot use node", "it was issued for *.db.example.test");

    contact.replace("keytool");
    peer.replace("cn-only");
    assert_eq!(connected_nodes(by_chain()).await, 3);
    assert_contains!(failure(by_default()).await.1, "tls=verify-ca");

    contact.replace("expired");
    for options in [by_name("localhost"), by_chain()] {
        assert_contains!(failure(options).await.1, "has expired");
    }
}
