//! The position of a sequence or key: its row, compared with the evidence (S17).
//!
//! Reservations and operators' commands share [`Protocol::compare`], so that no command reports a
//! row as healthy that a client would refuse.

use std::sync::Arc;

use tokio::time::Instant;

use super::Opened;
use crate::error::{Advice, Error, Stop, StopCause};
use crate::evidence::{Urgency, Verdict, WatermarkKind, WatermarkReport};
use crate::protocol::{Answer, IfDown, Protocol, Retry};
use crate::runtime::boxed;
use crate::store::Row;

/// A row and the result of comparing it with the evidence.
#[derive(Debug)]
pub(crate) struct Position {
    pub(crate) row: Option<Row>,
    pub(crate) evidence: WatermarkReport,
    /// The stop that a client would report because of the evidence.
    pub(crate) stop: Option<Arc<Stop>>,
}

impl Protocol {
    /// Reads the row and compares it with the evidence. Lost writes are only reported: this moves
    /// no row, and stops no generator because of them.
    #[boxed]
    pub(crate) async fn position(&self, deadline: Instant) -> Result<Position, Error> {
        let (mut row, mut evidence) = self.read_position(deadline).await?;
        if evidence.is_missed_by(row.as_ref())
            && let Answer::Found(_) =
                self.ask_all_replicas(IfDown::Continue, &mut Retry::until(deadline)).await?
        {
            (row, evidence) = self.read_position(deadline).await?;
        }

        let mut stop = self.compare(&evidence, row.as_ref());
        if evidence.verdict(row.as_ref()) == Verdict::DropLost {
            // A client also sees a drop that is in progress, so only an operator gets this advice.
            stop = stop.map(|stop| Arc::new(Stop { is_drop_lost: true, ..Stop::clone(&stop) }));
        }

        if stop.is_none() && row.is_some_and(|row| row.is_per_key()) {
            self.state.set_per_key(true);
            stop = self.lost_recent_key(IfDown::Continue, deadline).await?.map(|(_, stop)| stop);
        }
        Ok(Position { row, evidence, stop })
    }

    /// Like [`position`](Self::position), but first repairs the row if that is possible (S30).
    pub(crate) async fn repaired_position(&self, deadline: Instant) -> Result<Position, Error> {
        let position = self.position(deadline).await?;
        let definition = position.row.map(|row| row.definition());
        let has_lost_bounds =
            definition.is_some_and(|stored| position.evidence.decisions.widen(stored) != stored);

        if (position.stop.is_some() || has_lost_bounds) && self.repair(deadline).await?.is_some() {
            return self.position(deadline).await;
        }
        Ok(position)
    }

    pub(crate) async fn read_position(
        &self,
        deadline: Instant,
    ) -> Result<(Option<Row>, WatermarkReport), Error> {
        let opened = self.opened();
        let mut retry = Retry::until(deadline);

        // S17: read the watermarks first, or a concurrent reservation would look like lost writes.
        let mut evidence = self.read_evidence(Urgency::Immediate, &mut retry).await?;
        let row = self.read_and_complete(&mut retry).await?;

        if self.parent.is_none() {
            evidence = self.attribute(evidence, row.as_ref(), opened, deadline).await?;
            evidence.decisions = self.read_all_decisions(row, deadline).await?;
        }
        Ok((row, evidence))
    }

    /// Returns the stop that a client would report for a row from a listing. A listing may be
    /// stale, so a contradiction is confirmed by a serial read.
    pub(crate) async fn diagnose_listed_row(
        &self,
        listed: &Row,
        deadline: Instant,
    ) -> Result<Option<Arc<Stop>>, Error> {
        // The row of a per-key sequence does not show whether its keys have lost writes.
        if !listed.is_per_key() {
            let retry = &mut Retry::until(deadline);
            let mut evidence = self.read_evidence(Urgency::Immediate, retry).await?;
            if self.parent.is_none() {
                evidence =
                    self.attribute(evidence, Some(listed), Opened::Already, deadline).await?;
                evidence.decisions = self.read_decisions(deadline).await?;
            }
            if self.compare(&evidence, Some(listed)).is_none() {
                return Ok(None);
            }
        }

        Ok(self.position(deadline).await?.stop)
    }

    /// Stops the sequence unless the verdict lets it continue from `row`.
    pub(crate) fn check_evidence(
        &self,
        evidence: &WatermarkReport,
        row: Option<&Row>,
    ) -> Result<(), Error> {
        let Some(stop) = self.compare(evidence, row) else { return Ok(()) };
        self.state.watermarks.remember(evidence, row);
        if evidence.decisions.without_clones().is_dropped() {
            self.handle.recoveries().request(self.root().name());
        }

        let state = if stop.sequence == *self.name() { &self.state } else { &self.root().state };
        Err(Error::Stopped(match row {
            Some(_) => state.stop_with(stop.cause.clone(), stop.advice.clone()),
            // This handle has never seen the row, so it has no generator to stop.
            None => stop,
        }))
    }

    /// Compares `row` with its watermarks and the journal. If the sequence must not continue,
    /// returns a description of the stop, with advice for the operator.
    fn compare(&self, evidence: &WatermarkReport, row: Option<&Row>) -> Option<Arc<Stop>> {
        let verdict = evidence.verdict(row);
        let cause = verdict.problem(row)?;

        // A per-key sequence gets another hint, even if only its watermarks are left.
        let ahead = || evidence.applicable(row).filter(|found| found.watermark.contradicts(row));
        if row.is_some_and(Row::is_per_key) || ahead().any(|found| found.watermark.row.is_per_key())
        {
            self.state.set_per_key(true);
        }

        // Evidence from other tables with the same names may belong to a clone of this store. If
        // the stop rests on such evidence alone, the advice says so.
        let own_decisions = evidence.decisions.without_clones();
        let may_be_clone = match verdict {
            Verdict::DropLost => !own_decisions.is_dropped(),
            Verdict::InDoubt => !own_decisions.is_in_doubt(),
            _ => {
                matches!(cause, StopCause::RolledBack { .. })
                    && ahead().all(|found| evidence.may_be_from_clone(found))
            }
        };
        // A clone of the nodes' disks has the same tables and host IDs, so it looks like this
        // store.
        let is_from_outside = verdict == Verdict::DropLost
            || (matches!(verdict, Verdict::Behind(_))
                && ahead().any(|found| found.origin.kind != WatermarkKind::Store));

        let advice = if may_be_clone {
            Some(Advice::MayBeClone)
        } else if is_from_outside && self.store.replicas().is_some() {
            Some(Advice::MayShareScope)
        } else if verdict == Verdict::InDoubt && evidence.decisions.has_restore_sign() {
            Some(Advice::TablesWereEmptied)
        } else if verdict == Verdict::InDoubt && evidence.decisions.show_restore() {
            Some(Advice::StoreWasRestored)
        } else {
            None
        };

        // A drop or an unfinished recovery concerns all keys, so the stop names the whole sequence.
        let is_decision = matches!(verdict, Verdict::DropLost | Verdict::InDoubt);
        let state = if is_decision { &self.root().state } else { &self.state };
        Some(state.describe_with_hint(cause, advice))
    }
}
