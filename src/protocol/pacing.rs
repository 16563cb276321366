//! Lets a large reservation wait for room in the margin before it writes (S33).
//!
//! After the write, the same wait would also hold up every client that reserves next.

use tokio::time::{Instant, sleep};

use super::handle::SequenceState;
use super::{Plan, Protocol, Request, Retry};
use crate::error::Error;
use crate::runtime::boxed;
use crate::skip::checkpoint::NotOnDisk;
use crate::skip::guard::POLL_INTERVAL;
use crate::skip::room::Room;
use crate::store::Row;
use crate::values::Reservation;

impl Protocol {
    /// Like [`reserve`](Self::reserve), but writes nothing and returns the objection of `check` if
    /// it has one. It is asked before each attempt, because the winner of a conflict has taken
    /// room.
    pub(crate) async fn reserve_if<E>(
        &self,
        request: Request,
        check: impl Fn(&Row) -> Result<(), E>,
        deadline: Instant,
    ) -> Result<Result<Reservation, E>, Error> {
        let plan = |row: &Row| {
            let planned = request.plan(&self.state, row)?;
            Ok(match check(row) {
                Ok(()) => planned.map(Ok),
                Err(objection) => Plan::Keep(Err(objection)),
            })
        };
        self.reserve_planned(plan, deadline).await
    }

    /// Waits until there is the `needed` room beyond the row's present value, and calls `on_wait`
    /// unless there is already. Other clients may take that room meanwhile.
    ///
    /// A failure ends the wait early, and is left for the next reservation to report.
    #[boxed]
    pub(crate) async fn await_room(
        &self,
        needed: Room,
        deadline: Instant,
        on_wait: &(dyn Fn() + Sync),
    ) {
        if self.try_await_room(needed, deadline, on_wait).await.is_err() {
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn try_await_room(
        &self,
        needed: Room,
        deadline: Instant,
        on_wait: &(dyn Fn() + Sync),
    ) -> Result<(), NotOnDisk> {
        // Note the era before the read, so that a crash that loses the value ends that era.
        let guard = self.handle.active_guard(self.rng.entropy());
        let mut retry = Retry::until(deadline);
        let era = self.ask_guard(&mut retry, || guard.admit(Some(self.name()))).await;
        let Ok(Some(era)) = era else { return Err(NotOnDisk) };

        let known = self.state.row();
        let row = self.store.read(self.name(), deadline).await;
        let Ok(Some(row)) = row else { return Err(NotOnDisk) };

        // A row that was restored or revived since must get no checkpoint from this client.
        let is_same = known.is_some_and(|known| known.created == row.created);
        if !is_same || SequenceState::shows_loss(known.as_ref(), Some(&row)) {
            return Err(NotOnDisk);
        }

        guard.await_room(needed, era, self.name(), &row, on_wait).await
    }
}
