//! Completes the background writes of a store handle before its process exits.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::{Instant, timeout};

use super::publish::{Followers, publish};
use crate::protocol::handle::{SequenceState, StoreHandle};
use crate::runtime::TIMEOUT;
use crate::runtime::concurrent::join_all;
use crate::store::StoreError;

impl StoreHandle {
    /// Writes the queued reservation records and [watermarks](Self::flush_watermarks), waiting at
    /// most `timeout`. Returns whether all of them have been written.
    ///
    /// Records are written in the background, so the last ones are lost when the process exits.
    /// Call this at shutdown, after [`Sequence::close`](crate::Sequence::close), so that
    /// `lseq explain` can report the unused IDs.
    pub async fn flush_records(&self, timeout: Duration) -> bool {
        let (records, watermarks) =
            join(self.flush_record_queue(timeout), self.flush_watermarks(timeout)).await;
        records && watermarks
    }

    /// Completes the background writes of durable watermarks, waiting at most `max_wait`. Returns
    /// whether they succeeded. Call this before the process exits, even after an error.
    pub async fn flush_watermarks(&self, max_wait: Duration) -> bool {
        let deadline = Instant::now() + max_wait.min(TIMEOUT);
        let states = self.states();
        let keys = self.locations().scheduled_keys();
        let flushes = states.iter().map(|state| flush_state(self, state, deadline));
        let writes = keys.iter().map(|key| self.locations().write_deferred(key, deadline));
        let results = timeout(max_wait, join(join_all(flushes), join_all(writes))).await;
        results.is_ok_and(|(sequences, keys)| sequences.iter().chain(&keys).all(Result::is_ok))
    }
}

async fn flush_state(
    store: &StoreHandle,
    state: &Arc<SequenceState>,
    deadline: Instant,
) -> Result<(), StoreError> {
    match state.check() {
        // S19: callers see a stop before the task that detected it has finished publishing.
        Err(stop) if stop.cause.is_loss() => {
            publish(store, state, Followers::Notified, deadline).await
        }
        _ => store.locations().write_deferred(&state.watermarks, deadline).await,
    }
}
