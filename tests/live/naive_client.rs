//! Compares the library with a naive implementation of the published algorithm, to show that the
//! history checker detects real duplicates. The naive client uses one UUID per process, retries the
//! same range immediately, and infers ownership from `node` alone.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::history::{
    How, Incarnation, Options, Property, Recorder, Report, Source, check,
};
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::statement::prepared::PreparedStatement;
use lamport_seq::store::cql::scylla::statement::{Consistency, SerialConsistency};
use lamport_seq::{Definition, IdRange, LamportTimestamp};
use scylla_proxy::{Reaction, RequestReaction};
use test_support::assert_distinct;
use uuid::Uuid;

use crate::proxy::{ProxiedClient, TAG};
use crate::support::{Keyspace, blocks_of_ten};

const SHORT_TIMEOUT: Duration = Duration::from_millis(700);
/// Also the number of times the naive client sends each write.
const FAULTS_PER_NODE: usize = 2;
const BLOCK: i64 = 10;

struct NaiveClient {
    node: Uuid,
    sequence: String,
    update: PreparedStatement,
    select: PreparedStatement,
    session: Arc<Session>,
    history: Incarnation,
}

impl NaiveClient {
    async fn open(
        proxied: &ProxiedClient,
        keyspace: &Keyspace,
        sequence: &str,
        recorder: &Recorder,
    ) -> Self {
        let started = recorder.now();
        let session = proxied.session.clone();
        let table = format!("{}.counters", keyspace.name);
        let cql = format!("UPDATE {table} SET node = ?, value = ? WHERE name = ? IF value = ?");
        let mut update = session.prepare(cql).await.unwrap();
        // The consistency levels are correct, so they are not the cause of the duplicates.
        update.set_consistency(Consistency::Quorum);
        update.set_serial_consistency(Some(SerialConsistency::Serial));
        update.set_request_timeout(Some(SHORT_TIMEOUT));
        let cql = format!("SELECT node, value FROM {table} WHERE name = ?");
        let mut select = session.prepare(cql).await.unwrap();
        select.set_consistency(Consistency::Serial);
        // One UUID for the whole process, tagged so that the proxy matches its writes.
        let mut node = *Uuid::new_v4().as_bytes();
        node[..TAG.len()].copy_from_slice(&TAG);
        let node = Uuid::from_bytes(node);
        let definition = Definition::default();
        let history = recorder.open(recorder.handle(), sequence, &definition, 0, started);
        Self { node, sequence: sequence.to_owned(), update, select, session, history }
    }

    async fn row(&self) -> (Option<Uuid>, i64) {
        let response = self.session.execute_unpaged(&self.select, (&self.sequence,)).await.unwrap();
        response.into_rows_result().unwrap().single_row().unwrap()
    }

    /// Reserves and issues ten IDs.
    async fn next_ids(&self) -> Vec<i64> {
        loop {
            let started = self.history.now();
            let (_, old) = self.row().await;
            let new = old + BLOCK;
            let operation = self.history.reserve(old, LamportTimestamp::new(new, self.node));
            let values = (self.node, new, &self.sequence, old);
            // On a timeout, retry immediately with the same range.
            for _ in 0..FAULTS_PER_NODE {
                if self.session.execute_unpaged(&self.update, values).await.is_ok() {
                    break;
                }
            }
            // Assume success if the row has this client's node, regardless of its value.
            if self.row().await.0 == Some(self.node) {
                operation.ok();
                let range = IdRange::new(old + 1, new, 1).unwrap();
                self.history.give_ranges(How::Reserve, &[range], started);
                return range.into_iter().collect();
            }
            operation.fail("another node");
        }
    }
}

/// Runs two clients, applying `fault` to the first client's second reservation. Returns all IDs and
/// the checker's report.
async fn run_and_check(label: &str, fault: RequestReaction, naive: bool) -> (Vec<i64>, Report) {
    let keyspace = Keyspace::shared().await;
    let mut proxied = ProxiedClient::connect(&keyspace, SHORT_TIMEOUT).await;
    let direct = keyspace.connect().await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("history.jsonl");
    let recorder = Recorder::to_file(&file).unwrap();
    let name = &*format!("{label}, naive: {naive}");
    // Opening the rival creates the sequence.
    let rival = blocks_of_ten(&direct, name).record(&recorder).await.unwrap();
    let mut ids = Vec::new();
    if naive {
        let client = NaiveClient::open(&proxied, &keyspace, name, &recorder).await;
        ids.extend(client.next_ids().await);
        proxied.set_request_fault(Some((FAULTS_PER_NODE, fault)));
        ids.extend(client.next_ids().await);
    } else {
        let client = blocks_of_ten(&proxied.store, name).tag(TAG).record(&recorder).await.unwrap();
        ids.extend(client.next_ids(10).await.unwrap().into_iter().flatten());
        proxied.set_request_fault(Some((FAULTS_PER_NODE, fault)));
        ids.extend(client.next_ids(10).await.unwrap().into_iter().flatten());
    }
    ids.extend(rival.next_ids(10).await.unwrap().into_iter().flatten());
    let report = check(&[Source::file(&file)], Options::default()).unwrap();
    (ids, report)
}

fn faults() -> [(&'static str, RequestReaction); 2] {
    let late = RequestReaction::delay(Duration::from_secs(3));
    [("lost", RequestReaction::drop_frame()), ("late", late)]
}

/// The row still has the client's node from its previous block, so a lost write looks applied.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s1_s2_checker_detects_duplicates_from_the_naive_client() {
    for (label, fault) in faults() {
        let (mut ids, report) = run_and_check(label, fault, true).await;
        let issued = ids.len();
        ids.sort_unstable();
        ids.dedup();
        assert!(ids.len() < issued, "{label}: the fault caused no duplicate");
        let violation = report.violations.iter().find(|it| it.property == Property::Unique);
        let violation = violation.unwrap_or_else(|| panic!("{label}: {:#?}", report.violations));
        println!("{label}: {violation}");
        assert!(violation.problem.ends_with("issued twice"), "{label}: {violation}");
        assert_eq!(violation.operations.len(), 2, "{label}: {violation}");
        assert!(report.found.contains_key(&Property::Ranges), "{label}: {:?}", report.found);
        assert!(report.found.contains_key(&Property::Attempts), "{label}: {:?}", report.found);
    }
}

/// The library uses a new UUID per attempt and confirms both the node and the value.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s1_s2_library_issues_no_duplicates_under_the_same_faults() {
    for (label, fault) in faults() {
        let (ids, report) = run_and_check(label, fault, false).await;
        assert_eq!(ids.len(), 30, "{label}");
        assert!(report.is_clean(), "{label}: {:#?}", report.violations);
        assert!(
            report.summary.unknown > 0,
            "{label}: the fault was never triggered: {:?}",
            report.summary
        );
        assert_distinct(ids);
    }
}
