//! Suspends a store's declaration, and chooses its successor (S34).

use super::declaration::{conflict, refused};
use super::journal::Choice::Independent;
use super::journal::{Choice, DeclarationEntry, Entry, Journal, Kind};
use crate::store::StoreError;

impl Journal<'_> {
    /// Makes all clients stop reserving, and returns the entry that says so.
    pub(crate) async fn suspend(
        self,
        entry: DeclarationEntry,
    ) -> Result<DeclarationEntry, StoreError> {
        let latest = self.read_declaration().await?;
        let entry = match latest.filter(|it| it.time > entry.time) {
            Some(it) if !it.is_suspended || it.choice != entry.choice => return Err(conflict()),
            latest => latest.unwrap_or(entry),
        };
        let mut suspended = DeclarationEntry { is_suspended: true, ..entry };
        if !entry.is_suspended {
            // A database that cannot be written must fail before the clients are affected.
            self.write_declaration(entry).await?;
            // Without the independent store, hosts may have later entries than the store has.
            let now = Entry::time_after(Some(entry.encode()));
            suspended.time = if self.locations.decides(entry) { entry.time + 1 } else { now };
        }
        self.write_declaration(suspended).await.map(|()| suspended)
    }

    /// Ends a suspension in one location, and returns the entry for the others. All operators write
    /// the same time, so the first entry stays.
    pub(crate) async fn choose_successor(
        self,
        suspended: DeclarationEntry,
        choice: Choice,
    ) -> Result<DeclarationEntry, StoreError> {
        let Self { locations, deadline, .. } = self;
        let (kind, identity) = (Kind::Protection, locations.identity(deadline).await?);
        let location =
            if locations.decides(suspended) { locations.independent() } else { locations.own() };
        let scope = location.and_then(|it| kind.scope(it.origin.kind, &identity));
        let Some((location, scope)) = location.zip(scope) else {
            return Err(refused("this store keeps no watermarks", "choose another store"));
        };
        let own = DeclarationEntry { time: suspended.time + 1, choice, is_suspended: false };
        location.raise(&scope, &kind.name(), own.encode().encode(kind), deadline).await?;
        let found = location.read(&scope, &kind.name(), deadline).await?;
        let agrees = |found| match (found, choice) {
            // Operators who choose the same database draw different IDs for it.
            (Independent { url_checksum: a, .. }, Independent { url_checksum: b, .. }) => a == b,
            _ => found == choice,
        };
        let found = found.iter().map(|it| Entry::decode(kind, it)).max();
        let found = found.map(DeclarationEntry::decode);
        found.filter(|it| !it.is_suspended && agrees(it.choice)).ok_or_else(conflict)
    }
}
