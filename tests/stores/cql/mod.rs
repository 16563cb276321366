//! Tests the CQL store against a mock cluster.

mod ceilings;
mod connection;
mod datacenters;
mod frozen_node;
mod metadata;
mod preparation;
mod replicas;
mod runs;
mod scylladb;
mod servers;
mod signs;

use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::__private::store::{Ticket, WaitingList as _};
use lamport_seq::recovery::Declaration;
use lamport_seq::store::cql::Schema;
use lamport_seq::store::cql::scylla::errors::DbError;
use lamport_seq::store::{Store, StoreErrorKind};
use lamport_seq::{Definition, Error, StoreHandle};
use test_support::assert_contains;
use test_support::mock_cql::{Cluster, MockNode, Running, SAFE};
use tokio::time::Instant;
use uuid::Uuid;

const TIMEOUT: Duration = Duration::from_secs(60);
/// Shorter than any pause between attempts, so [`with_frozen_clock`] allows exactly one attempt.
const ONE_ATTEMPT: Duration = Duration::from_millis(10);

/// Runs `future` while Tokio's clock is paused, so that no deadline interrupts a request.
async fn with_frozen_clock<T>(future: impl Future<Output = T>) -> T {
    // A paused clock jumps to the next timer whenever all tasks wait, unless a blocking task runs.
    let (_running, finished) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || finished.recv_timeout(TIMEOUT));

    tokio::time::pause();
    let output = future.await;
    tokio::time::resume();
    output
}

fn within(millis: u64) -> Instant {
    Instant::now() + Duration::from_millis(millis)
}

/// Returns the statements and warnings of a plan with replication factor 3.
async fn plan(running: &Running) -> (Vec<String>, Vec<String>) {
    let store = running.connect().await.unwrap();
    let schema = Schema::inspect(&store, TIMEOUT).await.unwrap();
    let plan = schema.plan(Some(&"3".parse().unwrap()), false).unwrap();
    (plan.statements().map(str::to_owned).collect(), plan.warnings().to_vec())
}

/// Upgrades the second node: it has the same tables, but a different schema version and statement
/// IDs.
fn upgrading(mut cluster: Cluster) -> Cluster {
    cluster.nodes[1].id_suffix = " -- 5.0";
    cluster.nodes[1].change("system.local", "schema_version", Uuid::from_u128(2).as_bytes());
    cluster
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn a_client_starts_in_the_middle_of_a_rolling_upgrade() {
    let running = upgrading(Cluster::with_tables()).start().await;
    running.connect().await.unwrap().check(within(60_000)).await.unwrap();
    let (statements, _) = plan(&running).await;
    assert!(statements.is_empty(), "nothing is missing: {statements:?}");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s32_a_role_that_cannot_read_the_declaration_opens_no_sequence() {
    let cluster = Cluster::with_tables().each(|node| {
        node.declare_off();
        node.refuse("shop.watermarks", DbError::Unauthorized, "User app has no SELECT permission");
    });
    let running = cluster.start().await;
    let store = StoreHandle::new(running.connect().await.unwrap());

    let open = open_sequence(&store, "orders").create_if_missing(Definition::default());
    assert_contains!(open.await.unwrap_err().hint().unwrap(), "grants.cql");
    assert!(running.requests("INSERT").is_empty());
}

/// The mock nodes report no start time, like cql-proxy.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s32_no_table_is_created_on_nodes_that_cannot_be_watched() {
    let running = Cluster::new().start().await;
    let schema = Schema::inspect(&running.connect().await.unwrap(), TIMEOUT).await.unwrap();
    let plan = schema.plan(Some(&"3".parse().unwrap()), false).unwrap();

    let error = schema.apply(&plan, TIMEOUT, |_| ()).await.unwrap_err();
    assert_contains!(error.hint().unwrap(), "LSEQ_WATERMARK_STORE", "--protection off");
    assert!(running.requests("CREATE").is_empty());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn the_schema_is_not_changed_in_the_middle_of_a_rolling_upgrade() {
    let running = upgrading(Cluster::new()).start().await;
    let store = running.connect().await.unwrap();
    let schema = Schema::inspect(&store, TIMEOUT).await.unwrap().protection(Declaration::Off);
    let plan = schema.plan(Some(&"3".parse().unwrap()), false).unwrap();
    let error = with_frozen_clock(schema.apply(&plan, ONE_ATTEMPT, |_| ())).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable { .. }), "{error:?}");
    assert!(error.hint().unwrap().contains("rolling upgrade"), "{error:?}");
    assert!(running.requests("CREATE").is_empty());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s13_unbounded_timeout_is_rejected() {
    let running = Cluster::with_tables().start().await;
    let store = running.connect().await.unwrap();
    let schema = Schema::inspect(&store, TIMEOUT).await.unwrap();
    let plan = schema.plan(None, false).unwrap();
    for error in [
        Schema::inspect(&store, Duration::MAX).await.unwrap_err(),
        schema.apply(&plan, Duration::MAX, |_| ()).await.unwrap_err(),
    ] {
        assert!(matches!(error, Error::InvalidOption(_)), "{error:?}");
    }
}

/// Two tables with the same name would hold independent copies of each sequence.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s9_mismatched_table_ids_are_rejected() {
    const NODES: usize = 8;
    for odd in 0..NODES {
        let mut cluster = Cluster::<NODES>::with_tokens(1);
        cluster.nodes[odd].change("system_schema.tables", "id", Uuid::from_u128(99).as_bytes());
        let running = cluster.start().await;
        let store = running.connect().await.unwrap();
        let error = with_frozen_clock(async { store.check(Instant::now() + ONE_ATTEMPT).await })
            .await
            .unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::NotApplied);
        assert!(error.to_string().contains("not agreed on the tables"), "{error}");
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s9_most_nodes_are_asked_only_for_their_table_ids() {
    const NODES: usize = 8;
    let running = Cluster::<NODES>::with_tokens(1).start().await;
    let store = running.connect().await.unwrap();
    store.check(within(60_000)).await.unwrap();

    assert_eq!(running.requests("SELECT table_name, id").len(), NODES);
    assert_eq!(running.requests("FROM system_schema.columns").len(), 2);
    assert!(running.requests("SELECT * FROM system.local").len() <= 2);
}

async fn warnings(change: impl Fn(&mut MockNode)) -> Vec<String> {
    plan(&Cluster::new().each(change).start().await).await.1
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn unreadable_settings_are_reported_as_unchecked() {
    let safe = warnings(|node| node.settings(&SAFE)).await;
    assert!(safe.is_empty(), "{safe:?}");

    let reason =
        "User app has no SELECT permission on <table system_views.settings> or any of its parents";
    let hidden =
        warnings(|node| node.refuse("system_views.settings", DbError::Unauthorized, reason)).await;
    assert_eq!(hidden.len(), 1, "{hidden:?}");
    assert!(hidden[0].contains("not checked") && hidden[0].contains(reason), "{hidden:?}");
    assert!(hidden[0].contains("GRANT SELECT ON system_views.settings"), "{hidden:?}");

    let unreported = warnings(|node| node.settings(&[])).await;
    assert!(unreported[0].contains("not checked"), "{unreported:?}");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s9_unsupported_format_is_reported() {
    let refusal = async |change: fn(&mut MockNode)| {
        let running = Cluster::with_tables().each(change).start().await;
        running.connect().await.unwrap().check(within(60_000)).await.unwrap_err()
    };
    let newer = refusal(|node| node.change("shop.lseq_meta", "value", b"7")).await;
    assert_eq!(newer.kind(), StoreErrorKind::Refused);
    assert_contains!(newer, "`7`", "`1`");
    let missing = refusal(|node| node.clear("shop.lseq_meta")).await;
    assert_contains!(missing.hint().unwrap(), "run `nodetool repair --full shop` on every node.");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn only_a_missing_format_is_read_serially() {
    let serial_reads = async |cluster: Cluster| {
        let running = cluster.start().await;
        let is_valid = running.connect().await.unwrap().check(within(60_000)).await.is_ok();
        let reads = running.requests("shop.lseq_meta");
        (is_valid, reads.iter().filter(|read| read.consistency.is_serial()).count())
    };
    assert_eq!(serial_reads(Cluster::with_tables()).await, (true, 0));

    let truncated = Cluster::with_tables().each(|node| node.clear("shop.lseq_meta"));
    assert_eq!(serial_reads(truncated).await, (false, 1));
}

/// Uses the message of Cassandra 5.0 with two of three nodes paused.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn unavailable_auth_is_an_outage_not_a_wrong_password() {
    let refusal = async |reason| {
        let mut cluster = Cluster::new();
        cluster.nodes.iter_mut().for_each(|node| node.refuse_login(reason));
        let running = cluster.start().await;
        running.connect().await.unwrap_err()
    };
    let unavailable = "Unable to perform authentication: Cannot achieve consistency level QUORUM";
    let error = refusal(unavailable).await;
    assert!(matches!(error, Error::Unavailable { .. }), "{error:?}");
    assert!(error.hint().unwrap().contains("system_auth"), "{error:?}");
    let wrong = refusal("Provided username app and/or password are incorrect").await;
    assert!(matches!(wrong, Error::Refused { .. }), "{wrong:?}");
    assert!(wrong.hint().unwrap().contains("LSEQ_PASSWORD"), "{wrong:?}");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn tickets_are_written_at_quorum_only_where_one_is_forbidden() {
    use lamport_seq::store::cql::scylla::statement::Consistency::{One, Quorum};

    const WRITE: &str = "UPDATE shop.notices USING TTL";
    const GUARDRAIL: &str = "Guardrail write_consistency_levels violated: Provided values [ONE] \
        are not allowed for write consistency levels (disallowed values are: [ANY, ONE])";

    for (refusals, expected) in [(0, vec![One, One]), (1, vec![One, Quorum, Quorum])] {
        let cluster = Cluster::<1>::with_tokens(1)
            .each(|node| node.refuse_first(refusals, WRITE, DbError::Invalid, GUARDRAIL));
        let running = cluster.start().await;
        let store = running.connect().await.unwrap();

        let name = "orders".parse().unwrap();
        let ticket = Ticket { arrival: Duration::from_secs(1), expiry: Duration::from_secs(4) };
        for _ in 0..2 {
            store.write_ticket(&name, ticket, Instant::now() + TIMEOUT).await.unwrap();
        }

        let levels: Vec<_> = running.requests(WRITE).iter().map(|it| it.consistency).collect();
        assert_eq!(levels, expected);
    }
}
