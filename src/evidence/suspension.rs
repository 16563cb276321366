//! The writes that replace a store's declaration, of which only one operator's succeed (S34).
//!
//! Several locations keep a copy of the declaration, and the one with the latest time counts. While
//! that is suspended, no client reserves.

use super::declaration::{Access, refused};
use super::journal::Choice::Independent;
use super::journal::{Choice, Conversion, DeclarationEntry, Entry, Journal, Kind};
use super::location::Location;
use crate::runtime::lock;
use crate::store::StoreError;

impl Journal<'_> {
    /// Makes all clients stop reserving, by replacing the declaration `entry` with a suspended
    /// copy, which it returns. Fails if another operator has changed the declaration meanwhile.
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
            // First write the unchanged entry as a test. If a database cannot be written, the
            // command then fails before it has affected any client.
            self.write_declaration(entry).await?;
            // The latest entry counts, so the suspension must be later than all others. Without the
            // watermark store, hosts may have later entries than `entry`, so it takes the current
            // time.
            let now = Entry::time_after(Some(entry.encode()));
            suspended.time =
                if self.locations.independent().is_some() { entry.time + 1 } else { now };
        }

        self.write_declaration(suspended).await?;
        Ok(suspended)
    }

    /// Replaces the declaration `entry` with the suspended choice `begun`, which all releases obey,
    /// and returns that. If another operator has begun or finished the same conversion meanwhile,
    /// returns that operator's entry instead.
    pub(crate) async fn begin_conversion(
        self,
        entry: DeclarationEntry,
        begun: Choice,
    ) -> Result<DeclarationEntry, StoreError> {
        let latest = self.read_declarations().await?.current().unwrap_or_default();
        let is_later = latest.time > entry.time;
        let is_same = latest.choice.declaration() == begun.declaration()
            && latest.choice.conversion() != Some(Conversion::NotBegun);

        let entry = match (is_later, is_same) {
            (true, false) => return Err(conflict()),
            (true, true) => latest,
            (false, _) if entry.choice == begun => entry,
            (false, _) => {
                let time = Entry::time_after(Some(entry.encode()));
                DeclarationEntry { time, choice: begun, is_suspended: true }
            }
        };
        self.write_declaration(entry).await.map(|()| entry)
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

    /// Writes the declaration `entry` to `location`, unless that has one that is later than `time`.
    /// Fails if there is no such location.
    ///
    /// Returns the declaration that the location has afterward, which may be that of a concurrent
    /// writer.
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
            // A declaration is stored as a journal entry, which in turn is stored as a watermark.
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
