//! Tells followers that an operation has changed its sequence (S20).

use tokio::time::Instant;

use super::Catalog;
use crate::evidence::{Entry, Kind};
use crate::protocol::Protocol;
use crate::runtime::boxed;
use crate::store::{Notice, NoticeKind, StoreError, notices_of};

impl Catalog {
    /// Makes followers check the sequence, and discard all of their buffered IDs.
    pub(crate) async fn notify(&self, protocol: &Protocol, deadline: Instant) {
        self.notify_above(protocol, None, deadline).await;
    }

    /// Like [`notify`](Self::notify), but followers may keep the IDs beyond `floor`.
    #[boxed]
    pub(super) async fn notify_above(
        &self,
        protocol: &Protocol,
        floor: Option<i64>,
        deadline: Instant,
    ) {
        if self.automatic.is_some() {
            return;
        }
        let post = || post(protocol, floor, deadline);
        if let Err(error) = self.store.retry_read(&protocol.rng, deadline, post).await {
            self.notice_error.get_or_init(|| error);
        }
    }
}

#[boxed]
async fn post(
    protocol: &Protocol,
    floor: Option<i64>,
    deadline: Instant,
) -> Result<(), StoreError> {
    let mut notice = Notice::new(NoticeKind::Change, protocol.name())?;
    if let Some(floor) = floor
        && record_floor(protocol, floor, deadline).await.is_some()
    {
        notice = notice.sparing_buffers();
    }
    notices_of(&*protocol.store)?.post_notice(&notice, deadline).await
}

/// Raises the sequence's floor in the journal. After a failure, followers must discard everything.
async fn record_floor(protocol: &Protocol, floor: i64, deadline: Instant) -> Option<()> {
    let name = protocol.name();
    let row = protocol.state.row()?;
    let notices = protocol.store.notices()?.list_notices(deadline).await.ok()?;

    // The new notice replaces one that a follower may not have seen, so it must discard as much.
    let discards_all = |notice: &Notice| {
        notice.kind == NoticeKind::Change && notice.sequence == *name && !notice.spares_buffers()
    };
    let floor = if notices.iter().any(discards_all) { row.timestamp.value } else { floor };

    let entry = Entry::of_floor(floor, &row);
    protocol.locations.journal(deadline).write(Kind::Floor, name, entry).await.ok()
}
