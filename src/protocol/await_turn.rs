//! Waiting for this client's turn, while other clients move the row.

use tokio::time::Instant;

use super::{Protocol, Retry, hinted};
use crate::error::Error;
use crate::store::Row;

impl Protocol {
    /// Waits for this client's turn, and updates `row` by cheap reads: a write that can only lose would hold up the
    /// others.
    ///
    /// A turn begins when the row stands still between two reads.
    pub(super) async fn await_turn(&self, row: &mut Row, retry: &mut Retry) -> Result<(), Error> {
        let Some((away, patience)) = self.turns.stays_away(&self.rng) else {
            return Ok(());
        };
        // S13: half of the time is for writing.
        let now = Instant::now();
        let latest = now + patience.min(retry.deadline.saturating_duration_since(now) / 2);
        let (mut wait, mut before, mut is_listening) = (away, None, false);
        loop {
            tokio::time::sleep_until(latest.min(Instant::now() + wait)).await;
            let Some(peek) = self.store.peek(self.name(), retry.deadline) else {
                *row = self.read_row(retry).await?;
                return Ok(());
            };
            // Without an answer, the write that follows finds out.
            let Some(found) = peek.await.ok().flatten() else { return Ok(()) };
            self.turns.saw(found.node, &self.rng);
            *row = hinted(row, found).unwrap_or(*row);
            if before.replace(found) == Some(found) {
                return Ok(());
            }
            if Instant::now() >= latest {
                self.turns.insist();
                return Ok(());
            }
            is_listening = !is_listening;
            wait = if is_listening {
                self.turns.silence(&self.rng)
            } else {
                self.turns.patience(&self.rng)
            };
        }
    }
}
