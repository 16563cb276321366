//! What one store handle knows of one sequence: the furthest row seen (S4), a stop (S5) and the shared floor (S14).
//!
//! `protocol/mod.rs` lists the rules S1 to S16.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use super::{Row, StoreError, StoreErrorKind};
use crate::error::{Error, Stop, StopCause};
use crate::recording::SharedRecording;
use crate::runtime::atomic::{AtomicU64, CachePadded, Ordering};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// Shared by all generators of one sequence on one store handle.
#[derive(Debug)]
pub(crate) struct Watermark {
    pub(crate) sequence: SequenceName,
    pub(crate) location: Arc<str>,
    knowledge: Mutex<Knowledge>,
    stop: OnceLock<Arc<Stop>>,
    /// Changes with a stop, a new floor, and everything else after which published ids must not be given. A caller that
    /// takes an id without a lock looks here first.
    generation: CachePadded<AtomicU64>,
    pub(crate) recording: SharedRecording,
}

#[derive(Debug, Default)]
struct Knowledge {
    /// The furthest row that a single-row SERIAL read or an applied write has shown (S4).
    mark: Option<Row>,
    /// Ids up to this one are not given any more, because of an advance through this handle.
    floor: Option<i64>,
}

impl Knowledge {
    fn raise(&mut self, row: Row) {
        self.mark = Some(self.mark.map_or(row, |mark| further(mark, row)));
    }
}

impl Watermark {
    pub(crate) fn new(sequence: SequenceName, location: Arc<str>) -> Self {
        Self {
            sequence,
            location,
            knowledge: Mutex::default(),
            stop: OnceLock::new(),
            generation: CachePadded(AtomicU64::new(1)),
            recording: SharedRecording::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Knowledge> {
        // No panic leaves it half changed, so a poisoned lock holds good data.
        self.knowledge.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The generation in which ids are published now.
    #[inline]
    pub(crate) fn generation(&self) -> u64 {
        self.generation.0.load(Ordering::Acquire)
    }

    /// Ends the generation: calls that begin after this get none of the ids that were published in it.
    pub(crate) fn begin_generation(&self) {
        self.generation.0.fetch_add(1, Ordering::AcqRel);
    }

    /// The mark as it stands. Keep it when a read is sent, for [`check_read`](Self::check_read).
    pub(crate) fn row(&self) -> Option<Row> {
        self.lock().mark
    }

    /// Whether it holds what later callers of this handle have to know: a mark (S4), a stop (S5) or a floor (S14).
    pub(super) fn remembers(&self) -> bool {
        let Knowledge { mark, floor } = &*self.lock();
        mark.is_some() || floor.is_some() || self.stop.get().is_some()
    }

    /// The floor that an advance through this handle has set.
    pub(crate) fn floor(&self) -> Option<i64> {
        self.lock().floor
    }

    /// Sets the floor for every generator on this handle; it only ever moves on.
    pub(crate) fn raise_floor(&self, floor: i64, row: &Row) {
        let mut known = self.lock();
        let definition = row.definition();
        known.floor = Some(known.floor.map_or(floor, |old| definition.furthest(old, floor)));
        drop(known);
        self.begin_generation();
    }

    /// S5: the stop, if the sequence has stopped.
    pub(crate) fn check(&self) -> Result<(), Arc<Stop>> {
        let Some(stop) = self.stop.get() else { return Ok(()) };
        // The thread that set the stop may not have ended the generation yet. End it here, so that no id is given after
        // any caller has seen the stop.
        self.begin_generation();
        Err(stop.clone())
    }

    /// S12: fails if `ids` ids after `value` are more than can be used up at once without consent, and more than
    /// `max_jump`.
    pub(crate) fn check_jump(
        &self,
        definition: &Definition,
        value: i64,
        ids: u64,
        max_jump: Option<u64>,
    ) -> Result<(), Error> {
        if ids <= definition.most_without_consent(value).max(max_jump.unwrap_or(0)) {
            return Ok(());
        }
        let (sequence, left) = (self.sequence.clone(), definition.remaining(value));
        Err(Error::JumpTooFar { sequence, ids, left })
    }

    /// The error for `cause`. It stops nothing.
    pub(crate) fn describe(&self, cause: StopCause) -> Arc<Stop> {
        self.advise(cause, None)
    }

    fn advise(&self, cause: StopCause, advice: Option<String>) -> Arc<Stop> {
        let (sequence, location) = (self.sequence.clone(), self.location.clone());
        let definition = self.row().map(|row| row.definition.unwrap_or_default());
        Arc::new(Stop { sequence, location, cause, advice, definition })
    }

    /// S5: stops the sequence for good on this store handle. The first cause stays.
    pub(crate) fn stop(&self, cause: StopCause) -> Arc<Stop> {
        self.stop_with(cause, None)
    }

    fn stop_with(&self, cause: StopCause, advice: Option<String>) -> Arc<Stop> {
        let mut is_first = false;
        let stop = self.stop.get_or_init(|| {
            is_first = true;
            self.advise(cause, advice)
        });
        if is_first {
            self.begin_generation();
            self.recording.stopped(&stop.cause);
            // Last, so that the stop is in force when people read of it.
            tracing::error!(sequence = %self.sequence, location = %self.location, "{stop}");
        }
        stop.clone()
    }

    /// The error for a refusal of the store. Some refusals are stops.
    pub(crate) fn refusal(&self, error: StoreError) -> Error {
        let cause = match error.kind() {
            StoreErrorKind::Corrupt => StopCause::Corrupt(error.to_string()),
            StoreErrorKind::Gone => StopCause::Gone(error.to_string()),
            _ => {
                return Error::Refused { location: self.location.clone(), source: error };
            }
        };
        Error::Stopped(self.stop_with(cause, error.hint().map(str::to_owned)))
    }

    /// S4: compares what a SERIAL read found with the mark as it stood when the read was sent, and raises the mark.
    pub(crate) fn check_read(
        &self,
        sent: Option<&Row>,
        found: Option<Row>,
    ) -> Result<Row, Arc<Stop>> {
        let Some(found) = found else {
            return Err(self.stop(StopCause::Missing));
        };
        if let Some(cause) = sent.and_then(|seen| contradiction(seen, &found)) {
            return Err(self.stop(cause));
        }
        if found.retired {
            return Err(self.stop(StopCause::Retired));
        }
        let found = found.checked().map_err(|problem| self.stop(StopCause::Corrupt(problem)))?;
        self.raise(found);
        Ok(found)
    }

    /// S7: judges what is read after `written` was applied; a row that is behind it was shadowed.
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

    /// The mark if it lies beyond `row`, otherwise `row`. If another generator has seen the row further on, a write over
    /// the old row could only be applied if the row went back (S4).
    pub(crate) fn latest(&self, row: Row) -> Row {
        self.row().map_or(row, |mark| further(row, mark))
    }

    /// S4: judges a write over `old` that was applied. `false`: another generator has already seen the row beyond `new`.
    /// Either the row has moved on since, or it was there before and went back. Nobody can tell which: read it again.
    pub(crate) fn check_write(&self, old: &Row, new: Row) -> Result<bool, Arc<Stop>> {
        let is_beyond =
            |a: &Row, b: &Row| old.definition().is_beyond(a.timestamp.value, b.timestamp.value);
        let seen = {
            let mut known = self.lock();
            let before = known.mark;
            known.raise(new);
            before.filter(|mark| is_beyond(mark, old) && mark.timestamp != new.timestamp)
        };
        match seen {
            Some(mark) if is_beyond(&mark, &new) => Ok(false),
            // Another generator has seen the row between `old` and `new`, and yet a write over `old` was applied: the row went back.
            Some(mark) => {
                let (seen, found) = (mark.timestamp, new.timestamp);
                Err(self.stop(StopCause::Regressed { seen, found }))
            }
            None => Ok(true),
        }
    }

    /// S4: raises the mark to `row`, which a SERIAL read or an applied write has shown. It never goes back.
    pub(crate) fn raise(&self, row: Row) {
        self.lock().raise(row);
    }
}

/// Why `found` can't come after `seen`, which was in the row before the read was sent.
fn contradiction(seen: &Row, found: &Row) -> Option<StopCause> {
    if found.created != seen.created {
        return Some(StopCause::Recreated { seen: seen.created, found: found.created });
    }
    let definition = seen.definition();
    if !definition.widens_to(&found.definition()) {
        let (seen, found) = (definition.to_string(), found.definition().to_string());
        return Some(StopCause::Redefined { seen, found });
    }
    let (was, is) = (seen.timestamp, found.timestamp);
    let went_back = definition.is_beyond(was.value, is.value);
    let changed_hands = was.value == is.value && was.node != is.node;
    (went_back || changed_hands).then_some(StopCause::Regressed { seen: was, found: is })
}

/// The further of two rows of one sequence, with the wider bounds of the two.
fn further(mark: Row, row: Row) -> Row {
    let definition = mark.definition();
    let mut further =
        if definition.is_beyond(row.timestamp.value, mark.timestamp.value) { row } else { mark };
    if let (Some(a), Some(b)) = (mark.definition, row.definition) {
        further.definition = Some(a.widest(&b));
    }
    further
}

#[cfg(test)]
mod tests {
    use super::*;
    use uuid::Uuid;

    fn watermark() -> Watermark {
        Watermark::new("orders".parse().unwrap(), "memory:".into())
    }

    fn row(value: i64, node: u128) -> Row {
        let unused = Row::unused(Definition::default(), Uuid::from_u128(7));
        Row { timestamp: LamportTimestamp::new(value, Uuid::from_u128(node)), ..unused }
    }

    fn cause(judged: Result<Row, Arc<Stop>>) -> StopCause {
        judged.unwrap_err().cause.clone()
    }

    #[test]
    fn s4_a_read_is_compared_with_the_mark_of_when_it_was_sent() {
        let watermark = watermark();
        watermark.raise(row(100, 1));
        let sent = watermark.row();
        watermark.raise(row(200, 2));
        assert_eq!(
            watermark.check_read(sent.as_ref(), Some(row(150, 3))).unwrap().timestamp.value,
            150
        );
        assert_eq!(watermark.row().unwrap().timestamp.value, 200, "the mark never goes back");
    }

    #[test]
    fn a_sequence_that_was_never_found_is_not_worth_remembering() {
        assert!(!watermark().remembers());
        let notes: [fn(&Watermark); 3] = [
            |known| known.raise(row(1, 1)),
            |known| known.raise_floor(1, &row(1, 1)),
            |known| drop(known.stop(StopCause::Missing)),
        ];
        for note in notes {
            let known = watermark();
            note(&known);
            assert!(known.remembers(), "{known:?}");
        }
    }

    #[test]
    fn s5_a_stop_is_final_and_keeps_its_first_cause() {
        let watermark = watermark();
        watermark.stop(StopCause::Missing);
        watermark.stop(StopCause::Retired);
        assert_eq!(watermark.check().unwrap_err().cause, StopCause::Missing);
    }

    #[test]
    fn s10_bounds_may_widen_and_nothing_else_may_change() {
        let watermark = watermark();
        let narrow = Definition::builder().int().build().unwrap();
        watermark.raise(Row { definition: Some(narrow), ..row(1, 1) });
        let sent = watermark.row();
        watermark.check_read(sent.as_ref(), Some(row(2, 2))).unwrap();
        assert_eq!(watermark.row().unwrap().definition().max_value(), i64::MAX);
        let narrowed = Row { definition: Some(narrow), ..row(3, 3) };
        let found = cause(watermark.check_read(watermark.row().as_ref(), Some(narrowed)));
        assert!(matches!(found, StopCause::Redefined { .. }), "{found:?}");
    }
}
