//! Tells the other clients of a store about a loss (S19).

use std::time::Duration;

use tokio::time::Instant;

use crate::error::{Error, StopCause};
use crate::evidence::Locations;
use crate::handle::SequenceState;
use crate::protocol::{Protocol, Retry};
use crate::runtime::boxed;
use crate::runtime::concurrent::join_all;
use crate::store::{DurableWatermark, Notice, NoticeKind, Store, StoreError};

/// The longest that publishing may delay the error for a stop.
pub(super) const PUBLISH_TIMEOUT: Duration = Duration::from_secs(2);

impl Protocol {
    /// Returns `result`. If it reports a loss, first publishes what this client knows (S19).
    pub(crate) async fn publish_if_lost<T>(
        &self,
        result: Result<T, Error>,
        deadline: Instant,
    ) -> Result<T, Error> {
        if matches!(&result, Err(Error::Stopped(stop)) if stop.cause.is_loss()) {
            self.handle.recoveries().request(self.name());
            let deadline = deadline.min(Instant::now() + PUBLISH_TIMEOUT);
            let request = || publish(&*self.store, &self.locations, &self.state, deadline);
            if let Err(error) = self.retry_locations(&mut Retry::until(deadline), request).await {
                let sequence = self.name();
                tracing::warn!(
                    target: "lamport_seq::watermarks", %sequence,
                    "cannot report the lost writes to other clients: {error}"
                );
            }
        }
        result
    }
}

/// Raises every location to the furthest rows that this handle knows of, marks the parent row
/// of a rolled-back key, and notifies followers.
#[boxed]
pub(super) async fn publish(
    store: &dyn Store,
    locations: &Locations,
    state: &SequenceState,
    deadline: Instant,
) -> Result<(), StoreError> {
    let identity = &locations.identity_of(&state.watermarks, deadline).await?;
    let (mut known, keys) = (state.watermarks.evidence(), state.watermarks.lost_keys());
    if let Some(row) = state.row() {
        DurableWatermark::new(row, identity.instance).merge_into(&mut known);
    }
    let name = &state.sequence;
    let own = known.iter().map(|known| (None, name, *known));
    let of_keys = keys.iter().map(|key| {
        (Some(name), &key.name, DurableWatermark::new(key.watermark.row, identity.instance))
    });
    // The evidence goes first, so that a recovery that finds the mark also finds its cause. A
    // location that hangs must leave time for the mark.
    let halfway = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
    let until = if keys.is_empty() { deadline } else { halfway };
    let writes = own.chain(of_keys).map(|(parent, name, watermark)| {
        locations.raise_everywhere(identity, parent, name, watermark, until)
    });
    let mut raised: Result<(), _> = join_all(writes).await.into_iter().collect();
    if !keys.is_empty() {
        raised = raised.and(mark(store, state, deadline).await);
    }
    // S20: announce only news, or followers would answer each other's notices forever.
    known.extend(keys.iter().map(|key| key.watermark));
    let news = (known, raised.is_ok());
    if !state.watermarks.has_announced(&news) {
        match Notice::post(store, NoticeKind::Rollback, name, deadline).await {
            Err(error) if error.is_transient() => return Err(error),
            // Notices are optional, so a missing table or privilege is not a failure.
            _ => state.watermarks.set_announced(news),
        }
    }
    raised
}

/// Marks the parent row that was known before the rolled-back key was read (S19). The write has
/// no effect if the row is already marked, or has since been recovered.
async fn mark(
    store: &dyn Store,
    parent: &SequenceState,
    deadline: Instant,
) -> Result<(), StoreError> {
    let is_for_key =
        parent.check().is_err_and(|stop| matches!(stop.cause, StopCause::KeyRolledBack { .. }));
    let Some(row) = parent.row().filter(|_| is_for_key) else { return Ok(()) };
    store.swap(&parent.sequence, &row, row.mark(), deadline).await.map(drop)
}
