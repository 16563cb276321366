//! Opens a healthy sequence without a transaction (S40).
//!
//! With Paxos v1, a serial read preempts other transactions just as a write does, so clients that
//! start together would make each other time out. A quorum read takes no part in Paxos. It may miss
//! a write that is still in progress, but it only shows states that the row has had.
//!
//! That suffices to open a sequence, because the first reservation is conditional on the row.
//! It does not suffice to stop, repair or create one.

use futures_util::future::try_join;
use tokio::time::Instant;

use crate::error::Error;
use crate::evidence::{Access, Repair, Urgency, Verdict, WatermarkReport};
use crate::protocol::handle::SequenceState;
use crate::protocol::{Protocol, Retry};
use crate::runtime::boxed;
use crate::store::{Replicas, Row};

impl Protocol {
    /// Returns the row if quorum reads show that it is in service and agrees with all evidence.
    /// After `None`, serial reads must decide.
    #[boxed]
    pub(super) async fn find_healthy(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let Some(replicas) = self.store.replicas() else { return Ok(None) };
        let opened = self.opened();
        let journal = self.locations.journal(deadline);
        let retry = &mut Retry::until(deadline);
        self.retry_locations(retry, || journal.check_settings(Access::Read)).await?;

        let evidence = self.read_evidence(Urgency::Immediate, retry).await?;
        let known = self.state.row();
        let Some(row) = self.read_if_whole(replicas, deadline).await else { return Ok(None) };

        let mut evidence = self.attribute(evidence, Some(&row), opened, deadline).await?;
        evidence.decisions = if self.repairs() {
            self.read_all_decisions(Some(row), deadline).await?
        } else {
            self.state.watermarks.remember(&evidence, Some(&row));
            self.refresh_decisions(deadline).await?
        };

        let is_healthy = evidence.verdict(Some(&row)) == Verdict::Continue
            && !SequenceState::shows_loss(known.as_ref(), Some(&row))
            && !(self.repairs() && has_lost_change(row, &evidence));
        if !is_healthy {
            return Ok(None);
        }

        let row = self.state.check_read(known.as_ref(), Some(row))?;
        if row.is_per_key() && !self.repairs() {
            self.check_recent_keys(deadline).await?;
        }
        Ok(Some(row))
    }

    /// Returns a valid row with the identity of its creation record (S6). An adopted row has none,
    /// and could be a partial one (S10).
    async fn read_if_whole(&self, replicas: &dyn Replicas, deadline: Instant) -> Option<Row> {
        let row = self.store.read_quorum(self.name(), deadline);
        let creation = replicas.read_creation_from_quorum(self.name(), deadline);
        let Ok((Some(row), Some(creation))) = try_join(row, creation).await else { return None };
        (row.created == Some(creation) && row.validate().is_ok()).then_some(row)
    }
}

/// Returns whether `row` lacks a widening or a revival, which its value does not show (S30).
fn has_lost_change(row: Row, evidence: &WatermarkReport) -> bool {
    let seen = evidence.applicable(Some(&row)).map(|found| found.watermark).collect();
    let repair = Repair { row: Some(row), seen, decisions: &evidence.decisions };
    repair.revived().is_some() || repair.definition() != Some(row.definition())
}
