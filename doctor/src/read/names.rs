//! Finds the rows to compare across replicas: every sequence, and a random sample of keys.

use std::collections::{BTreeMap, BTreeSet};

use lamport_seq::__private::concurrent::join_all;
use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::__private::{Pages, boxed};
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::{Row, StoreError};
use uuid::Uuid;

use super::nodes::Peer;
use super::sequences::{PAGE_SIZE, page_query, unreadable_counters};
use super::{Options, successes};
use crate::facts::{ReadResult, Unreadable};

/// The number of keys compared in one run.
const KEY_SAMPLE_SIZE: usize = 200;

/// A row's name and identity.
type Entry = (String, Option<Uuid>);

#[derive(Default)]
pub(super) struct Names {
    pub(super) sequences: BTreeSet<String>,
    pub(super) keys: BTreeSet<String>,
    /// The nodes whose scan failed. They may have rows that no other node has.
    pub(super) unscanned: BTreeMap<String, Unreadable>,
}

/// Returns the names found on any node, since a quorum read could miss some. Fails if no node
/// could be scanned.
pub(super) async fn read(store: &CqlStore, options: Options) -> ReadResult<Names> {
    // The token of a random name is a random position in the table.
    let sample_start = fastrand::u64(..).to_string();
    let peers: Vec<_> = Peer::connected(store, options).collect();
    let results = join_all(peers.iter().map(|peer| entries_on(peer, &sample_start))).await;

    let mut names = Names::default();
    let mut scans = Vec::new();
    for (peer, result) in peers.iter().zip(results) {
        let scan = result.map_err(|error| unreadable_counters(store, error));
        if let Err(error) = &scan {
            names.unscanned.insert(CqlStore::name_of(&peer.node), error.clone());
        }
        scans.push(scan);
    }

    for entry in successes(scans)?.into_iter().flatten() {
        let set = if is_key(&entry) { &mut names.keys } else { &mut names.sequences };
        set.insert(entry.0);
    }
    Ok(names)
}

async fn entries_on(peer: &Peer, sample_start: &str) -> Result<Vec<Entry>, StoreError> {
    let (first_keys, mut entries): (Vec<_>, Vec<_>) =
        scan_until(peer, "counters", is_key).await?.into_iter().partition(is_key);
    if !first_keys.is_empty() {
        // There may be any number of keys, so find the other sequences by their creation records.
        entries.extend(scan_until(peer, "sequences", |_| false).await?);
        let sampled = page(peer, "counters", Some(sample_start)).await?.into_iter().filter(is_key);
        entries.extend(sampled.chain(first_keys).take(KEY_SAMPLE_SIZE));
    }
    Ok(entries)
}

/// Reads `table` through its last page, or through the first page with an entry that `is_end`.
async fn scan_until(
    peer: &Peer,
    table: &str,
    is_end: fn(&Entry) -> bool,
) -> Result<Vec<Entry>, StoreError> {
    let read = |after: Option<String>| async move { page(peer, table, after.as_deref()).await };
    let mut pages = Pages::new(read, |(name, _)| name).until_shorter_than(PAGE_SIZE);

    let mut entries = Vec::new();
    let mut has_ended = false;
    while !has_ended && let Some(page) = pages.next().await? {
        has_ended = page.iter().any(is_end);
        entries.extend(page);
    }
    Ok(entries)
}

#[boxed]
async fn page(peer: &Peer, table: &str, after: Option<&str>) -> Result<Vec<Entry>, StoreError> {
    peer.ask(&page_query("name, created", &peer.store.table(table), after), after.as_slice()).await
}

fn is_key((_, created): &Entry) -> bool {
    created.is_some_and(Row::is_key_identity)
}
