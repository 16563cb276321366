//! Turns the loss of one key into a stop of its whole sequence (S19).
//!
//! A crash or a restore rarely affects only one key, and the evidence for the others may be on
//! other hosts. The stop is therefore published, and lasts until a recovery.

use std::sync::Arc;

use tokio::time::Instant;

use crate::error::{Advice, Error, Stop, StopCause};
use crate::evidence::{KeyWatermark, RecentKey};
use crate::protocol::handle::SequenceState;
use crate::protocol::replicas::soon;
use crate::protocol::{IfDown, Protocol, Retry};
use crate::runtime::boxed;
use crate::runtime::concurrent::join_all;
use crate::store::{DurableWatermark, Row, StoreError, StoreErrorKind};

/// Returns the cause with which a key's stop also stops its sequence. Returns `None` if any client
/// that reads the key's row finds the same problem again, and no other key may be affected.
pub(crate) fn escalated(stop: &Stop) -> Option<StopCause> {
    let name = stop.sequence.clone();
    let (seen, found) = match &stop.cause {
        StopCause::Regressed { seen, found } | StopCause::Shadowed { written: seen, found } => {
            (seen, Some(found).filter(|found| !found.node.is_nil()))
        }
        StopCause::RolledBack { seen, found, .. } => (seen, found.as_ref()),
        StopCause::PlainWrite(times) => {
            return Some(StopCause::PlainWrite(format!("`{name}`: {times}")));
        }
        _ => return None,
    };
    Some(StopCause::KeyRolledBack { name, seen: seen.value, found: found.map(|found| found.value) })
}

impl Protocol {
    /// Stops this per-key sequence because of the `stop` of one of its keys, and publishes both.
    /// Returns the error to report.
    #[boxed]
    pub(in crate::protocol) async fn stop_for_key(
        &self,
        key: &SequenceState,
        stop: Arc<Stop>,
        deadline: Instant,
    ) -> Error {
        let Some(cause) = escalated(&stop) else { return stop.into() };

        // Keep the key's furthest state for publishing, unless it may be that of a clone.
        let may_be_clone = stop.advice == Some(Advice::MayBeClone);
        let mut known = key.watermarks.evidence();
        known.extend(key.row().map(|row| DurableWatermark::new(row, uuid::Uuid::nil())));
        if cause.is_loss()
            && !may_be_clone
            && let Some(watermark) = known.into_iter().max_by_key(DurableWatermark::position)
        {
            let lost = KeyWatermark { name: key.sequence.clone(), watermark };
            self.state.watermarks.remember_lost_key(lost);
        }

        let error = Error::from(self.state.stop_with(cause, stop.advice.clone()));
        drop(self.publish_if_lost::<()>(Err(error.clone()), deadline).await);
        error
    }

    /// Stops this per-key sequence if one of its most recent keys was rolled back. The caller must
    /// publish the stop.
    pub(crate) async fn check_recent_keys(&self, deadline: Instant) -> Result<(), Error> {
        let Some((key, stop)) = self.lost_recent_key(IfDown::Wait, deadline).await? else {
            return Ok(());
        };
        if stop.advice.is_none() {
            self.state.watermarks.remember_lost_key(key);
        }
        Err(self.state.stop_with(stop.cause.clone(), stop.advice.clone()).into())
    }

    /// Checks the keys that this client and its host have used last. Returns the first whose row is
    /// behind its watermark, and the stop that this calls for.
    ///
    /// Older keys need no check: a restore that lost any of these reservations lost the latest one.
    pub(super) async fn lost_recent_key(
        &self,
        if_down: IfDown,
        deadline: Instant,
    ) -> Result<Option<(KeyWatermark, Arc<Stop>)>, Error> {
        // With a declared watermark store, such a key is repaired when it is next used (S30).
        if self.repairs() {
            return Ok(None);
        }

        let read = || self.locations.recent_keys(&self.state.watermarks, deadline);
        let keys: Vec<RecentKey> = self.retry_locations(&mut Retry::until(deadline), read).await?;
        let checks = keys.iter().map(|RecentKey { key, .. }| async move {
            let mut retry = Retry::until(deadline);
            self.retry_read(&mut retry, |p, until| Box::pin(p.loss_of_key(key, if_down, until)))
                .await
        });

        for (cause, RecentKey { key, may_be_clone }) in
            join_all(checks).await.into_iter().zip(&keys)
        {
            if let Some(cause) = cause? {
                let advice = may_be_clone.then_some(Advice::MayBeClone);
                return Ok(Some((key.clone(), self.state.describe_with_hint(cause, advice))));
            }
        }
        Ok(None)
    }

    /// Returns `false` if a quorum read shows that a key has reached its watermark. A serial read
    /// would contend with the key's writes.
    pub(crate) async fn may_have_lost(&self, key: &KeyWatermark, deadline: Instant) -> bool {
        let row = self.store.read_quorum(&key.name, deadline).await;
        row.map_or(true, |row| is_behind(row, key))
    }

    /// Compares a key's row with its watermark. A corrupt row affects only its own key.
    async fn loss_of_key(
        &self,
        key: &KeyWatermark,
        if_down: IfDown,
        deadline: Instant,
    ) -> Result<Option<StopCause>, StoreError> {
        if !self.may_have_lost(key, deadline).await {
            return Ok(None);
        }

        // That read may be stale, so only a serial one can cause a stop (S4).
        let mut found = self.store.read(&key.name, deadline).await;
        if let Some(replicas) = self.replicas_to_ask()
            && found.as_ref().is_ok_and(|row| is_behind(*row, key))
        {
            let read = |until| replicas.read_row_from_all(&key.name, until);
            found = match if_down {
                IfDown::Continue => read(soon(deadline)).await.or(found),
                IfDown::Wait | IfDown::Publish => {
                    read(deadline).await.map_err(StoreError::awaiting_replica)
                }
            };
        }

        match found {
            Ok(row) if is_behind(row, key) => Ok(Some(StopCause::KeyRolledBack {
                name: key.name.clone(),
                seen: key.watermark.row.timestamp.value,
                found: row.map(|row| row.timestamp.value),
            })),
            Err(error) if error.kind() != StoreErrorKind::Corrupt => Err(error),
            _ => Ok(None),
        }
    }
}

/// The row of an ordinary sequence with the key's name is never behind.
fn is_behind(row: Option<Row>, key: &KeyWatermark) -> bool {
    row.is_none_or(|row| row.is_key()) && key.watermark.contradicts(row.as_ref())
}
