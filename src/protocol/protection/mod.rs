//! Rollback protection: checks (S17) and raises (S18) durable watermarks.

mod flush;
mod follow;
mod lost_keys;
pub(crate) mod moved;
mod position;
mod publish;

use tokio::time::Instant;

pub use self::follow::Follower;
#[cfg(feature = "sqlite")]
pub(crate) use self::follow::resume_recovered;
pub(crate) use self::lost_keys::escalated;
pub(crate) use self::position::Position;
use super::{Protocol, Retry, Start, hinted};
use crate::error::{Error, StopCause};
use crate::evidence::{Ticket, Urgency, WatermarkReport};
use crate::runtime::{Clock as _, OsClock};
use crate::store::{Row, StoreError, StoreErrorKind, StoreFuture};

/// Why a row is moved, which decides how it is protected against a rollback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The IDs will be issued, so the row must not be behind a durable watermark (S17).
    Reserve,
    /// No ID is issued, so a rolled-back row may be moved. That is how it is repaired.
    Operator,
}

/// The rollback policy of one move of a row: what happens before each write, and after the last.
pub(super) struct Protection<'a> {
    protocol: &'a Protocol,
    purpose: Purpose,
    evidence: WatermarkReport,
    /// The state of the cluster before the latest attempt, if the client watches it (S24).
    ticket: Option<Ticket>,
}

impl<'a> Protection<'a> {
    pub(super) fn new(protocol: &'a Protocol, purpose: Purpose) -> Self {
        Self { protocol, purpose, evidence: WatermarkReport::default(), ticket: None }
    }

    /// Returns the row to write from, which is behind neither the client's own watermark (S4) nor,
    /// for a reservation, a durable one (S17) or a crash (S24).
    pub(super) async fn before_write(
        &mut self,
        mut start: Start,
        retry: &mut Retry,
    ) -> Result<Start, Error> {
        let protocol = self.protocol;
        if self.purpose == Purpose::Operator {
            return self.compare(start, retry).await;
        }
        let admit = || protocol.guard.admit(protocol.name(), protocol.parent.is_some());
        loop {
            self.ticket = protocol.ask_guard(retry, admit).await?;
            // S17: read before every attempt, because the retries can span a crash.
            self.refresh_evidence(&start.row, retry).await?;
            start = self.compare(start, retry).await?;
            // S24: a write on top of a skip would make other clients skip again.
            if self.is_undisturbed(retry).await? {
                return Ok(start);
            }
        }
    }

    /// Returns whether no possible loss has occurred since the attempt began (S24).
    async fn is_undisturbed(&self, retry: &mut Retry) -> Result<bool, Error> {
        let Some(ticket) = self.ticket else { return Ok(true) };
        self.protocol.ask_guard(retry, || self.protocol.guard.confirm(ticket)).await
    }

    /// Compares the row to write from with the watermarks, and reads it again if it is behind.
    async fn compare(&self, start: Start, retry: &mut Retry) -> Result<Start, Error> {
        let protocol = self.protocol;
        protocol.check_stop()?;
        let latest = protocol.state.latest(start.row);
        let row = if start.is_fresh { latest } else { self.catch_up(latest) };
        if self.evidence.contradiction(Some(&row)).is_none() {
            return Ok(Start { row, ..start });
        }
        let row = protocol.read_row(retry).await?;
        protocol.check_evidence(&self.evidence, Some(&row))?;
        Ok(Start::fresh(row))
    }

    /// Raises the durable watermarks to a confirmed row. S18: if that fails, the range is burned.
    pub(super) async fn before_issue(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        let urgency = match self.purpose {
            Purpose::Reserve => Urgency::Reservation,
            Purpose::Operator => Urgency::Immediate,
        };
        let protocol = self.protocol;
        protocol.raise_at(urgency, row, deadline).await?;
        // S24: check last, because a crash until now may have let another client take the range.
        if matches!(self.is_undisturbed(&mut Retry::until(deadline)).await, Ok(true)) {
            return Ok(());
        }
        let reason = "the cluster may have crashed during the reservation, so its IDs were burned";
        let source = StoreError::new(StoreErrorKind::Unknown, reason);
        Err(Error::Unknown { location: protocol.state.location.clone(), source })
    }

    /// Reads the watermarks again. An earlier one that contradicts `row` is kept, because its
    /// location may have been rolled back too.
    async fn refresh_evidence(&mut self, row: &Row, retry: &mut Retry) -> Result<(), Error> {
        let unresolved = self.evidence.contradiction(Some(row)).cloned();
        self.evidence = self.protocol.read_evidence(Urgency::Reservation, retry).await?;
        self.evidence.found.extend(unresolved);
        self.protocol.state.watermarks.remember(&self.evidence, Some(row));
        Ok(())
    }

    /// Moves `row` up to a watermark that another client has raised, which saves a conflict or a
    /// serial read. If the stored row is behind that watermark, the conditional write fails.
    fn catch_up(&self, row: Row) -> Row {
        let Protocol { turns, rng, .. } = self.protocol;
        self.evidence
            .contradiction(Some(&row))
            .filter(|found| found.watermark.row.created == row.created)
            .and_then(|found| hinted(&row, found.watermark.row.timestamp))
            .inspect(|row| turns.saw(row.timestamp.node, rng))
            .unwrap_or(row)
    }
}

impl Protocol {
    /// Like [`find`](Self::find), but fails if the result contradicts a durable watermark.
    pub(crate) async fn find_checked(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let checked = self.find_unpublished(deadline).await;
        self.publish_if_rolled_back(checked, deadline).await
    }

    /// Like [`find_checked`](Self::find_checked), but the caller must publish a rollback (S19).
    pub(super) async fn find_unpublished(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let is_open = self.state.row().is_some();
        // S17: read the watermarks first, or a concurrent reservation would look like a rollback.
        let evidence = self.read_evidence(Urgency::Immediate, &mut Retry::until(deadline)).await?;
        let found = self.find(deadline).await;
        let known = self.state.row();
        let evidence = self.attribute(evidence, known.as_ref(), is_open, deadline).await;
        if let Ok(evidence) = &evidence {
            self.state.watermarks.remember(evidence, known.as_ref());
        }
        let (row, evidence) = (found?, evidence?);
        self.check_evidence(&evidence, row.as_ref())?;
        if row.is_some_and(|row| row.is_per_key()) {
            self.check_recent_keys(deadline).await?;
        }
        if row.is_some() && self.guard.is_active() {
            self.check_drop_not_lost(deadline).await?;
        }
        Ok(row)
    }

    /// S26: refuses a sequence whose row has lost a drop, and asks for the drop to be repeated.
    async fn check_drop_not_lost(&self, deadline: Instant) -> Result<(), Error> {
        let read = || Box::pin(self.locations.has_drop(self.name(), deadline)) as _;
        if self.retry_locations(&mut Retry::until(deadline), read).await? {
            self.guard.report_stop(self.name());
            return Err(self.state.describe(StopCause::Retired).into());
        }
        Ok(())
    }

    /// Determines the store instances that a sequence with this row belongs to. One that `is_open`
    /// stays with its instance, so that its evidence never reaches a recreated store.
    pub(super) async fn attribute(
        &self,
        mut evidence: WatermarkReport,
        row: Option<&Row>,
        is_open: bool,
        deadline: Instant,
    ) -> Result<WatermarkReport, Error> {
        if !is_open {
            let read = || Box::pin(self.locations.instance_for(&evidence, row, deadline)) as _;
            evidence.instance = self.retry_locations(&mut Retry::until(deadline), read).await?;
        }
        self.locations.attribute(&self.state.watermarks, &mut evidence, row);
        Ok(evidence)
    }

    /// Reads the sequence's durable watermarks (S17).
    pub(crate) async fn read_evidence(
        &self,
        urgency: Urgency,
        retry: &mut Retry,
    ) -> Result<WatermarkReport, Error> {
        let deadline = retry.deadline;
        let read = || Box::pin(self.locations.read(&self.state.watermarks, urgency, deadline)) as _;
        self.retry_locations(retry, read).await
    }

    /// Stops the sequence if `row` contradicts `evidence`. The row must come from a serial read
    /// that was sent after the evidence was read (S17).
    pub(super) fn check_evidence(
        &self,
        evidence: &WatermarkReport,
        row: Option<&Row>,
    ) -> Result<(), Error> {
        let Some(stop) = self.compare(evidence, row) else { return Ok(()) };
        self.state.watermarks.remember(evidence, row);
        Err(Error::Stopped(match row {
            Some(_) => self.state.stop_with(stop.cause.clone(), stop.advice.clone()),
            // This handle has never seen the row, so it has no generator to stop.
            None => stop,
        }))
    }

    /// Raises every durable watermark to a confirmed row (S18).
    pub(crate) async fn raise_watermarks(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
        self.raise_at(Urgency::Immediate, row, deadline).await
    }

    async fn raise_at(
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
        raised.map_err(|error| match error {
            // These errors promise that nothing was changed, but the row has moved.
            Error::Refused { location, source }
            | Error::Unavailable { location, source: Some(source), .. } => {
                Error::Unknown { location, source }
            }
            error => error,
        })
    }

    fn send_raise<'a>(
        &'a self,
        row: &'a Row,
        urgency: Urgency,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let (state, parent_row) = (&self.state.watermarks, self.state.parent_row());
        Box::pin(self.locations.raise(state, row, parent_row, urgency, deadline))
    }

    /// Repeats the last failed watermark write. Reserving before it succeeds would burn one range
    /// after another.
    pub(super) async fn raise_outstanding(&self, deadline: Instant) -> Result<(), Error> {
        let Some(row) = self.state.watermarks.unraised() else { return Ok(()) };
        let raise = || self.send_raise(&row, Urgency::Immediate, deadline);
        self.retry_locations(&mut Retry::until(deadline), raise).await?;
        self.state.watermarks.set_unraised(None);
        Ok(())
    }

    /// Notes a drop or a revival where a rollback cannot undo it (S26).
    pub(crate) async fn note_drop(&self, is_dropped: bool, deadline: Instant) -> Result<(), Error> {
        let (name, now) = (self.name(), OsClock.time_of_day());
        let note = || Box::pin(self.locations.note_drop(name, is_dropped, now, deadline)) as _;
        self.retry_locations(&mut Retry::until(deadline), note).await
    }

    /// Repeats a question until the guard can answer it. Only a failure counts as an outage.
    async fn ask_guard<T>(
        &self,
        retry: &mut Retry,
        ask: impl Fn() -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        loop {
            let error = match ask() {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            retry.note_read(error.clone(), &self.state)?;
            let waited = retry.wait(&self.rng, &self.state).await;
            waited.inspect_err(|_| self.outage.failed(&error, &self.state))?;
        }
    }

    /// Retries a request to the watermark locations. Unlike in [`retry_read`](Self::retry_read),
    /// success does not end an outage, because the store may not have been contacted.
    pub(super) async fn retry_locations<'a, T>(
        &self,
        retry: &mut Retry,
        mut request: impl FnMut() -> StoreFuture<'a, T>,
    ) -> Result<T, Error> {
        loop {
            let error = match request().await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            self.outage.failed(&error, &self.state);
            retry.note_read(error, &self.state)?;
            retry.wait(&self.rng, &self.state).await?;
        }
    }
}
