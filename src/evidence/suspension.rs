//! Suspends a store's declaration, and chooses its successor (S34).

use uuid::Uuid;

use super::declaration::{conflict, refused};
use super::journal::{Entry, Journal, Kind};
use super::{Declaration, Locations};
use crate::store::StoreError;

impl Locations {
    /// Makes all clients stop reserving, and returns the entry that says so.
    pub(crate) async fn suspend(
        &self,
        entry: Entry,
        journal: Journal<'_>,
    ) -> Result<Entry, StoreError> {
        let latest = journal.read(Kind::Protection, &Kind::Protection.name()).await?;
        let entry = match latest.filter(|it| it.time > entry.time) {
            Some(latest) if latest.tag != entry.with_suspension(true).tag => return Err(conflict()),
            latest => latest.unwrap_or(entry),
        };
        let mut suspended = entry.with_suspension(true);
        if !entry.is_suspended() {
            // A database that cannot be written must fail before the clients are affected.
            self.write_declaration(entry, journal).await?;
            // Without the independent store, hosts may have later entries than the store has.
            let now = Entry::after(Some(entry), true, entry.tag).time;
            suspended.time = if self.decides(entry) { entry.time + 1 } else { now };
        }
        self.write_declaration(suspended, journal).await.map(|()| suspended)
    }

    /// Returns whether this client's independent store decides what follows `entry`.
    pub(crate) fn decides(&self, entry: Entry) -> bool {
        entry.to_declaration() == Declaration::Independent && self.independent().is_some()
    }

    /// Ends a suspension in one location, and returns the entry for the others. All operators write
    /// the same time, so the first entry stays.
    pub(crate) async fn choose_successor(
        &self,
        suspended: Entry,
        tag: Uuid,
        Journal { deadline, .. }: Journal<'_>,
    ) -> Result<Entry, StoreError> {
        let (kind, identity) = (Kind::Protection, self.identity(deadline).await?);
        let location = if self.decides(suspended) { self.independent() } else { self.own() };
        let scope = location.and_then(|it| kind.scope(it.origin.kind, &identity));
        let Some((location, scope)) = location.zip(scope) else {
            return Err(refused("this store keeps no watermarks", "choose another store"));
        };
        let own = Entry { time: suspended.time + 1, is_open: !tag.is_nil(), tag };
        location.raise(&scope, &kind.name(), own.encode(kind), deadline).await?;
        let found = location.read(&scope, &kind.name(), deadline).await?;
        let choice = |it: Entry| (it.to_declaration(), it.tag.as_u64_pair().0, it.is_suspended());
        let found = found.iter().map(|it| Entry::decode(kind, it)).max();
        found.filter(|found| choice(*found) == choice(own)).ok_or_else(conflict)
    }
}
