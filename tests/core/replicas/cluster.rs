//! Nodes that each have their own copy of the tables, so that a quorum can be stale.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use lamport_seq::__private::BoxFuture;
use lamport_seq::__private::store::{
    Ceiling, Ceilings, Level, Nodes, Partition, ProtectionNote, ReplicaRead, Replicas, Reply, Ring,
    SignSource, Truncation,
};
use lamport_seq::store::{
    Change, DurableWatermark, LeaseChange, LeaseRow, Listed, Notices, Row, Store, StoreError,
    StoreErrorKind, StoreFuture, StoreIdentity, Swapped, Upkeep, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{LamportTimestamp, SequenceName};
use test_support::{Interceptor, StoreResult};
use tokio::time::{Instant, sleep, timeout_at};
use uuid::Uuid;

use super::placement::{Participants, key_of, partition};

/// The start of the scope in which clients record the ring.
pub(super) const RING_RECORD: &str = "journal/ring";

/// A value with its write time. As in Cassandra, the latest one of any replica counts.
type Cell<T> = (u64, T);

/// The data of one replica.
#[derive(Clone, Default)]
pub(super) struct Tables {
    /// The columns that a reservation writes.
    pub(super) timestamps: BTreeMap<SequenceName, Cell<LamportTimestamp>>,
    /// The other columns.
    pub(super) definitions: BTreeMap<SequenceName, Cell<Row>>,
    pub(super) creations: BTreeMap<SequenceName, Cell<Uuid>>,
    pub(super) ceilings: BTreeMap<(SequenceName, Uuid), Ceiling>,
    pub(super) leases: BTreeMap<SequenceName, Cell<LeaseRow>>,
    pub(super) watermarks: BTreeMap<(String, SequenceName), Vec<DurableWatermark>>,
    /// The protection that `lseq_meta` names.
    pub(super) note: Option<Cell<String>>,
}

impl Tables {
    /// Copies the rows and the watermarks that only `other` has.
    pub(super) fn add_missing(&mut self, other: &Self) {
        fn add<K: Clone + Ord, V: Clone>(to: &mut BTreeMap<K, V>, from: &BTreeMap<K, V>) {
            *to = from.clone().into_iter().chain(std::mem::take(to)).collect();
        }
        add(&mut self.timestamps, &other.timestamps);
        add(&mut self.definitions, &other.definitions);
        add(&mut self.creations, &other.creations);
        add(&mut self.ceilings, &other.ceilings);
        add(&mut self.watermarks, &other.watermarks);
    }
}

/// How far `lseq init` has got in creating the tables.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Schema {
    Dropped,
    HasRows,
    HasWatermarks,
    Complete,
}

#[expect(clippy::struct_excessive_bools, reason = "independent faults")]
pub(super) struct State {
    pub(super) tables: Vec<Tables>,
    /// The start time of each node that is up.
    pub(super) started: Vec<Option<i64>>,
    /// The nodes that serve as replicas, but do not respond to clients.
    pub(super) unseen: BTreeSet<usize>,
    /// The nodes that answer no reads, although the cluster regards them as up.
    pub(super) frozen: BTreeSet<usize>,
    /// The nodes whose disks have stalled, and when each of them last synced.
    pub(super) stalled: BTreeMap<usize, Instant>,
    /// By how many seconds the clock of each node is ahead.
    pub(super) skews: Vec<i64>,
    /// Whether each run of a node has an ID, as on Cassandra.
    pub(super) has_run_ids: bool,
    /// What the nodes report in place of their start times.
    pub(super) frozen_generation: Option<i64>,
    /// Whether the nodes report that they never sync their commit logs.
    pub(super) never_syncs: bool,
    /// The nodes that have left the cluster.
    pub(super) removed: BTreeSet<usize>,
    /// The running node that each of these coordinators wrongly regards as down.
    pub(super) regarded_as_down: BTreeMap<usize, usize>,
    /// Whether coordinators show which nodes they have heard from, as since Cassandra 4.0.
    pub(super) counts_messages: bool,
    /// Makes any coordinator that a client has not chosen regard some replica as down.
    pub(super) fails_at_all: bool,
    /// These imitate a coordinator that does not know the tables yet.
    pub(super) rejects_replica_reads: bool,
    pub(super) rejects_next_watermark_read: bool,
    /// Cuts off the holders of leases.
    pub(super) rejects_renewals: bool,
    /// If unset, every node holds all rows.
    pub(super) ring: Option<Arc<Ring>>,
    pub(super) replicas: usize,
    /// The node that a quorum leaves out while all are up. It receives no writes either.
    pub(super) slowest: Option<usize>,
    /// Further nodes that receive no writes.
    pub(super) deaf: BTreeSet<usize>,
    /// Makes the next reservation reach only the slowest node.
    pub(super) loses_next_swap: bool,
    /// Delays the next reservation on its way to the replicas.
    pub(super) swap_delay: Option<Duration>,
    /// Delays the response to the next write of a ceiling.
    pub(super) ceiling_delay: Option<Duration>,
    pub(super) rejects_next_ceiling: bool,
    /// Every ceiling that a client has tried to write, in order.
    pub(super) sent_ceilings: Vec<Ceiling>,
    /// An old proposal that Paxos completes again before the next reservation.
    pub(super) replay: Option<LamportTimestamp>,
    pub(super) conflicts: u32,
    pub(super) instance: Uuid,
    pub(super) host_ids: Vec<Uuid>,
    /// Replaces the host IDs in sections, as on Cassandra 6.0.
    pub(super) derived_id: Option<Uuid>,
    /// If unset, new clients keep all evidence in the first section of their host.
    pub(super) reports_host_ids: bool,
    pub(super) schema: Schema,
    /// Each node's latest truncation, if the cluster shows the signs of a restore.
    pub(super) truncations: Option<Vec<Truncation>>,
    /// While the watermarks are being truncated, the writes that will survive that.
    pub(super) survivors: Option<Tables>,
    pub(super) round_trip: Duration,
    pub(super) reads_from_all: u32,
    pub(super) serial_reads: u32,
    clock: u64,
}

/// The replicas that take part in one request.
struct Request<'a> {
    state: MutexGuard<'a, State>,
    /// The nodes that are read.
    nodes: Vec<usize>,
    writers: Vec<usize>,
}

type Column<T> = fn(&mut Tables) -> &mut BTreeMap<SequenceName, Cell<T>>;

impl Request<'_> {
    /// Returns the latest cell, and repairs the replicas that were read.
    fn read<T: Clone>(&mut self, column: Column<T>, name: &SequenceName) -> Option<T> {
        let tables = &mut self.state.tables;
        let cells =
            self.nodes.iter().filter_map(|node| column(&mut tables[*node]).get(name).cloned());
        let latest = cells.max_by_key(|(time, _)| *time)?;
        for node in &self.nodes {
            column(&mut tables[*node]).insert(name.clone(), latest.clone());
        }
        Some(latest.1)
    }

    fn write<T: Clone>(&mut self, column: Column<T>, name: &SequenceName, value: T) {
        self.state.clock += 1;
        let cell = (self.state.clock, value);
        for node in &self.writers {
            column(&mut self.state.tables[*node]).insert(name.clone(), cell.clone());
        }
    }

    fn names<T>(&mut self, column: Column<T>, after: Option<&SequenceName>) -> Vec<SequenceName> {
        let mut names = BTreeSet::new();
        for node in &self.nodes {
            names.extend(column(&mut self.state.tables[*node]).keys().cloned());
        }
        names.into_iter().filter(|name| Some(name) > after).collect()
    }

    fn row(&mut self, name: &SequenceName) -> Option<Row> {
        let timestamp = self.read(|tables| &mut tables.timestamps, name)?;
        let bare =
            Row { timestamp, created: None, definition: None, retired: false, written: None };
        Some(Row { timestamp, ..self.read(|tables| &mut tables.definitions, name).unwrap_or(bare) })
    }

    fn creation(&mut self, name: &SequenceName) -> Option<Uuid> {
        self.read(|tables| &mut tables.creations, name)
    }

    fn lease(&mut self, name: &SequenceName) -> Option<LeaseRow> {
        self.read(|tables| &mut tables.leases, name)
    }

    /// Returns the furthest record of each identity, and repairs the replicas that were read.
    fn ceilings(&mut self, name: &SequenceName) -> BTreeMap<Uuid, Ceiling> {
        let stored = self.nodes.iter().flat_map(|node| &self.state.tables[*node].ceilings);
        let mut records: Vec<_> = stored.filter(|((sequence, _), _)| sequence == name).collect();
        records.sort_by_key(|(_, ceiling)| ceiling.position());
        let furthest: BTreeMap<_, _> =
            records.into_iter().map(|((_, identity), it)| (*identity, it.clone())).collect();

        for node in &self.nodes {
            let keyed = furthest.iter().map(|(id, it)| ((name.clone(), *id), it.clone()));
            self.state.tables[*node].ceilings.extend(keyed);
        }
        furthest
    }

    fn write_ceiling(&mut self, name: &SequenceName, identity: Uuid, ceiling: &Ceiling) {
        let key = (name.clone(), identity);
        for node in &self.writers {
            let ceilings = &mut self.state.tables[*node].ceilings;
            if ceilings.get(&key).is_none_or(|old| old.position() <= ceiling.position()) {
                ceilings.insert(key.clone(), ceiling.clone());
            }
        }
    }

    /// Merges the replicas' watermarks into `merged`, and gives each replica the result.
    fn watermarks(
        &mut self,
        scope: &str,
        name: &SequenceName,
        mut merged: Vec<DurableWatermark>,
    ) -> Vec<DurableWatermark> {
        let key = (scope.to_owned(), name.clone());
        if !merged.is_empty() {
            self.nodes.clone_from(&self.writers);
        }
        for node in &self.nodes {
            for watermark in self.state.tables[*node].watermarks.get(&key).into_iter().flatten() {
                watermark.merge_into(&mut merged);
            }
        }
        for node in self.nodes.iter().filter(|_| !merged.is_empty()) {
            self.state.tables[*node].watermarks.insert(key.clone(), merged.clone());
        }
        merged
    }
}

#[derive(Clone)]
pub(super) struct Cluster {
    state: Arc<Mutex<State>>,
    /// Holds the notices, which are not replicated.
    notices: MemoryStore,
    epoch: Instant,
}

impl Cluster {
    pub(super) fn new() -> Self {
        Self::with_nodes(3)
    }

    pub(super) fn with_nodes(count: usize) -> Self {
        let state = State {
            tables: vec![Tables::default(); count],
            started: vec![Some(1); count],
            unseen: BTreeSet::new(),
            frozen: BTreeSet::new(),
            stalled: BTreeMap::new(),
            skews: vec![0; count],
            has_run_ids: false,
            frozen_generation: None,
            never_syncs: false,
            removed: BTreeSet::new(),
            deaf: BTreeSet::new(),
            regarded_as_down: BTreeMap::new(),
            counts_messages: false,
            fails_at_all: false,
            rejects_replica_reads: false,
            rejects_next_watermark_read: false,
            rejects_renewals: false,
            swap_delay: None,
            ceiling_delay: None,
            rejects_next_ceiling: false,
            sent_ceilings: Vec::new(),
            replay: None,
            conflicts: 0,
            ring: None,
            replicas: count,
            slowest: None,
            loses_next_swap: false,
            instance: Uuid::from_u128(1),
            host_ids: (1..).map(Uuid::from_u128).take(count).collect(),
            derived_id: None,
            reports_host_ids: true,
            schema: Schema::Complete,
            truncations: None,
            survivors: None,
            round_trip: Duration::from_millis(5),
            reads_from_all: 0,
            serial_reads: 0,
            clock: 0,
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            notices: MemoryStore::new(),
            epoch: Instant::now(),
        }
    }

    /// Returns an empty cluster whose clocks agree with those of this one.
    pub(super) fn neighbor(&self) -> Self {
        Self { epoch: self.epoch, ..Self::new() }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(super) fn now(&self) -> i64 {
        1000 + self.epoch.elapsed().as_secs().cast_signed()
    }

    fn require(&self, schema: Schema) -> StoreResult<()> {
        if self.state().schema < schema {
            return Err(missing_table());
        }
        Ok(())
    }

    async fn request(
        &self,
        level: Level,
        key: Option<&SequenceName>,
        deadline: Instant,
    ) -> StoreResult<Request<'_>> {
        self.travel(deadline).await?;
        let participants = self.state().participants(level, key);
        let Some(Participants { readers, writers }) = participants else {
            return Err(StoreError::new(StoreErrorKind::NotApplied, "a replica is down"));
        };
        self.await_frozen(level, &readers, deadline).await?;
        Ok(Request { state: self.state(), nodes: readers, writers })
    }

    /// Like [`request`](Self::request), for one that the replicas write to their commit logs. That
    /// includes a serial read, for which they record a Paxos promise.
    async fn logged_request(
        &self,
        key: &SequenceName,
        deadline: Instant,
    ) -> StoreResult<Request<'_>> {
        let mut request = self.request(Level::Quorum, Some(key), deadline).await?;
        let writers = request.state.without_blocked(&request.writers, key);
        request.writers = writers.ok_or_else(no_response)?;
        if !request.nodes.iter().all(|node| request.writers.contains(node)) {
            request.nodes = request.writers.clone();
        }
        Ok(request)
    }

    /// Like [`request`](Self::request), but returns `None` if too few replicas count as alive.
    async fn request_through(
        &self,
        read: ReplicaRead,
        key: &SequenceName,
        deadline: Instant,
    ) -> StoreResult<Option<Request<'_>>> {
        self.travel(deadline).await?;
        let readers = {
            let state = self.state();
            match state.host_ids.iter().position(|id| Some(*id) == read.coordinator) {
                Some(node) if state.started[node].is_none() || state.unseen.contains(&node) => {
                    return Err(StoreError::new(StoreErrorKind::NotApplied, "no connection"));
                }
                Some(node) => state.readers_through(node, read.level, key),
                None => state.participants(read.level, Some(key)).map(|it| it.readers),
            }
        };

        let Some(nodes) = readers else { return Ok(None) };
        self.await_frozen(read.level, &nodes, deadline).await?;
        Ok(Some(Request { state: self.state(), nodes, writers: Vec::new() }))
    }

    async fn travel(&self, deadline: Instant) -> StoreResult<()> {
        let round_trip = self.state().round_trip;
        timeout_at(deadline, sleep(round_trip)).await.map_err(|_| no_response())?;
        self.require(Schema::HasRows)
    }

    /// Times out if a read at `ALL` needs a frozen node. A quorum speculates on another replica.
    async fn await_frozen(
        &self,
        level: Level,
        readers: &[usize],
        deadline: Instant,
    ) -> StoreResult<()> {
        self.state().reads_from_all += u32::from(level == Level::All);
        if level == Level::All && readers.iter().any(|node| self.state().frozen.contains(node)) {
            drop(timeout_at(deadline, sleep(READ_TIMEOUT)).await);
            return Err(no_response());
        }
        Ok(())
    }
}

fn missing_table() -> StoreError {
    StoreError::new(StoreErrorKind::Refused, "a table does not exist")
}

fn no_response() -> StoreError {
    StoreError::new(StoreErrorKind::Unknown, "no response")
}

const READ_TIMEOUT: Duration = Duration::from_secs(3);
const CONFLICT: Swapped = Swapped::NotApplied { found: None };

impl Interceptor for Cluster {
    fn inner(&self) -> &dyn Store {
        &self.notices
    }

    fn identity(&self, _: Instant) -> StoreFuture<'_, StoreIdentity> {
        Box::pin(async { Ok(StoreIdentity::new("cluster", self.state().instance)) })
    }

    async fn check(&self, _: Instant) -> StoreResult<()> {
        self.require(Schema::Complete)
    }

    fn host_ids(&self) -> Option<StoreFuture<'_, BTreeSet<Uuid>>> {
        let state = self.state();
        let host_ids = match state.derived_id {
            Some(id) => [id].into(),
            None => state.host_ids.iter().copied().collect(),
        };
        state.reports_host_ids.then(|| Box::pin(async move { Ok(host_ids) }) as _)
    }

    fn notices(&self) -> Option<&dyn Notices> {
        Some(&self.notices)
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.clone()))
    }

    fn protection_note(&self) -> Option<&dyn ProtectionNote> {
        Some(self)
    }

    fn replicas(&self) -> Option<&dyn Replicas> {
        Some(self)
    }

    fn ceilings(&self) -> Option<&dyn Ceilings> {
        Some(self)
    }

    fn signs(&self) -> Option<&dyn SignSource> {
        self.state().truncations.is_some().then_some(self)
    }

    fn nodes(&self) -> Option<BoxFuture<'_, Nodes>> {
        Some(Box::pin(async { self.state().poll(self.now()) }))
    }

    async fn read(&self, name: &SequenceName, deadline: Instant) -> StoreResult<Option<Row>> {
        self.state().serial_reads += 1;
        Ok(self.logged_request(name, deadline).await?.row(name))
    }

    async fn read_quorum(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> StoreResult<Option<Row>> {
        Ok(self.request(Level::Quorum, Some(name), deadline).await?.row(name))
    }

    async fn read_birth(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> StoreResult<Option<Uuid>> {
        self.state().serial_reads += 1;
        self.read_creation_from_quorum(name, deadline).await
    }

    async fn confirm_absent(&self, name: &SequenceName, deadline: Instant) -> StoreResult<bool> {
        let mut request = self.request(Level::All, Some(name), deadline).await?;
        Ok(request.row(name).is_none() && request.creation(name).is_none())
    }

    async fn write_birth(
        &self,
        name: &SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let mut request = self.logged_request(name, deadline).await?;
        if request.creation(name) != replaces {
            return Ok(CONFLICT);
        }
        request.write(|tables| &mut tables.creations, name, created);
        Ok(Swapped::Applied)
    }

    async fn insert(
        &self,
        name: &SequenceName,
        row: &Row,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let mut request = self.logged_request(name, deadline).await?;
        if request.row(name).is_some() {
            return Ok(CONFLICT);
        }
        request.write(|tables| &mut tables.timestamps, name, row.timestamp);
        request.write(|tables| &mut tables.definitions, name, *row);
        Ok(Swapped::Applied)
    }

    async fn swap(
        &self,
        name: &SequenceName,
        expected: &Row,
        change: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let delay = self.state().swap_delay.take();
        if let Some(delay) = delay {
            sleep(delay).await;
        }

        let mut request = self.logged_request(name, deadline).await?;
        if let Some(proposal) = request.state.replay.take() {
            request.state.clock += 1;
            request.write(|tables| &mut tables.timestamps, name, proposal);
        }
        let Some(old) = request.row(name).filter(|row| row.admits(change, expected)) else {
            request.state.conflicts += 1;
            return Ok(CONFLICT);
        };
        if std::mem::take(&mut request.state.loses_next_swap) {
            request.writers = Vec::from_iter(request.state.slowest);
        }

        let new = Row { definition: expected.definition, ..old }.changed(change);
        request.write(|tables| &mut tables.timestamps, name, new.timestamp);
        if !matches!(change, Change::Move { .. }) {
            request.write(|tables| &mut tables.definitions, name, new);
        }
        Ok(Swapped::Applied)
    }

    async fn read_lease(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> StoreResult<Option<LeaseRow>> {
        // Under Paxos v2, a serial read need not record a promise.
        Ok(self.request(Level::Quorum, Some(name), deadline).await?.lease(name))
    }

    async fn peek_lease(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> StoreResult<Option<LeaseRow>> {
        Ok(self.request(Level::Quorum, Some(name), deadline).await?.lease(name))
    }

    async fn swap_lease(
        &self,
        name: &SequenceName,
        change: &LeaseChange,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let mut request = self.logged_request(name, deadline).await?;
        if request.state.rejects_renewals && matches!(change, LeaseChange::Renew { .. }) {
            return Err(no_response());
        }
        let Some(new) = change.of(request.lease(name).as_ref()) else { return Ok(CONFLICT) };
        request.write(|tables| &mut tables.leases, name, new);
        Ok(Swapped::Applied)
    }

    async fn list(
        &self,
        after: Option<&SequenceName>,
        _: u32,
        deadline: Instant,
    ) -> StoreResult<Vec<Listed>> {
        let mut request = self.request(Level::Quorum, None, deadline).await?;
        let names = request.names(|tables| &mut tables.timestamps, after).into_iter();
        let listed = names.filter_map(|name| {
            // A listing reads only a quorum of each row's replicas.
            request.nodes = request.state.participants(Level::Quorum, Some(&name))?.readers;
            Some(Listed { row: Ok(request.row(&name)?), name })
        });
        Ok(listed.collect())
    }

    async fn list_creations(
        &self,
        after: Option<&SequenceName>,
        _: u32,
        deadline: Instant,
    ) -> StoreResult<Vec<SequenceName>> {
        Ok(self
            .request(Level::Quorum, None, deadline)
            .await?
            .names(|tables| &mut tables.creations, after))
    }
}

impl Ceilings for Cluster {
    fn read_ceiling<'a>(
        &'a self,
        name: &'a SequenceName,
        identity: Uuid,
        level: Level,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Ceiling>> {
        Box::pin(async move {
            Ok(self.request(level, Some(name), deadline).await?.ceilings(name).remove(&identity))
        })
    }

    fn write_ceiling<'a>(
        &'a self,
        name: &'a SequenceName,
        identity: Uuid,
        ceiling: &'a Ceiling,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            self.state().sent_ceilings.push(ceiling.clone());
            if std::mem::take(&mut self.state().rejects_next_ceiling) {
                return Err(no_response());
            }
            self.logged_request(name, deadline).await?.write_ceiling(name, identity, ceiling);

            let delay = self.state().ceiling_delay.take();
            if let Some(delay) = delay {
                sleep(delay).await;
            }
            Ok(())
        })
    }

    fn has_table(&self, _: Instant) -> StoreFuture<'_, bool> {
        Box::pin(async { Ok(self.state().schema >= Schema::HasWatermarks) })
    }

    fn plan_preparation(&self, deadline: Instant) -> StoreFuture<'_, Vec<String>> {
        self.notices.plan_preparation(deadline)
    }

    fn prepare(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        self.notices.prepare(deadline)
    }
}

impl ProtectionNote for Cluster {
    fn read_note(&self, deadline: Instant) -> StoreFuture<'_, Option<String>> {
        Box::pin(async move {
            let request = self.request(Level::Quorum, None, deadline).await?;
            let notes = request.nodes.iter().map(|node| &request.state.tables[*node].note);
            Ok(notes.flatten().max().map(|(_, note)| note.clone()))
        })
    }

    fn write_note<'a>(&'a self, protection: &'a str, deadline: Instant) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let mut request = self.request(Level::Quorum, None, deadline).await?;
            request.state.clock += 1;
            let cell = (request.state.clock, protection.to_owned());
            for node in &request.writers {
                request.state.tables[*node].note = Some(cell.clone());
            }
            Ok(())
        })
    }
}

impl Replicas for Cluster {
    fn read_creation_from_quorum<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>> {
        Box::pin(async move {
            Ok(self.request(Level::Quorum, Some(name), deadline).await?.creation(name))
        })
    }

    fn read_replicas<'a>(
        &'a self,
        name: &'a SequenceName,
        read: ReplicaRead,
        deadline: Instant,
    ) -> StoreFuture<'a, Reply> {
        Box::pin(async move {
            if self.state().rejects_replica_reads {
                return Err(missing_table());
            }
            let key = key_of(read.partition, name);
            let Some(mut request) = self.request_through(read, &key, deadline).await? else {
                return Ok(Reply::Unavailable);
            };

            let found = match read.partition {
                Partition::Row => request.row(name).map(|row| Some(row.timestamp)),
                Partition::Creation => request.creation(name).map(|_| None),
                Partition::Ceiling => request.ceilings(name).pop_first().map(|_| None),
                Partition::Lease => request.lease(name).map(|_| None),
                Partition::Watermarks => {
                    request.watermarks("", name, Vec::new()).pop().map(|_| None)
                }
            };
            Ok(found.map_or(Reply::Absent, Reply::Found))
        })
    }

    fn read_without<'a>(
        &'a self,
        excluded: Uuid,
        name: &'a SequenceName,
        read: ReplicaRead,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Reply>> {
        let is_quiet = move || {
            let state = self.state();
            let node = state.host_ids.iter().position(|id| *id == excluded).unwrap();
            state.started[node].is_none() || state.frozen.contains(&node)
        };
        Box::pin(async move {
            if !self.state().counts_messages {
                return Ok(None);
            }
            let was_quiet = is_quiet();
            let reply = self.read_replicas(name, read, deadline).await?;
            Ok((was_quiet && is_quiet()).then_some(reply))
        })
    }

    fn read_row_from_all<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        Box::pin(async move {
            let mut request = self.request(Level::All, Some(name), deadline).await?;
            request.creation(name);
            Ok(request.row(name))
        })
    }

    fn read_watermarks_from_all<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move {
            let key = partition(scope, name);
            Ok(self.request(Level::All, Some(&key), deadline).await?.watermarks(
                scope,
                name,
                Vec::new(),
            ))
        })
    }

    fn list_from_all(&self, deadline: Instant) -> StoreFuture<'_, Vec<SequenceName>> {
        Box::pin(async move {
            Ok(self
                .request(Level::All, None, deadline)
                .await?
                .names(|tables| &mut tables.creations, None))
        })
    }
}

impl WatermarkStore for Cluster {
    fn watermark_location(&self) -> String {
        "cluster".to_owned()
    }

    fn upkeep(&self) -> Upkeep {
        Upkeep::Coalesced
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move {
            self.require(Schema::HasWatermarks)?;
            if scope.is_empty() && std::mem::take(&mut self.state().rejects_next_watermark_read) {
                return Err(missing_table());
            }
            let key = partition(scope, name);
            Ok(self.request(Level::Quorum, Some(&key), deadline).await?.watermarks(
                scope,
                name,
                Vec::new(),
            ))
        })
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            self.require(Schema::HasWatermarks)?;
            let key = partition(scope, name);
            self.logged_request(&key, deadline).await?.watermarks(scope, name, vec![watermark]);
            if let Some(survivors) = &mut self.state().survivors {
                let key = (scope.to_owned(), name.clone());
                watermark.merge_into(survivors.watermarks.entry(key).or_default());
            }
            Ok(())
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move {
            let Request { state, nodes, .. } = self.request(Level::Quorum, None, deadline).await?;
            let keys = nodes.iter().flat_map(|node| state.tables[*node].watermarks.keys());
            let names: BTreeSet<_> =
                keys.filter(|key| key.0 == scope).map(|key| key.1.clone()).collect();
            Ok(Vec::from_iter(names))
        })
    }
}
