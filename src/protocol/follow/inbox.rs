//! Finds the notices that have changed since the previous round.

use std::collections::HashSet;

use tokio::time::Instant;
use uuid::Uuid;

use super::POLL_TIMEOUT;
use super::check::Reason;
use crate::protocol::handle::StoreHandle;
use crate::runtime::{TIMEOUT, boxed};
use crate::store::{Notice, NoticeKind, StoreError, notices_of};
use crate::values::SequenceName;

#[derive(Debug, Default)]
pub(super) struct Inbox {
    seen: Listing,
    has_warned: bool,
}

/// All notices of a store, and the token that was read before them.
#[derive(Debug, Default)]
struct Listing {
    token: Option<Uuid>,
    notices: HashSet<Notice>,
}

impl Inbox {
    /// Returns the sequences to check. After a failure, a later call returns them instead.
    #[boxed]
    pub(super) async fn read(&mut self, store: &StoreHandle) -> Vec<(SequenceName, Reason)> {
        let result = self.list_if_changed(store).await;
        self.log(store.location(), result.as_ref().err());
        let Ok(Some(listing)) = result else { return Vec::new() };

        // The notices count as seen only now, when no panic can keep them from the caller.
        let changes = self.changes(store, &listing.notices);
        self.seen = listing;
        changes
    }

    fn log(&mut self, location: &str, error: Option<&StoreError>) {
        match error {
            None if self.has_warned => {
                self.has_warned = false;
                tracing::info!(location, "notices can be read again");
            }
            None => {}
            // Reservations already report outages.
            Some(error) if error.is_transient() || self.has_warned => {
                tracing::debug!(location, "polling for notices failed: {error}");
            }
            Some(error) => {
                self.has_warned = true;
                tracing::warn!(
                    location,
                    hint = error.hint(),
                    "cannot read notices, so this process must be restarted after `lseq advance`, \
                     `drop` or `recover`: {error}"
                );
            }
        }
    }

    async fn list_if_changed(&self, store: &StoreHandle) -> Result<Option<Listing>, StoreError> {
        let source = notices_of(&**store.store())?;
        // S20: read the token first. A notice that the listing misses then changes it again.
        let token = source.latest_notice(Instant::now() + POLL_TIMEOUT).await?;
        if token == self.seen.token {
            return Ok(None);
        }

        let notices = HashSet::from_iter(source.list_notices(Instant::now() + TIMEOUT).await?);
        Ok(Some(Listing { token, notices }))
    }

    fn changes(
        &self,
        store: &StoreHandle,
        notices: &HashSet<Notice>,
    ) -> Vec<(SequenceName, Reason)> {
        let posted = notices.difference(&self.seen.notices).map(|notice| {
            let reason = match (notice.kind, notice.spares_buffers()) {
                (NoticeKind::Change, true) => Reason::Advance,
                (NoticeKind::Change, false) => Reason::Change,
                (NoticeKind::Rollback, true) => Reason::Request,
                (NoticeKind::Rollback, false) => Reason::Loss,
            };
            (notice.sequence.clone(), reason)
        });

        // Notices are never deleted, so a missing one suggests a restore.
        let keys: HashSet<_> =
            notices.iter().map(|notice| (notice.kind, &notice.sequence)).collect();
        let lost =
            self.seen.notices.iter().filter(|old| !keys.contains(&(old.kind, &old.sequence)));
        // S29: no other client can reserve a claimed range again.
        let reason = if store.protection().has_complete_evidence() {
            Reason::Suspicion
        } else {
            Reason::Loss
        };
        posted.chain(lost.map(|old| (old.sequence.clone(), reason))).collect()
    }
}
