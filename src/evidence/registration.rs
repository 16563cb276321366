//! Makes every client of a store use the same independent store.
//!
//! Automatic recovery takes the independent store's evidence to be complete (S26), so it would
//! reissue the IDs of a client that keeps its watermarks elsewhere. A store therefore names its
//! independent store with a random tag, which that store holds too.

use std::sync::atomic::Ordering;

use tokio::time::Instant;
use uuid::Uuid;

use super::location::Location;
use super::locations::Locations;
use super::report::WatermarkKind;
use crate::store::{DurableWatermark, StoreError, StoreErrorKind};
use crate::values::{LamportTimestamp, SequenceName};

const SCOPE: &str = "journal/independent";

/// The store's own entry. Its value counts the changes, so it is odd while the tag applies.
const CURRENT: &str = "current";

impl Locations {
    /// Fails if the store has a registered independent store that is not among these locations.
    /// Sends no request after the first success.
    pub(crate) async fn check_registration(&self, deadline: Instant) -> Result<(), StoreError> {
        if !self.is_registration_checked.load(Ordering::Acquire) {
            self.check_entry(self.read_entry(deadline).await?, deadline).await?;
            self.is_registration_checked.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Registers the independent store under `tag`, unless it is registered. Fails if another is.
    pub(crate) async fn register(&self, tag: Uuid, deadline: Instant) -> Result<(), StoreError> {
        let entry = self.read_entry(deadline).await?;
        if is_in_force(entry) {
            return self.check_entry(entry, deadline).await;
        }
        let entry = LamportTimestamp::new(entry.value.saturating_add(1), tag);
        // In this order, an interruption cannot lock out the clients.
        self.write_entry(WatermarkKind::Independent, &tag.to_string(), entry, deadline).await?;
        self.write_entry(WatermarkKind::Store, CURRENT, entry, deadline).await
    }

    /// Lets clients use any independent store, or none.
    pub(crate) async fn unregister(&self, deadline: Instant) -> Result<(), StoreError> {
        let entry = self.read_entry(deadline).await?;
        if !is_in_force(entry) {
            return Ok(());
        }
        let next = entry.value.saturating_add(1).into();
        self.write_entry(WatermarkKind::Store, CURRENT, next, deadline).await
    }

    async fn read_entry(&self, deadline: Instant) -> Result<LamportTimestamp, StoreError> {
        let Some(own) = self.of_kind(WatermarkKind::Store).next() else { return Ok(0.into()) };
        match own.store.read_watermarks(SCOPE, &name(CURRENT)?, deadline).await {
            Ok(found) => Ok(found.first().map_or(0.into(), |entry| entry.row.timestamp)),
            // A client that keeps no watermarks in the store needs neither the table nor a grant.
            Err(error) if error.kind() == StoreErrorKind::Refused => Ok(0.into()),
            Err(error) => Err(error),
        }
    }

    async fn check_entry(
        &self,
        entry: LamportTimestamp,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        if !is_in_force(entry) {
            return Ok(());
        }
        let tag = name(&entry.node.to_string())?;
        for location in self.of_kind(WatermarkKind::Independent) {
            if !location.read(SCOPE, &tag, deadline).await?.is_empty() {
                return Ok(());
            }
        }
        let message = "the store requires an independent store that this client does not use, so \
                       a crash could cause duplicates";
        Err(StoreError::new(StoreErrorKind::Refused, message).with_hint(
            "set LSEQ_WATERMARK_STORE to the URL that the servers use; if that database was lost \
             or is being replaced, see docs/reference/lost-writes.md",
        ))
    }

    async fn write_entry(
        &self,
        kind: WatermarkKind,
        key: &str,
        timestamp: LamportTimestamp,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let (name, entry) = (name(key)?, DurableWatermark::journal_entry(timestamp));
        for location in self.of_kind(kind) {
            location.store.raise_watermark(SCOPE, &name, entry, deadline).await?;
        }
        Ok(())
    }

    fn of_kind(&self, kind: WatermarkKind) -> impl Iterator<Item = &Location> {
        self.all.iter().filter(move |location| location.origin.kind == kind).map(AsRef::as_ref)
    }
}

fn is_in_force(entry: LamportTimestamp) -> bool {
    entry.value % 2 == 1
}

fn name(text: &str) -> Result<SequenceName, StoreError> {
    SequenceName::new(text).map_err(|why| StoreError::new(StoreErrorKind::Refused, why.to_string()))
}
