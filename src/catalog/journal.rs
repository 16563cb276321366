//! The progress of a recovery or a move, kept in the store so that another run can continue it.
//!
//! Entries are watermarks in scopes of their own. An entry's value is twice the Unix time of its
//! last change, plus 1 while it is open, so it only moves forward.

use std::collections::BTreeMap;
use std::time::Duration;

use uuid::Uuid;

use super::Catalog;
use crate::error::Error;
use crate::protocol::moved;
use crate::runtime::{Clock as _, OsClock};
use crate::store::{DurableWatermark, StoreError, StoreErrorKind};
use crate::values::{LamportTimestamp, SequenceName};

/// The sequences that a recovery has yet to move by the margin.
pub(crate) const MARGINS: &str = "journal/margins";
/// The hosts that have published their evidence since the last recovery.
pub(crate) const HOSTS: &str = "journal/hosts";
/// The sequences that a move has yet to hand over, in both stores. The tag identifies the target,
/// and is nil once the sequence may be in service in this store.
pub(crate) const MOVES: &str = "journal/moves";

/// Why a sequence that was moved cannot be revived.
pub(crate) const MOVED: &str = "the sequence was moved, so give its clients the URL of the new \
    store; to bring it back, drop it there and pass a later backup of that store with --from";
/// Why a sequence that is being moved cannot be revived.
pub(crate) const MOVING: &str =
    "the move of the sequence is unfinished; run the same `move` command again";

#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry(LamportTimestamp);

impl Entry {
    pub(crate) fn is_open(self) -> bool {
        self.0.value % 2 == 1
    }

    /// Returns the time since the entry last changed.
    pub(crate) fn age(self) -> Duration {
        Duration::from_secs(now().saturating_sub(self.0.value / 2).try_into().unwrap_or(0))
    }

    /// Returns the UUID that the entry was written with.
    pub(crate) fn tag(self) -> Uuid {
        self.0.node
    }
}

/// The entries of one scope.
#[derive(Debug)]
pub(crate) struct Journal {
    catalog: Catalog,
    scope: &'static str,
    pub(crate) entries: BTreeMap<SequenceName, Entry>,
}

impl Journal {
    pub(crate) fn new(catalog: &Catalog, scope: &'static str) -> Self {
        Self { catalog: catalog.clone(), scope, entries: BTreeMap::new() }
    }

    pub(crate) async fn read(&mut self) -> Result<(), Error> {
        let Self { catalog, scope, .. } = self;
        let Some(table) = catalog.store.store().watermarks() else { return Ok(()) };
        let (rng, deadline) = catalog.begin().await?;
        let list = || table.list_watermarks(scope, deadline);
        for name in catalog.store.retry_read(&rng, deadline, list).await? {
            self.read_one(&name).await?;
        }
        Ok(())
    }

    pub(crate) async fn read_one(&mut self, name: &SequenceName) -> Result<Option<Entry>, Error> {
        let Self { catalog, scope, entries } = self;
        let Some(table) = catalog.store.store().watermarks() else { return Ok(None) };
        let (rng, deadline) = catalog.begin().await?;
        let read = || table.read_watermarks(scope, name, deadline);
        let found = catalog.store.retry_read(&rng, deadline, read).await?;
        let entry = found.first().map(|watermark| Entry(watermark.row.timestamp));
        entries.extend(entry.map(|entry| (name.clone(), entry)));
        Ok(entry)
    }

    pub(crate) fn is_open(&self, name: &SequenceName) -> bool {
        self.entries.get(name).is_some_and(|entry| entry.is_open())
    }

    pub(crate) async fn open(&mut self, name: &SequenceName, tag: Uuid) -> Result<(), Error> {
        self.write(name, true, tag).await
    }

    /// Closes an entry, and creates it if necessary.
    pub(crate) async fn close(&mut self, name: &SequenceName) -> Result<(), Error> {
        let tag = self.entries.get(name).map_or(Uuid::nil(), |entry| entry.tag());
        self.write(name, false, tag).await
    }

    async fn write(&mut self, name: &SequenceName, is_open: bool, tag: Uuid) -> Result<(), Error> {
        let Self { catalog, scope, entries } = self;
        let Some(table) = catalog.store.store().watermarks() else {
            let error = StoreError::new(StoreErrorKind::Refused, "this store keeps no watermarks");
            return Err(catalog.store.refused(error));
        };
        // The previous writer's clock may be ahead.
        let next = entries.get(name).map_or(0, |entry| (entry.0.value / 2).saturating_add(1));
        let value = now().max(next).saturating_mul(2).saturating_add(i64::from(is_open));
        let timestamp = LamportTimestamp::new(value, tag);
        let (rng, deadline) = catalog.begin().await?;
        let watermark = DurableWatermark::journal_entry(timestamp);
        let raise = || table.raise_watermark(scope, name, watermark, deadline);
        catalog.store.retry_read(&rng, deadline, raise).await?;
        entries.insert(name.clone(), Entry(timestamp));
        Ok(())
    }
}

impl Catalog {
    /// Returns the entry of a move that keeps this sequence dropped, because another store issues
    /// its IDs or has yet to hand them over.
    pub(crate) async fn read_move(&self, name: &SequenceName) -> Result<Option<Entry>, Error> {
        match Journal::new(self, MOVES).read_one(name).await {
            Ok(entry) => Ok(entry.filter(|entry| !entry.tag().is_nil())),
            // A move needs the table of watermarks, which older installations lack.
            Err(error @ Error::Refused { .. }) => {
                let (table, (_, deadline)) = (self.store.store().watermarks(), self.begin().await?);
                match table {
                    Some(table) if matches!(table.exists(deadline).await, Ok(false)) => Ok(None),
                    _ => Err(error),
                }
            }
            Err(error) => Err(error),
        }
    }

    /// Fails if recreating this dropped sequence would put it into service in two stores.
    pub(crate) async fn check_not_moved(&self, name: &SequenceName) -> Result<(), Error> {
        let Some(entry) = self.read_move(name).await? else { return Ok(()) };
        let reason = if entry.is_open() { MOVING } else { MOVED };
        Err(Error::RecoveryBlocked { sequence: name.clone(), reason: reason.to_owned() })
    }

    /// Notes that a move no longer keeps a sequence dropped, so this store is in service.
    pub(crate) async fn forget_move(&self, name: &SequenceName) -> Result<(), Error> {
        let mut moves = Journal::new(self, MOVES);
        moves.read_one(name).await?;
        moves.write(name, false, Uuid::nil()).await?;
        self.set_moved(false).await
    }

    /// Notes whether another store has replaced this one, in which case clients create no sequences.
    pub(crate) async fn set_moved(&self, is_moved: bool) -> Result<(), Error> {
        let (mut journal, name) = (Journal::new(self, moved::SCOPE), moved::entry_name()?);
        journal.read_one(&name).await?;
        if journal.is_open(&name) != is_moved {
            journal.write(&name, is_moved, Uuid::nil()).await?;
        }
        Ok(())
    }
}

fn now() -> i64 {
    OsClock.time_of_day().as_secs().try_into().unwrap_or(i64::MAX)
}
