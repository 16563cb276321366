//! The `notices` table. Its writes avoid Paxos, because all sequences share the token's row.

use tokio::time::Instant;
use uuid::Uuid;

use super::CqlStore;
use super::failure::suggest_init;
use super::statements::Action;
use super::tables::Tables;
use crate::runtime::{Clock as _, OsClock};
use crate::store::pages::Pages;
use crate::store::{Notice, NoticeKind, Notices, StoreError, StoreFuture};

const PAGE_SIZE: i32 = 1000;

fn add_hint(error: StoreError) -> StoreError {
    suggest_init(error, Tables::NOTICES)
}

impl CqlStore {
    /// Returns the ID in a row and its write time.
    async fn read_notice(
        &self,
        kind: &str,
        name: &str,
        deadline: Instant,
    ) -> Result<Option<(Uuid, i64)>, StoreError> {
        let read = self.executor.read(Action::ReadNotice, None, (kind, name), deadline);
        Ok(read.await.map_err(add_hint)?.pop())
    }

    /// Replaces the ID in a row, even if the previous writer's clock was ahead of this one.
    async fn write_notice(
        &self,
        kind: &str,
        name: &str,
        id: Uuid,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let previous = self.read_notice(kind, name, deadline).await?;
        let now = i64::try_from(OsClock.time_of_day().as_micros()).unwrap_or_default();
        let timestamp = match previous {
            Some((_, written)) => now.max(written.saturating_add(1)),
            None => now,
        };

        let values = (id, kind, name);
        let sent =
            self.executor.send(Action::WriteNotice, None, &values, Some(timestamp), deadline).await;
        sent.map(drop).map_err(add_hint)
    }
}

impl Notices for CqlStore {
    fn post_notice<'a>(&'a self, notice: &'a Notice, deadline: Instant) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let Notice { kind, sequence, id } = notice;
            self.write_notice(kind.as_str(), sequence.as_str(), *id, deadline).await?;
            self.write_notice(NoticeKind::TOKEN, "", *id, deadline).await
        })
    }

    fn latest_notice(&self, deadline: Instant) -> StoreFuture<'_, Option<Uuid>> {
        Box::pin(async move {
            Ok(self.read_notice(NoticeKind::TOKEN, "", deadline).await?.map(|(id, _)| id))
        })
    }

    fn list_notices(&self, deadline: Instant) -> StoreFuture<'_, Vec<Notice>> {
        Box::pin(async move {
            let mut notices = Vec::new();
            for kind in NoticeKind::ALL.map(NoticeKind::as_str) {
                let read = |after: Option<String>| {
                    let values = (kind, after.unwrap_or_default(), PAGE_SIZE);
                    self.executor.read::<(String, Uuid)>(
                        Action::ListNotices,
                        None,
                        values,
                        deadline,
                    )
                };

                let rows = Pages::new(read, |(name, _)| name).all().await?;
                for (name, id) in rows {
                    notices.extend(Notice::from_columns(kind, &name, id));
                }
            }
            Ok(notices)
        })
    }
}
