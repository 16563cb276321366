//! The journal: decisions that must outlast lost writes, such as drops and moves (S27).
//!
//! An entry is stored as a watermark, in the same locations, and only moves forward. It therefore
//! survives whatever a watermark survives, and applies to the same store instances.

mod declaration;
mod entry;
mod urls;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use uuid::Uuid;

pub(crate) use self::declaration::{Choice, DeclarationEntry, Declarations};
pub(super) use self::entry::Checkpoint;
pub(crate) use self::entry::{Entry, Kind, name_of};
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
    pub(super) locations: &'a Locations,
    /// The instances whose entries apply, if there may be others than the current one.
    instances: Option<&'a Instances>,
    /// The locations that an operator has been told are unreadable.
    reported: Option<&'a [WatermarkFailure]>,
    /// Whether the [remote](Locations::is_remote) locations are left out of reads.
    is_local: bool,
    pub(super) deadline: Instant,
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
        let (instances, mut stored) = self.fetch(kind, name).await?;
        if matches!(kind, Kind::Departure | Kind::Arrival | Kind::Replacement) {
            // The target of a move may share its scope with the source.
            let tags = self.locations.tags(instances.lineage(), self.deadline).await?;
            stored.retain(|it| it.entry.is_none_or(|entry| !tags.contains(&entry.tag)));
        }
        let latest = |is_clone| {
            let group = stored.iter().filter(|it| instances.may_be_clone(it.instance) == is_clone);
            // Clients with different watermark stores must agree on which one is required.
            let wins_tie =
                |it: &Stored| it.location == WatermarkKind::Store && kind == Kind::Registration;
            let ranked = group.filter_map(|it| {
                it.entry.map(|entry| (entry.time, entry.is_open, wins_tie(it), entry))
            });
            ranked.max().map(|(.., entry)| entry)
        };
        let (own, foreign) = (latest(false), latest(true));
        let stops = |entry: &Entry| entry.is_open && own.is_none_or(|own| !own.is_open);
        let foreign = foreign.filter(|entry| own.is_none() || (stops(entry) && Some(*entry) > own));
        let Some(entry) = foreign.or(own) else { return Ok(None) };
        let mut lacking = stored.iter().filter(|it| {
            let state = |entry: Entry| (entry.time, entry.is_open);
            it.instance == instances.current && it.entry.map(state) != Some(state(entry))
        });
        Ok(Some(Found {
            entry,
            latest: stored.iter().filter_map(|it| it.entry).fold(entry, Entry::max),
            may_be_from_clone: foreign.is_some(),
            is_in_store: lacking.clone().all(|it| it.location != WatermarkKind::Store),
            is_everywhere: lacking.next().is_none(),
        }))
    }

    /// Returns the nodes among `ids` that have an entry, as of their latest start that needs no skip.
    pub(crate) async fn read_nodes(
        self,
        ids: impl Iterator<Item = &Uuid> + Send,
    ) -> Result<BTreeMap<Uuid, NodeStatus>, StoreError> {
        let reads = ids.map(|id| async move {
            let entry = self.read(Kind::Node, &name_of(*id)).await?;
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
        Ok(self.fetch(kind, name).await?.1.iter().all(|it| it.entry >= Some(entry)))
    }

    /// Returns the entries of one kind in one location.
    pub(crate) async fn list(
        self,
        kind: Kind,
        location: WatermarkKind,
    ) -> Result<BTreeMap<SequenceName, Entry>, StoreError> {
        let scope = kind.scope(location, &self.locations.identity(self.deadline).await?);
        let location = self.locations.all.iter().find(|it| it.origin.kind == location);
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
        let previous = self.fetch(kind, name).await?.1.iter().filter_map(|it| it.entry).max();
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
        let identity =
            &identity.with_instance(self.instances.map_or(identity.instance, |it| it.current));
        let has_scope =
            |location: &Arc<Location>| kind.scope(location.origin.kind, identity).is_some();
        if !kind.works_without_table() && !locations.all.iter().any(has_scope) {
            return Err(StoreError::new(StoreErrorKind::Refused, "this store keeps no watermarks"));
        }
        let watermark = entry.encode(kind);
        let writes = locations.all.iter().map(|location| async move {
            let Some(scope) = kind.scope(location.origin.kind, identity) else { return Ok(()) };
            if location.is_own() && !kind.works_without_table() {
                location.store.raise_watermark(&scope, name, watermark, deadline).await
            } else {
                location.raise(&scope, name, watermark, deadline).await
            }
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
        let is_skipped = |location: &Location| {
            self.reported.unwrap_or_default().iter().any(|it| it.origin == location.origin)
                || (self.is_local && self.locations.is_remote(location))
        };
        let mut reads = Vec::new();
        for location in self.locations.all.iter().filter(|location| !is_skipped(location)) {
            let scope =
                |instance| kind.scope(location.origin.kind, &identity.with_instance(instance));
            let is_needed =
                |it: &Uuid| *it == instances.current || scope(*it) != scope(instances.current);
            for instance in instances.related.iter().copied().filter(is_needed) {
                reads.extend(scope(instance).map(|scope| (location, instance, scope)));
            }
        }
        let reads = reads.into_iter().map(|(location, instance, scope)| async move {
            let stored = if self.reported.is_some() || kind.is_only_in_store() {
                location.store.read_watermarks(&scope, name, self.deadline).await?
            } else {
                location.read(&scope, name, self.deadline).await?
            };
            let entry = stored.iter().map(|stored| Entry::decode(kind, stored)).max();
            Ok::<_, StoreError>(Stored { location: location.origin.kind, instance, entry })
        });
        Ok((instances, try_join_all(reads).await?))
    }
}
