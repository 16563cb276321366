//! S7, the cross-check: whether the row shows a write that was applied.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Protocol, Retry};
use crate::error::{Error, Stop, StopCause};
use crate::runtime::{Clock as _, OsClock};
use crate::store::{Row, WriteTimes};
use crate::values::LamportTimestamp;

/// How far ahead of this machine's clock a write time may be before it is logged.
const MAX_AHEAD: Duration = Duration::from_secs(60);

impl Protocol {
    /// After `applied = true` the row must show this attempt or a value further on.
    pub(super) async fn cross_check(
        &self,
        target: LamportTimestamp,
        retry: &mut Retry,
    ) -> Result<(), Error> {
        retry.note_doubt("the write was applied, but the confirming read failed");
        let sent = self.watermark.row();
        let found = self.read_unjudged(retry).await?;
        let found = self.watermark.check_confirmation(target, sent.as_ref(), found)?;
        Ok(self.check_write_times(&found)?)
    }

    /// Value and node must have been written at the same time.
    pub(super) fn check_write_times(&self, row: &Row) -> Result<(), Arc<Stop>> {
        let Some(WriteTimes { value_us, node_us }) = row.written else { return Ok(()) };
        if value_us == node_us {
            self.warn_of_clocks(value_us.unwrap_or_default());
            return Ok(());
        }
        let at = |us: Option<i64>| {
            us.map_or_else(|| "never".to_owned(), |us| format!("{us} us after 1970"))
        };
        let evidence = format!("value at {}, node at {}", at(value_us), at(node_us));
        Err(self.watermark.stop(StopCause::PlainWrite(evidence)))
    }

    /// Logs once that a clock is wrong. That is no reason to stop: a node whose clock is ahead writes sound rows. A
    /// plain write with a time in the future shadows the next write, and the cross-check notices that.
    fn warn_of_clocks(&self, written_us: i64) {
        let now = OsClock.time_of_day();
        let limit = i64::try_from((now + MAX_AHEAD).as_micros()).unwrap_or(i64::MAX);
        if written_us > limit && !self.warned_of_clocks.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                sequence = %self.name(), location = %self.watermark.location, written_us,
                "the row was written more than a minute ahead of this machine's clock: check the clocks of the store's nodes, and look for writes with explicit timestamps"
            );
        }
    }
}
