//! The writes that replace a store's declaration, of which only one operator's succeed (S34).

use super::declaration::{Access, refused};
use super::journal::Choice::Independent;
use super::journal::{Choice, DeclarationEntry, Entry, Journal, Kind};
use super::location::Location;
use crate::runtime::lock;
use crate::store::StoreError;

impl Journal<'_> {
    /// Makes all clients stop reserving, and returns the entry that says so.
    pub(crate) async fn suspend(
        self,
        entry: DeclarationEntry,
    ) -> Result<DeclarationEntry, StoreError> {
        let entry = match self.read_declarations().await?.current() {
            Some(latest) if latest.time > entry.time => {
                // Another operator was faster. Only a suspension of the same choice can be shared.
                if !latest.is_suspended || latest.choice != entry.choice {
                    return Err(conflict());
                }
                latest
            }
            _ => entry,
        };

        let mut suspended = DeclarationEntry { is_suspended: true, ..entry };
        if !entry.is_suspended {
            // A database that cannot be written must fail before the clients are affected.
            self.write_declaration(entry).await?;
            // Without the watermark store, hosts may have later entries than the store has.
            let now = Entry::time_after(Some(entry.encode()));
            suspended.time =
                if self.locations.independent().is_some() { entry.time + 1 } else { now };
        }

        self.write_declaration(suspended).await?;
        Ok(suspended)
    }

    /// Replaces `entry` in the watermark store, or else in the store, and returns the entry for
    /// the other locations. All operators end a suspension with the same time, so the first stays.
    pub(crate) async fn choose_successor(
        self,
        entry: DeclarationEntry,
        choice: Choice,
    ) -> Result<DeclarationEntry, StoreError> {
        let now = Entry::time_after(Some(entry.encode()));
        let time = if entry.is_suspended { entry.time + 1 } else { now };
        let own = DeclarationEntry { time, choice, is_suspended: false };

        let location = self.locations.independent().or(self.locations.own());
        let found = self.write_unless_later(location, entry.time, own).await?;

        let agrees = |found| match (found, choice) {
            // Operators who choose the same database draw different IDs for it.
            (Independent { url_checksum: a, .. }, Independent { url_checksum: b, .. }) => a == b,
            _ => found == choice,
        };
        found.filter(|winner| !winner.is_suspended && agrees(winner.choice)).ok_or_else(conflict)
    }

    /// Writes `entry` to every location, and fails unless this client then obeys it.
    pub(crate) async fn spread_declaration(
        self,
        entry: DeclarationEntry,
    ) -> Result<(), StoreError> {
        self.write_declaration(entry).await?;
        lock(&self.locations.declared).expire();
        self.check_settings(Access::Read).await?;
        let is_obeyed = self.locations.declaration() == entry.choice.declaration();
        if is_obeyed { Ok(()) } else { Err(conflict()) }
    }

    /// Writes `entry` to one location unless its own is later than `time`, and returns what it has.
    pub(super) async fn write_unless_later(
        self,
        location: Option<&Location>,
        time: i64,
        entry: DeclarationEntry,
    ) -> Result<Option<DeclarationEntry>, StoreError> {
        let kind = Kind::Protection;
        let name = &Kind::Protection.name();
        let deadline = self.deadline;

        let identity = self.locations.identity(deadline).await?;
        let no_watermarks = || refused("this store keeps no watermarks", "choose another store");
        let location = location.ok_or_else(no_watermarks)?;
        let scope = &kind.scope(location.origin.kind, &identity).ok_or_else(no_watermarks)?;

        let read = || async move {
            let found = location.read(scope, name, deadline).await?;
            Ok(found
                .iter()
                .map(|stored| Entry::decode(kind, stored))
                .max()
                .map(DeclarationEntry::decode))
        };
        if read().await?.is_none_or(|found| found.time <= time) {
            let watermark = entry.encode().encode(kind);
            location.store.raise_watermark(scope, name, watermark, deadline).await?;
        }
        read().await
    }
}

fn conflict() -> StoreError {
    refused(
        "another operator has chosen a different protection at the same time",
        "agree on one, and run the command again",
    )
}
