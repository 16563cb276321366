//! What the nodes of a cluster report about themselves (S24).

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use crc::{CRC_32_ISCSI, Crc};
use uuid::Uuid;

use super::{Partition, Ring, StoreError, refused};
use crate::error::Suggestion;
use crate::server::settings::{DIRECT_IO_FIX, WITHOUT_DIRECT_IO};
use crate::values::SequenceName;

/// The nodes of a cluster, as one client sees them.
#[derive(Clone, Debug, Default)]
pub struct Nodes {
    /// The number of replicas of a row.
    pub replicas: usize,
    /// Every node that can hold a row, by its host ID, with its status if it has responded.
    pub all: BTreeMap<Uuid, Option<NodeStatus>>,
    /// Which nodes hold which rows. If that is unknown, any two nodes may share a row.
    pub ring: Option<Arc<Ring>>,
    /// Why this poll cannot show restarts. It may then lack nodes.
    pub refusal: Option<StoreError>,
    /// The advertised addresses of the silent nodes, as far as they are known.
    pub silent_addresses: BTreeMap<Uuid, String>,
    /// The silent nodes that the next poll must ask the cluster about. The caller sets this before
    /// it passes these results to that poll.
    pub doubted: BTreeSet<Uuid>,
    /// What the cluster says about the `doubted` nodes of the previous poll that are still silent.
    pub silence: Silence,
}

/// What the nodes that respond to a client say about some that do not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Silence {
    /// They were not asked, or gave no clear answer.
    #[default]
    Unexplained,
    /// A silent node is up, so it is this client that cannot reach it.
    Unreachable,
    /// The silent nodes are down, and the others still form a quorum for some rows.
    Down,
    /// The silent nodes seem to be down, but the others form no quorum. It may be those others that
    /// are cut off from a working cluster.
    NoQuorum,
}

impl Nodes {
    /// Returns nodes of which none has responded.
    #[cfg(feature = "cassandra")]
    pub(crate) fn silent(ids: impl IntoIterator<Item = Uuid>) -> Self {
        Self { all: ids.into_iter().map(|id| (id, None)).collect(), ..Self::default() }
    }

    /// Returns whether a node belongs to this poll, but has not responded.
    pub(crate) fn is_silent(&self, id: Uuid) -> bool {
        self.all.get(&id).is_some_and(Option::is_none)
    }

    pub(crate) fn silent_ids(&self) -> BTreeSet<Uuid> {
        self.all.keys().copied().filter(|id| self.is_silent(*id)).collect()
    }

    /// Lists the [names](Self::name_of) of these nodes.
    pub(crate) fn describe(&self, ids: &BTreeSet<Uuid>) -> String {
        let mut names: Vec<_> = ids.iter().map(|id| self.name_of(*id)).collect();
        names.sort();
        names.join(", ")
    }

    /// Returns the address of a silent node, if that is known, or else its host ID.
    pub(crate) fn name_of(&self, id: Uuid) -> String {
        self.silent_addresses.get(&id).cloned().unwrap_or_else(|| id.to_string())
    }

    /// Returns the nodes that have responded.
    pub(crate) fn responses(&self) -> impl Iterator<Item = (Uuid, NodeStatus)> {
        self.all.iter().filter_map(|(id, status)| Some((*id, (*status)?)))
    }

    /// Returns the nodes that may hold a partition of a sequence.
    pub(crate) fn replicas_of(&self, partition: Partition, name: &SequenceName) -> BTreeSet<Uuid> {
        match &self.ring {
            Some(ring) => ring.replicas_of(partition, name),
            None => self.all.keys().copied().collect(),
        }
    }

    /// Returns the number of replicas of a partition that [these nodes](Self::replicas_of) may
    /// hold.
    pub(crate) fn replica_count(&self, holders: &BTreeSet<Uuid>) -> usize {
        if self.ring.is_some() { holders.len() } else { self.replicas }
    }

    /// Returns the time of the replicas of a sequence's row, unless all of them are silent.
    pub(crate) fn time_of_row(&self, name: &SequenceName) -> Option<ReplicaTime> {
        const CHECKSUM: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);
        let replicas = self.replicas_of(Partition::Row, name);

        let mut digest = CHECKSUM.digest();
        let mut seconds = None;
        for (id, node) in self.responses().filter(|(id, _)| replicas.contains(id)) {
            digest.update(id.as_bytes());
            digest.update(&node.run.generation.to_be_bytes());
            if let Some(run_id) = node.run.id {
                digest.update(&run_id.get().to_be_bytes());
            }
            seconds = seconds.max(Some(node.seen));
        }
        let starts = digest.finalize() % (1 << ReplicaTime::CHECKSUM_BITS);
        Some(ReplicaTime { seconds: seconds?, starts })
    }

    /// Returns how many nodes that were down together count as a loss for the whole store (S24).
    pub(crate) fn store_wide_limit(&self) -> usize {
        self.replicas.clamp(1, 2)
    }

    pub(crate) fn ring_checksum(&self) -> Option<Uuid> {
        self.ring.as_deref().map(Ring::checksum)
    }

    /// Returns whether a node has fallen silent, returned or restarted since the `previous` poll.
    pub(crate) fn differ_from(&self, previous: &Self) -> bool {
        self.all.iter().any(|(id, new)| match previous.all.get(id) {
            Some(old) => old.map(|status| status.run) != new.map(|status| status.run),
            None => new.is_none(),
        })
    }

    /// Fails if a node never syncs its commit log. `skip-ahead` relies on knowing when a write is
    /// on disk (S25).
    pub(crate) fn check_commit_logs(&self) -> Result<(), StoreError> {
        let Some((id, _)) = self.responses().find(|(_, node)| node.never_syncs) else {
            return Ok(());
        };
        let message = format!(
            "`skip-ahead` cannot protect this cluster, because the node {id} writes its commit log \
             with direct I/O, which Cassandra before {DIRECT_IO_FIX} never syncs (CASSANDRA-20692)"
        );
        Err(refused(message).with_hint(format!(
            "upgrade each such node to Cassandra {DIRECT_IO_FIX} or later, or set \
             `{WITHOUT_DIRECT_IO}` in its cassandra.yaml and restart it. To keep the nodes as they \
             are, set LSEQ_WATERMARK_STORE to a SQL database and run {}",
            Suggestion::Init
        )))
    }
}

/// The time on the fastest clock of some replicas (S33). Clients store it, so it must stay as
/// `docs/formats.md` describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaTime {
    /// The Unix time.
    pub seconds: i64,
    /// A checksum of their host IDs and runs.
    pub starts: u32,
}

impl ReplicaTime {
    pub(crate) const CHECKSUM_BITS: u32 = 28;

    /// Returns the time since `earlier`, if the same replicas have run since then. That compares a
    /// clock only with itself.
    pub(crate) fn since(self, earlier: Self) -> Option<Duration> {
        let seconds = u64::try_from(self.seconds - earlier.seconds).unwrap_or(0);
        (self.starts == earlier.starts).then(|| Duration::from_secs(seconds))
    }
}

/// Refuses a cluster whose restarts cannot be seen.
pub(crate) fn unwatchable(reason: &str) -> StoreError {
    refused(format!("crashes cannot be detected, because {reason}")).with_hint(format!(
        "connect to the nodes without a proxy, or set LSEQ_WATERMARK_STORE to a SQL database and \
         run {}. To accept instead that a crash can repeat IDs, add `--protection off` to that \
         command",
        Suggestion::Init
    ))
}

/// Identifies the time from one start of a node until it stops.
///
/// The generation alone does not do that. A node stores it with its own clock as the write
/// timestamp, so one start with a fast clock freezes it: later starts leave it unchanged until that
/// time has passed. A start with a slow clock leaves it unchanged too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Run {
    /// The node's `gossip_generation`, which is normally its start time.
    pub generation: i64,
    /// A random number that the node draws when it starts. ScyllaDB has none, and neither have the
    /// records of releases up to 0.2.0.
    pub id: Option<NonZeroU64>,
}

/// A node's own account of itself. Times are Unix seconds on that node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// Changes whenever the node restarts.
    pub run: Run,
    /// When the node started. A store reports the generation, and the client replaces that with a
    /// later bound or the present time if it cannot be right. Clients may therefore disagree.
    pub started: i64,
    /// When it responded.
    pub seen: i64,
    /// A transaction that it has acknowledged reaches its disk within 1.5 of these periods.
    pub sync_period: Duration,
    /// The same for other writes, such as watermarks and the journal.
    pub plain_sync_period: Duration,
    /// Whether the node is known not to keep these periods, because of a bug.
    pub never_syncs: bool,
}

impl NodeStatus {
    /// The period of a node whose settings are unknown, which is Cassandra's default.
    pub const DEFAULT_SYNC_PERIOD: Duration = Duration::from_secs(10);

    /// Returns the status of a node that syncs all writes alike, and whose run has no ID.
    pub fn new(started: i64, seen: i64, sync_period: Duration) -> Self {
        let run = Run { generation: started, id: None };
        Self { run, started, seen, sync_period, plain_sync_period: sync_period, never_syncs: false }
    }

    /// Returns whether the node has not restarted since an `earlier` status or record.
    pub(crate) fn continues(&self, earlier: &Self) -> bool {
        // A record without an ID has only the generation, which is frozen while it is in the
        // future.
        let matches_old_record = earlier.run == Run { id: None, ..self.run };
        earlier.run == self.run || (matches_old_record && !self.has_future_generation())
    }

    pub(crate) fn has_future_generation(&self) -> bool {
        self.run.generation > self.seen
    }

    /// Returns the status with a start time that is neither before the true start nor in the
    /// future. `earlier` is the latest corrected status or record of the node.
    pub(crate) fn corrected(self, earlier: Option<&Self>) -> Self {
        let Run { generation, id } = self.run;
        let started = match earlier {
            // Without an ID, the node may have restarted since any earlier bound was found.
            Some(earlier) if id.is_some() && earlier.run == self.run => earlier.started,
            Some(earlier) if id.is_some() && !self.continues(earlier) => {
                let follows = generation > earlier.run.generation && generation >= earlier.seen;
                if follows { generation } else { self.seen }
            }
            _ => generation,
        };
        Self { started: started.min(self.seen), ..self }
    }

    /// Returns how long a write takes to reach the disk of a node with this sync period. Cassandra
    /// stops acknowledging writes if a sync is late by half of its period.
    pub(crate) fn sync_time(period: Duration) -> Duration {
        period * 3 / 2
    }

    /// Returns for how long the node has run, at least. Both of its times are rounded down.
    pub(crate) fn least_uptime(self) -> Duration {
        Duration::from_secs(u64::try_from(self.seen - self.started - 1).unwrap_or(0))
    }
}
