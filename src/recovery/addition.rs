//! Keeps a new independent store from starting with rows that have lost writes. Its evidence counts
//! as complete, so no later recovery would add a margin.

use uuid::Uuid;

use crate::catalog::{Catalog, PAGE_SIZE};
use crate::error::{Error, Suggestion};
use crate::evidence::{Entry, Kind, name_of, refused};

impl Catalog {
    /// Writes a heartbeat that a later restore would lose, and fails if the store shows an earlier
    /// one. A command that `is_resumed` has checked that before it suspended the declaration.
    pub(super) async fn begin_addition(&self, run: Uuid, is_resumed: bool) -> Result<Entry, Error> {
        let name = &name_of(run);
        let heartbeat = self.with_journal(|it| it.set(Kind::Heartbeat, name, false, run)).await?;
        if !is_resumed {
            self.check_no_loss().await?;
        }
        Ok(heartbeat)
    }

    async fn check_no_loss(&self) -> Result<(), Error> {
        let mut after = None;
        loop {
            let page = self.list(after.as_ref(), PAGE_SIZE).await?;
            if let Some(lost) = page.iter().flatten().find(|info| info.rollback.is_some()) {
                let name = &lost.name;
                let message =
                    format!("`{name}` has lost writes, so the independent store was not added");
                let hint =
                    "first follow docs/guides/recovery.md with the clients' current settings";
                return Err(self.store.refused(refused(message, hint)));
            }
            after = match page.last() {
                Some(Ok(info)) => Some(info.name.clone()),
                Some(Err(corrupt)) => Some(corrupt.name.clone()),
                None => return Ok(()),
            };
        }
    }

    /// Fills the independent store, and returns whether the store has kept `heartbeat` until then.
    /// Otherwise stops every sequence until a recovery has moved it by the margin.
    pub(super) async fn finish_addition(&self, heartbeat: Entry) -> Result<bool, Error> {
        Box::pin(self.reconcile(|_| ())).await?;
        let name = &name_of(heartbeat.tag);
        if self.with_journal(|it| it.has_kept(Kind::Heartbeat, name, heartbeat)).await? {
            return Ok(true);
        }
        for name in self.created_names().await? {
            self.stop(&name).await?;
        }
        Ok(false)
    }

    pub(super) fn restored_during_addition(&self) -> Error {
        let message = "the independent store was added, but writes were lost in the meantime, so \
                       every sequence was stopped";
        let hint = format!("run {} and follow docs/guides/recovery.md", Suggestion::Recover);
        self.store.refused(refused(message, hint))
    }
}
