//! Protection against lost writes: what happens before a row is used, and after it has moved.
//!
//! This file checks (S17) and raises (S18) the watermarks around a reservation. `position.rs`
//! applies the verdict, `decisions.rs` uses the journal (S27), `publish.rs` tells other clients
//! of a loss (S19), and `follow/` listens to them (S20). If the store has declared a watermark
//! store, `claim.rs` claims each range there (S29), and `repair.rs` repairs lost writes (S30).

mod claim;
mod decisions;
mod flush;
mod follow;
mod lost_keys;
mod position;
mod publish;
mod repair;
mod room;

use futures_util::future::try_join;
use tokio::time::Instant;

pub use self::follow::Follower;
pub(crate) use self::follow::resume_recovered;
pub(crate) use self::lost_keys::escalated;
pub(crate) use self::position::Position;
use super::{Protocol, Retry, Start, hinted};
use crate::error::Error;
use crate::evidence::{Access, Declaration, Era, Urgency, Verdict, WatermarkReport};
use crate::handle::SequenceState;
use crate::runtime::boxed;
use crate::store::{Row, StoreError, StoreErrorKind, StoreFuture};
use crate::values::LamportTimestamp;

/// Why a row is moved, which decides how it is protected against a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The IDs will be issued, so the row must not be behind a durable watermark (S17).
    Reserve,
    /// No ID is issued, so a rolled-back row may be moved. That is how it is recovered.
    Operator,
}

/// The protection of one move of a row: what happens before each write, and after the last.
pub(super) struct Protection<'a> {
    protocol: &'a Protocol,
    purpose: Purpose,
    evidence: WatermarkReport,
    /// The state of the cluster before the latest attempt, if the client watches it (S24).
    era: Option<Era>,
    /// The protection that the latest attempt has obeyed (S32).
    declared: Declaration,
    /// When the latest attempt began.
    began: Instant,
    wait: Option<claim::Wait>,
    /// The state of the row before the first attempt.
    known: Option<LamportTimestamp>,
}

impl<'a> Protection<'a> {
    pub(super) fn new(protocol: &'a Protocol, purpose: Purpose) -> Self {
        Self {
            protocol,
            purpose,
            evidence: WatermarkReport::default(),
            era: None,
            declared: Declaration::None,
            began: Instant::now(),
            wait: None,
            known: protocol.state.row().map(|row| row.timestamp),
        }
    }

    /// Returns the row to write from, which is behind neither the last known position (S4) nor,
    /// for a reservation, a watermark (S17) or a crash (S24).
    #[boxed]
    pub(super) async fn before_write(
        &mut self,
        mut start: Start,
        retry: &mut Retry,
    ) -> Result<Start, Error> {
        let protocol = self.protocol;
        if self.purpose == Purpose::Operator {
            protocol.check_new_key(&start.row, retry.deadline).await?;
            return self.compare(start, retry).await;
        }
        let admit = || {
            let guard = protocol.handle.active_guard(protocol.rng.entropy());
            if protocol.parent.is_some() {
                guard.admit_key()
            } else {
                guard.admit(Some(protocol.name()))
            }
        };
        loop {
            self.declared = protocol.locations.declaration();
            self.era = protocol.ask_guard(retry, admit).await?;
            let is_claimed = protocol.state.watermarks.take_claimed(&start.row)
                && self.declared == Declaration::Independent
                // A write that cannot be claimed would leave a gap.
                && protocol.current_outage().is_none();
            if is_claimed {
                // S29: the next claim fails if the watermark store has moved on.
                self.refresh_evidence(&start.row, Urgency::Claimed, retry).await?;
            } else {
                // S17: read before every attempt, because the retries can span a crash.
                let new_key = protocol.check_new_key(&start.row, retry.deadline);
                let evidence = self.refresh_evidence(&start.row, Urgency::Reservation, retry);
                try_join(evidence, new_key).await?;
            }
            let read_for = start.row.timestamp;
            // S32: that has also read the declaration, on which the era depends.
            if protocol.locations.declaration() != self.declared {
                continue;
            }
            start = self.compare(start, retry).await?;
            let is_claimed = is_claimed && start.row.timestamp == read_for;
            if !is_claimed && self.yields_to_claim(&start.row, retry.deadline).await {
                start.is_fresh = false;
                continue;
            }
            self.began = Instant::now();
            // S24: a write on top of a skip would make other clients skip again.
            if self.is_undisturbed(retry).await? {
                return Ok(start);
            }
        }
    }

    /// Returns whether no possible loss has occurred since the attempt began (S24).
    async fn is_undisturbed(&self, retry: &mut Retry) -> Result<bool, Error> {
        let Some(era) = self.era else { return Ok(true) };
        self.protocol.ask_guard(retry, || self.protocol.handle.guard().is_current(era)).await
    }

    /// Compares the row to write from with the watermarks, and reads it again if it is behind.
    async fn compare(&mut self, start: Start, retry: &mut Retry) -> Result<Start, Error> {
        let protocol = self.protocol;
        protocol.check_stop()?;
        let latest = protocol.state.latest(start.row);
        let row = if start.is_fresh { latest } else { self.catch_up(latest) };
        if self.evidence.verdict(Some(&row)) == Verdict::Continue {
            return Ok(Start { row, ..start });
        }
        let row = protocol.read_or_repair(retry).await?;
        // S27: a revival or a recovery may have closed the entry since it was read.
        if matches!(self.evidence.verdict(Some(&row)), Verdict::DropLost | Verdict::InDoubt) {
            self.evidence.decisions = protocol.refresh_decisions(retry.deadline).await?;
        }
        Ok(Start::fresh(protocol.repair_or_stop(&self.evidence, row, retry.deadline).await?))
    }

    /// Records a confirmed write from `old` to `row`, and returns whether the client owns its IDs.
    #[boxed]
    pub(super) async fn before_issue(
        &self,
        old: &Row,
        row: &Row,
        deadline: Instant,
    ) -> Result<bool, Error> {
        if self.declared == Declaration::Independent {
            return self.claim(old, row, deadline).await.map_err(Error::after_change);
        }
        if self.purpose == Purpose::Reserve && self.has_new_declaration(deadline).await? {
            return Ok(false);
        }
        // S33: wait first, because the watermark of a lost range this large would prevent the skip.
        let (guard, began) = (self.protocol.handle.guard(), Instant::now());
        if let Some(era) = self.era
            && guard.cover(era, self.protocol.name(), row).await.is_err()
        {
            return Err(self.burned());
        }
        self.raise(row, deadline + began.elapsed()).await.map(|()| true)
    }

    /// S32: returns whether an operator has chosen another protection during a slow attempt.
    async fn has_new_declaration(&self, deadline: Instant) -> Result<bool, Error> {
        let locations = &self.protocol.locations;
        let journal = locations.journal(deadline);
        let check = || journal.confirm_settings();
        let checked = self.protocol.retry_locations::<()>(&mut Retry::until(deadline), check).await;
        checked.map(|()| locations.declaration() != self.declared).map_err(Error::after_change)
    }

    /// Raises the durable watermarks to a confirmed row. S18: if that fails, the range is burned.
    async fn raise(&self, row: &Row, deadline: Instant) -> Result<(), Error> {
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
        Err(self.burned())
    }

    fn burned(&self) -> Error {
        let reason = "the cluster may have crashed during the reservation, so its IDs were burned";
        let source = StoreError::new(StoreErrorKind::Unknown, reason);
        Error::Unknown { location: self.protocol.state.location.clone(), source }
    }

    /// Reads the evidence again. An earlier watermark that contradicts `row` is kept, because its
    /// location may have lost writes too.
    async fn refresh_evidence(
        &mut self,
        row: &Row,
        urgency: Urgency,
        retry: &mut Retry,
    ) -> Result<(), Error> {
        let unresolved = self.evidence.contradiction(Some(row)).cloned();
        let decisions = self.protocol.decisions_for_attempt(retry.deadline);
        let watermarks = self.protocol.read_evidence(urgency, retry);
        let (watermarks, decisions) = try_join(watermarks, decisions).await?;
        self.evidence = watermarks;
        self.evidence.decisions = decisions;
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
    #[boxed]
    pub(crate) async fn find_checked(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let checked = self.find_unpublished(deadline).await;
        self.publish_if_lost(checked, deadline).await
    }

    /// Like [`find_checked`](Self::find_checked), but the caller must publish a loss (S19).
    #[boxed]
    pub(super) async fn find_unpublished(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let is_open = self.state.row().is_some();
        let (journal, retry) = (self.locations.journal(deadline), &mut Retry::until(deadline));
        self.retry_locations(retry, || journal.check_settings(Access::Read)).await?;
        if let Some(row) = self.repair(deadline).await? {
            return Ok(Some(row));
        }
        // S17: read the watermarks first, or a concurrent reservation would look like a loss.
        let evidence = self.read_evidence(Urgency::Immediate, retry).await?;
        let found = self.find(deadline).await;
        let known = self.state.row();
        let evidence = self.attribute(evidence, known.as_ref(), is_open, deadline).await;
        if let Ok(evidence) = &evidence {
            self.state.watermarks.remember(evidence, known.as_ref());
        }
        // S27: a host keeps the drops that it sees, since the store may lose them later.
        let decisions = match &found {
            Ok(_) | Err(Error::Stopped(_)) => self.refresh_decisions(deadline).await,
            Err(error) => Err(error.clone()),
        };
        let (row, mut evidence) = (found?, evidence?);
        evidence.decisions = decisions?;
        self.check_evidence(&evidence, row.as_ref())?;
        if row.is_some_and(|row| row.is_per_key()) {
            self.check_recent_keys(deadline).await?;
        }
        Ok(row)
    }

    /// Determines the store instances that a sequence with this row belongs to. One that `is_open`
    /// stays with its instance, so that its evidence never reaches a recreated store.
    #[boxed]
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
    #[boxed]
    pub(crate) async fn read_evidence(
        &self,
        urgency: Urgency,
        retry: &mut Retry,
    ) -> Result<WatermarkReport, Error> {
        let deadline = retry.deadline;
        let read = || self.locations.read(&self.state.watermarks, urgency, deadline);
        let evidence = self.retry_locations(retry, read).await?;
        if urgency != Urgency::Claimed {
            self.outage.locations_responded(&self.state);
        }
        Ok(evidence)
    }

    /// Raises every durable watermark to a confirmed row (S18).
    #[boxed]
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
        raised.map_err(Error::after_change)
    }

    fn send_raise<'a>(
        &'a self,
        row: &'a Row,
        urgency: Urgency,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let (state, parent_row) = (&self.state.watermarks, self.state.parent_row());
        self.locations.raise(state, row, parent_row, urgency, deadline)
    }

    /// Repeats the last failed watermark write. Reserving before it succeeds would burn one range
    /// after another.
    #[boxed]
    pub(super) async fn raise_outstanding(&self, deadline: Instant) -> Result<(), Error> {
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

    /// Waits and returns `true` if `found` is behind the last known position while a skip may be
    /// due. S25: that position may end in a block that was never issued, and that the skip passes.
    pub(super) async fn awaited_skip(
        &self,
        found: Option<&Row>,
        retry: &mut Retry,
    ) -> Result<bool, Error> {
        let guard = self.handle.guard();
        let admit = || guard.admit(Some(self.name()));
        let is_due = self.parent.is_none()
            && guard.is_declared()
            && SequenceState::shows_loss(self.state.row().as_ref(), found)
            && admit().is_err_and(|error| error.is_transient());
        if is_due {
            self.ask_guard(retry, admit).await?;
        }
        Ok(is_due)
    }

    /// Repeats a question until the guard can answer it. Only a failure counts as an outage.
    async fn ask_guard<T>(
        &self,
        retry: &mut Retry,
        ask: impl Fn() -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        if let Ok(answer) = ask() {
            return Ok(answer);
        }
        // After an idle time, the guard only needs to poll the nodes, which is no reason to back off.
        self.handle.guard().await_view(retry.deadline).await;

        loop {
            let error = match ask() {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            retry.read_failed(error.clone(), &self.state)?;
            let waited = retry.wait(&self.rng, &self.state).await;
            waited.inspect_err(|_| self.outage.failed(&error, &self.state))?;
        }
    }

    /// Retries a request to the watermark locations. Unlike in [`retry_read`](Self::retry_read),
    /// success does not end an outage, because what has failed may not have been contacted.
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
            retry.read_failed(error, &self.state)?;
            retry.wait(&self.rng, &self.state).await?;
        }
    }
}
