//! The application's handle to a store, with the state of each sequence.

mod ext;
mod health;
mod lease_watch;
mod name_map;
mod record_queue;
mod record_writer;
mod recoveries;
mod sequence_state;
mod task;
mod volume;
mod witness;

use std::any::Any;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{self, Arc};
use std::time::Duration;

use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, timeout};

pub use self::ext::StoreHandleExt;
use self::health::Health;
pub(crate) use self::health::{LatestFailure, OUTAGE_TIMEOUT, Outage};
pub(crate) use self::lease_watch::LeaseObservation;
use self::lease_watch::Watch;
use self::name_map::NameMap;
use self::record_queue::RecordQueue;
pub(crate) use self::record_writer::{RecordFields, RecordWriter};
pub use self::recoveries::AutoRecovered;
pub(crate) use self::recoveries::{Failures, Recoveries};
pub(crate) use self::sequence_state::{SequenceState, WriteOrder};
use self::task::Task;
pub use self::task::tasks_of;
pub use self::volume::{Space, Volume};
pub(crate) use self::witness::{Restore, Witness};
use super::protection::{Protection, Protections, Unprotected};
use crate::crashes::{LatestPoll, Poll};
use crate::error::Error;
use crate::evidence::{
    Access, Declaration, Locations, WatermarkFailure, WatermarkKind, WatermarkOptions,
    WatermarkOrigin, hidden_cluster,
};
use crate::runtime::{
    Backoff, ClientRng, Clock, Creator, OsClock, OsEntropy, Tasks, boxed, deadline, lock,
};
use crate::store::{Checked, Nodes, Row, Store, StoreError, StoreFuture, check_wrapped};
use crate::values::SequenceName;

/// How many buffers of each kind are filled at a time. This leaves SQL connections for callers.
const BACKGROUND_SLOTS: usize = 2;

/// The application columns that store each sequence's IDs, as the configuration spells them.
pub(crate) type IdColumns = Arc<[(SequenceName, String)]>;

/// A connection to a store, shared by every sequence that is opened through it. Cheap to clone.
///
/// Most applications use a [`Client`](crate::Client), which adds the settings and the background
/// work that keep IDs unique after a crash.
///
/// For each sequence, the handle remembers the most advanced timestamp it has seen and whether
/// the sequence has stopped. It also accumulates observations of leases held by other clients.
/// Use one handle per store in a process: separate handles are safe, but share no state and so
/// detect fewer problems.
#[derive(Clone)]
pub struct StoreHandle(Arc<Inner>, Task, Creator);

struct Inner {
    store: Arc<dyn Store>,
    location: Arc<str>,
    is_checked: AtomicBool,
    /// Held by the caller that checks the store.
    checking: Mutex<()>,
    states: sync::Mutex<NameMap<SequenceState>>,
    watches: sync::Mutex<NameMap<Watch>>,
    latest_poll: LatestPoll,
    records: Arc<RecordQueue>,
    locations: Arc<Locations>,
    id_columns: IdColumns,
    protections: Box<dyn Protections>,
    recoveries: Recoveries,
    restore: Mutex<Restore>,
    /// Each follower that takes part in the protection holds a clone.
    followers: Arc<()>,
    tasks: Tasks,
    health: sync::Mutex<Health>,
    latest_failure: LatestFailure,
    background_slots: [Semaphore; 2],
    clock: Arc<dyn Clock>,
}

impl StoreHandle {
    /// Wraps a `store` of leases, using the same clock as `other`. It has no sequences to recover.
    pub(crate) fn with_clock_of(other: Option<&Self>, store: impl Store) -> Self {
        let clock =
            other.map_or_else(|| Arc::new(OsClock) as Arc<dyn Clock>, |h| h.clock().clone());
        Self::build(
            Locations::new(Arc::new(store), WatermarkOptions::default()),
            clock,
            IdColumns::default(),
            |_, _| Box::new(Unprotected),
        )
    }

    /// Returns a new handle to the same store that also keeps durable watermarks in the given
    /// locations. Generators already opened through `self` are unaffected.
    #[must_use]
    pub fn with_watermarks(&self, options: WatermarkOptions) -> Self {
        self.renew(options, self.0.id_columns.clone())
    }

    /// Returns a new handle to the same store, which reads `columns` before it creates a sequence.
    pub(crate) fn with_id_columns(&self, columns: IdColumns) -> Self {
        self.renew(self.0.locations.options(), columns)
    }

    fn renew(&self, options: WatermarkOptions, columns: IdColumns) -> Self {
        let locations = self.0.locations.renew(options);
        let mut renewed =
            Self::build(locations, self.clock().clone(), columns, |locations, clock| {
                self.0.protections.renew(locations, clock)
            });
        // Both handles use the same connections.
        renewed.2 = self.creator().clone();
        renewed
    }

    pub(crate) fn id_columns(&self) -> &[(SequenceName, String)] {
        &self.0.id_columns
    }

    /// Returns the columns that the configuration lists for one sequence.
    pub(crate) fn columns_of(&self, name: &SequenceName) -> impl Iterator<Item = &str> {
        let own = self.id_columns().iter().filter(move |(sequence, _)| sequence == name);
        own.map(|(_, column)| column.as_str())
    }

    /// Returns a new handle with the same store and watermark locations, but without the rows and
    /// stops that this one remembers.
    #[must_use]
    pub fn fresh(&self) -> Self {
        self.with_watermarks(self.0.locations.options())
    }

    /// Like [`fresh`](Self::fresh), but a directory that cannot be written only causes a warning.
    /// An operator may be able to read a service's evidence without being able to add to it.
    pub(crate) fn for_recovery(&self) -> Self {
        self.with_watermarks(self.0.locations.options().with_optional_hosts())
    }

    /// Creates a handle without contacting the store.
    pub(crate) fn build(
        locations: Locations,
        clock: Arc<dyn Clock>,
        id_columns: IdColumns,
        protections: impl FnOnce(&Arc<Locations>, &Arc<dyn Clock>) -> Box<dyn Protections>,
    ) -> Self {
        let store = locations.store.clone();
        let locations = Arc::new(locations);
        let location = store.location().into();
        let tasks = Tasks::default();
        let records = Arc::new(RecordQueue::new(store.clone(), clock.clone(), tasks.clone()));

        Self(
            Arc::new(Inner {
                store,
                location,
                is_checked: AtomicBool::new(false),
                checking: Mutex::default(),
                states: sync::Mutex::default(),
                watches: sync::Mutex::default(),
                latest_poll: LatestPoll::default(),
                records,
                protections: protections(&locations, &clock),
                locations,
                id_columns,
                recoveries: Recoveries::new(clock.clone()),
                restore: Mutex::default(),
                followers: Arc::default(),
                tasks,
                health: sync::Mutex::default(),
                latest_failure: LatestFailure::default(),
                // Idle sequences and those in use have separate slots.
                background_slots: [BACKGROUND_SLOTS; 2].map(Semaphore::new),
                clock,
            }),
            Task::new(),
            Creator::this_process(),
        )
    }

    /// Returns the store's URL without credentials.
    pub fn location(&self) -> &str {
        &self.0.location
    }

    /// Returns the only process that may use this handle's connections.
    pub(crate) fn creator(&self) -> &Creator {
        &self.2
    }

    pub(crate) fn location_arc(&self) -> &Arc<str> {
        &self.0.location
    }

    /// Returns the underlying store. Calls on it bypass the handle's watermarks and stops.
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.0.store
    }

    /// Returns the underlying store if its type is `S`.
    pub fn downcast<S: Store>(&self) -> Option<&S> {
        let store: &dyn Any = &*self.0.store;
        store.downcast_ref()
    }

    /// Writes the queued reservation records, and returns whether that succeeded within `timeout`.
    pub(crate) async fn flush_record_queue(&self, timeout: Duration) -> bool {
        self.0.records.flush(timeout).await
    }

    /// Returns the state of every sequence that has been used through this handle.
    pub(crate) fn states(&self) -> Vec<Arc<SequenceState>> {
        lock(&self.0.states).values().cloned().collect()
    }

    /// Describes the locations in which this handle keeps durable watermarks.
    pub fn watermark_origins(&self) -> Vec<WatermarkOrigin> {
        self.0.locations.origins()
    }

    /// Asks the store's nodes for their status, if it has any. Fails if their restarts cannot be
    /// seen.
    pub(crate) async fn poll_nodes(&self, deadline: Instant) -> Result<Nodes, StoreError> {
        if self.locations().hides_cluster() {
            return Err(hidden_cluster());
        }
        let none_known = Nodes::default();
        let Some(poll) = self.store().nodes(&none_known, deadline) else {
            return Ok(Nodes::default());
        };
        let mut nodes = poll.await;
        nodes.refusal.take().map_or(Ok(nodes), Err)
    }

    /// Returns a poll of the store's nodes that has only just arrived, if it has any nodes.
    pub(crate) async fn recent_poll(&self) -> Option<Poll> {
        self.0.latest_poll.refresh(&**self.store(), &**self.clock()).await
    }

    pub(crate) fn has_independent_store(&self) -> bool {
        self.watermark_origins().iter().any(|origin| origin.kind == WatermarkKind::Independent)
    }

    /// Fails unless each of `failures` comes from an optional location that does not exist.
    pub(crate) async fn check_watermark_failures(
        &self,
        failures: Vec<WatermarkFailure>,
        timeout: Duration,
    ) -> Result<(), Error> {
        let checked = self.0.locations.check_failures(failures, deadline(timeout)?).await;
        checked.map_err(|error| Error::from_read_error(self.0.location.clone(), timeout, error))
    }

    pub(crate) fn locations(&self) -> &Arc<Locations> {
        &self.0.locations
    }

    /// Returns the protection that the store declares, as far as this handle knows (S32).
    pub(crate) fn protection(&self) -> &dyn Protection {
        self.protection_for(self.0.locations.declaration())
    }

    pub(super) fn protection_for(&self, declaration: Declaration) -> &dyn Protection {
        self.0.protections.get(declaration)
    }

    pub(crate) fn tasks(&self) -> &Tasks {
        &self.0.tasks
    }

    pub(crate) fn recoveries(&self) -> &Recoveries {
        &self.0.recoveries
    }

    pub(crate) fn restore(&self) -> &Mutex<Restore> {
        &self.0.restore
    }

    /// Limits the reservations that no caller waits for. Sequences that are in use have their own
    /// slots, so that thousands of idle ones do not delay them.
    pub(crate) fn background_slots(&self, is_in_use: bool) -> &Semaphore {
        &self.0.background_slots[usize::from(is_in_use)]
    }

    async fn begin(&self, timeout: Duration) -> Result<(ClientRng, Instant), Error> {
        let rng = ClientRng::draw(Arc::new(OsEntropy))?;
        let deadline = deadline(timeout)?;
        self.check(&rng, deadline).await?;
        Ok((rng, deadline))
    }

    /// Validates the store until the first success on this handle (S9, S16).
    #[boxed]
    pub(crate) async fn check(&self, rng: &ClientRng, deadline: Instant) -> Result<(), Error> {
        self.creator().check()?;
        self.retry_read(rng, deadline, || self.check_once(deadline)).await
    }

    /// Checks that the store is usable, unless an earlier check has succeeded. Concurrent callers
    /// wait for each other, so that usually only one of them sends requests.
    #[boxed]
    async fn check_once(&self, deadline: Instant) -> Result<(), StoreError> {
        let Inner { is_checked, checking, store, .. } = &*self.0;
        if is_checked.load(Ordering::Acquire) {
            return Ok(());
        }

        // S11: another caller's check may never finish if its runtime has stalled, so keep half of
        // the time for checking without the lock.
        let lock_timeout = deadline.saturating_duration_since(Instant::now()) / 2;
        let _guard = timeout(lock_timeout, checking.lock()).await;
        if is_checked.load(Ordering::Acquire) {
            return Ok(());
        }

        let Checked { result, hides_cluster } = check_wrapped(&**store, deadline).await;
        if hides_cluster {
            self.locations().set_hides_cluster();
        }

        match result {
            // Tables that have lost data are usable if ranges are claimed, since clients then
            // repair them (S30).
            Err(error) if error.is_data_loss() && self.has_independent_store() => {
                // This reads the store's declaration, which says whether ranges are claimed.
                self.locations().journal(deadline).check_settings(Access::Read).await?;
                if !self.protection().has_complete_evidence() {
                    return Err(error);
                }
            }
            result => result?,
        }
        is_checked.store(true, Ordering::Release);
        Ok(())
    }

    /// Runs a read-only operation, retrying transient failures until `deadline`.
    pub(crate) async fn retry_read<'a, T>(
        &'a self,
        rng: &ClientRng,
        deadline: Instant,
        read: impl Fn() -> StoreFuture<'a, T>,
    ) -> Result<T, Error> {
        let started = Instant::now();
        let mut backoff = Backoff::default();
        let mut last_error = None;

        loop {
            match tokio::time::timeout_at(deadline, read()).await {
                Ok(Ok(response)) => return Ok(response),
                Ok(Err(source)) if source.is_transient() => last_error = Some(source),
                Ok(Err(source)) => return Err(self.refused(source)),
                // The deadline has passed.
                Err(_) => {}
            }

            if !backoff.wait(rng, deadline).await {
                return Err(Error::Unavailable {
                    location: self.location_arc().clone(),
                    waited: started.elapsed(),
                    source: last_error,
                });
            }
        }
    }

    /// Converts a permanent store failure to an [`Error`].
    pub(crate) fn refused(&self, source: StoreError) -> Error {
        Error::Refused { location: self.location_arc().clone(), source }
    }

    /// Returns this handle's shared state for `name` (S5) and a record writer for it.
    pub(crate) fn track(&self, name: &SequenceName) -> (Arc<SequenceState>, RecordWriter) {
        let mut states = lock(&self.0.states);
        let new = || SequenceState::new(name.clone(), self.location_arc().clone());
        let state = states.get_or_insert(name, new, SequenceState::has_state);
        let record_writer = RecordWriter::new(self.0.records.clone(), state.clone());
        (state, record_writer)
    }

    /// Returns the shared state for `name` if this handle has seen its row or stopped it.
    pub(crate) fn tracked(&self, name: &SequenceName) -> Option<Arc<SequenceState>> {
        lock(&self.0.states).get_mut(name).filter(|state| state.has_state()).cloned()
    }

    /// Returns the names of all [tracked](Self::tracked) sequences, sorted so that a simulation
    /// can be replayed.
    pub(crate) fn tracked_names(&self) -> Vec<SequenceName> {
        let states = lock(&self.0.states);
        let tracked = states.values().filter(|state| state.has_state());
        let mut names: Vec<_> = tracked.map(|state| state.sequence.clone()).collect();
        names.sort_unstable();
        names
    }

    /// Lets new generators continue from a recovered `row` (S20). Existing generators keep the
    /// `stopped` state, so they never issue another ID (S5).
    pub(crate) fn resume(&self, stopped: &Arc<SequenceState>, row: Row) {
        if let Some(current) = lock(&self.0.states).get_mut(&stopped.sequence)
            && Arc::ptr_eq(current, stopped)
        {
            *current = Arc::new(stopped.supersede(row));
            self.0.recoveries.resumed.notify_one();
        }
    }

    /// Returns this handle's observations of the lease `name`.
    pub(crate) fn watch(&self, name: &SequenceName) -> Arc<Watch> {
        let mut watches = lock(&self.0.watches);
        let now = self.0.clock.elapsed();
        watches.get_or_insert(name, Watch::default, |watch| watch.is_tracking_holder(now))
    }

    /// Returns the clock that times leases.
    pub(crate) fn clock(&self) -> &Arc<dyn Clock> {
        &self.0.clock
    }
}

impl fmt::Debug for StoreHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StoreHandle").field(&self.location()).finish()
    }
}
