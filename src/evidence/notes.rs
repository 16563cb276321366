//! Facts that automatic recovery needs after a loss, kept as watermarks in scopes of their own.
//!
//! A note is a number that only grows. The furthest one in any location counts.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use super::locations::Locations;
use super::report::WatermarkKind;
use crate::store::{DurableWatermark, StoreError};
use crate::values::SequenceName;

/// Twice the Unix time of a sequence's last drop or revival, plus 1 after a drop (S26).
const DROPS: &str = "journal/drops";

impl Locations {
    pub(crate) async fn read_note(
        &self,
        kind: &str,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<i64>, StoreError> {
        let identity = &self.identity(deadline).await?;
        let reads = self.all.iter().map(|location| async move {
            let scope = format!("{kind}/{}/{}", identity.instance, location.scope(identity, None));
            location.read(&scope, name, deadline).await
        });
        let found = join_all(reads).await.into_iter().collect::<Result<Vec<_>, _>>()?;
        Ok(found.iter().flatten().map(|note| note.row.timestamp.value).max())
    }

    /// Writes a note to every location. An operator may be unable to write a service's directory,
    /// so a failure there is ignored.
    pub(crate) async fn write_note(
        &self,
        kind: &str,
        name: &SequenceName,
        value: i64,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let identity = &self.identity(deadline).await?;
        let note = DurableWatermark::journal_entry(value.into());
        let writes = self.all.iter().map(|location| async move {
            let scope = format!("{kind}/{}/{}", identity.instance, location.scope(identity, None));
            let written = location.raise(&scope, name, note, deadline).await;
            if location.origin.kind == WatermarkKind::Host { Ok(()) } else { written }
        });
        join_all(writes).await.into_iter().collect()
    }

    /// Returns whether the sequence was last noted as dropped, whatever its row shows.
    pub(crate) async fn has_drop(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        Ok(self.read_note(DROPS, name, deadline).await?.is_some_and(|note| note % 2 == 1))
    }

    /// Notes a drop or a revival at the time `now`, since a rollback may undo either in the row.
    pub(crate) async fn note_drop(
        &self,
        name: &SequenceName,
        is_dropped: bool,
        now: Duration,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        // A note in the store alone would be lost together with the drop.
        if is_dropped && self.all.iter().all(|location| location.is_own()) {
            return Ok(());
        }
        let last = self.read_note(DROPS, name, deadline).await?.unwrap_or(0);
        if !is_dropped && last % 2 == 0 {
            return Ok(());
        }
        // The previous writer's clock may be ahead.
        let time = i64::try_from(now.as_secs()).unwrap_or(0).max(last / 2 + 1);
        let note = time.saturating_mul(2).saturating_add(is_dropped.into());
        self.write_note(DROPS, name, note, deadline).await
    }
}
