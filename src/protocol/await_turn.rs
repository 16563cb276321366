//! Delays a write while other clients are taking their turns on the row.

use tokio::time::{Instant, sleep_until};

use super::{Protocol, Retry, Start, hinted};
use crate::error::Error;
use crate::runtime::{Tag, boxed};
use crate::store::Row;

impl Protocol {
    /// Waits for this client's turn, refreshing `row` with cheap reads. A write that is bound to
    /// conflict would only slow down the other clients.
    #[boxed]
    pub(super) async fn await_turn(&self, mut row: Row, retry: &mut Retry) -> Result<Start, Error> {
        if !self.turns.is_contended() {
            return Ok(Start::known(row));
        }
        // S13: keep half of the remaining time for the write.
        let mut changed = Instant::now();
        let latest = changed + retry.deadline.saturating_duration_since(changed) / 2;
        // If a peek fails, proceed: the write will surface any real problem.
        while let Some(found) = self.poll(&row, retry).await? {
            let (now, writer) = (Instant::now(), Tag::of(found.timestamp.node));
            if writer != Tag::of(row.timestamp.node) {
                changed = now;
            }
            row = found;
            match self.turns.next_poll(writer, now - changed, retry.waited(), &self.rng) {
                Some(delay) if now < latest => sleep_until(latest.min(now + delay)).await,
                _ => break,
            }
        }
        Ok(Start::known(row))
    }

    /// Refreshes `row` with the store's cheapest read. Returns `None` if a peek fails.
    async fn poll(&self, row: &Row, retry: &mut Retry) -> Result<Option<Row>, Error> {
        let Some(peek) = self.store.peek(self.name(), retry.deadline) else {
            return self.read_row(retry).await.map(Some);
        };
        let Ok(Some(found)) = peek.await else { return Ok(None) };
        let moved = hinted(row, found).inspect(|_| self.turns.saw(found.node, &self.rng));
        Ok(moved.or(Some(*row)))
    }
}
