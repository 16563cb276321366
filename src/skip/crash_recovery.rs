//! Tells the protocol whether a skip is due, and which losses a crash can explain (S25, S39).

use tokio::time::Instant;

use super::SkipAhead;
use super::gate::ask;
use crate::evidence::Entry;
use crate::protocol::checks::Loss;
use crate::protocol::protection::{Cause, CrashRecovery, Step};
use crate::protocol::{Protocol, Retry};
use crate::runtime::BoxFuture;
use crate::store::{Level, Nodes, StoreError};
use crate::values::SequenceName;

impl CrashRecovery for SkipAhead {
    fn may_be_due(&self) -> bool {
        self.guard.may_skip_soon()
    }

    fn is_done(&self, name: &SequenceName) -> bool {
        self.guard.is_released(name)
    }

    fn latest_poll(&self) -> Option<Nodes> {
        self.guard.latest_poll()
    }

    fn prioritize(&self, name: &SequenceName) {
        self.guard.want(name);
    }

    fn await_if_due<'a>(&'a self, protocol: &'a Protocol, retry: &'a mut Retry) -> Step<'a, bool> {
        Box::pin(async move {
            let admit = || self.guard.admit(Some(protocol.name()));
            let is_due = admit().is_err_and(|error| error.is_transient());
            if is_due {
                ask(&self.guard, protocol, retry, admit).await?;
            }
            Ok(is_due)
        })
    }

    fn await_replicas<'a>(&'a self, protocol: &'a Protocol) -> Step<'a, ()> {
        Box::pin(async move {
            match self.replica_wait(protocol.name()).filter(|end| *end > Instant::now()) {
                Some(end) => self.guard.hear(protocol, &mut Retry::until(end)).await.map(drop),
                None => Ok(()),
            }
        })
    }

    fn explain<'a>(
        &'a self,
        name: &'a SequenceName,
        loss: &'a Loss,
        was_done: bool,
        stop: Option<Entry>,
        deadline: Instant,
    ) -> BoxFuture<'a, Cause> {
        Box::pin(async move {
            match self.exceeds_any_crash(name, loss, deadline).await {
                Ok(true) => return Cause::Restore,
                Ok(false) => {}
                Err(_) => return Cause::Undecided,
            }

            self.guard.await_view(deadline).await;
            let was_stopped_by_skip = loss.row.is_some() && stop.is_some_and(|it| it.tag.is_nil());
            if !was_done || self.guard.admit(Some(name)).is_err() {
                Cause::Undecided
            } else if was_stopped_by_skip {
                Cause::Crash
            } else {
                Cause::Restore
            }
        })
    }
}

impl SkipAhead {
    /// Returns whether the lost write lies beyond the sequence's ceiling, which was on disk before
    /// that write (S33).
    async fn exceeds_any_crash(
        &self,
        name: &SequenceName,
        loss: &Loss,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        let written = loss.watermark.row;
        let Some(row) = loss.row.filter(|row| row.created == written.created) else {
            return Ok(false);
        };
        let (bound, _) = self.guard.read_bound(Level::All, name, &row, deadline).await?;
        Ok(row.definition().is_beyond(written.timestamp.value, bound.limit(&row)))
    }
}
