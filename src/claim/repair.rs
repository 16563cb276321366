//! Moves a row that has lost writes up to the watermark store, so that its clients continue (S30).
//!
//! Claims keep IDs unique whatever the row shows, so any client may do this at any time. Where a
//! repair returns `None`, the caller goes on to the checks that stop the sequence. This file reads
//! and writes, and `evidence/goal.rs` plans.
//!
//! A repair also restores the creation record.

use tokio::time::Instant;
use uuid::Uuid;

use crate::error::Error;
use crate::evidence::{
    Kind, Repair, RepairWrite, Urgency, Verdict, WatermarkKind, WatermarkReport,
};
use crate::protocol::{Protocol, Retry};
use crate::runtime::boxed;
use crate::store::{Change, DurableWatermark, Row, Swapped};

/// A repair takes up to three writes. A row that ignores many more was written without a condition.
const MAX_WRITES: u32 = 12;

/// What a repair does about a sequence that was dropped.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfDropped {
    Leave,
    /// Give it its final state too (S31).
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

/// Alternately reads the row and sends one write, until the row agrees with the evidence. Other
/// clients may be repairing it too, so each write is planned again.
///
/// Returns `None` if the row cannot be repaired, for example because it needs an operator or
/// the store no longer declares a watermark store.
#[boxed]
pub(super) async fn repair(
    protocol: &Protocol,
    if_dropped: IfDropped,
    deadline: Instant,
) -> Result<Option<Row>, Error> {
    let mut retry = Retry::until(deadline);
    let mut applied_writes = 0;
    let mut own_timestamp = None;
    // Keys have no creation records (S21).
    let mut restores_creation = protocol.parent.is_none();

    while protocol.locations.claims() && applied_writes < MAX_WRITES {
        let known = protocol.state.row();
        let assessment = assess(protocol, known, restores_creation, if_dropped, deadline).await?;
        let Some(Assessment { row, creation, goal }) = assessment else { break };

        // A key's evidence may show wider bounds that its parent row has lost.
        widen_parent(protocol, &goal, deadline).await?;

        let moved_by_this_call = row.filter(|row| Some(row.timestamp) == own_timestamp);
        let next_write = match RepairWrite::toward(goal, row, creation) {
            // One move is enough. If a clone of the store shares the watermark store, its
            // clients can advance the watermark faster than this row could follow.
            Some(RepairWrite::Change(_, Change::Move { .. })) if moved_by_this_call.is_some() => {
                None
            }
            write => write,
        };
        let Some(write) = next_write else {
            // The repair is complete. Raise the watermarks only to this call's own write:
            // another client's write may be a reservation, whose claim would then fail.
            if let Some(row) = moved_by_this_call {
                protocol.raise_at(Urgency::Immediate, &row, deadline).await?;
            }
            return Ok(finish_repair(protocol, known, row, applied_writes));
        };

        if write.sets_timestamp() {
            own_timestamp = Some(goal.timestamp);
        }
        match protocol.send_repair(write, &mut retry).await {
            Ok(Swapped::Applied) => applied_writes += 1,
            Ok(Swapped::NotApplied { .. }) => {
                retry.conflicts += 1;
                retry.wait(&protocol.rng, &protocol.state).await?;
            }
            // A role may be allowed to reserve but not to create, and claims need no record.
            Err(error @ Error::Refused { .. }) if matches!(write, RepairWrite::Creation { .. }) => {
                let sequence = protocol.name();
                tracing::warn!(%sequence, %error, "cannot restore the creation record");
                restores_creation = false;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// Reads the row and its evidence, and derives what the row must show. Returns `None` if it
/// must not be repaired, and [may stop it](approve_or_stop) in that case.
///
/// `known` is the last row that this client has seen. `restores_creation` says whether the
/// repair includes the sequence's creation record.
async fn assess(
    protocol: &Protocol,
    known: Option<Row>,
    restores_creation: bool,
    if_dropped: IfDropped,
    deadline: Instant,
) -> Result<Option<Assessment>, Error> {
    let (row, evidence) = protocol.read_position(deadline).await?;
    let creation = if restores_creation { protocol.read_creation(deadline).await? } else { None };

    let mut seen: Vec<_> = evidence.applicable(row.as_ref()).map(|found| found.watermark).collect();
    // Without a creation record or a watermark, nothing shows that the sequence was created.
    let is_unknown_sequence = restores_creation && creation.is_none() && seen.is_empty();
    if is_unknown_sequence {
        return Ok(None);
    }
    seen.extend(known.map(|row| DurableWatermark::new(row, evidence.instance)));

    let repair = Repair { row, seen, decisions: &evidence.decisions };
    let Some(mut goal) = repair.goal(creation, protocol.rng.attempt()?) else { return Ok(None) };
    if goal.retired && if_dropped == IfDropped::Leave {
        return Ok(None);
    }
    if approve_or_stop(protocol, row.as_ref(), &evidence, deadline).await?
        == Approval::NeedsOperator
    {
        return Ok(None);
    }

    // A row from `lseq init --adopt` has no identity, but a repair needs one to write.
    if goal.created.is_none() {
        goal.created = Some(protocol.rng.creation()?);
    }

    // If the creation record is not to be restored, report it as correct, so that no write is
    // planned for it.
    let creation = if restores_creation { creation } else { goal.created };
    Ok(Some(Assessment { row, creation, goal }))
}

/// Restores a widening that a key shows, but its parent row has lost.
async fn widen_parent(protocol: &Protocol, key: &Row, deadline: Instant) -> Result<(), Error> {
    if let Some(parent) = &protocol.parent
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
    protocol: &Protocol,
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
    let root = &protocol.root().state.watermarks;
    let rows = [(protocol.name().clone(), lost.row)];
    let read = || protocol.locations.unrecorded(root, &rows, deadline);
    let is_recorded = protocol.retry_locations(&mut Retry::until(deadline), read).await?.is_empty();
    if !is_recorded {
        // The tag is nil because the entry belongs to no operator's recovery.
        protocol.root().open_entry(Kind::Margin, Uuid::nil(), deadline).await?;
        return Ok(Approval::NeedsOperator);
    }

    // Another client of this host may just have stopped the sequence and published that very
    // watermark. A repair would then erase the only proof that the store has lost writes.
    let decisions = protocol.read_decisions(deadline).await?;
    Ok(if decisions.is_in_doubt() { Approval::NeedsOperator } else { Approval::Granted })
}

/// Makes the generators continue from the row that the repair has `found` last, if they can.
fn finish_repair(
    protocol: &Protocol,
    known: Option<Row>,
    found: Option<Row>,
    applied_writes: u32,
) -> Option<Row> {
    let row = found?;
    if known.is_some_and(|known| !is_same_kind(&known, &row)) {
        // A generator cannot continue under another definition (S10).
        return None;
    }

    protocol.state.continue_from(row);
    if applied_writes > 0 {
        protocol.handle.recoveries().add_recovered(protocol.root().name(), 0);
        tracing::warn!(
            sequence = %protocol.name(),
            "the store had lost writes, and was repaired from the watermark store"
        );
    }
    Some(row)
}

/// Returns whether two rows define the same kind of sequence, apart from its bounds.
fn is_same_kind(known: &Row, found: &Row) -> bool {
    let widest = known.definition().widest(&found.definition());
    known.is_per_key() == found.is_per_key() && found.definition().widens_to(&widest)
}
