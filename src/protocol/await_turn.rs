//! Delays a write while another client is taking its turn on the row.

use tokio::time::Instant;

use super::{Protocol, Retry, Start, hinted};
use crate::error::Error;
use crate::store::Row;

impl Protocol {
    /// Waits for this client's turn, refreshing `row` with cheap reads. A write that is bound to
    /// conflict would only slow down the other clients.
    ///
    /// The turn starts once two consecutive reads return the same timestamp.
    pub(super) async fn await_turn(&self, mut row: Row, retry: &mut Retry) -> Result<Start, Error> {
        let Some((delay, max_wait)) = self.turns.next_wait(&self.rng) else {
            return Ok(Start::known(row));
        };
        // S13: keep half of the remaining time for the write.
        let now = Instant::now();
        let latest = now + max_wait.min(retry.deadline.saturating_duration_since(now) / 2);
        let (mut wait, mut before, mut is_checking_idle) = (delay, None, false);
        loop {
            tokio::time::sleep_until(latest.min(Instant::now() + wait)).await;
            let Some(peek) = self.store.peek(self.name(), retry.deadline) else {
                return self.read_row(retry).await.map(Start::known);
            };
            // If the peek fails, proceed: the write will surface any real problem.
            let Some(found) = peek.await.ok().flatten() else { return Ok(Start::known(row)) };
            self.turns.saw(found.node, &self.rng);
            row = hinted(&row, found).unwrap_or(row);
            if before.replace(found) == Some(found) {
                return Ok(Start::known(row));
            }
            if Instant::now() >= latest {
                self.turns.force_write();
                return Ok(Start::known(row));
            }
            is_checking_idle = !is_checking_idle;
            wait = if is_checking_idle {
                self.turns.idle_threshold(&self.rng)
            } else {
                self.turns.poll_delay(&self.rng)
            };
        }
    }
}
