//! The journal: decisions that must outlast lost writes, such as drops and moves (S27).
//!
//! An entry is stored as a watermark, in the same locations, and only moves forward. It therefore
//! survives whatever a watermark survives, and applies to the same store instances.
//!
//! Entries cannot be deleted, so a decision is undone by a later entry that is closed. Within a
//! location, each kind of entry has its own scope.

mod declaration;
mod entry;
mod identities;
mod nodes;
mod signs;
mod skips;
mod unsynced;
mod urls;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use uuid::Uuid;

pub(crate) use self::declaration::{Choice, Conversion, DeclarationEntry, Declarations};
pub(crate) use self::entry::{Entry, Kind, name_of};
pub use self::identities::Identities;
pub(super) use self::nodes::StoredNodes;
pub(super) use self::signs::Compared;
pub(crate) use self::signs::Subject;
pub(crate) use self::skips::SkipTarget;
pub(super) use self::unsynced::UnsyncedEntries;
pub(super) use self::urls::UrlRecord;
use super::location::Location;
use super::{Instances, Locations, WatermarkFailure, WatermarkKind};
use crate::runtime::boxed;
use crate::runtime::concurrent::{join_all, try_join_all};
use crate::store::{NodeStatus, StoreError, StoreErrorKind, StoreFuture};
use crate::values::SequenceName;

/// The journal of one store, for requests with one deadline.
#[derive(Clone, Copy)]
pub(crate) struct Journal<'a> {
    pub(crate) locations: &'a Locations,
    /// The instances whose entries apply, if there may be others than the current one.
    instances: Option<&'a Instances>,
    /// The locations that an operator has been told are unreadable.
    reported: Option<&'a [WatermarkFailure]>,
    /// Whether the [remote](Locations::is_remote) locations are left out of reads.
    is_local: bool,
    pub(crate) deadline: Instant,
}

/// The entry that counts, among those of all locations.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Found {
    pub(crate) entry: Entry,
    /// Whether it may come from a clone of this store rather than from its past.
    pub(crate) may_be_from_clone: bool,
    /// The latest entry that was read, even if it does not count.
    pub(super) latest: Entry,
    pub(super) is_in_store: bool,
    pub(super) is_everywhere: bool,
}

/// What one location has for one store instance.
struct Stored {
    location: WatermarkKind,
    instance: Uuid,
    entry: Option<Entry>,
}

impl Found {
    /// Chooses the entry that counts among the `copies` of all locations and instances.
    fn among(copies: &[Stored], kind: Kind, instances: &Instances) -> Option<Self> {
        let may_be_clone = |copy: &Stored| instances.may_be_clone(copy.instance);
        let own = latest_entry(kind, copies.iter().filter(|copy| !may_be_clone(copy)));
        let foreign = latest_entry(kind, copies.iter().filter(|copy| may_be_clone(copy)));

        // A possible clone overrides this store's own entry only to stop the sequence.
        let overriding = foreign.filter(|foreign| match own {
            Some(own) => foreign.is_open && !own.is_open && *foreign > own,
            None => true,
        });
        let entry = overriding.or(own)?;

        let lacking =
            || copies.iter().filter(|copy| copy.instance == instances.current && !copy.has(entry));
        Some(Self {
            entry,
            latest: copies.iter().filter_map(|copy| copy.entry).fold(entry, Entry::max),
            may_be_from_clone: overriding.is_some(),
            is_in_store: lacking().all(|copy| copy.location != WatermarkKind::Store),
            is_everywhere: lacking().next().is_none(),
        })
    }
}

impl Stored {
    /// Returns whether this copy has the time and the state of `entry`, with any tag.
    fn has(&self, entry: Entry) -> bool {
        self.entry.is_some_and(|own| own.time == entry.time && own.is_open == entry.is_open)
    }
}

/// Returns the latest entry of `copies`. At the same time, an open entry wins over a closed one.
fn latest_entry<'a>(kind: Kind, copies: impl Iterator<Item = &'a Stored>) -> Option<Entry> {
    let rank = |copy: &&Stored| {
        // Clients with different watermark stores must agree on which one is required.
        let wins_tie = kind == Kind::Registration && copy.location == WatermarkKind::Store;
        copy.entry.map(|entry| (entry.time, entry.is_open, wins_tie, entry.tag))
    };
    copies.max_by_key(rank)?.entry
}

impl Locations {
    pub(crate) fn journal(&self, deadline: Instant) -> Journal<'_> {
        Journal { locations: self, instances: None, reported: None, is_local: false, deadline }
    }
}

impl<'a> Journal<'a> {
    /// Also uses the entries of the instances that a sequence's watermarks link to this store.
    pub(crate) fn of(self, instances: &'a Instances) -> Self {
        Self { instances: Some(instances), ..self }
    }

    /// Skips the locations in `failures`, and fails if any other cannot be read, even an optional
    /// one.
    pub(crate) fn except(self, failures: &'a [WatermarkFailure]) -> Self {
        Self { reported: Some(failures), ..self }
    }

    /// Reads only the locations that need no request over the network.
    pub(crate) fn local(self) -> Self {
        Self { is_local: true, ..self }
    }

    pub(crate) async fn read(
        self,
        kind: Kind,
        name: &SequenceName,
    ) -> Result<Option<Entry>, StoreError> {
        Ok(self.find(kind, name).await?.map(|found| found.entry))
    }

    /// Returns the latest entry. One from a possible clone can stop a sequence, but not release it.
    #[boxed]
    pub(super) async fn find(
        self,
        kind: Kind,
        name: &'a SequenceName,
    ) -> Result<Option<Found>, StoreError> {
        let (instances, mut copies) = self.fetch(kind, name).await?;
        if matches!(kind, Kind::Departure | Kind::Arrival | Kind::Replacement) {
            // These entries name the other store of a move, which may share this one's scope. An
            // entry that names this store therefore belongs to the other.
            let own_tags = self.locations.tags(instances.lineage(), self.deadline).await?;
            copies.retain(|copy| copy.entry.is_none_or(|entry| !own_tags.contains(&entry.tag)));
        }
        Ok(Found::among(&copies, kind, &instances))
    }

    /// Returns the nodes among `ids` that have an entry, as of their latest start that needs no
    /// skip.
    pub(crate) async fn read_nodes(
        self,
        ids: impl Iterator<Item = &Uuid> + Send,
    ) -> Result<BTreeMap<Uuid, NodeStatus>, StoreError> {
        let reads = ids.map(|id| async move {
            let entry = self.read_node(*id).await?;
            Ok::<_, StoreError>(entry.map(|entry| (*id, entry.to_node())))
        });
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    /// Returns whether every location has `entry` or a later one.
    pub(crate) async fn has_kept(
        self,
        kind: Kind,
        name: &SequenceName,
        entry: Entry,
    ) -> Result<bool, StoreError> {
        let (_, copies) = self.fetch(kind, name).await?;
        Ok(copies.iter().all(|copy| copy.entry >= Some(entry)))
    }

    /// Returns the entries of one kind in one location.
    pub(crate) async fn list(
        self,
        kind: Kind,
        location: WatermarkKind,
    ) -> Result<BTreeMap<SequenceName, Entry>, StoreError> {
        let scope = kind.scope(location, &self.locations.identity(self.deadline).await?);
        let location =
            self.locations.all.iter().find(|candidate| candidate.origin.kind == location);
        let mut entries = BTreeMap::new();
        let Some((location, scope)) = location.zip(scope) else { return Ok(entries) };

        for name in location.store.list_watermarks(&scope, self.deadline).await? {
            let stored = location.store.read_watermarks(&scope, &name, self.deadline).await?;
            entries.extend(stored.first().map(|stored| (name, Entry::decode(kind, stored))));
        }
        Ok(entries)
    }

    /// Opens an entry as of now.
    pub(crate) fn open(
        self,
        kind: Kind,
        name: &'a SequenceName,
        tag: Uuid,
    ) -> StoreFuture<'a, Entry> {
        let is_open = true;
        self.set(kind, name, is_open, tag)
    }

    /// Closes an entry as of now.
    pub(crate) fn close(
        self,
        kind: Kind,
        name: &'a SequenceName,
        tag: Uuid,
    ) -> StoreFuture<'a, Entry> {
        let is_open = false;
        self.set(kind, name, is_open, tag)
    }

    /// Opens or closes an entry as of now.
    #[boxed]
    pub(crate) async fn set(
        self,
        kind: Kind,
        name: &'a SequenceName,
        is_open: bool,
        tag: Uuid,
    ) -> Result<Entry, StoreError> {
        let (_, copies) = self.fetch(kind, name).await?;
        let previous = copies.iter().filter_map(|copy| copy.entry).max();
        let entry = Entry { time: Entry::time_after(previous), is_open, tag };
        self.write(kind, name, entry).await.map(|()| entry)
    }

    /// Makes every client refuse a sequence until an operator has recovered it (S25).
    pub(crate) async fn stop(self, name: &'a SequenceName) -> Result<(), StoreError> {
        if !self.read(Kind::Margin, name).await?.is_some_and(|entry| entry.is_open) {
            self.open(Kind::Margin, name, Uuid::nil()).await?;
        }
        Ok(())
    }

    /// Like [`stop`](Self::stop), for a restore that another sequence has shown (S39).
    pub(crate) async fn stop_after_restore(self, name: &'a SequenceName) -> Result<(), StoreError> {
        match self.find(Kind::Margin, name).await?.filter(|found| found.entry.is_open) {
            // Only this host may still have that stop.
            Some(found) => self.publish(Kind::Margin, name, Some(found)).await,
            None => self.open(Kind::Margin, name, Entry::RESTORE).await.map(drop),
        }
    }

    /// Writes an entry to every location that keeps its kind, unless that has a later one.
    #[boxed]
    pub(crate) async fn write(
        self,
        kind: Kind,
        name: &'a SequenceName,
        entry: Entry,
    ) -> Result<(), StoreError> {
        let Self { locations, deadline, .. } = self;
        let identity = locations.identity(deadline).await?;
        let instance = self.instances.map_or(identity.instance, |instances| instances.current);
        let identity = &identity.with_instance(instance);

        // A location has a scope only for the kinds of entry that it keeps.
        let has_scope =
            |location: &Arc<Location>| kind.scope(location.origin.kind, identity).is_some();
        if !kind.works_without_table() && !locations.all.iter().any(has_scope) {
            return Err(StoreError::new(StoreErrorKind::Refused, "this store keeps no watermarks"));
        }

        // An entry is stored in the form of a watermark, so a write never replaces a later entry.
        let watermark = entry.encode(kind);
        let writes = locations.all.iter().map(|location| async move {
            let Some(scope) = kind.scope(location.origin.kind, identity) else { return Ok(()) };
            if location.is_own() && !kind.works_without_table() {
                // `Location::raise` would tolerate a missing table, which this entry needs.
                location.store.raise_watermark(&scope, name, watermark, deadline).await?;
            } else {
                location.raise(&scope, name, watermark, deadline).await?;
            }
            if location.is_own() && locations.has_nodes() {
                locations.unsynced_entries.add(kind, &scope, name, watermark);
            }
            Ok(())
        });

        // One failure does not cancel the other writes.
        join_all(writes).await.into_iter().collect()
    }

    /// Copies an entry to the locations that lack it, such as a store that was restored.
    pub(super) async fn publish(
        self,
        kind: Kind,
        name: &SequenceName,
        found: Option<Found>,
    ) -> Result<(), StoreError> {
        match found.filter(|found| !found.is_everywhere) {
            Some(found) => self.write(kind, name, found.entry).await,
            None => Ok(()),
        }
    }

    /// Reads an entry, and copies it to the locations that lack it.
    pub(crate) async fn spread(self, kind: Kind, name: &SequenceName) -> Result<(), StoreError> {
        self.publish(kind, name, self.find(kind, name).await?).await
    }

    /// Reads an entry from every location, for each instance.
    async fn fetch(
        self,
        kind: Kind,
        name: &SequenceName,
    ) -> Result<(Instances, Vec<Stored>), StoreError> {
        let identity = self.locations.identity(self.deadline).await?;
        let instances = self.instances.cloned().unwrap_or(Instances::only(identity.instance));

        let mut reads = Vec::new();
        for location in self.locations.all.iter().filter(|location| !self.omits(location)) {
            let scope_of =
                |instance| kind.scope(location.origin.kind, &identity.with_instance(instance));
            for &instance in &instances.related {
                // A scope that all instances share is read once, for the current one.
                let is_repeated = instance != instances.current
                    && scope_of(instance) == scope_of(instances.current);
                if !is_repeated && let Some(scope) = scope_of(instance) {
                    reads.push(self.fetch_copy(kind, name, location, instance, scope));
                }
            }
        }
        Ok((instances, try_join_all(reads).await?))
    }

    async fn fetch_copy(
        self,
        kind: Kind,
        name: &SequenceName,
        location: &Location,
        instance: Uuid,
        scope: String,
    ) -> Result<Stored, StoreError> {
        // `Location::read` takes an unusable optional location to be empty.
        let must_report_failure = self.reported.is_some() || kind.is_only_in_store();
        let stored = if must_report_failure {
            location.store.read_watermarks(&scope, name, self.deadline).await?
        } else {
            location.read(&scope, name, self.deadline).await?
        };

        let entry = stored.iter().map(|stored| Entry::decode(kind, stored)).max();
        Ok(Stored { location: location.origin.kind, instance, entry })
    }

    /// Returns whether reads leave out `location`.
    fn omits(self, location: &Location) -> bool {
        let failures = self.reported.unwrap_or_default();
        let is_reported = failures.iter().any(|failure| failure.origin == location.origin);
        is_reported || (self.is_local && self.locations.is_remote(location))
    }
}
