//! The heartbeat, which shows whether a reservation would succeed. It also notices that the store
//! or its declared watermark store has lost writes, even if no client uses what was lost (S31).
//!
//! A client regularly writes it to the journals of both databases. If it disappears from one, that
//! database may have lost writes, and the two must be reconciled. Clients agree on who does that
//! through one further entry (see `comparisons/standing.rs`).

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::comparisons::Comparisons;
use crate::evidence::{Access, Entry, Heartbeat, Journal};
use crate::protocol::handle::{StoreHandle, StoreHandleExt as _};
use crate::runtime::{ClientRng, Entropy};
use crate::store::StoreError;
use crate::values::SequenceName;

pub(crate) const INTERVAL: Duration = Duration::from_secs(1);

/// A heartbeat that takes longer may have waited for a failover.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(2);

/// Each server picks two of this many entries, so that it rarely hides a loss from another.
const ENTRIES: usize = 1000;

/// Sends the heartbeats of one store handle.
pub(crate) struct Monitor<'a> {
    store: &'a StoreHandle,
    comparisons: &'a Comparisons,
    /// Identifies this client's requests for a reconciliation.
    client: Uuid,
    /// The number of the latest heartbeat's entry.
    number: usize,
    previous: Option<Heartbeat>,
    repairs: u64,
}

impl<'a> Monitor<'a> {
    pub(crate) fn new(
        store: &'a StoreHandle,
        entropy: Arc<dyn Entropy>,
        comparisons: &'a Comparisons,
    ) -> Self {
        let rng = ClientRng::draw(entropy).ok();
        let number = rng.as_ref().map_or(0, |rng| rng.below(ENTRIES));
        let client = rng.and_then(|rng| rng.attempt().ok()).unwrap_or(Uuid::max());
        Self { store, comparisons, client, number, previous: None, repairs: 0 }
    }

    /// Notes that a heartbeat was left out, so that the next one counts as a possible loss.
    pub(crate) fn interrupt(&mut self) {
        self.previous = None;
    }

    /// Writes a heartbeat to both databases, and requests a reconciliation of the two if either may
    /// have lost writes. Does nothing further if the store turns out to have another protection.
    pub(crate) async fn send(&mut self, deadline: Instant) -> Result<(), StoreError> {
        // A failure or a panic leaves no previous heartbeat, so the next one counts as a loss.
        let previous = self.previous.take();
        let store = self.store;
        let journal = store.locations().journal(deadline);

        // This also writes the declaration back to a store that has lost it.
        journal.check_settings(Access::Reserve).await?;
        if !store.locations().claims() {
            return Ok(());
        }

        // Alternate between two entries, so that this heartbeat does not overwrite the previous
        // one, which has yet to be checked.
        self.number ^= 1;
        let name = &SequenceName::new(self.number.to_string()).expect("a number is a valid name");
        let is_first = self.comparisons.is_starting();
        let exchanged = exchange(journal, name, previous, is_first).await;
        let Exchange { heartbeat, is_intact, entry: comparison_entry } = match exchanged {
            // The store permanently refuses the heartbeat, which goes to its table of watermarks.
            // Reservations work without that table, so test what they do need: the rows and the
            // watermark store. This client then cannot share reconciliations with others.
            Err(error) if !error.is_transient() && error.watermark_place().is_none() => {
                store.store().read_quorum(name, deadline).await?;
                self.comparisons.set_alone();
                return journal.send_test_heartbeat().await;
            }
            sent => sent?,
        };

        // A loss is possible if the previous heartbeat is gone, or if a row has needed a repair
        // since. The first heartbeat has no predecessor, but may follow a change of the SQL server.
        let repairs = store.auto_recoveries().iter().map(|recovered| recovered.count).sum();
        let may_have_lost = if is_first { journal.has_taken_over() } else { !is_intact };
        if may_have_lost || repairs != self.repairs {
            self.comparisons.require();
        }
        if let Some(entry) = self.comparisons.after_heartbeat(self.client, comparison_entry) {
            journal.write_comparison(entry).await?;
        }

        self.previous = Some(heartbeat);
        self.repairs = repairs;
        Ok(())
    }
}

/// What one heartbeat has written and read.
struct Exchange {
    heartbeat: Heartbeat,
    /// Whether both databases still had the previous heartbeat.
    is_intact: bool,
    /// The entry through which clients share a reconciliation.
    entry: Entry,
}

/// Sends a heartbeat, and reads the entry through which clients share a reconciliation.
async fn exchange(
    journal: Journal<'_>,
    name: &SequenceName,
    previous: Option<Heartbeat>,
    is_first: bool,
) -> Result<Exchange, StoreError> {
    // The heartbeats of a client that asks and one that answers must leave no time uncovered. So a
    // client asks after its first heartbeat, and reads a request before any later one (S31).
    let before = if is_first { None } else { Some(journal.read_comparison().await?) };
    let sent = journal.send_heartbeat(name, previous).await?;
    let entry = match before {
        Some(entry) => entry,
        None => journal.read_comparison().await?,
    };
    Ok(Exchange { heartbeat: sent.heartbeat, is_intact: sent.is_intact, entry })
}
