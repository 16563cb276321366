//! A store handle's state for one sequence: the last known position (S4), the stop (S5) and the
//! shared floor (S14).
//!
//! `protocol/mod.rs` lists the rules.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use uuid::Uuid;

use crate::error::{Advice, Error, Stop, StopCause};
use crate::evidence::WatermarkState;
use crate::recording::SharedRecording;
use crate::runtime::atomic::{AtomicU64, CachePadded, Ordering};
use crate::runtime::lock;
use crate::store::{DurableWatermark, Row, StoreError, StoreErrorKind};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// Shared by all generators of one sequence on one store handle.
#[derive(Debug)]
pub(crate) struct SequenceState {
    pub(crate) sequence: SequenceName,
    pub(crate) location: Arc<str>,
    /// For a key, the state of its per-key sequence.
    pub(crate) parent: Option<Arc<Self>>,
    /// For a per-key sequence, the states of its keys. Those that were dropped are removed whenever
    /// the list would have to grow.
    keys: Mutex<Vec<Weak<Self>>>,
    /// Held while those keys are being published (S19).
    pub(crate) publishing: Arc<tokio::sync::Mutex<()>>,
    progress: Mutex<Progress>,
    stop: OnceLock<Arc<Stop>>,
    is_superseded: AtomicBool,
    /// Whether a block has been looked up in the application's columns.
    #[cfg(feature = "cassandra")]
    pub(in crate::protocol) has_checked_block: AtomicBool,
    /// Selects the recovery hint of a stop.
    is_per_key: AtomicBool,
    /// Incremented by a stop, a new floor or anything else that invalidates published IDs. The
    /// lock-free path checks it before issuing an ID.
    generation: CachePadded<AtomicU64>,
    pub(crate) recording: SharedRecording,
    pub(crate) watermarks: Arc<WatermarkState>,
}

#[derive(Debug, Default)]
struct Progress {
    /// The most advanced row seen by a single-row SERIAL read or an applied write (S4).
    known: Option<Row>,
    /// IDs up to this one are no longer issued, because of an advance or a notice.
    floor: Option<i64>,
    /// What the follower last saw in the row, which is only a hint (S4).
    sampled: Option<LamportTimestamp>,
    /// The last known position when a quorum was found behind it, until the row is usable (S37).
    missed: Option<LamportTimestamp>,
}

impl Progress {
    fn raise(&mut self, row: Row) {
        self.known = Some(self.known.map_or(row, |known| most_advanced(known, row)));
    }
}

/// How an applied write relates to the rows that other generators on the handle have seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteOrder {
    /// None has seen a later row.
    Latest,
    /// One has seen the row past the write. The row either advanced after the write or went back
    /// before it, and the two cases look the same, so the range must not be used.
    Overtaken,
}

impl SequenceState {
    pub(crate) fn new(sequence: SequenceName, location: Arc<str>) -> Self {
        let watermarks = WatermarkState::new(sequence.clone(), None);
        Self {
            sequence,
            location,
            parent: None,
            keys: Mutex::default(),
            publishing: Arc::default(),
            progress: Mutex::default(),
            stop: OnceLock::new(),
            is_superseded: AtomicBool::new(false),
            #[cfg(feature = "cassandra")]
            has_checked_block: AtomicBool::new(false),
            is_per_key: AtomicBool::new(false),
            generation: CachePadded(AtomicU64::new(1)),
            recording: SharedRecording::default(),
            watermarks,
        }
    }

    /// Creates the state of the key whose row is `name`.
    pub(crate) fn for_key(parent: &Arc<Self>, name: SequenceName) -> Arc<Self> {
        let watermarks = WatermarkState::new(name.clone(), Some(parent.watermarks.clone()));
        let state = Self::new(name, parent.location.clone());
        let state = Arc::new(Self { parent: Some(parent.clone()), watermarks, ..state });
        state.set_per_key(true);

        let mut keys = lock(&parent.keys);
        if keys.len() == keys.capacity() {
            keys.retain(|key| key.strong_count() > 0);
            // Leave room, so that a full cache does not cause a search for every new key.
            let live = keys.len();
            keys.reserve(live);
        }
        keys.push(Arc::downgrade(&state));
        state
    }

    /// Returns the keys of this sequence that are still in memory.
    pub(crate) fn keys(&self) -> Vec<Arc<Self>> {
        lock(&self.keys).iter().filter_map(Weak::upgrade).collect()
    }

    /// Returns the known parent row of a key.
    pub(crate) fn parent_row(&self) -> Option<Row> {
        self.parent.as_ref()?.row()
    }

    /// Returns the current generation.
    #[inline]
    pub(crate) fn generation(&self) -> u64 {
        self.generation.0.load(Ordering::Acquire)
    }

    /// Starts a new generation. Later calls receive no IDs published in earlier generations.
    pub(crate) fn begin_generation(&self) {
        self.generation.0.fetch_add(1, Ordering::AcqRel);
    }

    /// Returns the most advanced row seen. Capture it before sending a read, for
    /// [`check_read`](Self::check_read).
    pub(crate) fn row(&self) -> Option<Row> {
        lock(&self.progress).known
    }

    /// Returns the furthest watermarks that were read, merged with the last known position as a
    /// watermark of the store's `instance`.
    pub(crate) fn furthest_known(&self, instance: Uuid) -> Vec<DurableWatermark> {
        let mut watermarks = self.watermarks.evidence();
        if let Some(row) = self.row().filter(|row| !row.is_absent_key()) {
            DurableWatermark::new(row, instance).merge_into(&mut watermarks);
        }
        watermarks
    }

    pub(crate) fn set_sampled(&self, timestamp: LamportTimestamp) {
        lock(&self.progress).sampled = Some(timestamp);
    }

    /// Like [`row`](Self::row), but includes the follower's samples. Use it only for reports.
    pub(crate) fn furthest_row(&self) -> Option<Row> {
        let Progress { known, sampled, .. } = *lock(&self.progress);
        let known = known?;
        Some(sampled.map_or(known, |timestamp| most_advanced(known, Row { timestamp, ..known })))
    }

    /// Returns whether eviction would lose a position (S4), a stop (S5) or a floor (S14).
    pub(super) fn has_state(&self) -> bool {
        let Progress { known, floor, .. } = &*lock(&self.progress);
        known.is_some() || floor.is_some() || self.stop.get().is_some()
    }

    /// Returns the floor set by an advance through this handle, or by its follower.
    pub(crate) fn floor(&self) -> Option<i64> {
        lock(&self.progress).floor
    }

    /// Raises the floor for every generator on this handle. The floor never moves backward.
    pub(crate) fn raise_floor(&self, floor: i64, row: &Row) {
        let mut progress = lock(&self.progress);
        let definition = row.definition();
        progress.floor = Some(progress.floor.map_or(floor, |old| definition.furthest(old, floor)));
        drop(progress);
        self.begin_generation();
    }

    /// Notes that a quorum is behind the last known position.
    pub(crate) fn begin_lag(&self) {
        let mut progress = lock(&self.progress);
        progress.missed = progress.known.map(|known| known.timestamp);
    }

    /// Burns the buffered IDs if `row` has passed a position that a quorum had missed. Another
    /// client may have got it there by reserving those IDs again (S37).
    fn end_lag(&self, row: &Row) {
        let Some(missed) = lock(&self.progress).missed.take() else { return };
        if missed == row.timestamp {
            return;
        }

        if !row.definition().is_strict() {
            self.raise_floor(missed.value, row);
        }
        tracing::warn!(
            sequence = %self.sequence, through = missed.value,
            "a quorum of replicas had missed writes, and others have moved the row too, so IDs may \
             have been repeated; buffered IDs are burned"
        );
    }

    /// Fails if the sequence has stopped (S5).
    pub(crate) fn check(&self) -> Result<(), Arc<Stop>> {
        let Some(stop) = self.stop.get() else { return Ok(()) };
        // The thread that set the stop may not have started a new generation yet. Start one here,
        // so that no ID is issued after any caller has seen the stop.
        self.begin_generation();
        Err(stop.clone())
    }

    /// Returns the state that replaces this stopped one, starting from `row` (S20).
    pub(super) fn supersede(&self, row: Row) -> Self {
        let sequence = self.sequence.clone();
        let location = self.location.clone();
        let successor =
            Self { watermarks: self.watermarks.successor(), ..Self::new(sequence, location) };
        successor.raise(row);
        successor.set_per_key(row.is_per_key());
        self.is_superseded.store(true, Ordering::Release);
        successor
    }

    #[inline]
    pub(crate) fn is_superseded(&self) -> bool {
        self.is_superseded.load(Ordering::Acquire)
    }

    /// Fails if consuming `ids` IDs after `value` exceeds both the default jump limit and
    /// `max_jump` (S12).
    pub(crate) fn check_jump(
        &self,
        definition: &Definition,
        value: i64,
        ids: u64,
        max_jump: Option<u64>,
    ) -> Result<(), Error> {
        if ids <= definition.max_unconfirmed_jump(value).max(max_jump.unwrap_or(0)) {
            return Ok(());
        }
        let left = definition.remaining(value);
        Err(Error::JumpTooFar { sequence: self.sequence.clone(), ids, left })
    }

    /// Records whether this is a per-key sequence or a key, which are recovered differently.
    pub(crate) fn set_per_key(&self, is_per_key: bool) {
        self.is_per_key.store(is_per_key, Ordering::Relaxed);
    }

    /// Builds the error for `cause` without stopping the sequence.
    pub(crate) fn describe(&self, cause: StopCause) -> Arc<Stop> {
        self.describe_with_hint(cause, None)
    }

    /// Like [`describe`](Self::describe), with advice that replaces the usual hint.
    pub(crate) fn describe_with_hint(&self, cause: StopCause, advice: Option<Advice>) -> Arc<Stop> {
        let definition = self.row().map(|row| row.definition.unwrap_or_default());
        let is_per_key = self.is_per_key.load(Ordering::Relaxed);
        Arc::new(Stop {
            sequence: self.sequence.clone(),
            location: self.location.clone(),
            cause,
            advice,
            definition,
            is_per_key,
            is_drop_lost: false,
        })
    }

    /// Permanently stops the sequence on this handle (S5). The first cause is kept.
    pub(crate) fn stop(&self, cause: StopCause) -> Arc<Stop> {
        self.stop_with(cause, None)
    }

    /// Like [`stop`](Self::stop), with advice that replaces the usual hint.
    pub(crate) fn stop_with(&self, cause: StopCause, advice: Option<Advice>) -> Arc<Stop> {
        let mut is_first = false;
        let stop = self.stop.get_or_init(|| {
            is_first = true;
            self.describe_with_hint(cause, advice)
        });
        if is_first {
            self.begin_generation();
            self.recording.stopped(&stop.cause);
            // Log last, so that the stop is already in effect when it is reported.
            tracing::error!(sequence = %self.sequence, location = %self.location, "{stop}");
        }
        stop.clone()
    }

    /// Converts a permanent store error. A corrupt row or a lost store also stops the sequence.
    pub(crate) fn refusal(&self, error: StoreError) -> Error {
        let cause = match error.kind() {
            StoreErrorKind::Corrupt => StopCause::Corrupt(error.to_string()),
            StoreErrorKind::Gone => StopCause::Gone(error.to_string()),
            _ => {
                return Error::Refused { location: self.location.clone(), source: error };
            }
        };
        let advice = error.hint().map(|hint| Advice::FromStore(hint.to_owned()));
        Error::Stopped(self.stop_with(cause, advice))
    }

    /// Checks a SERIAL read against the position captured when it was `sent`, then raises the
    /// position (S4).
    pub(crate) fn check_read(
        &self,
        sent: Option<&Row>,
        found: Option<Row>,
    ) -> Result<Row, Arc<Stop>> {
        let Some(found) = found else {
            return Err(self.stop(StopCause::Missing));
        };
        self.set_per_key(found.is_per_key() || found.is_key());

        if let Some(cause) = sent.and_then(|seen| contradiction(seen, &found)) {
            return Err(self.stop(cause));
        }
        if found.retired {
            return Err(self.stop(StopCause::Retired));
        }

        let found = found.checked().map_err(|problem| self.stop(StopCause::Corrupt(problem)))?;
        self.raise(found);
        self.end_lag(&found);
        Ok(found)
    }

    /// Checks the read that follows an applied write. An older row means that the write was
    /// shadowed (S7).
    pub(crate) fn check_confirmation(
        &self,
        written: LamportTimestamp,
        sent: Option<&Row>,
        found: Option<Row>,
    ) -> Result<Row, Arc<Stop>> {
        if let (Some(seen), Some(found)) = (sent, &found)
            && let Some(StopCause::Regressed { .. }) = contradiction(seen, found)
        {
            let found = found.timestamp;
            return Err(self.stop(StopCause::Shadowed { written, found }));
        }
        self.check_read(sent, found)
    }

    /// Returns the more advanced of `row` and the known row. A write conditional on an older row
    /// could succeed only if the row had regressed (S4).
    pub(crate) fn latest(&self, row: Row) -> Row {
        self.row().map_or(row, |known| most_advanced(row, known))
    }

    /// Checks an applied write from `old` to `new` against the position, and raises that (S4).
    pub(crate) fn check_write(&self, old: &Row, new: Row) -> Result<WriteOrder, Arc<Stop>> {
        let mut progress = lock(&self.progress);
        let known = progress.known;
        progress.raise(new);
        drop(progress);
        self.watermarks.note_row(&new);
        self.end_lag(old);

        let Some(Row { timestamp: seen, .. }) = known else { return Ok(WriteOrder::Latest) };
        let has_passed = |row: &Row| old.definition().is_beyond(seen.value, row.timestamp.value);
        if !has_passed(old) || seen == new.timestamp {
            return Ok(WriteOrder::Latest);
        }
        if has_passed(&new) {
            return Ok(WriteOrder::Overtaken);
        }

        // Another generator saw the row between `old` and `new`, yet a write conditional on `old`
        // succeeded, so the row has gone back.
        Err(self.stop(StopCause::Regressed { seen, found: new.timestamp }))
    }

    /// Continues from a repaired `row`, whose node and identity may be new (S30).
    pub(crate) fn continue_from(&self, row: Row) {
        let mut progress = lock(&self.progress);
        let known = progress.known;
        progress.known = Some(known.map_or(row, |known| most_advanced(row, known)));
        drop(progress);
        self.set_per_key(row.is_per_key() || row.is_key());

        // S14: the sequence may have been recreated beyond IDs that another system has taken.
        let is_recreated = known.is_some_and(|known| known.created != row.created);
        if is_recreated && !row.definition().is_strict() {
            self.raise_floor(row.timestamp.value, &row);
        }
    }

    /// Returns whether [`check_read`](Self::check_read) would find that the store has lost writes.
    pub(crate) fn shows_loss(sent: Option<&Row>, found: Option<&Row>) -> bool {
        sent.is_some_and(|seen| found.is_none_or(|found| contradiction(seen, found).is_some()))
    }

    /// Raises the last known position to `row`, which must come from a SERIAL read or an applied
    /// write (S4).
    pub(crate) fn raise(&self, row: Row) {
        lock(&self.progress).raise(row);
        self.watermarks.note_row(&row);
    }
}

/// Returns the reason that `found` cannot be a successor of `seen`, if any.
fn contradiction(seen: &Row, found: &Row) -> Option<StopCause> {
    if found.created != seen.created {
        return Some(StopCause::Recreated { seen: seen.created, found: found.created });
    }

    let definition = seen.definition();
    if !definition.widens_to(&found.definition()) {
        return Some(StopCause::Redefined {
            seen: definition.to_string(),
            found: found.definition().to_string(),
        });
    }

    if found.is_per_key() {
        // The parent row of a per-key sequence issues no IDs. Its timestamp changes only when it is
        // flagged as stopped, which holds for all clients until a recovery (S19).
        let is_marked = found.is_awaiting_recovery() && !seen.is_awaiting_recovery();
        return is_marked.then_some(StopCause::AwaitingRecovery);
    }

    // `node` is the UUID of the write. Every reservation moves the value, so the same value with
    // another UUID was reserved twice.
    let was = seen.timestamp;
    let is = found.timestamp;
    let regressed = definition.is_beyond(was.value, is.value);
    let node_changed = was.value == is.value && was.node != is.node;
    (regressed || node_changed).then_some(StopCause::Regressed { seen: was, found: is })
}

/// Returns the more advanced of two rows, with the wider of their bounds.
fn most_advanced(known: Row, row: Row) -> Row {
    let definition = known.definition();
    let mut most_advanced =
        if definition.is_beyond(row.timestamp.value, known.timestamp.value) { row } else { known };
    if let (Some(a), Some(b)) = (known.definition, row.definition) {
        most_advanced.definition = Some(a.widest(&b));
    }
    most_advanced
}

#[cfg(test)]
mod tests {
    use super::*;
    use uuid::Uuid;

    fn new_state() -> SequenceState {
        SequenceState::new("orders".parse().unwrap(), "memory:".into())
    }

    fn row(value: i64, node: u128) -> Row {
        let unused = Row::unused(Definition::default(), Uuid::from_u128(7));
        Row { timestamp: LamportTimestamp::new(value, Uuid::from_u128(node)), ..unused }
    }

    fn cause(checked: Result<Row, Arc<Stop>>) -> StopCause {
        checked.unwrap_err().cause.clone()
    }

    #[test]
    fn s4_read_is_checked_against_the_watermark_at_send_time() {
        let state = new_state();
        state.raise(row(100, 1));
        let sent = state.row();
        state.raise(row(200, 2));
        assert_eq!(
            state.check_read(sent.as_ref(), Some(row(150, 3))).unwrap().timestamp.value,
            150
        );
        assert_eq!(state.row().unwrap().timestamp.value, 200, "the watermark must not regress");
    }

    #[test]
    fn only_an_untouched_state_may_be_evicted() {
        assert!(!new_state().has_state());
        let updates: [fn(&SequenceState); 3] = [
            |state| state.raise(row(1, 1)),
            |state| state.raise_floor(1, &row(1, 1)),
            |state| drop(state.stop(StopCause::Missing)),
        ];
        for update in updates {
            let state = new_state();
            update(&state);
            assert!(state.has_state(), "{state:?}");
        }
    }

    #[test]
    fn s5_a_stop_is_final_and_keeps_its_first_cause() {
        let state = new_state();
        state.stop(StopCause::Missing);
        state.stop(StopCause::Retired);
        assert_eq!(state.check().unwrap_err().cause, StopCause::Missing);
    }

    #[test]
    fn s10_bounds_may_widen_and_nothing_else_may_change() {
        let state = new_state();
        let narrow = Definition::builder().int().build().unwrap();
        state.raise(Row { definition: Some(narrow), ..row(1, 1) });
        let sent = state.row();
        state.check_read(sent.as_ref(), Some(row(2, 2))).unwrap();
        assert_eq!(state.row().unwrap().definition().max_value(), i64::MAX);
        let narrowed = Row { definition: Some(narrow), ..row(3, 3) };
        let found = cause(state.check_read(state.row().as_ref(), Some(narrowed)));
        assert!(matches!(found, StopCause::Redefined { .. }), "{found:?}");
    }
}
