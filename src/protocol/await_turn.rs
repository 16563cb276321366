//! Delays a transaction while other clients are taking their turns on the row.
//!
//! The UUID in a row's `node` starts with the *tag* of the client that wrote it, and clients write
//! in the order of their tags (see `turns.rs`). A waiting client follows them with *peeks*, which
//! are cheap reads that may be stale.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::turns::max_backoff;
use super::{Protocol, Retry, Start, hinted};
use crate::error::Error;
use crate::runtime::{Tag, boxed};
use crate::store::Row;
use crate::values::LamportTimestamp;

/// The longest pause between polls while a write may still be applied. The client must notice that
/// write before the next one replaces it, and other clients may be waiting for its claim.
const DOUBT_POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Protocol {
    /// Makes even the first write wait for a turn if another client has just written `row`, while
    /// this one was starting. A wrong clock can only add or omit that wait.
    pub(super) fn notice_other_starts(&self, row: &Row) {
        let Some(written_us) = row.written.and_then(|written| written.value_us) else { return };
        let written = Duration::from_micros(written_us.try_into().unwrap_or(0));
        let age = self.handle.clock().time_of_day().abs_diff(written);

        if age < self.handle.age().min(max_backoff()) && !row.timestamp.node.is_nil() {
            self.turns.started_with(row.timestamp.node, &self.rng);
        }
    }

    /// Waits for this client's turn, refreshing `row` with cheap reads. A write that is bound to
    /// conflict would only slow down the other clients.
    pub(super) async fn await_turn(&self, row: Row, retry: &mut Retry) -> Result<Start, Error> {
        self.poll_until_turn(row, None, retry).await.map(Start::known)
    }

    /// Polls the row until it is this client's turn to write, or it has waited for too long.
    /// Returns the latest row, which may be stale and is only a hint for the next write (S4).
    ///
    /// `in_doubt` is a write of this client with an unknown outcome. If the row shows it, the wait
    /// ends early, so that the caller can confirm it before another write replaces it.
    #[boxed]
    pub(super) async fn poll_until_turn(
        &self,
        old: Row,
        in_doubt: Option<LamportTimestamp>,
        retry: &mut Retry,
    ) -> Result<Row, Error> {
        if !self.turns.is_contended() {
            return Ok(old);
        }

        let mut row = old;
        let mut writer_since = Instant::now();
        let give_up_at = writer_since + self.max_wait_for_turn(retry);

        // If a peek fails, proceed: the write will surface any real problem.
        while let Some(found) = self.poll(&row, retry).await? {
            let now = Instant::now();
            let writer = Tag::of(found.timestamp.node);
            if writer != Tag::of(row.timestamp.node) {
                writer_since = now;
            }
            row = found;
            if in_doubt == Some(row.timestamp) {
                break;
            }

            let delay = self.turns.next_poll(writer, now - writer_since, &self.rng);
            let Some(mut delay) = delay else { break };
            if now >= give_up_at {
                break;
            }

            // While the row is unchanged, the write in doubt may still be applied, so look often.
            if in_doubt.is_some() && row.timestamp == old.timestamp {
                delay = delay.min(DOUBT_POLL_INTERVAL);
            }
            sleep_until(give_up_at.min(now + delay)).await;
        }
        Ok(row)
    }

    /// Returns how long to wait for a turn before writing out of turn, which leaves time for the
    /// write (S13).
    fn max_wait_for_turn(&self, retry: &Retry) -> Duration {
        // The share is random, because clients that started together would all write at once again.
        let share = 0.4 + 0.4 * self.rng.fraction();
        let remaining = retry.remaining();
        let wait = remaining.mul_f64(share);

        // A write out of turn often conflicts, so a call that is late needs time for several. But
        // if a whole fleet is late, more writes only cause more timeouts.
        let is_late = retry.waited() > remaining;
        if is_late && !self.turns.is_starting() { wait / 3 } else { wait }
    }

    /// Returns whether the store can be polled without a transaction.
    pub(super) fn can_peek(&self) -> bool {
        self.store.peek(self.name(), Instant::now()).is_some()
    }

    /// Refreshes `row` with the store's cheapest read. Returns `None` if a peek fails.
    async fn poll(&self, row: &Row, retry: &mut Retry) -> Result<Option<Row>, Error> {
        let Some(peek) = self.store.peek(self.name(), retry.deadline) else {
            return self.read_or_repair(retry).await.map(Some);
        };
        let sent = Instant::now();
        let Ok(Some(found)) = peek.await else { return Ok(None) };
        self.turns.polled(sent.elapsed());

        let moved = hinted(row, found).inspect(|_| self.turns.saw(found.node, &self.rng));
        Ok(moved.or(Some(*row)))
    }
}
