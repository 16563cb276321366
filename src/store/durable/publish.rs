//! Tells the other clients of a store about a rollback (S19).

use std::sync::Arc;

use futures_util::future::join_all;
use tokio::time::Instant;

use super::entry::DurableWatermark;
use super::locations::Locations;
use crate::error::StopCause;
use crate::runtime::lock;
use crate::store::{Notice, NoticeKind, SequenceState, StoreError};

impl Locations {
    /// Raises every location to the furthest rows that this handle knows of, marks the parent row
    /// of a rolled-back key, and notifies followers.
    pub(crate) async fn publish(
        &self,
        state: &SequenceState,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let (identity, _) = &self.identity_of(state, deadline).await?;
        let (mut known, keys) = {
            let backlog = lock(&state.backlog);
            (backlog.evidence.clone(), backlog.lost_keys.clone())
        };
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
            self.raise_everywhere(identity, parent, name, watermark, until)
        });
        let mut raised: Result<(), _> = join_all(writes).await.into_iter().collect();
        if !keys.is_empty() {
            raised = raised.and(self.mark(state, deadline).await);
        }
        // S20: announce only news, or followers would answer each other's notices forever.
        known.extend(keys.iter().map(|key| key.watermark));
        let news = Some((known, raised.is_ok()));
        if lock(&state.backlog).announced != news {
            match Notice::post(&*self.store, NoticeKind::Rollback, name, deadline).await {
                Err(error) if error.is_transient() => return Err(error),
                // Notices are optional, so a missing table or privilege is not a failure.
                _ => lock(&state.backlog).announced = news,
            }
        }
        raised
    }

    /// Marks the parent row that was known before the rolled-back key was read (S19). The write has
    /// no effect if the row is already marked, or has since been recovered.
    async fn mark(&self, parent: &SequenceState, deadline: Instant) -> Result<(), StoreError> {
        let is_for_key =
            parent.check().is_err_and(|stop| matches!(stop.cause, StopCause::KeyRolledBack { .. }));
        let Some(row) = parent.row().filter(|_| is_for_key) else { return Ok(()) };
        self.store.swap(&parent.sequence, &row, row.mark(), deadline).await.map(drop)
    }

    /// Completes the background writes for a sequence or key.
    pub(crate) async fn flush(
        &self,
        state: &Arc<SequenceState>,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        match state.check() {
            // S19: callers see a stop before the task that detected it has finished publishing.
            Err(stop) if stop.cause.is_rollback() && state.parent.is_none() => {
                self.publish(state, deadline).await
            }
            _ => self.write_deferred(state, deadline).await,
        }
    }
}
