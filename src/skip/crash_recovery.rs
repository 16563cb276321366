//! Tells the protocol whether a skip is due, and which losses a crash can explain (S25, S39).

use tokio::time::Instant;

use super::SkipAhead;
use super::gate::ask;
use crate::evidence::Entry;
use crate::protocol::checks::Loss;
use crate::protocol::pacing::{MARGIN_IDS, MIN_IDS_TO_SKIP, Pacing as _};
use crate::protocol::protection::{Cause, CrashRecovery, Step};
use crate::protocol::{Protocol, Retry};
use crate::runtime::{BoxFuture, Tag};
use crate::store::Nodes;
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
            if exceeds_any_crash(loss) {
                return Cause::Restore;
            }

            self.guard.await_view(deadline).await;
            if !was_done || self.guard.admit(Some(name)).is_err() {
                Cause::Undecided
            } else if is_left_by_skip(loss, stop) {
                Cause::Crash
            } else {
                Cause::Restore
            }
        })
    }
}

/// Returns how far the row is behind, or `None` if it is missing.
fn lost_ids(loss: &Loss) -> Option<u64> {
    let row = loss.row?;
    Some(row.definition().ids_between(row.timestamp.value, loss.watermark.row.timestamp.value))
}

fn is_skip(loss: &Loss) -> bool {
    Tag::of(loss.watermark.row.timestamp.node).recovery_time().is_some()
}

/// Returns whether the row has lost IDs that were issued only once they were on disk (S33).
fn exceeds_any_crash(loss: &Loss) -> bool {
    !is_skip(loss) && lost_ids(loss).is_some_and(|ids| ids > MARGIN_IDS)
}

/// Returns whether a crash can leave this loss behind, although the other sequences have skipped
/// (S25). `stop` is the sequence's open margin entry.
fn is_left_by_skip(loss: &Loss, stop: Option<Entry>) -> bool {
    let Some((row, ids)) = loss.row.zip(lost_ids(loss)) else { return false };

    let is_too_small = row.definition().remaining(row.timestamp.value) < MIN_IDS_TO_SKIP;
    let was_refused = is_too_small && stop.is_some_and(|entry| entry.tag.is_nil());
    (was_refused && ids <= MARGIN_IDS) || (is_skip(loss) && ids < MARGIN_IDS)
}
