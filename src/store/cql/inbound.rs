//! Shows that a coordinator has used no message of a certain node during a read (S42).
//!
//! Cassandra 4.0 and later count the messages from each address. A message counts as scheduled from
//! before it is used until after it has counted as processed, and a row of the table has these two
//! counts in that order. Both outlast a connection. The count of received messages does not: it
//! drops for a moment when a connection closes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::try_join;
use tokio::time::Instant;
use uuid::Uuid;

use super::schema::query::Query;
use crate::runtime::lock;
use crate::store::{StoreError, StoreFuture};

const COUNTS: &str =
    "SELECT address, port, scheduled_count, processed_count FROM system_views.internode_inbound";
const PEERS: &str = "SELECT peer, peer_port, host_id FROM system.peers_v2";

/// How long a client does without the counts after a refusal, which the cluster may audit.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(60);

type Address = (IpAddr, i32);
type Peer = (IpAddr, i32, Option<Uuid>);

#[derive(Clone, Copy, Debug)]
struct Counts {
    scheduled: i64,
    processed: i64,
}

/// Reads the counts of a store's coordinators.
#[derive(Debug, Default)]
pub(super) struct Inbound {
    /// When a coordinator last lacked the table, or the role its grant.
    refused: Mutex<Option<Instant>>,
}

impl Inbound {
    /// Returns the result of `read`, unless `excluded` may have taken part in it. `coordinator`
    /// must lead to the node that coordinates the read.
    pub(super) async fn read_without<T>(
        &self,
        excluded: Uuid,
        coordinator: impl Fn() -> Query,
        read: StoreFuture<'_, T>,
    ) -> Result<Option<T>, StoreError> {
        if lock(&self.refused).is_some_and(|at| at.elapsed() < PAUSE_AFTER_REFUSAL) {
            return Ok(None);
        }
        let Some(before) = self.unless_refused(read_counts(coordinator()).await)? else {
            return Ok(None);
        };

        let found = read.await?;
        let later = try_join(read_counts(coordinator()), coordinator().rows(PEERS)).await;
        let is_proven = self
            .unless_refused(later)?
            .is_some_and(|(after, peers)| was_quiet(excluded, &before, &after, &peers));
        Ok(is_proven.then_some(found))
    }

    fn unless_refused<T>(&self, result: Result<T, StoreError>) -> Result<Option<T>, StoreError> {
        match result {
            Err(error) if !error.is_transient() => {
                tracing::debug!(%error, "cannot read which nodes a coordinator has heard from");
                *lock(&self.refused) = Some(Instant::now());
                Ok(None)
            }
            result => result.map(Some),
        }
    }
}

async fn read_counts(coordinator: Query) -> Result<BTreeMap<Address, Counts>, StoreError> {
    let rows: Vec<(IpAddr, i32, i64, i64)> = coordinator.rows(COUNTS).await?;
    let entry = |(ip, port, scheduled, processed)| ((ip, port), Counts { scheduled, processed });
    Ok(rows.into_iter().map(entry).collect())
}

/// Returns whether all messages between two reads of the counts came from other nodes than `node`.
/// A node can restart with a new address, so an unknown one counts as its own.
fn was_quiet(
    node: Uuid,
    before: &BTreeMap<Address, Counts>,
    after: &BTreeMap<Address, Counts>,
    peers: &[Peer],
) -> bool {
    let owners: BTreeMap<_, _> = peers.iter().map(|&(ip, port, id)| ((ip, port), id)).collect();
    let is_of_other_node =
        |address| owners.get(address).copied().flatten().is_some_and(|id| id != node);
    let is_unused = |address| {
        let counts = before.get(address).zip(after.get(address));
        counts.is_some_and(|(old, new)| new.scheduled == 0 && new.processed == old.processed)
    };
    before.keys().chain(after.keys()).all(|address| is_of_other_node(address) || is_unused(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s42_a_node_is_quiet_only_if_none_of_its_possible_addresses_has_a_new_message() {
        let [node, other] = [1, 2].map(Uuid::from_u128);
        let ip = |host| IpAddr::from([10, 0, 0, host]);
        let peers = [(ip(1), 7000, Some(node)), (ip(2), 7000, Some(other)), (ip(3), 7000, None)];
        let counts = |rows: &[(u8, i64, i64)]| {
            let entry =
                |&(host, scheduled, processed)| ((ip(host), 7000), Counts { scheduled, processed });
            rows.iter().map(entry).collect()
        };

        let before = counts(&[(1, 0, 50), (2, 0, 70)]);
        for (after, is_quiet) in [
            (&[(1, 0, 50), (2, 1, 75)][..], true),
            (&[(1, 0, 51), (2, 0, 70)], false),
            (&[(1, 1, 50), (2, 0, 70)], false),
            (&[(2, 0, 75)], false),
            (&[(1, 0, 50), (2, 0, 75), (3, 0, 1)], false),
            (&[(1, 0, 50), (2, 0, 75), (4, 0, 1)], false),
        ] {
            assert_eq!(was_quiet(node, &before, &counts(after), &peers), is_quiet, "{after:?}");
        }
    }
}
