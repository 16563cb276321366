//! Finds the notices that have changed since the previous round.

use std::collections::HashSet;

use tokio::time::Instant;
use uuid::Uuid;

use super::POLL_TIMEOUT;
use super::check::Reason;
use crate::handle::StoreHandle;
use crate::runtime::{TIMEOUT, boxed};
use crate::store::{Notice, NoticeKind, StoreError, notices_of};
use crate::values::SequenceName;

#[derive(Debug, Default)]
pub(super) struct Inbox {
    token: Option<Uuid>,
    notices: HashSet<Notice>,
    has_warned: bool,
}

impl Inbox {
    /// Returns the sequences to check. After a failure, a later call returns them instead.
    #[boxed]
    pub(super) async fn read(&mut self, store: &StoreHandle) -> Vec<(SequenceName, Reason)> {
        let (result, location) = (self.try_read(store).await, store.location());
        match &result {
            Ok(_) if self.has_warned => {
                self.has_warned = false;
                tracing::info!(location, "notices can be read again");
            }
            Ok(_) => {}
            // Reservations already report outages.
            Err(error) if error.is_transient() || self.has_warned => {
                tracing::debug!(location, "polling for notices failed: {error}");
            }
            Err(error) => {
                self.has_warned = true;
                tracing::warn!(
                    location,
                    hint = error.hint(),
                    "cannot read notices, so this process must be restarted after `lseq advance`, \
                     `drop` or `recover`: {error}"
                );
            }
        }
        result.unwrap_or_default()
    }

    async fn try_read(
        &mut self,
        store: &StoreHandle,
    ) -> Result<Vec<(SequenceName, Reason)>, StoreError> {
        let source = notices_of(&**store.store())?;
        // S20: read the token first. A notice that the listing misses then changes it again.
        let token = source.latest_notice(Instant::now() + POLL_TIMEOUT).await?;
        if token == self.token {
            return Ok(Vec::new());
        }
        let notices = HashSet::from_iter(source.list_notices(Instant::now() + TIMEOUT).await?);
        let posted = notices.difference(&self.notices).map(|notice| match notice.kind {
            NoticeKind::Change if notice.has_floor() => (notice.sequence.clone(), Reason::Advance),
            NoticeKind::Change => (notice.sequence.clone(), Reason::Change),
            NoticeKind::Rollback => (notice.sequence.clone(), Reason::Loss),
        });
        // Notices are never deleted, so a missing one suggests a restore.
        let keys: HashSet<_> =
            notices.iter().map(|notice| (notice.kind, &notice.sequence)).collect();
        let lost = self.notices.iter().filter(|old| !keys.contains(&(old.kind, &old.sequence)));
        // S29: no other client can reserve a claimed range again.
        let reason = if store.locations().claims() { Reason::Suspicion } else { Reason::Loss };
        let changes = posted.chain(lost.map(|old| (old.sequence.clone(), reason))).collect();
        (self.token, self.notices) = (token, notices);
        Ok(changes)
    }
}
