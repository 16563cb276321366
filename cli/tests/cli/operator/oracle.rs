//! Tracks every issued ID and every drop, and the places where evidence of them must survive.
//!
//! The oracle follows `docs/reference/lost-writes.md`. It sees only what the operator did and what
//! the clients answered, and never reads a row or a watermark.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use anyhow::{Result, bail, ensure};

use super::deployment::Host;

/// A sequence's name, or the combined name of a key.
pub(super) type Counter = &'static str;

pub(super) fn sequence_of(counter: Counter) -> &'static str {
    counter.split(':').next().unwrap()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Client {
    Command(Host),
    Server(Host),
    /// The database that is being migrated.
    Source,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    /// The row or the store's own watermarks.
    Store,
    IndependentStore,
    Host(Host),
    Source,
}

/// Why a duplicate is a documented limit. Each applies only between a loss and its recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Excuse {
    /// The evidence is on another host, which has not published it.
    EvidenceOnAnotherHost,
    /// The evidence was lost with a host.
    EvidenceLost,
    /// A server issued an ID that it had reserved before a restore.
    BufferedBeforeRestore,
}

/// The IDs and the drops of which a snapshot of the store has evidence.
#[derive(Clone, Default)]
pub(super) struct Evidence {
    ids: BTreeSet<(Counter, i64)>,
    drops: BTreeSet<usize>,
}

/// The journal entry of a drop or a move.
struct DropEntry {
    /// Distinguishes it from earlier drops of the same sequence.
    number: usize,
    places: BTreeSet<Place>,
    /// The hosts whose servers may still buffer IDs that they reserved before the drop.
    buffering: BTreeSet<Host>,
}

pub(super) struct Oracle {
    has_independent_store: bool,
    issued: BTreeMap<(Counter, i64), BTreeSet<Place>>,
    /// The IDs that a migration has left to the source, and that it has yet to use. They count as
    /// issued, so the target causes the duplicate whichever side uses one first.
    headroom: BTreeSet<(Counter, i64)>,
    /// Servers that may still buffer IDs of a sequence whose reservation the store has lost.
    stale_buffers: BTreeSet<(Host, &'static str)>,
    /// The entry of each sequence that is dropped or moved.
    drops: BTreeMap<&'static str, DropEntry>,
    drop_count: usize,
    /// Whether the store has lost data since the last finished recovery.
    is_loss_unrecovered: bool,
    pub(super) excused: BTreeMap<Excuse, usize>,
}

impl Oracle {
    pub(super) fn new(has_independent_store: bool) -> Self {
        let (issued, headroom, stale_buffers, is_loss_unrecovered, excused) = Default::default();
        Self {
            has_independent_store,
            issued,
            headroom,
            stale_buffers,
            drops: BTreeMap::new(),
            drop_count: 0,
            is_loss_unrecovered,
            excused,
        }
    }

    /// Returns the places that a client checks before it issues an ID, and updates afterward.
    fn places(&self, client: Client, counter: Counter) -> BTreeSet<Place> {
        let (host, is_stale) = match client {
            Client::Source => return [Place::Source].into(),
            Client::Command(host) => (host, false),
            Client::Server(host) => (host, self.stale_buffers.contains(&(host, counter))),
        };
        let store = (!is_stale).then_some(Place::Store);
        let independent = self.has_independent_store.then_some(Place::IndependentStore);
        [Some(Place::Host(host)), store, independent].into_iter().flatten().collect()
    }

    /// Records an ID. Fails if it is a duplicate without an excuse, or if the client can see that
    /// its sequence was dropped.
    pub(super) fn issue(&mut self, client: Client, counter: Counter, id: i64) -> Result<()> {
        let places = self.places(client, counter);
        let is_headroom = client == Client::Source && self.headroom.remove(&(counter, id));
        if let Some(evidence) = self.issued.get(&(counter, id)).filter(|_| !is_headroom) {
            let duplicate = format!("duplicate: {client:?} reissued {counter} {id}");
            ensure!(self.is_loss_unrecovered, "{duplicate} although every loss was recovered");
            ensure!(evidence.is_disjoint(&places), "{duplicate} despite evidence in {evidence:?}");
            let is_excusable = !self.has_independent_store && client != Client::Source;
            ensure!(is_excusable, "{duplicate}, which no loss explains");
            let excuse = if evidence.contains(&Place::Store) {
                Excuse::BufferedBeforeRestore
            } else if evidence.is_empty() {
                Excuse::EvidenceLost
            } else {
                Excuse::EvidenceOnAnotherHost
            };
            *self.excused.entry(excuse).or_default() += 1;
        }
        if let Some(entry) = self.drops.get(sequence_of(counter)) {
            let is_buffered = entry.buffering.iter().any(|host| client == Client::Server(*host));
            ensure!(
                is_buffered || entry.places.is_disjoint(&places),
                "lost drop: {client:?} issued {counter} {id} despite the entry in {:?}",
                entry.places
            );
        }
        self.issued.entry((counter, id)).or_default().extend(places);
        Ok(())
    }

    /// Records that `host` has dropped or moved a sequence, while the servers on `buffering` may
    /// hold its IDs.
    pub(super) fn record_drop(&mut self, host: Host, sequence: &'static str, buffering: &[Host]) {
        self.drop_count += 1;
        let entry = DropEntry {
            number: self.drop_count,
            places: self.places(Client::Command(host), sequence),
            buffering: buffering.iter().copied().collect(),
        };
        self.drops.insert(sequence, entry);
    }

    /// Returns whether the entry of a sequence's drop survives where a client looks.
    pub(super) fn sees_drop(&self, client: Client, sequence: &'static str) -> bool {
        let places = self.places(client, sequence);
        self.drops.get(sequence).is_some_and(|entry| !entry.places.is_disjoint(&places))
    }

    /// Returns whether a sequence was dropped, and the store has lost that entry.
    pub(super) fn is_drop_lost(&self, sequence: &str) -> bool {
        self.drops.get(sequence).is_some_and(|entry| !entry.places.contains(&Place::Store))
    }

    /// Records that a host has copied the entry of a drop to the store, if it can see one.
    pub(super) fn publish_drop(&mut self, host: Host, sequence: &'static str) {
        if self.sees_drop(Client::Command(host), sequence) {
            self.drops.get_mut(sequence).unwrap().places.insert(Place::Store);
        }
    }

    /// Records that a command has refused a dropped sequence, and has therefore copied the entry
    /// to all its locations.
    pub(super) fn spread_drop(&mut self, host: Host, sequence: &'static str) {
        if self.sees_drop(Client::Command(host), sequence) {
            let places = self.places(Client::Command(host), sequence);
            self.drops.get_mut(sequence).unwrap().places.extend(places);
        }
    }

    /// Records that the store has kept only the entries of drops that are in `snapshot`.
    pub(super) fn restore_drops(&mut self, snapshot: &Evidence) {
        for DropEntry { number, places, .. } in self.drops.values_mut() {
            places.remove(&Place::Store);
            places.extend(snapshot.drops.contains(number).then_some(Place::Store));
        }
    }

    pub(super) fn revive(&mut self, sequence: &str) {
        self.drops.remove(sequence);
    }

    /// Forgets the entries of all drops, since they belong to the previous store or tables.
    pub(super) fn forget_drops(&mut self) {
        self.drops.clear();
    }

    /// Records that a host's server has started with empty buffers.
    pub(super) fn start_server(&mut self, host: Host) {
        self.stale_buffers.retain(|(stale, _)| *stale != host);
        for entry in self.drops.values_mut() {
            entry.buffering.remove(&host);
        }
    }

    /// Records IDs that another system has issued, after `advance` or `import` has skipped them.
    pub(super) fn skip(&mut self, counter: Counter, ids: RangeInclusive<i64>) {
        let mut places = BTreeSet::from([Place::Store]);
        places.extend(self.has_independent_store.then_some(Place::IndependentStore));
        self.issued.extend(ids.map(|id| ((counter, id), places.clone())));
    }

    /// Records that a migration, seeded on `host`, has left `ids` to the source.
    pub(super) fn leave_to_source(&mut self, host: Host, counter: Counter, ids: Range<i64>) {
        let places = self.places(Client::Command(host), counter);
        for id in ids.map(|id| (counter, id)) {
            if !self.issued.contains_key(&id) || self.headroom.contains(&id) {
                self.issued.entry(id).or_default().extend(&places);
                self.headroom.insert(id);
            }
        }
    }

    /// Returns the issued ID that is furthest from zero, or zero.
    pub(super) fn last_id(&self, counter: Counter) -> i64 {
        let ids = self.issued.range((counter, i64::MIN)..=(counter, i64::MAX));
        let ids = ids.filter(|(id, _)| !self.headroom.contains(id));
        ids.map(|((_, id), _)| *id).max_by_key(|id| id.abs()).unwrap_or(0)
    }

    /// Fails if a host reports a position although it has evidence of a later ID.
    pub(super) fn check_position(&self, host: Host, counter: Counter, value: i64) -> Result<()> {
        let places = self.places(Client::Command(host), counter);
        for ((_, id), evidence) in self.issued.range((counter, i64::MIN)..=(counter, i64::MAX)) {
            if id.abs() > value.abs() && !evidence.is_disjoint(&places) {
                bail!("{host} reported {counter} at {value} despite evidence of {id}");
            }
        }
        Ok(())
    }

    /// Adds `to` to the IDs of a sequence that have evidence in any of `from`.
    fn copy(&mut self, sequence: &str, from: &BTreeSet<Place>, to: &BTreeSet<Place>) {
        for ((counter, _), evidence) in &mut self.issued {
            if sequence_of(counter) == sequence && !evidence.is_disjoint(from) {
                evidence.extend(to);
            }
        }
    }

    /// Records that a command has copied a host's evidence about a sequence to the store.
    pub(super) fn publish(&mut self, host: Host, sequence: &'static str) {
        self.copy(sequence, &self.places(Client::Command(host), sequence), &[Place::Store].into());
    }

    /// Records that a migration step has moved `to` past the IDs of which `from` has evidence.
    pub(super) fn hand_over(&mut self, sequence: &'static str, from: Client, to: Client) {
        self.copy(sequence, &self.places(from, sequence), &self.places(to, sequence));
    }

    /// Records the end of the recovery procedure, after which no client may reissue any ID.
    pub(super) fn complete_recovery(&mut self) {
        for evidence in self.issued.values_mut() {
            evidence.insert(Place::Store);
        }
        self.stale_buffers.clear();
        self.is_loss_unrecovered = false;
    }

    /// Records that the store, and the watermark store if there now is one, have all evidence.
    pub(super) fn reconcile(&mut self, has_independent_store: bool) {
        self.has_independent_store = has_independent_store;
        let drops = self.drops.values_mut().map(|entry| &mut entry.places);
        for places in self.issued.values_mut().chain(drops) {
            if places.remove(&Place::IndependentStore) || places.contains(&Place::Store) {
                places.insert(Place::Store);
                places.extend(has_independent_store.then_some(Place::IndependentStore));
            }
        }
        self.is_loss_unrecovered = false;
    }

    pub(super) fn lose_host(&mut self, host: Host) {
        let drops = self.drops.values_mut().map(|entry| &mut entry.places);
        for evidence in self.issued.values_mut().chain(drops) {
            evidence.remove(&Place::Host(host));
        }
    }

    /// Returns whether a counter was first used in the period that the store has lost.
    pub(super) fn is_unknown_to_store(&self, counter: Counter) -> bool {
        let mut ids = self.issued.range((counter, i64::MIN)..=(counter, i64::MAX));
        self.last_id(counter) != 0 && ids.all(|(_, evidence)| !evidence.contains(&Place::Store))
    }

    pub(super) fn stored(&self) -> Evidence {
        let stored = self.issued.iter().filter(|(_, evidence)| evidence.contains(&Place::Store));
        let drops = self.drops.values().filter(|entry| entry.places.contains(&Place::Store));
        Evidence {
            ids: stored.map(|(id, _)| *id).collect(),
            drops: drops.map(|entry| entry.number).collect(),
        }
    }

    pub(super) fn restore(&mut self, snapshot: &Evidence) {
        self.is_loss_unrecovered = true;
        self.restore_drops(snapshot);
        for (id, evidence) in &mut self.issued {
            evidence.remove(&Place::Store);
            evidence.extend(snapshot.ids.contains(id).then_some(Place::Store));
        }
    }

    /// Records that a server may hold IDs that it reserved before a restore.
    pub(super) fn set_stale(&mut self, host: Host, sequence: &'static str) {
        self.stale_buffers.insert((host, sequence));
    }
}
