//! Administrative operations on one sequence, built on the reservation protocol.
//!
//! `created` is the identity in a sequence's row, and `creation` is the one in its creation record.

use std::sync::Arc;

use tokio::time::Instant;
use uuid::Uuid;

use super::creation::Created;
use super::info::{Advance, Advanced, SequenceInfo};
use crate::error::{Error, Stop, StopCause, invalid};
use crate::evidence::Verdict;
use crate::protocol::handle::RecordFields;
use crate::protocol::{Answer, Creator, IfDown, Plan, Position, Protocol, Retry, creation_grace};
use crate::recording::MaybeRecorder;
use crate::runtime::boxed;
use crate::store::{Change, RecordKind, Row, Swapped};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// The context of one catalog operation.
pub(crate) struct Operation {
    pub(crate) protocol: Protocol,
    pub(crate) deadline: Instant,
    pub(crate) recorder: MaybeRecorder,
}

/// The outcome of a conditional change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Applied,
    /// Another client changed the sequence first.
    Conflict,
}

impl Operation {
    /// Starts recording this operation in the history, as an incarnation that issues no IDs.
    pub(crate) fn start_history(&mut self, found: &Row) {
        self.protocol.start_history(&self.recorder, found, self.recorder.now());
    }

    /// Fails if `created` is the identity of a per-key sequence.
    pub(crate) fn check_ordinary(&self, created: Option<Uuid>) -> Result<(), Error> {
        if created.is_some_and(Row::is_per_key_identity) {
            return Err(Error::KeyRequired { sequence: self.protocol.name().clone() });
        }
        Ok(())
    }

    /// Creates the sequence with the row `new`, or returns the one that exists.
    #[boxed]
    pub(crate) async fn create(&self, new: Row) -> Result<Created, Error> {
        let name = self.protocol.name().clone();

        // S6: a majority can prove that a sequence exists, but proving absence needs every replica.
        if self.protocol.read_creation(self.deadline).await?.is_none()
            && let Some(row) = self.protocol.create(new, self.deadline).await?
        {
            return Ok(Created { name, row, is_new: true });
        }

        let Position { evidence, .. } = self.protocol.repaired_position(self.deadline).await?;
        let row = self.existing().await?;
        if evidence.verdict(Some(&row)) == Verdict::DropLost {
            return Err(self.stopped(StopCause::Retired));
        }
        Ok(Created { name, row, is_new: false })
    }

    pub(crate) async fn existing(&self) -> Result<Row, Error> {
        self.protocol.find(self.deadline).await?.ok_or_else(|| self.protocol.not_found())
    }

    /// Reads the row and creation record without validating them, so that operators can inspect a
    /// stopped sequence. This may complete a row that lacks its identity.
    pub(crate) async fn read_and_complete(&self) -> Result<(Option<Row>, Option<Uuid>), Error> {
        let row = self.protocol.read_and_complete(&mut Retry::until(self.deadline)).await?;
        Ok((row, self.protocol.read_creation(self.deadline).await?))
    }

    /// Returns the sequence's state, and the stop that its evidence calls for.
    pub(crate) async fn info(
        &self,
        if_down: IfDown,
    ) -> Result<(SequenceInfo, Option<Arc<Stop>>), Error> {
        let info = self.read_info().await;
        if !self.protocol.asks_all_replicas() {
            return info;
        }

        // Other replicas may have what is missing (S37).
        match &info {
            Ok((_, Some(stop))) | Err(Error::Stopped(stop))
                if matches!(
                    stop.cause,
                    StopCause::Missing
                        | StopCause::RolledBack { .. }
                        | StopCause::KeyRolledBack { .. }
                ) => {}
            Err(Error::NotAdopted { .. }) => {}
            _ => return info,
        }
        let retry = &mut Retry::until(self.deadline);
        if self.protocol.ask_all_replicas(if_down, retry).await? != Answer::Unknown {
            return self.read_info().await;
        }

        tracing::warn!(
            target: "lamport_seq::watermarks", sequence = %self.protocol.name(),
            hint = "if the node will return, wait for it before you recover the sequence",
            "a replica has not responded, and may have the writes that the others lack"
        );
        info
    }

    #[boxed]
    async fn read_info(&self) -> Result<(SequenceInfo, Option<Arc<Stop>>), Error> {
        let Position { row, stop, .. } = self.protocol.position(self.deadline).await?;
        match (row, self.protocol.read_creation(self.deadline).await?) {
            (Some(row), Some(_)) => {
                let row = row.checked().map_err(|why| self.stopped(StopCause::Corrupt(why)))?;
                let name = self.protocol.name().clone();
                Ok((SequenceInfo::compared(name, &row, stop.as_deref()), stop))
            }
            (Some(_), None) => Err(self.protocol.not_adopted()),
            (None, Some(_)) => Err(self.stopped(StopCause::Missing)),
            (None, None) => Err(stop.map_or_else(|| self.protocol.not_found(), Error::from)),
        }
    }

    /// Fails if the sequence needs a recovery, and clients would still refuse it after `advance`.
    pub(super) fn check_passes_evidence(
        &self,
        Position { row, evidence, stop }: &Position,
        advance: Advance,
    ) -> Result<(), Error> {
        let definition = row.map(|row| row.definition()).or(advance.recreate);
        // Without a stop, clients accept the sequence already. Without a definition, there is no
        // row to advance or recreate, which the advance itself reports.
        let (Some(stop), Some(definition)) = (stop.clone(), definition) else { return Ok(()) };
        if stop.is_per_key {
            return Err(Error::KeyRequired { sequence: self.protocol.name().clone() });
        }

        // Predict the row after the advance. No attempt has the highest UUID, so it stands for the
        // new node and, if the sequence is recreated, for the new identity.
        let before = row.map_or(definition.initial_value(), |row| row.timestamp.value);
        let after = self.target(&definition, before, advance)?;
        let mut predicted = Row::unused(definition, Uuid::max());
        predicted.timestamp = LamportTimestamp::new(after, Uuid::max());

        let verdict = evidence.verdict(row.as_ref());
        // A sequence that is in service is not recreated, so it keeps its identity.
        if let Some(row) = row
            && !row.retired
            && verdict != Verdict::DropLost
        {
            predicted.created = row.created;
        }

        let stays_dropped = verdict == Verdict::DropLost && advance.recreate.is_none();
        let stays_behind = evidence
            .applicable(row.as_ref())
            .any(|found| found.watermark.contradicts(Some(&predicted)));

        // A sequence that is awaiting a recovery must move by its margin, which no advance
        // replaces.
        if verdict == Verdict::InDoubt || stays_dropped || stays_behind {
            return Err(stop.into());
        }
        Ok(())
    }

    pub(crate) fn stopped(&self, cause: StopCause) -> Error {
        self.protocol.state.describe(cause).into()
    }

    /// Moves the row so that all later IDs lie beyond `advance.above`. A dry run only reports the
    /// effect.
    #[boxed]
    pub(crate) async fn advance(&self, advance: Advance) -> Result<Advanced, Error> {
        // The protocol calls this with the current row, and again after each conflict.
        let plan = |row: &Row| {
            let definition = row.definition();
            let before = row.timestamp.value;
            let advanced = self.plan_advance(row, advance)?;
            let after = advanced.after;
            let output = (advanced, *row);

            // S4: an advance that would change nothing writes nothing.
            if advance.dry_run || after == before {
                return Ok(Plan::Keep(output));
            }

            // The record of this write names the first ID that is passed over. There is one,
            // because `after` lies beyond `before`.
            let first = definition.ids_after(before, 1).map_or(after, |ids| ids.first());
            let fields = RecordFields { kind: RecordKind::Advanced, first, given: before };
            Ok(Plan::Move { value: after, output, fields })
        };

        let ((advanced, row), _) = self.protocol.propose(plan, self.deadline).await?;
        if !advance.dry_run {
            // S14: generators on this handle must discard buffered IDs up to the new floor.
            self.protocol.state.raise_floor(advance.above, &row);
            self.protocol.recording.advanced(advance.above);
        }
        Ok(advanced)
    }

    /// Returns the effect that `advance` would have on `row`.
    pub(crate) fn plan_advance(&self, row: &Row, advance: Advance) -> Result<Advanced, Error> {
        let definition = row.definition();
        let before = row.timestamp.value;
        let after = self.target(&definition, before, advance)?;
        Ok(Advanced::new((!row.is_absent_key()).then_some(before), after, &definition))
    }

    /// Returns the value to advance to, which is never behind `before` (S4). Fails on an
    /// unconfirmed large jump (S12).
    fn target(&self, definition: &Definition, before: i64, advance: Advance) -> Result<i64, Error> {
        let above = advance.above;
        let end = definition.end();
        if definition.is_beyond(above, end) {
            let message = format!("cannot advance beyond {above}: the sequence ends at {end}");
            return Err(invalid(message));
        }

        let after = definition.align(definition.furthest(before, above)).unwrap_or(before);
        let after = definition.furthest(before, after);
        let ids = definition.remaining(before).saturating_sub(definition.remaining(after));
        self.protocol.state.check_jump(definition, before, ids, advance.max_jump)?;
        Ok(after)
    }

    /// Recreates a sequence that was dropped, lost its row (S6) or is unknown to the store. Returns
    /// `None` if it does not need recreating. `fallback` is the definition to use if there is no
    /// row.
    #[boxed]
    pub(crate) async fn recreate(
        &self,
        advance: Advance,
        fallback: Definition,
    ) -> Result<Option<Advanced>, Error> {
        let mut retry = Retry::until(self.deadline);
        let grace_deadline = creation_grace(self.deadline);
        loop {
            let (row, creation) = self.read_and_complete().await?;
            // S22: only a recovery of its keys may recreate a per-key sequence.
            self.check_ordinary(creation)?;

            // A row without a creation record must be adopted instead. An adopted row may have no
            // identity to compare with its record.
            let awaits_adoption = creation.is_none() && row.is_some();
            let alive = row.filter(|row| !row.retired);
            let is_intact =
                alive.is_some_and(|row| row.created.is_none() || row.created == creation);
            if awaits_adoption || is_intact {
                return Ok(None);
            }

            // A live row with another identity than its creation record may belong to a concurrent
            // recreation that is between its two writes, so let that finish.
            let may_be_in_progress = alive.is_some() && Instant::now() < grace_deadline;
            if !may_be_in_progress
                && let Some(advanced) = self.try_recreate(advance, fallback, row, creation).await?
            {
                return Ok(Some(advanced));
            }
            self.back_off(&mut retry).await?;
        }
    }

    pub(crate) fn new_row_at(&self, value: i64, definition: Definition) -> Result<Row, Error> {
        let unused = self.protocol.new_row(definition)?;
        Ok(Row { timestamp: LamportTimestamp::new(value, self.protocol.rng.attempt()?), ..unused })
    }

    /// Recreates the sequence if `row` and `creation` are unchanged. Returns `None` on a conflict.
    ///
    /// `fallback` is the definition to use if there is no row.
    async fn try_recreate(
        &self,
        advance: Advance,
        fallback: Definition,
        mut row: Option<Row>,
        creation: Option<Uuid>,
    ) -> Result<Option<Advanced>, Error> {
        let definition = row.map_or(fallback, |row| row.definition());
        let before = row.map(|row| row.timestamp.value);
        let from = before.unwrap_or_else(|| definition.initial_value());
        let after = self.target(&definition, from, advance)?;
        let advanced = Advanced { recreated: true, ..Advanced::new(before, after, &definition) };
        if advance.dry_run {
            return Ok(Some(advanced));
        }

        let new = self.new_row_at(after, definition)?;
        self.raise_ceiling(&new).await?;

        // Without a creation record, there is nothing to replace. The journal may still remember a
        // drop, which would stop the new row.
        if creation.is_none() {
            self.end_drop(&new).await?;
            return Ok(self.protocol.create_unchecked(new, self.deadline).await?.map(|_| advanced));
        }

        // As soon as `replace` has ended the drop, a client may repair the sequence from the
        // watermark store and use it. Another system may have issued IDs up to `after` since the
        // drop, so first move the dropped row and its watermarks there (S30).
        if let Some(row) = row.as_mut().filter(|row| row.retired)
            && self.protocol.handle.has_independent_store()
        {
            if row.timestamp.value != after {
                if self.try_change(row, Change::Move { to: new.timestamp }).await?
                    == Outcome::Conflict
                {
                    return Ok(None);
                }
                row.timestamp = new.timestamp;
            }
            self.protocol.raise_watermarks(row, self.deadline).await?;
        }

        match self.replace(row, creation, new).await? {
            Outcome::Applied => Ok(Some(advanced)),
            Outcome::Conflict => Ok(None),
        }
    }

    /// Gives the sequence the timestamp and identity of `new` if `row` and `creation` are
    /// unchanged. If the row is dropped or missing, this also ends any drop in the journal.
    #[boxed]
    pub(crate) async fn replace(
        &self,
        row: Option<Row>,
        creation: Option<Uuid>,
        new: Row,
    ) -> Result<Outcome, Error> {
        let is_revival = row.is_none_or(|row| row.retired);
        if is_revival {
            self.end_drop(&new).await?;
        }

        // Write the creation record first, so no client mistakes the new row for the old one (S6).
        let created = new.created.unwrap_or_default();
        let outcome = match self.protocol.write_creation(created, creation, self.deadline).await? {
            Creator::ThisCall => self.replace_row(row, &new).await?,
            Creator::Other => Outcome::Conflict,
        };

        // Concurrent calls may each have written a creation record, but only one has written the
        // row. The winner and the losers all make the record match that row.
        self.match_creation_record_to_row().await?;
        if outcome == Outcome::Applied {
            self.protocol.raise_watermarks(&new, self.deadline).await?;
        }

        // A repair takes the identity of a revived sequence from the journal. With a watermark
        // store, that entry must therefore also follow any later change of the identity (S30).
        if is_revival || self.protocol.handle.has_independent_store() {
            self.confirm_revival().await.map_err(Error::after_change)?;
        }
        Ok(outcome)
    }

    /// Revives the `old` row as `new`, or inserts `new` if there is none.
    async fn replace_row(&self, old: Option<Row>, new: &Row) -> Result<Outcome, Error> {
        if let Some(old) = old {
            let created = new.created.unwrap_or_default();
            return self.try_change(&old, Change::Revive { to: new.timestamp, created }).await;
        }

        match self.protocol.insert(new, self.deadline).await {
            Ok(()) => Ok(Outcome::Applied),
            // A concurrent recreation won the race.
            Err(Error::Stopped(_)) => Ok(Outcome::Conflict),
            Err(error) => Err(error),
        }
    }

    /// Updates the creation record to match the row. Concurrent recreations may each write a
    /// record, but only one writes the row.
    async fn match_creation_record_to_row(&self) -> Result<(), Error> {
        let mut retry = Retry::until(self.deadline);
        loop {
            let (row, creation) = self.read_and_complete().await?;
            let created = row.filter(|row| !row.retired).and_then(|row| row.created);
            match (created, creation) {
                (Some(created), Some(creation)) if created != creation => {
                    self.protocol.write_creation(created, Some(creation), self.deadline).await?;
                }
                _ => return Ok(()),
            }
            self.back_off(&mut retry).await?;
        }
    }

    /// Widens the sequence's bounds, and returns its new definition. A bound of `None` stays as it
    /// is. Fails if either bound would become narrower.
    pub(crate) async fn alter(
        &self,
        min: Option<i64>,
        max: Option<i64>,
    ) -> Result<Definition, Error> {
        let mut retry = Retry::until(self.deadline);
        loop {
            let row = self.existing().await?;
            let found = row.definition();
            let wanted = self.widened(found, min, max)?;

            if wanted != found {
                self.recorder.alter(self.protocol.name(), &wanted);
                let widen = Change::Widen { definition: wanted };
                if self.try_change(&row, widen).await? == Outcome::Conflict {
                    self.back_off(&mut retry).await?;
                    continue;
                }
            }

            // A repair learns of the bounds from the watermark store. Record them there even if the
            // row has them already, because an earlier call may have been interrupted here.
            self.protocol.record_bounds(wanted, self.deadline).await?;
            return Ok(wanted);
        }
    }

    /// Returns `found` with the given bounds, and fails if they are narrower.
    pub(super) fn widened(
        &self,
        found: Definition,
        min: Option<i64>,
        max: Option<i64>,
    ) -> Result<Definition, Error> {
        let min = min.unwrap_or(found.min_value());
        let max = max.unwrap_or(found.max_value());
        let wanted = found.with_bounds(min, max)?;
        if !found.widens_to(&wanted) {
            return Err(Error::NotWider { sequence: self.protocol.name().clone(), found });
        }
        Ok(wanted)
    }

    /// Counts a conflict and backs off before the next attempt (S13).
    pub(crate) async fn back_off(&self, retry: &mut Retry) -> Result<(), Error> {
        retry.conflicts = retry.conflicts.saturating_add(1);
        retry.wait(&self.protocol.rng, &self.protocol.state).await
    }

    /// Applies `change` if the row still equals `row`, and returns whether it was applied. These
    /// changes are idempotent, so reading the row resolves an unknown outcome.
    #[boxed]
    pub(crate) async fn try_change(&self, row: &Row, change: Change) -> Result<Outcome, Error> {
        let mut retry = Retry::until(self.deadline);
        let write = self.protocol.write(&mut retry, |protocol, until| {
            protocol.store.swap(protocol.name(), row, change, until)
        });
        if write.await? == Swapped::Applied {
            return Ok(Outcome::Applied);
        }
        if retry.doubt.is_none() {
            return Ok(Outcome::Conflict);
        }

        // The write may have conflicted with an earlier attempt whose response was lost (S3).
        match self.read_and_complete().await? {
            (Some(found), _) if shows(&found, row, change) => Ok(Outcome::Applied),
            _ => Ok(Outcome::Conflict),
        }
    }
}

/// Returns whether `found` shows that `change` was applied to `row`.
fn shows(found: &Row, row: &Row, change: Change) -> bool {
    match change {
        Change::Revive { created, .. } => found.created == Some(created),
        Change::Retire => found.retired,
        Change::Widen { definition } => found.definition == Some(definition),
        Change::Move { to } => found.timestamp == to && found.created == row.created,
    }
}

/// Returns the error for a row that no longer matches its recovery plan.
pub(crate) fn changed(name: &SequenceName) -> Error {
    blocked(name, "the sequence changed in the meantime; run the same command again")
}

pub(crate) fn blocked(name: &SequenceName, reason: &str) -> Error {
    Error::RecoveryBlocked { sequence: name.clone(), reason: reason.to_owned() }
}
