//! The position of a sequence or key: its row, compared with the evidence (S17).
//!
//! Reservations and operators' commands share [`Protocol::compare`], so that no command reports a
//! row as healthy that a client would refuse.

use std::sync::Arc;

use tokio::time::Instant;

use crate::error::{Error, Stop, StopCause};
use crate::evidence::{Urgency, WatermarkReport};
use crate::protocol::{Protocol, Retry};
use crate::store::Row;

/// Added to the hint of a stop whose evidence was not published, because only then does it work.
pub(super) const CLONE_ADVICE: &str = "The evidence comes from other tables with the same names; \
    if one store is a clone of the other, give the clone its own `--watermark-scope` instead";

/// A row and the result of comparing it with the evidence.
#[derive(Debug)]
pub(crate) struct Position {
    pub(crate) row: Option<Row>,
    pub(crate) evidence: WatermarkReport,
    /// The stop that a client would report because of the evidence.
    pub(crate) rollback: Option<Arc<Stop>>,
}

impl Protocol {
    /// Reads the row and compares it with the evidence. Writes nothing, and stops no generator
    /// because of a rollback.
    pub(crate) async fn position(&self, deadline: Instant) -> Result<Position, Error> {
        let (is_open, mut retry) = (self.state.row().is_some(), Retry::until(deadline));
        // S17: read the watermarks first, or a concurrent reservation would look like a rollback.
        let mut evidence = self.read_evidence(Urgency::Immediate, &mut retry).await?;
        let row = self.read_unchecked(&mut retry).await?;
        if self.parent.is_none() {
            evidence = self.attribute(evidence, row.as_ref(), is_open, deadline).await?;
        }
        let mut rollback = self.compare(&evidence, row.as_ref());
        if rollback.is_none() && row.is_some_and(|row| row.is_per_key()) {
            self.state.set_per_key(true);
            rollback = self.lost_recent_key(deadline).await?.map(|(_, stop)| stop);
        }
        Ok(Position { row, evidence, rollback })
    }

    /// Returns the rollback that a listed row shows. A listing may be stale, so a contradiction is
    /// confirmed by a serial read.
    pub(crate) async fn rollback_of_listed(
        &self,
        listed: &Row,
        deadline: Instant,
    ) -> Result<Option<Arc<Stop>>, Error> {
        if !listed.is_per_key() {
            let retry = &mut Retry::until(deadline);
            let evidence = self.read_evidence(Urgency::Immediate, retry).await?;
            if self.compare(&evidence, Some(listed)).is_none() {
                return Ok(None);
            }
        }
        Ok(self.position(deadline).await?.rollback)
    }

    /// Returns the stop that `row` calls for if it contradicts `evidence` or awaits recovery. The
    /// row must come from a serial read that was sent after the evidence was read (S17).
    pub(super) fn compare(
        &self,
        evidence: &WatermarkReport,
        row: Option<&Row>,
    ) -> Option<Arc<Stop>> {
        if row.is_some_and(Row::is_awaiting_recovery) {
            self.state.set_per_key(true);
            return Some(self.state.describe(StopCause::AwaitingRecovery));
        }
        let found = evidence.contradiction(row)?;
        if row.is_none() && found.watermark.row.is_per_key() {
            // The value in a parent row's watermark is not an ID, so it would only mislead.
            self.state.set_per_key(true);
            return Some(self.state.describe(StopCause::Missing));
        }
        let cause = StopCause::RolledBack {
            seen: found.watermark.row.timestamp,
            found: row.filter(|row| !row.is_absent_key()).map(|row| row.timestamp),
            evidence: found.origin.to_string(),
        };
        let mut all = evidence.applicable(row).filter(|found| found.watermark.contradicts(row));
        let may_be_clone = all.all(|found| evidence.may_be_from_clone(found));
        Some(self.state.describe_with_hint(cause, may_be_clone.then(|| CLONE_ADVICE.to_owned())))
    }
}
