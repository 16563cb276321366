//! What a store handle remembers about the durable watermarks of one sequence or key.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;

use super::report::WatermarkReport;
use super::{Decisions, Instances, Urgency};
use crate::runtime::lock;
use crate::store::{DurableWatermark, Row};
use crate::values::{LamportTimestamp, SequenceName};

/// The shortest interval between requests for one sequence to a coalesced location.
const COALESCING_INTERVAL: Duration = Duration::from_millis(100);
/// How long a write to a coalesced location is delayed if the watermark store has the range.
const CLAIMED_WRITE_DELAY: Duration = Duration::from_secs(1);

/// The watermarks of one sequence or key that were read, or have yet to be written.
#[derive(Debug)]
pub(crate) struct WatermarkState {
    pub(crate) name: SequenceName,
    /// For a key, the state of its per-key sequence.
    pub(crate) parent: Option<Arc<Self>>,
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    /// When the latest read of the coalesced location was sent, and its result.
    last_read: Option<(Instant, Vec<DurableWatermark>)>,
    /// When the latest read of the journal was sent, and its result.
    decisions: Option<Box<(Instant, Decisions)>>,
    /// The state of the row that the next attempt may start from without a request (S29).
    claimed: Option<LamportTimestamp>,
    was_claimed: bool,
    /// When the latest write to the coalesced location was sent or is scheduled.
    last_write: Option<Instant>,
    deferred: Vec<DurableWatermark>,
    unraised: Option<Box<Row>>,
    evidence: Vec<DurableWatermark>,
    /// The furthest watermarks that the store's own table is known to have had.
    stored: Vec<DurableWatermark>,
    /// A watermark that was missing from that table, until this client published it again.
    erased: Option<Box<DurableWatermark>>,
    announced: Option<Announcement>,
    instances: Option<Box<Instances>>,
    is_raised: bool,
    last_key: Option<Box<KeyWatermark>>,
    lost_keys: Vec<KeyWatermark>,
}

/// What a notice of a loss was posted for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Announcement {
    pub(crate) watermarks: Vec<DurableWatermark>,
    /// Whether all locations had them.
    pub(crate) is_published: bool,
}

/// The watermark of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyWatermark {
    /// The name of the key's row.
    pub(crate) name: SequenceName,
    pub(crate) watermark: DurableWatermark,
}

/// When a watermark is written to the coalesced location.
pub(super) enum WriteTime {
    /// The caller writes it.
    Now,
    /// The caller schedules a background write.
    At(Instant),
    /// A background write that is already scheduled includes it.
    Scheduled,
}

impl WatermarkState {
    pub(crate) fn new(name: SequenceName, parent: Option<Arc<Self>>) -> Arc<Self> {
        Arc::new(Self { name, parent, inner: Mutex::default() })
    }

    pub(crate) fn parent_name(&self) -> Option<&SequenceName> {
        self.parent.as_ref().map(|parent| &parent.name)
    }
}

/// Requests that rapid reservations share.
impl WatermarkState {
    /// Returns the result of the latest read, if it is recent enough to share.
    pub(super) fn recent_read(&self) -> Option<Vec<DurableWatermark>> {
        let inner = lock(&self.inner);
        let (sent, watermarks) = inner.last_read.as_ref()?;
        (sent.elapsed() < COALESCING_INTERVAL).then(|| watermarks.clone())
    }

    pub(super) fn set_last_read(&self, sent: Instant, watermarks: Vec<DurableWatermark>) {
        lock(&self.inner).last_read = Some((sent, watermarks));
    }

    /// Keeps the next reservation from sharing the latest read.
    pub(crate) fn forget_last_read(&self) {
        lock(&self.inner).last_read = None;
    }

    /// Returns the decisions that were read last, if they are recent enough to share.
    pub(crate) fn recent_decisions(&self) -> Option<Decisions> {
        let (sent, decisions) = **lock(&self.inner).decisions.as_ref()?;
        (sent.elapsed() < COALESCING_INTERVAL).then_some(decisions)
    }

    /// Returns the decisions that were read last, however long ago.
    pub(crate) fn last_decisions(&self) -> Option<Decisions> {
        lock(&self.inner).decisions.as_deref().map(|(_, decisions)| *decisions)
    }

    /// Notes that a read which was `sent` at that time has found no reason to replace them.
    pub(crate) fn renew_decisions(&self, sent: Instant) {
        if let Some((last_sent, _)) = lock(&self.inner).decisions.as_deref_mut() {
            *last_sent = sent;
        }
    }

    pub(crate) fn set_decisions(&self, sent: Instant, decisions: &Decisions) {
        lock(&self.inner).decisions = Some(Box::new((sent, *decisions)));
    }

    /// Notes that the watermark store has reached `row`, and that no rival was seen.
    pub(crate) fn set_claimed(&self, row: &Row) {
        let mut inner = lock(&self.inner);
        inner.claimed = Some(row.timestamp);
        inner.was_claimed = true;
    }

    /// Returns whether any row was [noted](Self::set_claimed).
    pub(crate) fn was_claimed(&self) -> bool {
        lock(&self.inner).was_claimed
    }

    /// Returns whether `row` was [noted](Self::set_claimed). That holds for one attempt only.
    pub(crate) fn take_claimed(&self, row: &Row) -> bool {
        lock(&self.inner).claimed.take() == Some(row.timestamp)
    }

    /// Forgets the row that was [noted](Self::set_claimed), before an attempt that will not be
    /// claimed.
    pub(crate) fn forget_claimed(&self) {
        lock(&self.inner).claimed = None;
    }

    /// Decides when to write `watermark`. Defers it if it is claimed, or after a recent write.
    pub(super) fn plan_write(&self, watermark: DurableWatermark, urgency: Urgency) -> WriteTime {
        let now = Instant::now();
        let mut inner = lock(&self.inner);
        let time = match inner.last_write {
            Some(last) if last > now => WriteTime::Scheduled,
            _ if urgency == Urgency::Claimed => WriteTime::At(now + CLAIMED_WRITE_DELAY),
            Some(last) if now < last + COALESCING_INTERVAL => {
                WriteTime::At(last + COALESCING_INTERVAL)
            }
            _ => {
                inner.last_write = Some(now);
                return WriteTime::Now;
            }
        };

        if let WriteTime::At(due) = time {
            inner.last_write = Some(due);
        }
        watermark.merge_into(&mut inner.deferred);
        time
    }

    /// Returns the deferred watermarks that the location has not acknowledged yet.
    pub(super) fn deferred(&self) -> Vec<DurableWatermark> {
        lock(&self.inner).deferred.clone()
    }

    pub(super) fn remove_deferred(&self, watermark: DurableWatermark) {
        lock(&self.inner).deferred.retain(|waiting| *waiting != watermark);
    }
}

/// Raising watermarks (S18).
impl WatermarkState {
    /// Returns the confirmed row whose watermark could not be written.
    pub(crate) fn unraised(&self) -> Option<Row> {
        lock(&self.inner).unraised.as_deref().copied()
    }

    pub(crate) fn set_unraised(&self, row: Option<Row>) {
        lock(&self.inner).unraised = row.map(Box::new);
    }

    /// Returns the store instances of a sequence. Its keys use them too.
    pub(crate) fn instances(&self) -> Option<Instances> {
        lock(&self.inner).instances.as_deref().cloned()
    }

    /// Records the instances of a sequence, and whether every location has its watermark.
    pub(super) fn attribute(&self, instances: Instances, is_raised: bool) {
        let mut inner = lock(&self.inner);
        inner.instances = Some(Box::new(instances));
        inner.is_raised = is_raised;
    }

    /// Returns whether every location is known to have the watermark of this parent row.
    pub(super) fn is_raised(&self) -> bool {
        lock(&self.inner).is_raised
    }

    pub(super) fn set_raised(&self) {
        lock(&self.inner).is_raised = true;
    }

    /// Returns the key of this parent row that was raised most recently.
    pub(crate) fn last_key(&self) -> Option<KeyWatermark> {
        lock(&self.inner).last_key.as_deref().cloned()
    }

    pub(super) fn set_last_key(&self, key: KeyWatermark) {
        lock(&self.inner).last_key = Some(Box::new(key));
    }

    /// Returns the state with which a recovered sequence resumes.
    pub(crate) fn successor(&self) -> Arc<Self> {
        let Inner { instances, last_key, .. } = &*lock(&self.inner);
        let instances = instances.clone();
        let last_key = last_key.clone();
        let inner = Mutex::new(Inner { instances, last_key, ..Inner::default() });
        Arc::new(Self { name: self.name.clone(), parent: None, inner })
    }
}

/// Proving a restore (S39).
impl WatermarkState {
    /// Notes that the store's own table has `watermark`. Keys prove no restore, so they keep none.
    pub(super) fn note_stored(&self, watermark: DurableWatermark) {
        if self.parent.is_none() {
            watermark.merge_into(&mut lock(&self.inner).stored);
        }
    }

    pub(crate) fn stored(&self) -> Vec<DurableWatermark> {
        lock(&self.inner).stored.clone()
    }

    pub(crate) fn erased(&self) -> Option<DurableWatermark> {
        lock(&self.inner).erased.as_deref().copied()
    }

    pub(crate) fn set_erased(&self, watermark: Option<DurableWatermark>) {
        lock(&self.inner).erased = watermark.map(Box::new);
    }

    /// Forgets the erased watermark if `row` has reached it after all.
    pub(crate) fn note_row(&self, row: &Row) {
        lock(&self.inner).erased.take_if(|erased| !erased.contradicts(Some(row)));
    }
}

/// Publishing a loss (S19).
impl WatermarkState {
    /// Keeps the watermarks of `report` that may be published.
    pub(crate) fn remember(&self, report: &WatermarkReport, row: Option<&Row>) {
        let mut inner = lock(&self.inner);
        for found in report.applicable(row).filter(|found| !report.may_be_from_clone(found)) {
            found.watermark.merge_into(&mut inner.evidence);
        }
    }

    /// Returns the furthest watermarks that were [remembered](Self::remember).
    pub(crate) fn evidence(&self) -> Vec<DurableWatermark> {
        lock(&self.inner).evidence.clone()
    }

    /// Keeps a key of this parent row that was found rolled back.
    pub(crate) fn remember_lost_key(&self, key: KeyWatermark) {
        let lost = &mut lock(&self.inner).lost_keys;
        if !lost.contains(&key) {
            lost.push(key);
        }
    }

    pub(crate) fn lost_keys(&self) -> Vec<KeyWatermark> {
        lock(&self.inner).lost_keys.clone()
    }

    /// Returns whether the latest notice of a loss was posted for `news`.
    pub(crate) fn has_announced(&self, news: &Announcement) -> bool {
        lock(&self.inner).announced.as_ref() == Some(news)
    }

    pub(crate) fn set_announced(&self, news: Announcement) {
        lock(&self.inner).announced = Some(news);
    }
}
