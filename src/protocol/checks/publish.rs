//! Tells the other clients of a store about a loss (S19).
//!
//! Clients that start later learn of it from the watermarks, and running clients from a notice.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::restore::{Survey, can_be_witness, stop_all_if_restored};
use crate::error::{Error, StopCause};
use crate::evidence::Announcement;
use crate::protocol::handle::{SequenceState, StoreHandle};
use crate::protocol::{Protocol, Retry};
use crate::runtime::concurrent::join_all;
use crate::runtime::{boxed, halfway_to};
use crate::store::{DurableWatermark, Notice, NoticeKind, Store, StoreError};

/// The longest that publishing may delay the error for a stop.
pub(super) const PUBLISH_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether publishing also tells the running clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Followers {
    /// They check the sequence at once, and discard their buffers.
    Notified,
    /// They keep their buffers, and are held back only for as long as the row is behind.
    Undisturbed,
}

impl Protocol {
    /// Returns `result`. If it reports a loss, first publishes what this client knows (S19).
    pub(crate) async fn publish_if_lost<T>(
        &self,
        result: Result<T, Error>,
        deadline: Instant,
    ) -> Result<T, Error> {
        if matches!(&result, Err(Error::Stopped(stop)) if stop.cause.is_loss()) {
            self.handle.recoveries().request(self.name());

            // The first attempt gets more time, because it may have to stop every sequence.
            let retry = &mut Retry::until(deadline.min(Instant::now() + PUBLISH_TIMEOUT));
            let request = || publish(&self.handle, &self.state, Followers::Notified, deadline);
            if let Err(error) = self.retry_locations(retry, request).await {
                let sequence = self.name();
                tracing::warn!(
                    target: "lamport_seq::watermarks", %sequence,
                    "cannot report the lost writes to other clients: {error}"
                );
            }
        }
        result
    }

    /// Raises the watermarks for a loss that a replica has yet to confirm (S37).
    pub(in crate::protocol) async fn share_evidence(&self, deadline: Instant) {
        let deadline = halfway_to(deadline).min(Instant::now() + PUBLISH_TIMEOUT);
        // After a failure, the client still remembers the evidence, and its next call tries again.
        drop(publish(&self.handle, &self.state, Followers::Undisturbed, deadline).await);
    }
}

/// Tells the other clients that a sequence has lost writes, and stops all sequences if that proves
/// a restore (S39).
///
/// Raises the watermarks in every location to the furthest rows that this handle knows of. If a key
/// has lost writes, it also flags the parent row as stopped, so that no key issues IDs until a
/// recovery. Each step runs even if an earlier one has failed.
#[boxed]
pub(crate) async fn publish(
    handle: &StoreHandle,
    state: &Arc<SequenceState>,
    followers: Followers,
    deadline: Instant,
) -> Result<(), StoreError> {
    let survey = if can_be_witness(handle, state) {
        Some(stop_all_if_restored(handle, state, halfway_to(deadline)).await)
    } else {
        None
    };

    let deadline = deadline.min(Instant::now() + PUBLISH_TIMEOUT);
    let store = &**handle.store();
    let locations = handle.locations();
    let identity = &locations.identity_of(&state.watermarks, deadline).await?;
    let name = &state.sequence;
    let parent = state.parent.as_ref().map(|parent| &parent.sequence);

    let mut watermarks = state.furthest_known(identity.instance);
    let lost_keys = state.watermarks.lost_keys();

    // The evidence goes first, so that a recovery that finds the parent row flagged as stopped also
    // finds its cause. A location that hangs must leave time for that flag.
    let needs_mark = !lost_keys.is_empty();
    let until = if needs_mark { halfway_to(deadline) } else { deadline };

    let mut writes = Vec::new();
    for &watermark in &watermarks {
        writes.push(if may_erase_proof(survey.as_ref(), watermark) {
            locations.raise_outside_store(identity, name, watermark, until)
        } else {
            locations.raise_everywhere(identity, parent, name, watermark, until)
        });
    }
    for key in &lost_keys {
        let watermark = DurableWatermark::new(key.watermark.row, identity.instance);
        writes.push(locations.raise_everywhere(identity, Some(name), &key.name, watermark, until));
    }
    let mut published: Result<(), _> = join_all(writes).await.into_iter().collect();
    if needs_mark {
        published = published.and(mark(store, state, deadline).await);
    }
    // Only a transient failure counts, because the store's own table is optional.
    if let Some(error) = survey.and_then(Result::err).filter(StoreError::is_transient) {
        published = Err(error);
    }

    if followers == Followers::Notified {
        watermarks.extend(lost_keys.iter().map(|key| key.watermark));
        let news = Announcement { watermarks, is_published: published.is_ok() };
        announce(store, state, news, deadline).await?;
    }
    published
}

/// Returns whether writing `watermark` to the store's own table could hide a restore (S39).
///
/// The table may have been emptied since the `survey`, and nobody would ever find the watermark
/// missing if it were written again. A second read would leave the same gap.
fn may_erase_proof(
    survey: Option<&Result<Survey, StoreError>>,
    watermark: DurableWatermark,
) -> bool {
    match survey {
        Some(Ok(survey)) => !survey.lacks(watermark),
        Some(Err(_)) => true,
        None => false,
    }
}

/// Notifies the followers, but only of news. They would otherwise answer each other forever (S20).
async fn announce(
    store: &dyn Store,
    state: &SequenceState,
    news: Announcement,
    deadline: Instant,
) -> Result<(), StoreError> {
    if state.watermarks.has_announced(&news) {
        return Ok(());
    }
    match Notice::post(store, NoticeKind::Rollback, &state.sequence, deadline).await {
        Err(error) if error.is_transient() => return Err(error),
        // Notices are optional, so a missing table or privilege is not a failure.
        _ => state.watermarks.set_announced(news),
    }
    Ok(())
}

/// Flags the parent row as stopped, as it was known before the rolled-back key was read (S19). The
/// write has no effect if the row is already flagged, or has since been recovered.
async fn mark(
    store: &dyn Store,
    parent: &SequenceState,
    deadline: Instant,
) -> Result<(), StoreError> {
    let is_for_key =
        parent.check().is_err_and(|stop| matches!(stop.cause, StopCause::KeyRolledBack { .. }));
    if is_for_key && let Some(row) = parent.row() {
        store.swap(&parent.sequence, &row, row.mark(), deadline).await?;
    }
    Ok(())
}
