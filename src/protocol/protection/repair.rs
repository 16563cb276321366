//! Moves a row that has lost writes up to the watermark store, so that its clients continue (S30).
//!
//! Claims keep IDs unique whatever the row shows, so any client may do this at any time. Where a
//! repair returns `None`, the caller goes on to the checks that stop the sequence. This file reads
//! and writes, and `evidence/repair.rs` plans.

use tokio::time::Instant;
use uuid::Uuid;

use crate::error::Error;
use crate::evidence::{
    Kind, Repair, RepairWrite, Urgency, Verdict, WatermarkKind, WatermarkReport,
};
use crate::handle::SequenceState;
use crate::protocol::{Protocol, Retry};
use crate::runtime::boxed;
use crate::store::{Change, DurableWatermark, Row, Swapped};

/// A repair takes up to three writes. A row that ignores many more was written without a condition.
const MAX_WRITES: u32 = 12;

impl Protocol {
    /// Returns whether this client repairs rows. An operator's recovery of keys has its own plan.
    pub(in crate::protocol) fn repairs(&self) -> bool {
        self.locations.claims() && self.parent.as_ref().is_none_or(|parent| parent.is_checked)
    }

    /// Repairs the row if a read that was `sent` with a known row has `found` an earlier one.
    pub(in crate::protocol) async fn repair_if_lost(
        &self,
        sent: Option<&Row>,
        found: Option<&Row>,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        if SequenceState::shows_loss(sent, found) { self.repair(deadline).await } else { Ok(None) }
    }

    /// Returns `row`, or its repaired form, if the verdict lets the sequence continue.
    pub(in crate::protocol) async fn repair_or_stop(
        &self,
        evidence: &WatermarkReport,
        row: Row,
        deadline: Instant,
    ) -> Result<Row, Error> {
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
        if self.repairs() { self.repair_if(|row| !row.retired, deadline).await } else { Ok(None) }
    }

    /// Like [`repair`](Self::repair), but also gives a dropped sequence its final state (S31).
    pub(crate) async fn repair_even_if_dropped(
        &self,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        self.repair_if(|_| true, deadline).await
    }

    /// Repairs the row if the result `is_wanted`.
    #[boxed]
    async fn repair_if(
        &self,
        is_wanted: fn(Row) -> bool,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        let (mut retry, mut writes, mut written) = (Retry::until(deadline), 0, None);
        // S21: keys have no creation records.
        let mut keeps_creation = self.parent.is_none();
        while self.locations.claims() && writes < MAX_WRITES {
            let known = self.state.row();
            let (row, evidence) = self.read_position(deadline).await?;
            let creation = if keeps_creation { self.read_creation(deadline).await? } else { None };
            let mut seen: Vec<_> =
                evidence.applicable(row.as_ref()).map(|it| it.watermark).collect();
            if keeps_creation && creation.is_none() && seen.is_empty() {
                break;
            }
            seen.extend(known.map(|row| DurableWatermark::new(row, evidence.instance)));
            let repair = Repair { row, seen, decisions: &evidence.decisions };
            let Some(mut goal) = repair.goal(creation, self.rng.attempt()?) else { break };
            if !is_wanted(goal) || !self.is_repairable(row.as_ref(), &evidence, deadline).await? {
                break;
            }
            // An adopted row has no identity.
            goal.created = Some(goal.created.map_or_else(|| self.rng.creation(), Ok)?);
            self.widen_parent(&goal, deadline).await?;
            let creation = if keeps_creation { creation } else { goal.created };
            let own = row.filter(|row| Some(row.timestamp) == written);
            // One move is enough. A clone can claim ranges faster than the row could follow.
            let is_due = |write: &RepairWrite| {
                own.is_none() || !matches!(write, RepairWrite::Change(_, Change::Move { .. }))
            };
            let Some(write) = RepairWrite::toward(goal, row, creation).filter(is_due) else {
                // Raising the watermarks to another client's write would burn its claim.
                if let Some(row) = own {
                    self.raise_at(Urgency::Immediate, &row, deadline).await?;
                }
                return Ok(self.finish_repair(known, row, writes > 0));
            };
            if matches!(
                write,
                RepairWrite::Insert(_)
                    | RepairWrite::Change(_, Change::Move { .. } | Change::Revive { .. })
            ) {
                written = Some(goal.timestamp);
            }
            match self.send_repair(write, &mut retry).await {
                Ok(Swapped::Applied) => writes += 1,
                Ok(Swapped::NotApplied { .. }) => {
                    retry.conflicts += 1;
                    retry.wait(&self.rng, &self.state).await?;
                }
                // A role may be allowed to reserve but not to create, and claims need no record.
                Err(error @ Error::Refused { .. })
                    if matches!(write, RepairWrite::Creation { .. }) =>
                {
                    tracing::warn!(sequence = %self.name(), %error, "cannot restore the creation record");
                    keeps_creation = false;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Restores a widening that a key shows, but its parent row has lost.
    async fn widen_parent(&self, key: &Row, deadline: Instant) -> Result<(), Error> {
        if let Some(parent) = self.parent.as_ref().filter(|it| it.definition() != key.definition())
        {
            parent.protocol.record_bounds(key.definition(), deadline).await?;
            parent.protocol.repair(deadline).await?;
        }
        Ok(())
    }

    /// Gives a row that has only a timestamp its identity and definition back. A write that is
    /// committed after a `TRUNCATE` leaves such a row. Returns `false` if it is an adopted row.
    #[boxed]
    pub(in crate::protocol) async fn complete(
        &self,
        row: Row,
        retry: &mut Retry,
    ) -> Result<bool, Error> {
        let whole = match (&self.parent, self.state.row()) {
            _ if row.retired => None,
            (_, Some(known)) => Some(known),
            (Some(parent), None) => {
                let is_key = self.read_creation(retry.deadline).await?.is_none();
                is_key.then(|| Row::absent_key(parent.definition()))
            }
            (None, None) => {
                if self.read_creation(retry.deadline).await?.is_none() {
                    self.check_not_key(retry).await?;
                }
                let evidence = self.read_evidence(Urgency::Immediate, retry).await?;
                let watermarks = evidence.applicable(None).map(|it| it.watermark);
                watermarks.max_by_key(DurableWatermark::position).map(|it| it.row)
            }
        };
        let Some(Row { created: Some(created), definition, .. }) = whole else { return Ok(false) };
        let change = Change::Revive { to: row.timestamp, created };
        self.send_repair(RepairWrite::Change(Row { definition, ..row }, change), retry).await?;
        Ok(true)
    }

    /// Returns whether the row can be repaired without an operator. If neither database has
    /// everything that this host knows, other hosts may know more, so the sequence is stopped.
    async fn is_repairable(
        &self,
        row: Option<&Row>,
        evidence: &WatermarkReport,
        deadline: Instant,
    ) -> Result<bool, Error> {
        let is_stopped = |row: &Row| {
            matches!(evidence.verdict(Some(row)), Verdict::Marked | Verdict::DropLost)
                || row.validate().is_err()
        };
        if evidence.decisions.is_in_doubt() || row.is_some_and(is_stopped) {
            return Ok(false);
        }
        // The store's own table proves nothing: release 0.1.4 publishes burned ranges there (S19).
        let hosts = evidence.applicable(row).filter(|it| it.origin.kind == WatermarkKind::Host);
        let lost =
            hosts.map(|it| it.watermark).filter(|it| row.is_none_or(|row| it.is_beyond(row)));
        let Some(lost) = lost.max_by_key(DurableWatermark::position) else { return Ok(true) };

        // The watermark store is raised first, so it must be read last.
        let root = &self.root().state.watermarks;
        let rows = [(self.name().clone(), lost.row)];
        let read = || self.locations.unrecorded(root, &rows, deadline);
        let is_recorded = self.retry_locations(&mut Retry::until(deadline), read).await?.is_empty();
        if !is_recorded {
            self.root().open_entry(Kind::Margin, Uuid::nil(), deadline).await?;
            return Ok(false);
        }

        // Another client of this host may just have stopped the sequence and published that very
        // watermark. A repair would then erase the only proof that the store has lost writes.
        Ok(!self.read_decisions(deadline).await?.is_in_doubt())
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

    fn finish_repair(
        &self,
        known: Option<Row>,
        found: Option<Row>,
        has_written: bool,
    ) -> Option<Row> {
        // S10: a generator cannot continue under another definition.
        let is_same_kind = |row: &Row| {
            known.is_none_or(|known| {
                let old = known.definition();
                known.is_per_key() == row.is_per_key()
                    && row.definition().widens_to(&old.widest(&row.definition()))
            })
        };
        let row = found.filter(is_same_kind)?;
        self.state.continue_from(row);
        if has_written {
            self.handle.recoveries().add_recovered(self.root().name(), 0);
            tracing::warn!(sequence = %self.name(), "the store had lost writes, and was repaired from the watermark store");
        }
        Some(row)
    }
}
