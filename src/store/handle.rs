//! A store as applications hold it: the store itself, and a watermark for each sequence.

use std::any::Any;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{self, Arc, PoisonError};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::by_name::ByName;
use super::lease_watch::Watch;
use super::record_queue::RecordQueue;
use super::record_writer::RecordWriter;
use super::watermark::Watermark;
use super::{Store, StoreError, StoreFuture};
use crate::error::Error;
use crate::runtime::{Backoff, ClientRng, Clock, OsClock};
use crate::values::SequenceName;

/// A connection to a store, shared by every sequence that is opened through it. Cheap to clone.
///
/// The handle remembers, for each sequence, the furthest timestamp that was seen through it (S4) and whether the
/// sequence has stopped (S5). Use one handle per store in a process: two handles know nothing of each other,
/// which is safe and notices less. What it has seen of a lease that another client holds adds up too.
#[derive(Clone)]
pub struct StoreHandle(Arc<Inner>);

struct Inner {
    store: Arc<dyn Store>,
    location: Arc<str>,
    is_checked: AtomicBool,
    /// Held by the caller that checks the store.
    checking: Mutex<()>,
    watermarks: sync::Mutex<ByName<Watermark>>,
    watches: sync::Mutex<ByName<Watch>>,
    records: Arc<RecordQueue>,
    clock: Arc<dyn Clock>,
}

impl StoreHandle {
    /// A handle on a store of your own. Nothing is sent yet.
    pub fn new(store: impl Store) -> Self {
        Self::from_arc(Arc::new(store))
    }

    /// A handle on a store that is shared already. Nothing is sent yet.
    pub fn from_arc(store: Arc<dyn Store>) -> Self {
        Self::on_clock(store, Arc::new(OsClock))
    }

    /// A handle whose leases go by `clock`. The default is the operating system's.
    #[cfg(feature = "testing")]
    pub fn with_clock(store: impl Store, clock: Arc<dyn Clock>) -> Self {
        Self::on_clock(Arc::new(store), clock)
    }

    /// A handle on `store` that goes by the same clock as `other`.
    pub(crate) fn with_clock_of(other: Option<&Self>, store: impl Store) -> Self {
        let clock =
            other.map_or_else(|| Arc::new(OsClock) as Arc<dyn Clock>, |h| h.clock().clone());
        Self::on_clock(Arc::new(store), clock)
    }

    fn on_clock(store: Arc<dyn Store>, clock: Arc<dyn Clock>) -> Self {
        let location = store.location().into();
        let records = Arc::new(RecordQueue::new(store.clone(), clock.clone()));
        Self(Arc::new(Inner {
            store,
            location,
            is_checked: AtomicBool::new(false),
            checking: Mutex::default(),
            watermarks: sync::Mutex::default(),
            watches: sync::Mutex::default(),
            records,
            clock,
        }))
    }

    /// Where this is: a URL without user or password.
    pub fn location(&self) -> &str {
        &self.0.location
    }

    pub(crate) fn location_arc(&self) -> &Arc<str> {
        &self.0.location
    }

    /// The store, without its memory of marks and stops.
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.0.store
    }

    /// The store as what it is, if that is an `S`: for what only such a store has.
    pub fn downcast<S: Store>(&self) -> Option<&S> {
        let store: &dyn Any = &*self.0.store;
        store.downcast_ref()
    }

    /// Writes the records that still wait, for at most `timeout`. Whether all records of this handle are written.
    ///
    /// No call ever waits for a record, so the last ones would be lost with the process. Call this when it ends, after
    /// [`Sequence::close`](crate::Sequence::close): then `lseq explain` can tell what was left unused.
    pub async fn flush_records(&self, timeout: Duration) -> bool {
        self.0.records.flush(timeout).await
    }

    /// Checks the store once per handle (S9, S16); a check that failed is made again.
    pub(crate) async fn check(&self, rng: &ClientRng, deadline: Instant) -> Result<(), Error> {
        self.retry_read(rng, deadline, || Box::pin(self.check_once(deadline))).await
    }

    async fn check_once(&self, deadline: Instant) -> Result<(), StoreError> {
        let Inner { is_checked, checking, store, .. } = &*self.0;
        if is_checked.load(Ordering::Acquire) {
            return Ok(());
        }
        // S11: the check of another caller may never end, if its runtime has stalled. Half of the time is for this one's.
        let patience = deadline.saturating_duration_since(Instant::now()) / 2;
        let _turn = timeout(patience, checking.lock()).await;
        if !is_checked.load(Ordering::Acquire) {
            store.check(deadline).await?;
            is_checked.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// A question to the store as a whole, repeated until it answers or the deadline passes: it changes nothing.
    pub(crate) async fn retry_read<'a, T>(
        &'a self,
        rng: &ClientRng,
        deadline: Instant,
        question: impl Fn() -> StoreFuture<'a, T>,
    ) -> Result<T, Error> {
        let began = Instant::now();
        let mut backoff = Backoff::default();
        let mut trouble = None;
        loop {
            match tokio::time::timeout_at(deadline, question()).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(source)) if source.is_transient() => trouble = Some(source),
                Ok(Err(source)) => return Err(self.refused(source)),
                // The deadline has passed.
                Err(_) => {}
            }
            if !backoff.wait(rng, deadline).await {
                return Err(Error::Unavailable {
                    location: self.location_arc().clone(),
                    waited: began.elapsed(),
                    source: trouble,
                });
            }
        }
    }

    /// The error for what the store has refused for good.
    pub(crate) fn refused(&self, source: StoreError) -> Error {
        Error::Refused { location: self.location_arc().clone(), source }
    }

    /// The one watermark of `name` on this handle (S5), and what writes records about it.
    pub(crate) fn track(&self, name: &SequenceName) -> (Arc<Watermark>, RecordWriter) {
        let mut watermarks = self.0.watermarks.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || Watermark::new(name.clone(), self.location_arc().clone());
        let watermark = watermarks.of(name, new, Watermark::remembers);
        let record_writer = RecordWriter::new(self.0.records.clone(), watermark.clone());
        (watermark, record_writer)
    }

    /// What this handle has seen of the lease `name`.
    pub(crate) fn watch(&self, name: &SequenceName) -> Arc<Watch> {
        let mut watches = self.0.watches.lock().unwrap_or_else(PoisonError::into_inner);
        let now = self.0.clock.elapsed();
        watches.of(name, Watch::default, |watch| watch.is_on(now))
    }

    /// The clock that its leases go by.
    pub(crate) fn clock(&self) -> &Arc<dyn Clock> {
        &self.0.clock
    }
}

impl fmt::Debug for StoreHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StoreHandle").field(&self.location()).finish()
    }
}

impl<S: Store> From<S> for StoreHandle {
    fn from(store: S) -> Self {
        Self::new(store)
    }
}
