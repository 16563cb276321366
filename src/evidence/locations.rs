//! Reads and raises all watermark locations of a store handle concurrently.
//!
//! Here, `identity` identifies the store and its current instance, not a sequence.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use futures_util::future::join;
use tokio::time::{Instant, sleep_until};
use uuid::Uuid;

use super::Instances;
use super::declaration::{Access, Declaration, Declared};
use super::journal::{Compared, StoredNodes, UnsyncedEntries};
use super::location::Location;
use super::options::WatermarkOptions;
use super::report::{WatermarkKind, WatermarkOrigin, WatermarkReport};
use super::sections::Sections;
use super::server::ServerInUse;
use super::state::{KeyWatermark, WatermarkState, WriteTime};
use super::unnamed::without_name;
use crate::runtime::concurrent::join_all;
use crate::runtime::{self, TIMEOUT, boxed, lock};
use crate::store::watermark::crc;
use crate::store::{
    DurableWatermark, Nodes, Row, Store, StoreError, StoreIdentity, Upkeep, WatermarkStore,
};
use crate::values::SequenceName;

/// Whether a call may be coalesced with others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// Follows the [`Upkeep`] of each location.
    Reservation,
    /// Like `Reservation`, for a row that the watermark store already has. No request waits for
    /// a [remote](Locations::is_remote) location.
    Claimed,
    /// Contacts every location.
    Immediate,
}

/// A key whose watermark was among the last to be raised.
pub(crate) struct RecentKey {
    pub(crate) key: KeyWatermark,
    /// Whether the watermark may come from a clone of this store.
    pub(crate) may_be_clone: bool,
}

/// The watermark locations of a store handle.
#[derive(Debug)]
pub(crate) struct Locations {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) all: Vec<Arc<Location>>,
    options: WatermarkOptions,
    has_nodes: bool,
    /// Whether the store's check has shown it to be a wrapper that hides a cluster.
    hides_cluster: AtomicBool,
    /// The store's identity when it was last read, with its default scope.
    identity: Mutex<Option<StoreIdentity>>,
    pub(super) declared: Mutex<Declared>,
    pub(super) server_in_use: Mutex<ServerInUse>,
    pub(super) stored_nodes: Mutex<StoredNodes>,
    pub(super) compared_signs: Mutex<Compared>,
    /// Shared with the [renewed](Self::renew) locations, through which one operation also writes.
    pub(super) unsynced_entries: Arc<UnsyncedEntries>,
    /// Replaces the store's declaration, for the operator who is changing it (S34).
    pub(crate) assumed: Option<Declaration>,
    last_raised: Mutex<Option<SequenceName>>,
    /// The sequences and keys with a scheduled background write.
    scheduled: Mutex<Vec<Arc<WatermarkState>>>,
}

impl Locations {
    pub(crate) fn new(store: Arc<dyn Store>, options: WatermarkOptions) -> Self {
        let is_cluster = store.host_ids(Instant::now()).is_some();
        let options = if is_cluster { options.with_sections(&store) } else { options };

        let has_nodes = store.nodes(&Nodes::default(), Instant::now()).is_some();
        let own = store.watermarks().map(|own| Location::optional(WatermarkKind::Store, own));
        let own = own.map(|own| if has_nodes { own.requiring_writes() } else { own });
        // Only the default scope contains the cluster's name.
        let others = options.locations.iter().map(|location| match options.scope {
            Some(_) => location.clone(),
            None => Arc::new(location.with_alias()),
        });

        Self {
            store,
            all: own.map(Arc::new).into_iter().chain(others).collect(),
            assumed: options.assumed,
            options,
            has_nodes,
            hides_cluster: AtomicBool::new(false),
            identity: Mutex::default(),
            declared: Mutex::default(),
            server_in_use: Mutex::default(),
            stored_nodes: Mutex::default(),
            compared_signs: Mutex::default(),
            unsynced_entries: Arc::default(),
            last_raised: Mutex::default(),
            scheduled: Mutex::default(),
        }
    }

    /// Returns other locations of the same store.
    pub(crate) fn renew(&self, options: WatermarkOptions) -> Self {
        let unsynced_entries = self.unsynced_entries.clone();
        Self { unsynced_entries, ..Self::new(self.store.clone(), options) }
    }

    pub(crate) fn options(&self) -> WatermarkOptions {
        self.options.clone()
    }

    /// Returns whether the store is a cluster, whose nodes can lose writes in a crash.
    pub(crate) fn has_nodes(&self) -> bool {
        self.has_nodes
    }

    /// Returns whether the store wraps a cluster without forwarding [`Store::cluster`].
    pub(crate) fn hides_cluster(&self) -> bool {
        self.hides_cluster.load(Ordering::Relaxed)
    }

    pub(crate) fn set_hides_cluster(&self) {
        self.hides_cluster.store(true, Ordering::Relaxed);
    }

    /// Returns the store's own table.
    pub(crate) fn own(&self) -> Option<&Location> {
        self.all.iter().map(AsRef::as_ref).find(|location| location.is_own())
    }

    pub(crate) fn independent(&self) -> Option<&Location> {
        self.all
            .iter()
            .map(AsRef::as_ref)
            .find(|location| location.origin.kind == WatermarkKind::Independent)
    }

    /// Returns whether `location` is a cluster's own table or the watermark store.
    pub(super) fn is_remote(&self, location: &Location) -> bool {
        location.upkeep() == Upkeep::Coalesced || self.is_independent(location)
    }

    fn is_independent(&self, location: &Location) -> bool {
        self.independent().is_some_and(|independent| independent.origin == location.origin)
    }

    pub(crate) fn independent_store(&self) -> Option<&dyn WatermarkStore> {
        self.independent().map(|location| &*location.store)
    }

    pub(crate) fn origins(&self) -> Vec<WatermarkOrigin> {
        self.all.iter().map(|location| location.origin.clone()).collect()
    }

    /// Returns the sequence whose watermarks, or whose key's, this handle raised most recently.
    pub(crate) fn last_raised(&self) -> Option<SequenceName> {
        lock(&self.last_raised).clone()
    }

    /// Returns the keys with a scheduled background write, which the store handle does not track.
    pub(crate) fn scheduled_keys(&self) -> Vec<Arc<WatermarkState>> {
        lock(&self.scheduled).iter().filter(|state| state.parent.is_some()).cloned().collect()
    }

    /// Returns whether every location in `report` has reached `row`.
    pub(crate) fn have_reached(&self, report: &WatermarkReport, row: &Row) -> bool {
        self.all.iter().all(|location| report.covers(&location.origin, row))
    }

    /// Returns the store's identity, with the scope that these locations use for it.
    #[boxed]
    pub(crate) async fn identity(&self, deadline: Instant) -> Result<StoreIdentity, StoreError> {
        Ok(self.with_chosen_scope(self.default_identity(deadline).await?))
    }

    fn with_chosen_scope(&self, StoreIdentity { scope, instance }: StoreIdentity) -> StoreIdentity {
        StoreIdentity { scope: self.options.scope.clone().unwrap_or(scope), instance }
    }

    async fn default_identity(&self, deadline: Instant) -> Result<StoreIdentity, StoreError> {
        let known = lock(&self.identity).clone();
        match known {
            Some(identity) => Ok(identity),
            None => self.read_identity(deadline).await,
        }
    }

    async fn read_identity(&self, deadline: Instant) -> Result<StoreIdentity, StoreError> {
        let identity = self.store.identity(deadline).await?;
        for aliased in self.all.iter().filter_map(|location| location.aliased.as_ref()) {
            aliased.identify(&identity);
        }
        for sections in self.sections() {
            sections.identify(self.with_chosen_scope(identity.clone()));
        }
        Ok(lock(&self.identity).insert(identity).clone())
    }

    pub(super) fn sections(&self) -> impl Iterator<Item = &Sections> {
        self.all.iter().filter_map(|location| location.sections.as_deref())
    }

    /// Lets the host record which tables the store was restored from, if `location` shows it (S41).
    pub(super) fn note_origins(&self, location: &Location, watermarks: &[DurableWatermark]) {
        if location.is_own() {
            self.sections().for_each(|sections| sections.note_origins(watermarks));
        }
    }

    /// Returns the UUID by which the journal names this store, however its URL is spelled.
    pub(crate) async fn tag(&self, deadline: Instant) -> Result<Uuid, StoreError> {
        Ok(tag_of(&self.read_identity(deadline).await?))
    }

    /// Returns the store's [tag](Self::tag), and any other that earlier releases have used for it.
    pub(crate) async fn own_tags(&self, deadline: Instant) -> Result<Vec<Uuid>, StoreError> {
        Ok(tags_of(&self.read_identity(deadline).await?))
    }

    /// Returns the tags that this store has had as each of `instances`.
    pub(super) async fn tags(
        &self,
        instances: impl Iterator<Item = Uuid>,
        deadline: Instant,
    ) -> Result<Vec<Uuid>, StoreError> {
        let identity = self.default_identity(deadline).await?;
        Ok(instances.flat_map(|instance| tags_of(&identity.with_instance(instance))).collect())
    }

    /// Returns the identity of the store in which a sequence was opened.
    pub(crate) async fn identity_of(
        &self,
        state: &WatermarkState,
        deadline: Instant,
    ) -> Result<StoreIdentity, StoreError> {
        Ok(self.instances_of(state, deadline).await?.0)
    }

    /// Returns whether the store's tables were recreated since a sequence was opened.
    pub(crate) async fn has_new_tables(
        &self,
        state: &WatermarkState,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        let opened_in = self.identity_of(state, deadline).await?.instance;
        Ok(self.store.identity(deadline).await?.instance != opened_in)
    }

    /// Like [`identity_of`](Self::identity_of), but also returns the sequence's instances.
    pub(crate) async fn instances_of(
        &self,
        state: &WatermarkState,
        deadline: Instant,
    ) -> Result<(StoreIdentity, Instances), StoreError> {
        let StoreIdentity { scope, instance } = self.identity(deadline).await?;
        let known = state.parent.as_deref().unwrap_or(state).instances();
        let instances = known.unwrap_or_else(|| Instances::only(instance));
        Ok((StoreIdentity { scope, instance: instances.current }, instances))
    }

    /// Reads the watermarks of a sequence or key for a client that is about to use its row (S17).
    ///
    /// Also fails if the client's settings disagree with the store's protection, because the client
    /// might then be reading the wrong locations. `urgency` decides which reads may be omitted.
    #[boxed]
    pub(crate) async fn read(
        &self,
        state: &WatermarkState,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<WatermarkReport, StoreError> {
        let (identity, instances) = &self.instances_of(state, deadline).await?;

        let reads = self.all.iter().map(|location| {
            self.read_location(location, state, identity, instances, urgency, deadline)
        });
        let journal = self.journal(deadline);
        let settings = match urgency {
            Urgency::Immediate => journal.check_settings(Access::Read),
            Urgency::Reservation | Urgency::Claimed => journal.confirm_settings(),
        };
        let (settings, reads) = join(settings, join_all(reads)).await;
        settings?;

        let mut report = WatermarkReport {
            instance: identity.instance,
            ancestors: instances.ancestors.clone(),
            is_claimed: self.claims(),
            ..Default::default()
        };
        for (location, read) in self.all.iter().zip(reads) {
            report.found.extend(location.found(read?));
        }
        Ok(report)
    }

    /// Reads one location, unless `urgency` allows omitting it or sharing a recent read.
    async fn read_location(
        &self,
        location: &Location,
        state: &WatermarkState,
        identity: &StoreIdentity,
        instances: &Instances,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Vec<DurableWatermark>, StoreError> {
        // The client continues from a claimed row. If another client has got further, the next
        // claim fails, so no request over the network is needed.
        if urgency == Urgency::Claimed && self.is_remote(location) {
            return Ok(Vec::new());
        }

        // The coalesced location is the cluster's own table, where rapid reservations share
        // requests.
        let is_coalesced = location.upkeep() == Upkeep::Coalesced;
        if urgency == Urgency::Reservation && is_coalesced {
            if self.claims() {
                // This table is raised after the watermark store, so it would add nothing (S29).
                return Ok(Vec::new());
            }
            if let Some(watermarks) = state.recent_read() {
                return Ok(watermarks);
            }
        }

        // One read returns a sequence's watermarks of all instances (sets of tables) of the store.
        // Those of a key are stored separately for each instance.
        let parent = state.parent_name();
        let to_read = if parent.is_some() { &instances.related[..] } else { &[identity.instance] };

        let sent = Instant::now();
        let mut watermarks = Vec::new();
        for instance in to_read {
            let scope = location.scope(&identity.with_instance(*instance), parent);
            watermarks.extend(location.read(&scope, &state.name, deadline).await?);
        }

        self.note_origins(location, &watermarks);
        if location.is_own() {
            for watermark in &watermarks {
                state.note_stored(*watermark);
            }
        }
        if is_coalesced {
            state.set_last_read(sent, watermarks.clone());
        }
        Ok(watermarks)
    }

    /// Returns the store instance for a sequence that is being opened or created with `row`.
    ///
    /// The store may have been recreated since its identity was read. That is ruled out, without a
    /// request, if the row has a watermark from the same instance.
    pub(crate) async fn instance_for(
        &self,
        report: &WatermarkReport,
        row: Option<&Row>,
        deadline: Instant,
    ) -> Result<Uuid, StoreError> {
        let known = self.identity(deadline).await?.instance;
        let mut watermarks = report.found.iter().map(|found| found.watermark);
        let is_current = match row {
            Some(row) => {
                watermarks.any(|seen| seen.instance == known && seen.row.created == row.created)
            }
            None => report.found.is_empty(),
        };
        Ok(if is_current { known } else { self.read_identity(deadline).await?.instance })
    }

    /// Remembers which store instances a sequence with this row and these watermarks belongs to.
    pub(crate) fn attribute(
        &self,
        state: &WatermarkState,
        report: &mut WatermarkReport,
        row: Option<&Row>,
    ) {
        let instances = report.instances(report.applicable(row));
        report.ancestors.clone_from(&instances.ancestors);
        let is_raised = row.is_some_and(|row| self.have_reached(report, row));
        state.attribute(instances, is_raised);
    }

    /// Returns the rows that this host has seen under `name` on the same nodes, in tables that have
    /// since been dropped.
    pub(crate) async fn former_rows(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Vec<Row>, StoreError> {
        let StoreIdentity { scope, instance } = self.identity(deadline).await?;
        let mut found = Vec::new();
        for location in &self.all {
            found.extend(location.read_own_sections(&scope, name, deadline).await?);
        }
        Ok(found.iter().filter(|it| it.instance != instance).map(|it| it.row).collect())
    }

    /// Returns the keys of `parent` that this handle and its host raised most recently.
    #[boxed]
    pub(crate) async fn recent_keys(
        &self,
        parent: &WatermarkState,
        deadline: Instant,
    ) -> Result<Vec<RecentKey>, StoreError> {
        let (identity, instances) = self.instances_of(parent, deadline).await?;
        let mut keys =
            Vec::from_iter(parent.last_key().map(|key| RecentKey { key, may_be_clone: false }));

        for location in
            self.all.iter().filter(|location| location.origin.kind == WatermarkKind::Host)
        {
            for instance in &instances.related {
                let may_be_clone = instances.may_be_clone(*instance);
                let scope = location.scope(&identity.with_instance(*instance), Some(&parent.name));
                for name in location.recent(&scope, deadline).await? {
                    for watermark in location.read(&scope, &name, deadline).await? {
                        let key = KeyWatermark { name: name.clone(), watermark };
                        keys.push(RecentKey { key, may_be_clone });
                    }
                }
            }
        }
        Ok(keys)
    }

    /// Raises the watermarks of a sequence or key to `row` (S18). A key also needs the known
    /// `parent_row`.
    #[boxed]
    pub(crate) async fn raise<'a>(
        self: &'a Arc<Self>,
        state: &'a Arc<WatermarkState>,
        row: &Row,
        parent_row: Option<Row>,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let identity = &self.identity_of(state, deadline).await?;
        let name = &state.name;
        let watermark = DurableWatermark::new(*row, identity.instance);

        // A follower samples this sequence in every round, since a restore loses the latest write.
        *lock(&self.last_raised) = Some(state.parent_name().unwrap_or(name).clone());

        // Where ranges are claimed, the watermark store is raised first. A host's watermark that is
        // ahead of it then proves that it has lost writes (S30). A claim has already raised it.
        let is_claimed = urgency == Urgency::Claimed;
        let independent_goes_first = is_claimed || self.claims();
        if independent_goes_first && !is_claimed {
            self.raise_independent(state, row, parent_row, deadline).await?;
        }

        // One failure does not cancel the other writes.
        let is_raised =
            |location: &Location| independent_goes_first && self.is_independent(location);
        let remaining = self.all.iter().filter(|location| !is_raised(location));
        let writes = join_all(remaining.map(|location| async move {
            if self.omit_or_defer(location, state, watermark, urgency) {
                return Ok(());
            }
            let scope = location.scope(identity, state.parent_name());
            location.raise(&scope, name, watermark, deadline).await?;
            if location.is_own() {
                state.note_stored(watermark);
            }
            Ok(())
        }));

        // For a key, the parent row needs a watermark too, through which the keys are found after a
        // restore.
        let Some(parent) = &state.parent else { return writes.await.into_iter().collect() };
        parent.set_last_key(KeyWatermark { name: name.clone(), watermark });
        let (own, parent) =
            join(writes, self.raise_parent(identity, parent, parent_row, deadline)).await;
        own.into_iter().chain([parent]).collect()
    }

    async fn write_own(
        &self,
        state: &WatermarkState,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let Some(own) = self.own() else { return Ok(()) };
        let identity = self.identity(deadline).await?.with_instance(watermark.instance);
        let scope = own.scope(&identity, state.parent_name());
        own.raise(&scope, &state.name, watermark, deadline).await?;
        state.note_stored(watermark);
        Ok(())
    }

    /// Gives every location the watermark of a parent row. After a restore, it tells which
    /// sequences have keys there, and which store instances those belong to.
    pub(crate) async fn raise_parent(
        &self,
        identity: &StoreIdentity,
        parent: &WatermarkState,
        row: Option<Row>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        if parent.is_raised() {
            return Ok(());
        }
        let Some(row) = row else { return Ok(()) };

        let watermark = DurableWatermark::new(row, identity.instance);
        self.raise_everywhere(identity, None, &parent.name, watermark, deadline).await?;
        parent.set_raised();
        Ok(())
    }

    /// Writes `watermark` to every location at once.
    #[boxed]
    pub(crate) async fn raise_everywhere(
        &self,
        identity: &StoreIdentity,
        parent: Option<&SequenceName>,
        name: &SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let writes = self.all.iter().map(|location| async move {
            location.raise(&location.scope(identity, parent), name, watermark, deadline).await
        });
        join_all(writes).await.into_iter().collect()
    }

    /// Writes a sequence's `watermark` to every location but the store's own table.
    #[boxed]
    pub(crate) async fn raise_outside_store(
        &self,
        identity: &StoreIdentity,
        name: &SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let outside = self.all.iter().filter(|location| !location.is_own());
        let writes =
            outside.map(|location| location.raise(&identity.scope, name, watermark, deadline));
        join_all(writes).await.into_iter().collect()
    }

    /// Returns whether the caller need not write `watermark` to `location`, because the row's
    /// transaction has done so or a background write will.
    fn omit_or_defer(
        self: &Arc<Self>,
        location: &Location,
        state: &Arc<WatermarkState>,
        watermark: DurableWatermark,
        urgency: Urgency,
    ) -> bool {
        if urgency == Urgency::Immediate {
            return false;
        }
        match location.upkeep() {
            Upkeep::Immediate => false,
            Upkeep::Transactional => {
                state.note_stored(watermark);
                true
            }
            Upkeep::Coalesced => match state.plan_write(watermark, urgency) {
                WriteTime::Now => false,
                WriteTime::Scheduled => true,
                WriteTime::At(due) => {
                    self.schedule_write(state.clone(), due);
                    true
                }
            },
        }
    }

    /// Writes the deferred watermarks of `state` in the background, once they are `due`.
    fn schedule_write(self: &Arc<Self>, state: Arc<WatermarkState>, due: Instant) {
        lock(&self.scheduled).push(state.clone());

        let locations = self.clone();
        runtime::spawn(async move {
            sleep_until(due).await;
            // After a failure, the next reservation or flush covers the watermark.
            drop(locations.write_deferred(&state, Instant::now() + TIMEOUT).await);

            let mut scheduled = lock(&locations.scheduled);
            if let Some(index) = scheduled.iter().position(|other| Arc::ptr_eq(other, &state)) {
                scheduled.swap_remove(index);
            }
        });
    }

    /// Writes the watermarks that are waiting for a background write.
    pub(crate) async fn write_deferred(
        &self,
        state: &WatermarkState,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        for watermark in state.deferred() {
            self.write_own(state, watermark, deadline).await?;
            state.remove_deferred(watermark);
        }
        Ok(())
    }
}

fn tag_of(store: &StoreIdentity) -> Uuid {
    Uuid::from_u128(store.instance.as_u128() ^ u128::from(crc(&store.scope)))
}

fn tags_of(store: &StoreIdentity) -> Vec<Uuid> {
    [store].into_iter().chain(&without_name(store)).map(tag_of).collect()
}
