//! Moves a row that has lost writes up to the watermark store, so that its clients continue (S30).
//!
//! Claims keep IDs unique whatever the row shows, so any client may do this at any time. Where a
//! repair returns `None`, the caller goes on to the checks that stop the sequence. This file reads
//! and writes, and `evidence/repair.rs` plans.
//!
//! The *goal* is the row as the *evidence*, its watermarks and journal entries, says it should be.
//! A repair also restores the *creation record*, the separate copy of the UUID that is the
//! sequence's *identity*. For a key, the *root* is its whole sequence. `protocol/mod.rs` defines
//! the other terms.

use tokio::time::Instant;
use uuid::Uuid;

use crate::error::Error;
use crate::evidence::{
    Kind, Repair, RepairWrite, Urgency, Verdict, WatermarkKind, WatermarkReport,
};
use crate::protocol::handle::SequenceState;
use crate::protocol::{IfDown, Protocol, Retry};
use crate::runtime::boxed;
use crate::store::{Change, DurableWatermark, Row, Swapped};

/// A repair takes up to three writes. A row that ignores many more was written without a condition.
const MAX_WRITES: u32 = 12;

/// What a repair does about a sequence that was dropped.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IfDropped {
    Leave,
    Repair,
}

/// The stored state of a sequence, and the row that the evidence calls for.
struct Assessment {
    row: Option<Row>,
    /// The identity in the creation record, or that of `goal` if no record is to be restored.
    creation: Option<Uuid>,
    goal: Row,
}

/// Whether a client may repair a row by itself.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Approval {
    Granted,
    NeedsOperator,
}

impl Protocol {
    /// Returns whether this client repairs rows. An operator's recovery of keys has its own plan.
    pub(crate) fn repairs(&self) -> bool {
        self.locations.claims() && self.parent.as_ref().is_none_or(|parent| parent.is_checked)
    }

    /// Repairs the row if a read that was `sent` with a known row has `found` an earlier one.
    pub(crate) async fn repair_if_lost(
        &self,
        sent: Option<&Row>,
        found: Option<&Row>,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        if SequenceState::shows_loss(sent, found) { self.repair(deadline).await } else { Ok(None) }
    }

    /// Returns `row`, or its repaired form, if the verdict lets the sequence continue.
    pub(crate) async fn repair_or_stop(
        &self,
        evidence: &WatermarkReport,
        mut row: Row,
        deadline: Instant,
    ) -> Result<Row, Error> {
        if self.asks_all_replicas() && evidence.is_missed_by(Some(&row)) {
            let retry = &mut Retry::until(deadline);
            self.state.watermarks.remember(evidence, Some(&row));
            self.ask_all_replicas(IfDown::Publish, retry).await?;
            row = self.read_or_repair(retry).await?;
        }

        if matches!(evidence.verdict(Some(&row)), Verdict::Behind(_))
            && let Some(repaired) = self.repair(deadline).await?
        {
            return Ok(repaired);
        }
        self.check_evidence(evidence, Some(&row)).map(|()| row)
    }

    /// Returns the row once it has reached the watermarks and the last known position, as of this
    /// call. Returns `None` unless ranges are claimed and the sequence is in service.
    pub(crate) async fn repair(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        if self.repairs() { self.run_repair(IfDropped::Leave, deadline).await } else { Ok(None) }
    }

    /// Like [`repair`](Self::repair), but also gives a dropped sequence its final state (S31).
    pub(crate) async fn repair_even_if_dropped(
        &self,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        self.run_repair(IfDropped::Repair, deadline).await
    }

    /// Alternately reads the row and sends one write, until the row agrees with the evidence. Other
    /// clients may be repairing it too, so each write is planned again.
    ///
    /// Returns `None` if the row cannot be repaired, for example because it needs an operator or
    /// the store no longer declares a watermark store.
    #[boxed]
    async fn run_repair(
        &self,
        if_dropped: IfDropped,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        let mut retry = Retry::until(deadline);
        let mut applied_writes = 0;
        let mut own_timestamp = None;
        // Keys have no creation records (S21).
        let mut restores_creation = self.parent.is_none();

        while self.locations.claims() && applied_writes < MAX_WRITES {
            let known = self.state.row();
            let assessment = self.assess(known, restores_creation, if_dropped, deadline).await?;
            let Some(Assessment { row, creation, goal }) = assessment else { break };

            // A key's evidence may show wider bounds that its parent row has lost.
            self.widen_parent(&goal, deadline).await?;

            let moved_by_this_call = row.filter(|row| Some(row.timestamp) == own_timestamp);
            let next_write = match RepairWrite::toward(goal, row, creation) {
                // One move is enough. If a clone of the store shares the watermark store, its
                // clients can advance the watermark faster than this row could follow.
                Some(RepairWrite::Change(_, Change::Move { .. }))
                    if moved_by_this_call.is_some() =>
                {
                    None
                }
                write => write,
            };
            let Some(write) = next_write else {
                // The repair is complete. Raise the watermarks only to this call's own write:
                // another client's write may be a reservation, whose claim would then fail.
                if let Some(row) = moved_by_this_call {
                    self.raise_at(Urgency::Immediate, &row, deadline).await?;
                }
                return Ok(self.finish_repair(known, row, applied_writes));
            };

            if write.sets_timestamp() {
                own_timestamp = Some(goal.timestamp);
            }
            match self.send_repair(write, &mut retry).await {
                Ok(Swapped::Applied) => applied_writes += 1,
                Ok(Swapped::NotApplied { .. }) => {
                    retry.conflicts += 1;
                    retry.wait(&self.rng, &self.state).await?;
                }
                // A role may be allowed to reserve but not to create, and claims need no record.
                Err(error @ Error::Refused { .. })
                    if matches!(write, RepairWrite::Creation { .. }) =>
                {
                    let sequence = self.name();
                    tracing::warn!(%sequence, %error, "cannot restore the creation record");
                    restores_creation = false;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Reads the row and its evidence, and derives what the row must show. Returns `None` if it
    /// must not be repaired, and [may stop it](Self::approve_or_stop) in that case.
    ///
    /// `known` is the last row that this client has seen. `restores_creation` says whether the
    /// repair includes the sequence's creation record.
    async fn assess(
        &self,
        known: Option<Row>,
        restores_creation: bool,
        if_dropped: IfDropped,
        deadline: Instant,
    ) -> Result<Option<Assessment>, Error> {
        let (row, evidence) = self.read_position(deadline).await?;
        let creation = if restores_creation { self.read_creation(deadline).await? } else { None };

        let mut seen: Vec<_> =
            evidence.applicable(row.as_ref()).map(|found| found.watermark).collect();
        // Without a creation record or a watermark, nothing shows that the sequence was created.
        let is_unknown_sequence = restores_creation && creation.is_none() && seen.is_empty();
        if is_unknown_sequence {
            return Ok(None);
        }
        seen.extend(known.map(|row| DurableWatermark::new(row, evidence.instance)));

        let repair = Repair { row, seen, decisions: &evidence.decisions };
        let Some(mut goal) = repair.goal(creation, self.rng.attempt()?) else { return Ok(None) };
        if goal.retired && if_dropped == IfDropped::Leave {
            return Ok(None);
        }
        if self.approve_or_stop(row.as_ref(), &evidence, deadline).await? == Approval::NeedsOperator
        {
            return Ok(None);
        }

        // A row from `lseq init --adopt` has no identity, but a repair needs one to write.
        if goal.created.is_none() {
            goal.created = Some(self.rng.creation()?);
        }

        // If the creation record is not to be restored, report it as correct, so that no write is
        // planned for it.
        let creation = if restores_creation { creation } else { goal.created };
        Ok(Some(Assessment { row, creation, goal }))
    }

    /// Restores a widening that a key shows, but its parent row has lost.
    async fn widen_parent(&self, key: &Row, deadline: Instant) -> Result<(), Error> {
        if let Some(parent) = &self.parent
            && parent.definition() != key.definition()
        {
            parent.protocol.record_bounds(key.definition(), deadline).await?;
            parent.protocol.repair(deadline).await?;
        }
        Ok(())
    }

    /// Decides whether the row can be repaired without an operator. If neither database has
    /// everything that this host knows, other hosts may know more, so the sequence is stopped.
    async fn approve_or_stop(
        &self,
        row: Option<&Row>,
        evidence: &WatermarkReport,
        deadline: Instant,
    ) -> Result<Approval, Error> {
        let is_stopped = |row: &Row| {
            matches!(evidence.verdict(Some(row)), Verdict::Marked | Verdict::DropLost)
                || row.validate().is_err()
        };
        if evidence.decisions.is_in_doubt() || row.is_some_and(is_stopped) {
            return Ok(Approval::NeedsOperator);
        }

        // Find the furthest state that this host has and the row has lost. The store's own table
        // proves nothing, because release 0.1.4 publishes burned ranges there.
        let lost = evidence
            .applicable(row)
            .filter(|found| found.origin.kind == WatermarkKind::Host)
            .map(|found| found.watermark)
            .filter(|watermark| row.is_none_or(|row| watermark.is_beyond(row)))
            .max_by_key(DurableWatermark::position);
        let Some(lost) = lost else { return Ok(Approval::Granted) };

        // The watermark store is raised before the host. If it lacks that state now, it has lost
        // writes too. A margin entry in the journal then stops all clients until a recovery.
        let root = &self.root().state.watermarks;
        let rows = [(self.name().clone(), lost.row)];
        let read = || self.locations.unrecorded(root, &rows, deadline);
        let is_recorded = self.retry_locations(&mut Retry::until(deadline), read).await?.is_empty();
        if !is_recorded {
            // The tag is nil because the entry belongs to no operator's recovery.
            self.root().open_entry(Kind::Margin, Uuid::nil(), deadline).await?;
            return Ok(Approval::NeedsOperator);
        }

        // Another client of this host may just have stopped the sequence and published that very
        // watermark. A repair would then erase the only proof that the store has lost writes.
        let decisions = self.read_decisions(deadline).await?;
        Ok(if decisions.is_in_doubt() { Approval::NeedsOperator } else { Approval::Granted })
    }

    /// Sends one write of a repair.
    #[boxed]
    pub(crate) async fn send_repair(
        &self,
        write: RepairWrite,
        retry: &mut Retry,
    ) -> Result<Swapped, Error> {
        self.write(retry, |p, until| match &write {
            RepairWrite::Creation { created, replaces } => {
                p.store.write_birth(p.name(), *created, *replaces, until)
            }
            RepairWrite::Insert(row) => p.store.insert(p.name(), row, until),
            RepairWrite::Change(row, change) => p.store.swap(p.name(), row, *change, until),
        })
        .await
    }

    /// Makes the generators continue from the row that the repair has `found` last, if they can.
    fn finish_repair(
        &self,
        known: Option<Row>,
        found: Option<Row>,
        applied_writes: u32,
    ) -> Option<Row> {
        let row = found?;
        if known.is_some_and(|known| !is_same_kind(&known, &row)) {
            // A generator cannot continue under another definition (S10).
            return None;
        }

        self.state.continue_from(row);
        if applied_writes > 0 {
            self.handle.recoveries().add_recovered(self.root().name(), 0);
            tracing::warn!(
                sequence = %self.name(),
                "the store had lost writes, and was repaired from the watermark store"
            );
        }
        Some(row)
    }
}

/// Returns whether two rows define the same kind of sequence, apart from its bounds.
fn is_same_kind(known: &Row, found: &Row) -> bool {
    let widest = known.definition().widest(&found.definition());
    known.is_per_key() == found.is_per_key() && found.definition().widens_to(&widest)
}
