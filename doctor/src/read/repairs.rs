//! Reads the repair history.

use std::collections::{BTreeMap, BTreeSet};

use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::__private::server::{Distribution, Product};
use lamport_seq::store::StoreError;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::value::CqlTimestamp;
use uuid::Uuid;

use super::nodes::Peer;
use super::{Counters, Options, successes, tablets, unreadable};
use crate::facts::{ReadResult, Repair};

/// Returns the full repairs of `counters`. Queries every node, since their histories may differ.
pub(super) async fn read(
    store: &CqlStore,
    counters: Counters,
    options: Options,
) -> ReadResult<Vec<Repair>> {
    if counters.distribution == Distribution::Tablets {
        return tablets::repairs(store, counters.id, options).await;
    }

    let is_scylladb = counters.product == Product::ScyllaDb;
    let table = if is_scylladb {
        "system.repair_history"
    } else {
        "system_distributed.parent_repair_history"
    };
    let privilege = format!("SELECT ON {table}");

    let mut responses = Vec::new();
    for peer in Peer::connected(store, options) {
        let response =
            if is_scylladb { scylladb(&peer, counters.id).await } else { cassandra(&peer).await };
        responses.push(response.map_err(unreadable(store, "the repair history", &privilege)));
    }

    // It is safe to ignore a node that did not answer: a missed repair can cause a needless
    // warning, but cannot hide an overdue repair.
    Ok(successes(responses)?.into_iter().flatten().collect())
}

/// Reads the full repairs of the `counters` table from a Cassandra node's repair history.
async fn cassandra(peer: &Peer) -> Result<Vec<Repair>, StoreError> {
    type Row = (
        Option<CqlTimestamp>,
        Option<BTreeSet<String>>,
        Option<BTreeMap<String, String>>,
        Option<BTreeSet<String>>,
    );

    let cql = "SELECT started_at, columnfamily_names, options, successful_ranges FROM \
        system_distributed.parent_repair_history WHERE keyspace_name = ? ALLOW FILTERING";
    let rows: Vec<Row> = peer.ask(cql, (peer.store.keyspace(),)).await?;

    let counters = peer.store.table_name("counters");
    let repairs = rows.into_iter().filter_map(|(started, tables, options, ranges)| {
        let is_ours = tables.is_some_and(|tables| tables.contains(&counters));
        if !is_ours || !is_full(&options.unwrap_or_default()) {
            return None;
        }

        let ranges = ranges.unwrap_or_default();
        let ranges = ranges.iter().filter_map(|range| tokens(range)).collect();
        let CqlTimestamp(millis) = started?;
        Some(Repair { started_us: millis.saturating_mul(1000), ranges })
    });
    Ok(repairs.collect())
}

async fn scylladb(peer: &Peer, counters: Uuid) -> Result<Vec<Repair>, StoreError> {
    let cql = "SELECT repair_time, range_start, range_end FROM system.repair_history WHERE \
        table_uuid = ?";
    let rows: Vec<(CqlTimestamp, i64, i64)> = peer.ask(cql, (counters,)).await?;
    let repairs = rows.into_iter().map(|(CqlTimestamp(millis), start, end)| Repair {
        started_us: millis.saturating_mul(1000),
        ranges: vec![(start, end)],
    });
    Ok(repairs.collect())
}

/// Returns whether a repair covered all data: not Paxos-only, incremental or a preview.
fn is_full(options: &BTreeMap<String, String>) -> bool {
    let is = |name: &str, value: &str| options.get(name).is_some_and(|found| found == value);
    let is_preview = options.get("previewKind").is_some_and(|kind| kind != "NONE");
    !is("paxosOnly", "true") && !is("incremental", "true") && !is_preview
}

/// Parses a token range such as `(-9223372036854775808,-3074457345618258603]`.
fn tokens(range: &str) -> Option<(i64, i64)> {
    let (start, end) = range.strip_prefix('(')?.strip_suffix(']')?.split_once(',')?;
    Some((start.trim().parse().ok()?, end.trim().parse().ok()?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn partial_repairs_are_not_full() {
        let of = |pairs: &[(&str, &str)]| {
            is_full(&pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect())
        };
        assert!(of(&[("incremental", "false"), ("paxosOnly", "false"), ("previewKind", "NONE")]));
        assert!(!of(&[("incremental", "false"), ("paxosOnly", "true")]));
        assert!(!of(&[("incremental", "true")]));
        assert!(!of(&[("previewKind", "ALL")]));
    }

    proptest! {
        #[test]
        fn token_ranges_round_trip_and_reject_truncation(start: i64, end: i64, cut in 0..48usize) {
            let text = format!("({start},{end}]");
            prop_assert_eq!(tokens(&text), Some((start, end)));
            prop_assert_eq!(tokens(&text[..cut % text.len()]), None);
        }
    }
}
