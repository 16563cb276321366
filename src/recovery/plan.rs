//! Decides how to recover one sequence, without any I/O.

use super::answers::Premises;
use super::concern::Concern;
use super::evidence::{Evidence, same_direction};
use super::margin::Margin;
use super::options::SavedSequence;
use super::source::{Observation, Source};
use crate::error::Error;
use crate::evidence::{Verdict, WatermarkKind};
use crate::store::{Record, RecordKind, Row};
use crate::values::Definition;

/// The least margin that is taken to cover the reservations that a crash has lost.
pub(super) const MARGIN_IDS: u64 = 1_000_000;
const MARGIN_BLOCKS: u64 = 10;

/// The change that a recovery makes to a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Keeps the row, which covers all evidence or cannot move any further.
    Keep,
    /// Moves the row or the keys past the evidence, and restores bounds that were widened. A
    /// dropped sequence stays dropped.
    Advance,
    /// Recreates a row that is missing or does not match its creation record. If any source shows a
    /// drop, the new row is dropped.
    Restore,
    /// Brings a dropped sequence back into service.
    Revive,
    /// Ignores a sequence that was dropped or belongs to another store.
    Skip,
    /// Changes nothing until the [blockers](super::PlanSummary::blockers) are resolved.
    Blocked,
    /// Repeats a drop or a move that the row has lost, and moves the row past the evidence.
    Drop,
}

impl Action {
    /// Returns the variant's name in lowercase.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Keep => "keep",
            Self::Advance => "advance",
            Self::Restore => "restore",
            Self::Revive => "revive",
            Self::Drop => "drop",
            Self::Skip => "skip",
            Self::Blocked => "blocked",
        }
    }

    /// Returns whether the action writes the row of the sequence or of a key.
    pub fn is_change(self) -> bool {
        matches!(self, Self::Advance | Self::Restore | Self::Revive | Self::Drop)
    }
}

/// The state of a sequence after its recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Target {
    /// The row's value. For a per-key sequence, the value of an unused key.
    pub value: i64,
    /// The number of IDs skipped beyond the evidence.
    pub margin: u64,
    /// The start, increment and bounds.
    pub definition: Definition,
}

impl Target {
    /// Returns the next ID, or `None` if the sequence is exhausted.
    pub fn next_id(&self) -> Option<i64> {
        self.definition.ids_after(self.value, 1).map(|ids| ids.first())
    }
}

/// The proposed recovery of one sequence.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Plan {
    /// The evidence behind the proposal.
    pub evidence: Evidence,
    /// The proposed change.
    pub action: Action,
    /// The resulting state, or `None` if the sequence is skipped or no value can be proposed.
    pub target: Option<Target>,
    /// Conditions that prevent the recovery.
    pub blockers: Vec<Concern>,
    /// Facts that do not prevent the recovery.
    pub warnings: Vec<Concern>,
    /// Whether the sequence is dropped after the recovery.
    pub(super) stays_dropped: bool,
    pub(super) premises: Premises,
}

impl Plan {
    /// Plans the recovery of a sequence. The action stays `Blocked` if there is any blocker.
    pub(super) fn new(evidence: Evidence, premises: Premises) -> Self {
        let unreadable =
            evidence.unreadable.iter().cloned().map(Box::new).map(Concern::Unreadable).collect();
        let mut plan = Self {
            evidence,
            action: Action::Blocked,
            target: None,
            blockers: Vec::new(),
            warnings: unreadable,
            stays_dropped: false,
            premises,
        };

        // The only warnings so far are the unreadable sources. They become blockers unless the
        // operator has chosen to ignore them.
        plan.block_on(|_| !premises.answers.ignore_unreadable);

        let decision = plan.decide();
        plan.check_columns();
        match decision {
            Ok(action) if plan.blockers.is_empty() => plan.action = action,
            Ok(_) => {}
            // The failed scan is the cause, and has its own blocker.
            Err(Concern::NoDefinition | Concern::NoEvidence) if plan.awaits_scan() => {}
            Err(blocker) => plan.blockers.push(blocker),
        }

        let asks_for_margin =
            |it: &Concern| matches!(it, Concern::SmallMargin(_)) || it.is_about_keys();
        if premises.lost_recoveries > 0 && plan.blockers.iter().any(asks_for_margin) {
            plan.blockers.push(Concern::LostMargins);
        }
        plan
    }

    fn awaits_scan(&self) -> bool {
        self.blockers.iter().any(|blocker| {
            matches!(blocker, Concern::Unreadable(it) if matches!(it.source, Source::Data(_)))
        })
    }

    /// Returns whether the store has lost writes to this sequence, and so perhaps to others.
    pub fn shows_lost_writes(&self) -> bool {
        let Evidence { row, has_key_values, .. } = &self.evidence;
        // A list or a column may describe another store, from which the sequence is being moved.
        let is_own = |seen: &Observation| match seen.source {
            Source::Watermark(_) | Source::Records => true,
            _ => row.is_some(),
        };
        let has_lost_keys = self.evidence.keys.as_ref().is_some_and(|keys| keys.lost > 0);
        self.evidence.contradictions().any(is_own)
            || self.evidence.has_lost_drop()
            || (has_lost_keys && (row.is_some() || !has_key_values))
    }

    /// Returns whether the application's data has IDs, although all other sources agree that the
    /// sequence has issued none. The table of a new sequence counts even if it is empty.
    pub(super) fn is_unused_behind_table(&self) -> bool {
        let evidence = &self.evidence;
        let decisions = evidence.decisions();
        let is_intact = evidence.row.is_some_and(|row| row.matches_creation(evidence.creation));
        let is_stopped = evidence.is_dropped()
            || evidence.is_awaiting_recovery()
            || decisions.show_loss()
            || decisions.show_restore();
        if is_stopped || !(is_intact || evidence.has_no_history()) {
            return false;
        }

        if evidence.is_per_key {
            let has_ids = evidence.columns.iter().any(|column| column.furthest.is_some());
            return (has_ids || evidence.is_new_with_table())
                && self.evidence.keys.as_ref().is_some_and(|keys| keys.missing == keys.total)
                && evidence.has_only_scanned_keys();
        }
        evidence.row.is_none_or(|row| row.timestamp.value == row.definition().initial_value())
            && (evidence.contradictions().next().is_some() || evidence.is_new_with_table())
            && evidence.contradictions().all(|seen| matches!(seen.source, Source::Data(_)))
    }

    /// Returns whether the operator has named an unused sequence that is behind its table.
    pub(super) fn continues_table(&self) -> bool {
        self.premises.may_continue_table() && self.is_unused_behind_table()
    }

    /// Returns whether a scan has found IDs that the sequence or one of its keys would issue again.
    pub fn is_behind_table(&self) -> bool {
        let evidence = &self.evidence;
        let has_lost_keys = self.evidence.keys.as_ref().is_some_and(|keys| keys.lost > 0);
        (has_lost_keys && !evidence.columns.is_empty())
            || evidence.contradictions().any(|seen| matches!(seen.source, Source::Data(_)))
    }

    /// Returns whether the row or a key has to move.
    pub(crate) fn is_behind(&self) -> bool {
        self.premises.is_in_doubt()
            || self.evidence.is_new_with_table()
            || self.evidence.contradictions().next().is_some()
            || self.evidence.keys.as_ref().is_some_and(|keys| keys.outdated() > 0)
    }

    /// Returns the target, or an error if the plan has a blocker.
    pub(super) fn approved_target(&self) -> Result<Option<Target>, Error> {
        self.blockers.first().map_or(Ok(self.target), |blocker| Err(self.blocked(blocker)))
    }

    pub(super) fn block(&mut self, blocker: Concern) {
        self.blockers.push(blocker);
        self.action = Action::Blocked;
    }

    /// Turns the warnings that match into blockers.
    pub(super) fn block_on(&mut self, is_blocker: impl Fn(&Concern) -> bool) {
        self.blockers.extend(self.warnings.extract_if(.., |concern| is_blocker(concern)));
        if !self.blockers.is_empty() {
            self.action = Action::Blocked;
        }
    }

    pub(crate) fn blocked(&self, reason: impl std::fmt::Display) -> Error {
        Error::RecoveryBlocked { sequence: self.evidence.name.clone(), reason: reason.to_string() }
    }

    /// Chooses the action and sets the target, or fails with a blocker that leaves no proposal.
    fn decide(&mut self) -> Result<Action, Concern> {
        let Evidence { row, creation, definition, is_per_key, .. } = self.evidence;
        self.evidence.check_kind()?;

        let has_no_evidence = row.is_none() && self.evidence.observations.is_empty() && !is_per_key;
        // A watermark from another cluster or other tables may belong to this store's past or to an
        // unrelated store, and the operator must say which. If it is unrelated, and nothing else
        // knows the name, the sequence is not this store's.
        if let Some(value) = self.foreign_watermark() {
            if !self.premises.answers.own_watermarks {
                return Err(Concern::ForeignWatermark(value));
            }
            if has_no_evidence && creation.is_none() {
                return Ok(Action::Skip);
            }
        }

        let definition = definition.ok_or(Concern::NoDefinition)?;
        if has_no_evidence && !self.evidence.is_new_with_table() {
            return Err(Concern::NoEvidence);
        }
        self.compare_definitions(definition)?;

        // A dropped sequence returns to service if the operator asks for that, or if the row has
        // lost an earlier revival. It must never be in service in two stores.
        if self.premises.answers.revive && self.is_in_service_elsewhere() {
            return Err(self.move_state());
        }
        let revives = self.premises.answers.revive
            || (self.evidence.repair().revived().is_some() && !self.evidence.was_moved());
        let stays_dropped = !revives && self.stays_dropped(definition)?;
        if stays_dropped && !self.must_write_dropped_row() {
            return Ok(Action::Skip);
        }
        self.stays_dropped = stays_dropped;

        // Clients may have reserved more IDs after the list was saved, and no margin covers those.
        let was_saved_in_service =
            self.evidence.supplied.saved.iter().any(|saved| !saved.is_dropped);
        if row.is_none() && self.premises.margin() == Some(0) && was_saved_in_service {
            self.warnings.push(Concern::ListNotFinal);
        }

        if is_per_key {
            Ok(self.decide_per_key(definition))
        } else {
            self.decide_ordinary(definition)
        }
    }

    /// Returns whether a sequence needs a recovery although it stays dropped.
    fn must_write_dropped_row(&self) -> bool {
        let evidence = &self.evidence;
        if evidence.row.is_none() {
            // A row that has existed returns as dropped. Otherwise its watermarks would report the
            // loss forever, and a client without them could create it from its start.
            return evidence.creation.is_some()
                || !evidence.applicable.is_empty()
                || !self.evidence.supplied.saved.is_empty();
        }

        // A dropped row still moves past its evidence, because a list or a revival relies on it.
        let is_outdated = self.is_behind() || evidence.verdict() == Verdict::DropLost;
        evidence.is_dropped() && is_outdated
    }

    fn decide_ordinary(&mut self, definition: Definition) -> Result<Action, Concern> {
        let Evidence { row, creation, .. } = self.evidence;
        let target = self.propose(definition)?;
        self.target = Some(target);
        if target.next_id().is_none() && self.blockers.is_empty() {
            self.warnings.push(Concern::Exhausted);
        }

        Ok(match row {
            None => Action::Restore,
            Some(_) if self.evidence.is_dropped() => self.action_when_dropped(),
            Some(row) if row.created.is_some() && row.created != creation => Action::Restore,
            Some(row) if (row.timestamp.value, row.definition()) == (target.value, definition) => {
                Action::Keep
            }
            Some(_) => Action::Advance,
        })
    }

    /// Returns whether the sequence was moved, and no backup shows that the target has dropped it.
    /// Only that final state shows which IDs the target has issued.
    fn is_in_service_elsewhere(&self) -> bool {
        let Evidence { saved_move, creation, .. } = self.evidence;
        let Some(target) = self.evidence.moved_to().or(saved_move) else { return false };
        let is_final = |saved: &SavedSequence| {
            saved.is_dropped
                && saved.moved_to.is_none()
                // Backups of release 0.1.4 have no tag.
                && saved.store_tag.is_none_or(|tag| tag == target)
                // A copy that the target has yet to revive keeps this store's identity.
                && saved.created.is_some_and(|created| Some(created) != creation)
        };
        !self.evidence.supplied.saved.iter().any(is_final) && !self.replaces_lost_target()
    }

    /// Returns whether the operator has declared the target of the move lost, and has accounted for
    /// the IDs that it issued. None of this store's own sources shows those.
    fn replaces_lost_target(&self) -> bool {
        let has_last_id = self.evidence.observations.iter().any(|it| it.source == Source::Operator);
        self.premises.answers.new_store_lost
            && (has_last_id || self.evidence.has_key_list || self.premises.is_in_doubt())
    }

    /// Returns the action for a dropped sequence that has a row, and is not skipped.
    pub(super) fn action_when_dropped(&self) -> Action {
        match self.evidence.verdict() {
            _ if !self.stays_dropped => Action::Revive,
            Verdict::DropLost => Action::Drop,
            _ => Action::Advance,
        }
    }

    /// Returns the value of the furthest unused watermark that would contradict the row, or that
    /// stands for the watermarks of keys.
    fn foreign_watermark(&self) -> Option<i64> {
        let Evidence { row, watermarks, applicable, .. } = &self.evidence;
        let unused = watermarks.found.iter().filter(|found| !applicable.contains(found));
        (unused.map(|found| &found.watermark).chain(&self.evidence.supplied.of_copies))
            .filter(|watermark| watermark.row.is_per_key() || watermark.contradicts(row.as_ref()))
            .max_by_key(|watermark| watermark.position())
            .map(|watermark| watermark.row.timestamp.value)
    }

    /// Reports sources with another definition. Fails if one runs in the opposite direction,
    /// because its value cannot be compared.
    fn compare_definitions(&mut self, definition: Definition) -> Result<(), Concern> {
        let watermarks = self.evidence.applicable.iter().map(|found| found.watermark.row);
        let is_per_key = self.evidence.is_per_key;
        let supplied = &self.evidence.supplied;
        let given =
            supplied.definition.map(|given| if is_per_key { given.to_strict() } else { given });
        let different: Vec<_> = watermarks
            .filter_map(|row| row.definition)
            .chain(supplied.saved.iter().map(|saved| saved.definition))
            .chain(given)
            .filter(|other| !other.widens_to(&definition))
            .collect();

        if let Some(opposite) = different.iter().find(|other| !same_direction(other, &definition)) {
            return Err(Concern::OtherDefinition(*opposite));
        }
        self.warnings.extend(different.first().copied().map(Concern::OtherDefinition));
        Ok(())
    }

    /// Returns whether the sequence was dropped or moved, and so stays out of service. Adds a
    /// warning that says so or, for a missing row, what is assumed instead.
    ///
    /// Fails if only a saved list shows the drop while the row is in service, because the operator
    /// must decide which is right.
    fn stays_dropped(&mut self, definition: Definition) -> Result<bool, Concern> {
        if self.evidence.was_moved() {
            self.warnings.push(self.move_state());
            return Ok(true);
        }
        if matches!(self.evidence.verdict(), Verdict::Dropped(_) | Verdict::DropLost) {
            self.warnings.push(Concern::Dropped);
            return Ok(true);
        }

        let mut saved = self.evidence.supplied.saved.iter();
        let is_dropped_in_list =
            saved.any(|saved| saved.is_dropped && !self.was_revived(saved, definition));
        if self.evidence.row.is_some() {
            return if is_dropped_in_list { Err(Concern::DroppedInList) } else { Ok(false) };
        }

        // The row is missing, so a drop may have been lost with it.
        let warning = if is_dropped_in_list {
            Concern::Dropped
        } else if self.evidence.supplied.definition.is_none() && self.evidence.has_no_history() {
            Concern::NewSequence
        } else {
            Concern::MayBeDropped
        };
        self.warnings.push(warning);
        Ok(is_dropped_in_list)
    }

    fn move_state(&self) -> Concern {
        if self.evidence.is_moving() { Concern::Moving } else { Concern::Moved }
    }

    /// Returns whether the row has replaced the one that was saved as dropped. The store's own
    /// watermarks then have the final state of that one, under another identity.
    fn was_revived(&self, saved: &SavedSequence, definition: Definition) -> bool {
        let Some(row) = self.evidence.row else { return false };
        let is_final = |old: Row| match saved.created {
            Some(_) => old.created == saved.created,
            // A parent row never moves, so its value cannot tell.
            None => !row.is_per_key() && !definition.is_beyond(saved.value, old.timestamp.value),
        };
        self.evidence.applicable.iter().any(|found| {
            let old = found.watermark.row;
            found.origin.kind == WatermarkKind::Store && old.created != row.created && is_final(old)
        })
    }

    /// Returns the target of an ordinary sequence: its furthest evidence, plus the margin. Adds a
    /// blocker if the jump needs the operator's confirmation.
    fn propose(&mut self, definition: Definition) -> Result<Target, Concern> {
        let evidence = &self.evidence;
        let current = evidence.row.map_or(definition.initial_value(), |row| row.timestamp.value);
        // A row that has reached its evidence gets no margin unless its coverage is `InDoubt`.
        // Repeating a recovery therefore changes nothing.
        if !self.is_behind() {
            if self.premises.margin() > Some(0) && !evidence.is_dropped() {
                self.warnings.push(Concern::margin_not_applied());
            }
            return Ok(Target { value: current, margin: 0, definition });
        }

        // `furthest` covers all evidence, and `trusted` only the sources that need no confirmation.
        let mut furthest = current;
        let mut trusted = current;
        for observation in &evidence.observations {
            furthest = definition.furthest(furthest, observation.value);
            match observation.source {
                // The operator may have picked the wrong column, number or list.
                Source::Data(_) | Source::Operator => {}
                // A saved list is trusted only if the row is missing.
                Source::Saved(_) if evidence.row.is_some() => {}
                _ => trusted = definition.furthest(trusted, observation.value),
            }
        }
        if definition.is_beyond(furthest, definition.end()) {
            return Err(Concern::OutOfBounds(furthest));
        }

        // Move at least one ID beyond any existing row or watermark, because clients refuse a row
        // that has a watermark's value but was written by another attempt (S17).
        let minimum = u64::from(evidence.row.is_some() || !evidence.applicable.is_empty());
        let remaining = definition.remaining(furthest);
        let choice = self.choose_margin(definition, furthest);
        let (Margin::Given(margin) | Margin::Default(margin)) = choice;
        // The margin is cut off at the end of the sequence, which is reported below.
        let is_margin_past_end = margin > remaining || (remaining == 0 && self.may_lack_ids());
        let margin = margin.max(minimum).min(remaining);

        // S12: only the part of the jump that rests on the operator's input needs confirmation.
        let given_margin = if matches!(choice, Margin::Given(_)) { margin } else { 0 };
        let jump = definition.remaining(trusted) - remaining + given_margin;
        if jump > definition.max_unconfirmed_jump(trusted).max(self.premises.answers.max_jump) {
            self.blockers.push(Concern::LargeJump(jump));
        }

        // Whatever the operator has chosen, IDs up to the ceiling may have been issued (S33).
        let margin = margin.max(self.ids_to_pass_ceiling(definition, furthest)).min(remaining);
        let margin = self.premises.with_lost_margins(margin);
        let is_margin_past_end = is_margin_past_end || margin > remaining;
        let margin = margin.min(remaining);

        // Add the margin, if any. The evidence may lie between two IDs of the sequence, so round
        // the result back to one, but never to a value behind the row.
        let last = definition.ids_after(furthest, margin).map_or(furthest, |ids| ids.last());
        let value = definition.furthest(current, definition.align(last).unwrap_or(current));
        if is_margin_past_end {
            self.report_cut_margin(Concern::MarginPastEnd);
        }
        Ok(Target { value, margin, definition })
    }

    /// Reports the scanned columns that cannot hold the IDs that follow the recovery.
    fn check_columns(&mut self) {
        let Some(target) = self.target.filter(|_| !self.stays_dropped) else { return };
        let definition = target.definition;
        let key_margin = if self.is_behind() { target.margin } else { 0 };

        for column in &self.evidence.columns {
            // The parent row of a per-key sequence holds no ID, so the furthest key takes its
            // place.
            let value = match column.furthest.filter(|_| self.evidence.is_per_key) {
                Some(id) => definition.ids_after(id, key_margin).map_or(id, |ids| ids.last()),
                None => target.value,
            };
            match column.column_type.compare(&column.name, definition, value) {
                Some(narrow) if narrow.is_full() && !self.premises.answers.is_confirmed() => {
                    self.blockers.push(Concern::NarrowColumn(narrow));
                }
                Some(narrow) => self.warnings.push(Concern::NarrowColumn(narrow)),
                None => {}
            }
        }
    }

    /// Reports a margin that does not fit within the bounds. The lost writes may include a
    /// widening, and repeating that would then reissue IDs.
    pub(super) fn report_cut_margin(&mut self, concern: Concern) {
        if self.premises.is_in_doubt()
            && !self.stays_dropped
            && !self.premises.answers.is_confirmed()
        {
            self.blockers.push(concern);
        } else if self.evidence.is_per_key {
            self.warnings.push(concern);
        }
    }
}

/// Returns the largest margin that needs no operator's consent, which is 1% of the remaining IDs.
pub(super) fn max_margin(remaining: u64) -> u64 {
    remaining / 100
}

/// Returns the margin for a crash, which covers ten times the largest block in `records`.
pub(super) fn margin_for(records: &[Record], definition: Definition) -> u64 {
    largest_block(records, definition).saturating_mul(MARGIN_BLOCKS).max(MARGIN_IDS)
}

/// Returns the number of IDs in the largest reservation in `records`.
pub(super) fn largest_block(records: &[Record], definition: Definition) -> u64 {
    let step = definition.increment_by().unsigned_abs();
    let blocks = records.iter().filter(|record| record.kind != RecordKind::Advanced);
    let blocks = blocks.map(|record| (record.last.abs_diff(record.first) / step).saturating_add(1));
    blocks.max().unwrap_or(0)
}
