//! Lets the store's protection repair a row that has lost writes, before it stops the sequence
//! (S30).

use tokio::time::Instant;

use crate::error::Error;
use crate::evidence::{RepairWrite, Verdict, WatermarkReport};
use crate::protocol::handle::SequenceState;
use crate::protocol::{IfDown, Protocol, Retry};
use crate::runtime::boxed;
use crate::store::{Row, Swapped};

impl Protocol {
    /// Returns whether this client repairs rows. An operator's recovery of keys has its own plan.
    pub(crate) fn repairs(&self) -> bool {
        self.protection().has_complete_evidence()
            && self.parent.as_ref().is_none_or(|parent| parent.is_checked)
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
        if self.repairs() { self.protection().repair(self, deadline).await } else { Ok(None) }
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
}
