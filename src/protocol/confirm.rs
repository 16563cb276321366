//! Confirms that the row reflects an applied write (S7).

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::protection::Ownership;
use super::{Protocol, Retry};
use crate::error::{Error, Stop, StopCause};
use crate::runtime::{Clock as _, OsClock};
use crate::store::{Row, WriteTimes};
use crate::values::LamportTimestamp;

/// The clock skew beyond which a write time in the future is logged.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(60);
/// How long to wait for a quorum read, which one stalled replica can delay, before reading
/// serially instead.
const QUORUM_READ_TIMEOUT: Duration = Duration::from_millis(500);

impl Protocol {
    /// Checks that after an applied write, the row shows this attempt or a later value. If it does
    /// not, this repairs the row where ranges are claimed, and otherwise stops the sequence.
    pub(super) async fn confirm_or_repair(
        &self,
        target: LamportTimestamp,
        retry: &mut Retry,
    ) -> Result<Ownership, Error> {
        retry.add_doubt("the write was applied, but the confirming read failed");
        let known = self.state.row();
        let mut found = match self.read_written(target, retry.deadline).await {
            Some(row) => Some(row),
            None => self.read_and_complete(retry).await?,
        };

        // A quorum that lacks this write may have granted its range to another client too (S37).
        let mut ownership = Ownership::Owned;
        if self.may_lag(known.as_ref(), found.as_ref()) {
            ownership = Ownership::Burned;
            found = self.read_after_lag(retry).await?;
        }

        let repaired = self.repair_if_lost(known.as_ref(), found.as_ref(), retry.deadline).await;
        if repaired.map_err(Error::after_change)?.is_some() {
            // The write stays unconfirmed, and the claim alone decides who owns the range (S29).
            return Ok(ownership);
        }

        let found = self.state.check_confirmation(target, known.as_ref(), found)?;
        self.check_write_times(&found)?;
        Ok(ownership)
    }

    /// Returns the row if a quorum shows exactly the applied write of `target`. That read takes no
    /// part in Paxos, so it is faster than a serial one and preempts no other client.
    async fn read_written(&self, target: LamportTimestamp, deadline: Instant) -> Option<Row> {
        // A store without replicas has no cheaper read.
        self.store.replicas()?;
        let row = self.read_unchanged(deadline).await?;
        let is_one_write = row.written.is_none_or(|times| times.value_us == times.node_us);
        (row.timestamp == target && is_one_write).then_some(row)
    }

    /// Returns the row if a quorum shows the last known one. Anything else needs a serial read.
    pub(super) async fn read_unchanged(&self, deadline: Instant) -> Option<Row> {
        let found = self.read_quorum(deadline).await?;
        (Row { written: found.written, ..self.state.row()? } == found).then_some(found)
    }

    /// Reads the row without consensus, and stops nothing. Returns `None` if the read fails, or
    /// finds no valid row. A key without a row reads as unused (S21).
    pub(super) async fn read_quorum(&self, deadline: Instant) -> Option<Row> {
        let read = timeout(QUORUM_READ_TIMEOUT, self.store.read_quorum(self.name(), deadline));
        match (read.await.ok()?.ok()?, &self.parent) {
            (found, None) => found,
            (None, Some(parent)) => Some(Row::absent_key(parent.definition())),
            (Some(row), Some(parent)) => parent.validate_key(row).ok().filter(Row::is_key),
        }
    }

    /// Stops the sequence unless `value` and `node` have the same write time. Every transaction
    /// writes both, so different times show a write without a condition.
    pub(super) fn check_write_times(&self, row: &Row) -> Result<(), Arc<Stop>> {
        let Some(WriteTimes { value_us, node_us }) = row.written else { return Ok(()) };
        if value_us == node_us {
            self.warn_of_clock_skew(value_us.unwrap_or_default());
            return Ok(());
        }

        let at = |us: Option<i64>| {
            us.map_or_else(|| "never".to_owned(), |us| format!("{us} us after 1970"))
        };
        let evidence = format!("value at {}, node at {}", at(value_us), at(node_us));
        Err(self.state.stop(StopCause::PlainWrite(evidence)))
    }

    /// Warns once about a write time in the future. This is not a stop, because a node with a fast
    /// clock still writes valid rows. An unconditional write with a future timestamp shadows the
    /// next write, which the confirming read detects.
    fn warn_of_clock_skew(&self, written_us: i64) {
        let now = OsClock.time_of_day();
        let limit = i64::try_from((now + MAX_CLOCK_SKEW).as_micros()).unwrap_or(i64::MAX);
        if written_us > limit && !self.root().warned_of_clock_skew.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                sequence = %self.name(), location = %self.state.location, written_us,
                "the row was written more than a minute ahead of this machine's clock: check \
                 the clocks of the store's nodes, and look for writes with explicit timestamps"
            );
        }
    }
}
