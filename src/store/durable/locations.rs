//! Reads and raises all watermark locations of a store handle concurrently.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep_until};

use super::entry::DurableWatermark;
use super::location::Location;
use super::options::WatermarkOptions;
use super::report::{WatermarkFailure, WatermarkKind, WatermarkOrigin, WatermarkReport};
use super::{StoreIdentity, Upkeep};
use crate::runtime::{self, TIMEOUT, lock};
use crate::store::{Notice, NoticeKind, Row, SequenceState, Store, StoreError};
use crate::values::SequenceName;

/// The shortest interval between requests for one sequence under [`Upkeep::Coalesced`].
const COALESCING_INTERVAL: Duration = Duration::from_millis(100);

/// Whether a call may be coalesced with others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// Follows the [`Upkeep`] of each location.
    Reservation,
    /// Contacts every location.
    Immediate,
}

/// The coalescing state and unwritten watermarks of one sequence.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    /// When the latest read of the coalesced location was sent, and its result.
    last_read: Option<(Instant, Vec<DurableWatermark>)>,
    /// When the latest write to the coalesced location was sent or is scheduled.
    last_write: Option<Instant>,
    /// Watermarks that the coalesced location has not acknowledged yet.
    deferred: Vec<DurableWatermark>,
    /// A confirmed row whose watermark could not be written (S18).
    pub(crate) unraised: Option<Box<Row>>,
    /// The furthest watermarks read so far, to publish after a rollback (S19).
    pub(crate) evidence: Vec<DurableWatermark>,
    /// The watermarks behind the latest rollback notice, and whether all locations had them.
    announced: Option<(Vec<DurableWatermark>, bool)>,
}

/// The watermark locations of a store handle.
#[derive(Debug)]
pub(crate) struct Locations {
    store: Arc<dyn Store>,
    all: Vec<Arc<Location>>,
    scope: Option<String>,
    identity: OnceLock<StoreIdentity>,
    last_raised: Mutex<Option<SequenceName>>,
}

impl Locations {
    pub(crate) fn new(store: Arc<dyn Store>, options: WatermarkOptions) -> Self {
        let own = store.watermarks().map(|own| Location::optional(WatermarkKind::Store, own));
        let all = own.map(Arc::new).into_iter().chain(options.locations).collect();
        Self {
            store,
            all,
            scope: options.scope,
            identity: OnceLock::new(),
            last_raised: Mutex::default(),
        }
    }

    /// Returns an empty set of locations, for the keys of a per-key sequence.
    pub(crate) fn none(store: Arc<dyn Store>) -> Self {
        Self { all: Vec::new(), ..Self::new(store, WatermarkOptions::default()) }
    }

    pub(crate) fn options(&self) -> WatermarkOptions {
        let locations = self.all.iter().filter(|location| !location.is_own()).cloned().collect();
        WatermarkOptions { locations, scope: self.scope.clone() }
    }

    pub(crate) fn origins(&self) -> Vec<WatermarkOrigin> {
        self.all.iter().map(|location| location.origin.clone()).collect()
    }

    /// Returns the sequence whose watermarks this handle raised most recently.
    pub(crate) fn last_raised(&self) -> Option<SequenceName> {
        lock(&self.last_raised).clone()
    }

    async fn identity(&self, deadline: Instant) -> Result<&StoreIdentity, StoreError> {
        if let Some(identity) = self.identity.get() {
            return Ok(identity);
        }
        let StoreIdentity { scope, instance } = self.store.identity(deadline).await?;
        let scope = self.scope.clone().unwrap_or(scope);
        Ok(self.identity.get_or_init(|| StoreIdentity { scope, instance }))
    }

    /// Reads a sequence's watermarks for a client that is about to use its row (S17).
    pub(crate) async fn read(
        &self,
        state: &SequenceState,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<WatermarkReport, StoreError> {
        let identity = self.identity(deadline).await?;
        let reads = self.all.iter().map(|location| async move {
            if location.upkeep() != Upkeep::Coalesced {
                return location.read(identity, &state.sequence, deadline).await;
            }
            if urgency == Urgency::Reservation
                && let Some((sent, watermarks)) = &lock(&state.backlog).last_read
                && sent.elapsed() < COALESCING_INTERVAL
            {
                return Ok(watermarks.clone());
            }
            let sent = Instant::now();
            let watermarks = location.read(identity, &state.sequence, deadline).await?;
            lock(&state.backlog).last_read = Some((sent, watermarks.clone()));
            Ok(watermarks)
        });
        let mut report = WatermarkReport { instance: identity.instance, ..Default::default() };
        for (location, read) in self.all.iter().zip(join_all(reads).await) {
            report.found.extend(location.found(read?));
        }
        // A watermark of another instance may come from a clone. It is never published, because it
        // must not stop the other clients of this store.
        for found in report.applicable(None) {
            found.watermark.merge_into(&mut lock(&state.backlog).evidence);
        }
        Ok(report)
    }

    /// Raises a sequence's watermarks to `row` (S18). One failure does not cancel the other writes.
    pub(crate) async fn raise(
        self: &Arc<Self>,
        state: &Arc<SequenceState>,
        row: &Row,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let identity = self.identity(deadline).await?;
        *lock(&self.last_raised) = Some(state.sequence.clone());
        let watermark = DurableWatermark::new(*row, identity.instance);
        let writes = self.all.iter().map(|location| async move {
            match (urgency, location.upkeep()) {
                (Urgency::Reservation, Upkeep::Transactional) => Ok(()),
                (Urgency::Reservation, Upkeep::Coalesced) if self.defer(state, watermark) => Ok(()),
                _ => location.raise(identity, &state.sequence, watermark, deadline).await,
            }
        });
        join_all(writes).await.into_iter().collect()
    }

    /// Schedules a background write if the previous write was recent. Returns `false` if the caller
    /// must write the watermark itself.
    fn defer(self: &Arc<Self>, state: &Arc<SequenceState>, watermark: DurableWatermark) -> bool {
        let (now, mut backlog) = (Instant::now(), lock(&state.backlog));
        let Some(last) = backlog.last_write.filter(|last| now < *last + COALESCING_INTERVAL) else {
            backlog.last_write = Some(now);
            return false;
        };
        watermark.merge_into(&mut backlog.deferred);
        if last <= now {
            let due = *backlog.last_write.insert(last + COALESCING_INTERVAL);
            let (locations, state) = (self.clone(), state.clone());
            runtime::spawn(async move {
                sleep_until(due).await;
                // After a failure, the next reservation or flush covers the watermark.
                drop(locations.write_deferred(&state, Instant::now() + TIMEOUT).await);
            });
        }
        true
    }

    async fn write_deferred(
        &self,
        state: &SequenceState,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let Some(own) = self.all.iter().find(|location| location.is_own()) else { return Ok(()) };
        let deferred = lock(&state.backlog).deferred.clone();
        for watermark in deferred {
            own.raise(self.identity(deadline).await?, &state.sequence, watermark, deadline).await?;
            lock(&state.backlog).deferred.retain(|waiting| *waiting != watermark);
        }
        Ok(())
    }

    /// Raises every location to the furthest rows that this handle knows of (S19), and notifies
    /// followers.
    pub(crate) async fn publish(
        self: &Arc<Self>,
        state: &Arc<SequenceState>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let mut known = lock(&state.backlog).evidence.clone();
        if let Some(row) = state.row() {
            DurableWatermark::new(row, self.identity(deadline).await?.instance)
                .merge_into(&mut known);
        }
        let writes =
            known.iter().map(|known| self.raise(state, &known.row, Urgency::Immediate, deadline));
        let raised: Result<(), _> = join_all(writes).await.into_iter().collect();
        // S20: announce only news, or followers would answer each other's notices forever.
        let news = Some((known, raised.is_ok()));
        if lock(&state.backlog).announced != news {
            match Notice::post(&*self.store, NoticeKind::Rollback, &state.sequence, deadline).await
            {
                Err(error) if error.is_transient() => return Err(error),
                // Notices are optional, so a missing table or privilege is not a failure.
                _ => lock(&state.backlog).announced = news,
            }
        }
        raised
    }

    /// Completes the background writes for a sequence.
    pub(crate) async fn flush(
        self: &Arc<Self>,
        state: &Arc<SequenceState>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        match state.check() {
            // S19: callers see a stop before the task that detected it has finished publishing.
            Err(stop) if stop.cause.is_rollback() => self.publish(state, deadline).await,
            _ => self.write_deferred(state, deadline).await,
        }
    }

    /// Reads a sequence's watermarks for an operator, reporting every failure.
    pub(crate) async fn inspect(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<WatermarkReport, StoreError> {
        let identity = self.identity(deadline).await?;
        let reads = self.all.iter().map(|location| {
            location.store.read_watermarks(location.scope(identity), name, deadline)
        });
        let mut report = WatermarkReport { instance: identity.instance, ..Default::default() };
        for (location, read) in self.all.iter().zip(join_all(reads).await) {
            match read {
                Ok(watermarks) => report.found.extend(location.found(watermarks)),
                Err(error) => report.failures.push(location.failure(error)),
            }
        }
        Ok(report)
    }

    pub(crate) async fn list(
        &self,
        deadline: Instant,
    ) -> Result<(BTreeSet<SequenceName>, Vec<WatermarkFailure>), StoreError> {
        let identity = self.identity(deadline).await?;
        let lists = self
            .all
            .iter()
            .map(|location| location.store.list_watermarks(location.scope(identity), deadline));
        let (mut names, mut failures) = (BTreeSet::new(), Vec::new());
        for (location, list) in self.all.iter().zip(join_all(lists).await) {
            match list {
                Ok(listed) => names.extend(listed),
                Err(error) => failures.push(location.failure(error)),
            }
        }
        Ok((names, failures))
    }
}
