//! The points at which a store's protection takes part in the protocol (S32).
//!
//! `skip/` and `claim/` each implement [`Protection`], and `client/` chooses between them. A store
//! that has neither is [`Unprotected`]. No method has a default, so that a protection cannot omit a
//! step by accident.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::checks::{Checks, EarlyRaise, Loss};
use super::handle::StoreHandle;
use super::headroom::{Need, Room};
use super::pacing::Pacing;
use super::{Protocol, Retry, Start};
use crate::error::Error;
use crate::evidence::{Declaration, Entry, Locations, Urgency};
use crate::runtime::{BoxFuture, Clock, Entropy};
use crate::store::{Nodes, Row};
use crate::values::SequenceName;

/// The result of a step that may send requests.
pub(crate) type Step<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// What keeps a store's IDs unique although the store can lose writes.
pub(crate) trait Protection: Send + Sync {
    /// Returns the steps before and after each write of one reservation.
    fn gate(&self) -> Box<dyn Gate + '_>;

    /// Waits until an operation on the sequence `name`, or on all sequences, may begin. Returns a
    /// watch if the operation must also see its writes reach the disks.
    fn enter<'a>(
        &'a self,
        caller: Caller<'a>,
        name: Option<&'a SequenceName>,
    ) -> Step<'a, Option<Box<dyn DiskWatch>>>;

    /// Returns whether a second database knows every issued ID and every decision. Neither the
    /// store's replicas nor its disks then matter for uniqueness, and a loss can be repaired.
    fn has_complete_evidence(&self) -> bool;

    /// Moves a row that has lost writes past every issued ID, and returns it. After `None`, the
    /// caller goes on to the checks that stop the sequence.
    fn repair<'a>(&'a self, protocol: &'a Protocol, deadline: Instant) -> Step<'a, Option<Row>>;

    /// Returns the recovery that runs in the background after a crash, if there is one. A row that
    /// is behind is no reason to stop while that is due.
    fn crash_recovery(&self) -> Option<&dyn CrashRecovery>;

    /// Returns the waits for the cluster's disks, if reservations can have any.
    fn pacing(&self) -> Option<&dyn Pacing>;
}

/// The steps around the writes of one reservation.
pub(crate) trait Gate: Send + Sync {
    /// Returns the row that the write must be conditional on.
    fn before_write<'a>(
        &'a mut self,
        checks: &'a mut Checks<'_>,
        start: Start,
        retry: &'a mut Retry,
    ) -> Step<'a, Preparation>;

    /// Returns how far that write may move `row` (S33).
    fn room(&self, row: &Row) -> Room;

    /// Returns how to raise the watermarks beside the read that confirms an applied write, or
    /// `None` if they must wait for [`after_write`](Self::after_write).
    fn early_urgency(&self) -> Option<Urgency>;

    /// Decides whether the IDs of a confirmed write from `old` to `new` may be issued. After an
    /// error, they may not.
    fn after_write<'a>(
        &'a self,
        checks: &'a Checks<'_>,
        old: &'a Row,
        new: &'a Row,
        early: EarlyRaise,
        deadline: Instant,
    ) -> Step<'a, Ownership>;
}

/// The outcome of the steps before a write.
pub(crate) enum Preparation {
    /// The write may be sent, on condition of this row.
    Ready(Start),
    /// Something has changed meanwhile, so the steps must be repeated from this row.
    Repeat(Start),
}

/// Whether a client may issue a range that it has won in the row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub(crate) enum Ownership {
    /// No other client can issue these IDs.
    Owned,
    /// That is not certain, so this client never issues them.
    Burned,
}

/// The settings of an operation that [enters](Protection::enter).
#[derive(Clone, Copy)]
pub(crate) struct Caller<'a> {
    pub(crate) store: &'a StoreHandle,
    pub(crate) entropy: &'a Arc<dyn Entropy>,
    pub(crate) timeout: Duration,
}

/// Follows the writes of one operation to the disks. Each wait fails if a crash since the
/// operation began may have lost them (S33).
pub(crate) trait DiskWatch: Send + Sync {
    /// Returns how long a recovery has delayed the operation's start.
    fn delay(&self) -> Duration;

    /// Waits until all writes so far are on disk, and a ceiling ahead of each of `names` with them.
    fn await_all(&self, names: Vec<SequenceName>) -> Step<'_, ()>;

    /// Waits until the part of the ceiling of `row` that is on disk has room for `need`. A crash
    /// then leaves the row, and the skip passes `need`.
    fn await_room<'a>(&'a self, name: &'a SequenceName, row: Row, need: Need) -> Step<'a, ()>;

    /// Lets the recovery of the other sequences finish, before a command exits.
    fn await_other_sequences(&self) -> BoxFuture<'_, ()>;
}

/// A recovery that moves the rows forward after a crash, without an operator.
pub(crate) trait CrashRecovery: Send + Sync {
    /// Returns whether any row may be behind because its recovery is still due. Sends no request.
    fn may_be_due(&self) -> bool;

    /// Returns whether this sequence has been dealt with since the latest known crash.
    fn is_done(&self, name: &SequenceName) -> bool;

    /// Returns the latest poll of the nodes, if there has been one. Sends no request.
    fn latest_poll(&self) -> Option<Nodes>;

    /// Has a sequence dealt with before the others, because a caller waits for it.
    fn prioritize(&self, name: &SequenceName);

    /// Waits for the recovery of a sequence, and returns `false` at once if none can be due.
    fn await_if_due<'a>(&'a self, protocol: &'a Protocol, retry: &'a mut Retry) -> Step<'a, bool>;

    /// Waits until the cluster regards a replica of a sequence as down, if that has just fallen
    /// silent. Until then, reads from all replicas time out (S42).
    fn await_replicas<'a>(&'a self, protocol: &'a Protocol) -> Step<'a, ()>;

    /// Decides whether a crash explains a `loss` of the sequence `name` (S39). `was_done` is the
    /// result of [`is_done`](Self::is_done) before the row was read, and `stop` the sequence's open
    /// margin entry.
    fn explain<'a>(
        &'a self,
        name: &'a SequenceName,
        loss: &'a Loss,
        was_done: bool,
        stop: Option<Entry>,
        deadline: Instant,
    ) -> BoxFuture<'a, Cause>;
}

/// What has caused a loss of writes.
pub(crate) enum Cause {
    Crash,
    /// No crash can leave this loss behind.
    Restore,
    /// A recovery that is due may yet cover the loss.
    Undecided,
}

/// The protections that one store handle can follow.
pub(crate) trait Protections: Send + Sync {
    /// Returns the one that implements `declaration`.
    fn get(&self, declaration: Declaration) -> &dyn Protection;

    /// Returns the same protections for a new handle, without what these have learned.
    fn renew(&self, locations: &Arc<Locations>, clock: &Arc<dyn Clock>) -> Box<dyn Protections>;

    /// Does the background work of the handle `store`, until the future is dropped.
    fn run(&self, store: StoreHandle, entropy: Arc<dyn Entropy>) -> BoxFuture<'_, ()>;
}

/// The protection `off`, and that of a store without nodes. It only compares the rows with the
/// evidence, and stops a sequence that has lost writes.
pub(crate) struct Unprotected;

impl Protection for Unprotected {
    fn gate(&self) -> Box<dyn Gate + '_> {
        Box::new(Self)
    }

    fn enter<'a>(
        &'a self,
        _: Caller<'a>,
        _: Option<&'a SequenceName>,
    ) -> Step<'a, Option<Box<dyn DiskWatch>>> {
        Box::pin(ready(Ok(None)))
    }

    fn has_complete_evidence(&self) -> bool {
        false
    }

    fn repair<'a>(&'a self, _: &'a Protocol, _: Instant) -> Step<'a, Option<Row>> {
        Box::pin(ready(Ok(None)))
    }

    fn crash_recovery(&self) -> Option<&dyn CrashRecovery> {
        None
    }

    fn pacing(&self) -> Option<&dyn Pacing> {
        None
    }
}

impl Gate for Unprotected {
    fn before_write<'a>(
        &'a mut self,
        checks: &'a mut Checks<'_>,
        start: Start,
        retry: &'a mut Retry,
    ) -> Step<'a, Preparation> {
        Box::pin(checks.compare_with_evidence(start, retry))
    }

    fn room(&self, _: &Row) -> Room {
        Room::UNLIMITED
    }

    fn early_urgency(&self) -> Option<Urgency> {
        Some(Urgency::Reservation)
    }

    fn after_write<'a>(
        &'a self,
        checks: &'a Checks<'_>,
        _: &'a Row,
        new: &'a Row,
        early: EarlyRaise,
        deadline: Instant,
    ) -> Step<'a, Ownership> {
        Box::pin(checks.finish_raise(new, Urgency::Reservation, early, deadline))
    }
}

impl Protections for Unprotected {
    fn get(&self, _: Declaration) -> &dyn Protection {
        self
    }

    fn renew(&self, _: &Arc<Locations>, _: &Arc<dyn Clock>) -> Box<dyn Protections> {
        Box::new(Self)
    }

    fn run(&self, _: StoreHandle, _: Arc<dyn Entropy>) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}

impl Protocol {
    pub(crate) fn protection(&self) -> &dyn Protection {
        self.handle.protection()
    }
}
