//! Reads the watermarks before a row is used (S17), and raises them after it has moved (S18).

use tokio::time::Instant;

use crate::error::Error;
use crate::evidence::{Access, Urgency, WatermarkReport};
use crate::protocol::{IfDown, Protocol, Retry};
use crate::runtime::boxed;
use crate::store::{Row, StoreFuture};

/// Whether a sequence is already tied to an instance of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::protocol) enum Opened {
    /// It stays with its instance, so that its evidence never reaches a recreated store.
    Already,
    /// It belongs to the store's current instance.
    NotYet,
}

impl Protocol {
    /// Like [`find`](Self::find), but a row that contradicts the evidence is repaired or stopped.
    #[boxed]
    pub(crate) async fn find_checked(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let checked = match self.find_healthy(deadline).await {
            Ok(None) => self.find_unpublished(deadline).await,
            decided => decided,
        };
        self.publish_if_lost(checked, deadline).await
    }

    /// Reads the row and checks it against the watermarks and the journal. Returns `None` if the
    /// sequence was never created. Unlike [`find_checked`](Self::find_checked), this leaves it to
    /// the caller to tell other clients about lost writes (S19).
    #[boxed]
    pub(in crate::protocol) async fn find_unpublished(
        &self,
        deadline: Instant,
    ) -> Result<Option<Row>, Error> {
        let opened = self.opened();
        let journal = self.locations.journal(deadline);
        let retry = &mut Retry::until(deadline);
        self.retry_locations(retry, || journal.check_settings(Access::Read)).await?;

        // Where ranges are claimed, this returns an intact row as well as a repaired one.
        if let Some(row) = self.repair(deadline).await? {
            return Ok(Some(row));
        }

        // Read the watermarks first, or a concurrent reservation would look like a loss (S17).
        let evidence = self.read_evidence(Urgency::Immediate, retry).await?;
        let found = self.find(deadline).await;

        // Even if `find` has stopped the sequence, work out which watermarks belong to it and keep
        // them, so that the caller can publish them. Errors are therefore returned only further
        // down.
        let known = self.state.row();
        let evidence = self.attribute(evidence, known.as_ref(), opened, deadline).await;
        if let Ok(evidence) = &evidence {
            self.state.watermarks.remember(evidence, known.as_ref());
        }

        // Read the journal after a stop too. That copies a drop to this host, in case the store
        // loses it later (S27).
        let decisions = match &found {
            Ok(_) | Err(Error::Stopped(_)) => self.refresh_decisions(deadline).await,
            Err(error) => Err(error.clone()),
        };

        let mut row = found?;
        let mut evidence = evidence?;
        evidence.decisions = decisions?;
        if self.asks_all_replicas() && evidence.is_missed_by(row.as_ref()) {
            self.ask_all_replicas(IfDown::Publish, retry).await?;
            row = self.find(deadline).await?;
        }

        self.check_evidence(&evidence, row.as_ref())?;
        if row.is_some_and(|row| row.is_per_key()) {
            self.check_recent_keys(deadline).await?;
        }
        Ok(row)
    }

    pub(super) fn opened(&self) -> Opened {
        if self.state.row().is_some() { Opened::Already } else { Opened::NotYet }
    }

    /// Determines the store instances that a sequence with this row belongs to.
    #[boxed]
    pub(in crate::protocol) async fn attribute(
        &self,
        mut evidence: WatermarkReport,
        row: Option<&Row>,
        opened: Opened,
        deadline: Instant,
    ) -> Result<WatermarkReport, Error> {
        if opened == Opened::NotYet {
            let read = || Box::pin(self.locations.instance_for(&evidence, row, deadline)) as _;
            evidence.instance = self.retry_locations(&mut Retry::until(deadline), read).await?;
        }
        self.locations.attribute(&self.state.watermarks, &mut evidence, row);
        Ok(evidence)
    }

    /// Reads the sequence's durable watermarks (S17).
    #[boxed]
    pub(crate) async fn read_evidence(
        &self,
        urgency: Urgency,
        retry: &mut Retry,
    ) -> Result<WatermarkReport, Error> {
        let deadline = retry.deadline;
        let read = || self.locations.read(&self.state.watermarks, urgency, deadline);
        let evidence = self.retry_locations(retry, read).await?;

        // A read that has left out the remote locations does not show that they respond.
        if urgency != Urgency::Claimed {
            self.outage.locations_responded(&self.state);
        }
        Ok(evidence)
    }

    /// Raises every durable watermark to a confirmed row (S18), unless they are
    /// [deferred](Self::defers_watermarks).
    #[boxed]
    pub(crate) async fn raise_watermarks(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        if self.defers_watermarks {
            return Ok(());
        }
        self.raise_at(Urgency::Immediate, row, deadline).await
    }

    /// Raises the watermarks to a row that this call has moved. After a failure, the next
    /// reservation tries again before it writes.
    pub(crate) async fn raise_at(
        &self,
        mut urgency: Urgency,
        row: &Row,
        deadline: Instant,
    ) -> Result<(), Error> {
        let raise = || {
            // A retry must not be deferred on account of the write that has just failed.
            let urgency = std::mem::replace(&mut urgency, Urgency::Immediate);
            self.send_raise(row, urgency, deadline)
        };

        let raised = self.retry_locations(&mut Retry::until(deadline), raise).await;
        if raised.is_err() {
            self.state.watermarks.set_unraised(Some(*row));
        }
        raised.map_err(Error::after_change)
    }

    pub(super) fn send_raise<'a>(
        &'a self,
        row: &'a Row,
        urgency: Urgency,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        self.locations.raise(
            &self.state.watermarks,
            row,
            self.state.parent_row(),
            urgency,
            deadline,
        )
    }

    /// Repeats the last failed watermark write. Reserving before it succeeds would burn one range
    /// after another.
    #[boxed]
    pub(in crate::protocol) async fn raise_outstanding(
        &self,
        deadline: Instant,
    ) -> Result<(), Error> {
        let Some(row) = self.state.watermarks.unraised() else { return Ok(()) };
        self.raise_unmoved(&row, deadline).await?;
        self.state.watermarks.set_unraised(None);
        Ok(())
    }

    /// Raises every durable watermark to a row that this call has not moved, so that a failure
    /// means that nothing was changed.
    pub(crate) async fn raise_unmoved(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        let raise = || self.send_raise(row, Urgency::Immediate, deadline);
        self.retry_locations(&mut Retry::until(deadline), raise).await
    }
}
