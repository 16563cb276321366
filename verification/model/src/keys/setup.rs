//! Bounds and rule variants of the per-key model.

use std::fmt;

use super::state::Location;
use crate::checker::trace::quantity;

/// A deviation from the rules in `docs/design.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// S17: a key's watermarks are read only when the key is not cached.
    CheckedOnlyOnLoad,
    /// S17: a key row must also have the node of a watermark with the same value.
    NodeCompared,
    /// S4: a read that confirms no write is compared with the cached row by value only.
    CachedNodeIgnored,
    /// S17: opening the sequence does not check the key that the host raised last.
    RecentUnchecked,
    /// S18: an ID is issued without raising its key's watermarks.
    Unraised,
    /// S19: a client marks the parent without raising the key's watermarks.
    Unpublished,
    /// S19: a client that finds a key behind does not mark the parent.
    Unmarked,
    /// S19: the mark is conditional on a parent row that was read after the key.
    MarkedLate,
    /// S20: a follower resumes without reading the key that stopped it.
    ResumedUnchecked,
    /// S22: a process opens a marked sequence.
    MarkIgnored,
    /// S22: recovery does not mark the parent before it advances the keys.
    RecoveredUnmarked,
    /// S22: recovery does not read the watermarks of keys.
    WatermarksIgnored,
    /// S21: the insert overwrites an existing row.
    UnconditionalInsert,
    /// S21: the insert writes a nil node.
    AnonymousInsert,
    /// S21: an insert that timed out is presumed to be applied eventually.
    InsertPresumed,
    /// S21: a key has a creation record, as in S6.
    CreationRecord,
    /// S21: key rows and ordinary rows are in different tables.
    SeparateTable,
    /// S22: the parent is read only when a process opens the sequence.
    ParentUnchecked,
    /// S22: the parent is not read after an update.
    OnlyInsertsChecked,
    /// S22: the parent is read before the write.
    ParentReadEarly,
    /// S22: a reservation in flight accepts the identity with which its process has resumed.
    IdentityRefreshed,
    /// S22: recovery restores the parent's old identity.
    IdentityKept,
    /// S22: recovery restores the parent before the keys.
    ParentRestoredFirst,
    /// S23: each write reserves a second ID for a later call.
    Buffered,
    /// S23: eviction cancels a reservation in flight, and its caller starts over.
    EvictedInFlight,
    /// S23: a client that reloads a key claims the ID in a row that it wrote.
    ClaimedOnReload,
    /// S23: a stop is stored in the key's cache entry.
    StopEvicted,
}

/// The data that is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The latest writes of the first key's row, as in a crash.
    Key,
    /// Every write since a backup, including the store's watermarks. The parent survives.
    Backup,
    /// The key rows, the parent row and the store's watermarks, in one step.
    Table,
}

/// Where the clients keep the watermarks of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Locations {
    /// Nowhere, which shows what S21 to S23 achieve by themselves.
    None,
    /// In the sequence's own store.
    Store,
    /// In the store and on one host each.
    Hosts,
    /// In the store and in a watermark store, which also stands for a shared host.
    Independent,
}

/// What a recovery knows about the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// It waits until every ID that passed the parent check is in the application's data.
    Complete,
    /// It reads the application's data at any time.
    Early,
    /// It reads the watermarks in the store and in the watermark store.
    Watermarks,
    /// It does the same after `recover --publish` has run on each host.
    Published,
}

/// An additional invariant that does not hold in every setup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// IDs are unique and ordered even after the loss.
    Unique,
    /// Not even a stop burns an ID.
    Gapless,
}

/// Bounds of an exploration with two clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Number of keys: 1 or 2.
    pub keys: u8,
    /// Total number of calls that the clients may start.
    pub calls: u8,
    /// Maximum number of timeouts, abandoned calls and crashes. Evictions are unlimited.
    pub faults: u8,
    /// The extent of the single data loss, if any.
    pub loss: Option<Loss>,
    /// Whether the loss occurs only while no reservation is in progress.
    pub is_idle: bool,
    /// Where the clients keep the watermarks of keys.
    pub locations: Locations,
    /// Whether client B predates the watermarks of keys and marks, but checks the parent (S22).
    pub unprotected_client: bool,
    /// How the operator recovers from the loss, if at all.
    pub recovery: Option<Recovery>,
    /// Whether a third client, which predates keys, creates a sequence with the key's name.
    pub legacy_client: bool,
    /// An additional invariant to check.
    pub claim: Option<Claim>,
}

impl Setup {
    pub(super) const BASE: Self = Self {
        keys: 1,
        calls: 2,
        faults: 0,
        loss: None,
        is_idle: false,
        locations: Locations::None,
        unprotected_client: false,
        recovery: None,
        legacy_client: false,
        claim: Some(Claim::Unique),
    };

    pub(super) fn keys(self) -> std::ops::Range<usize> {
        0..usize::from(self.keys)
    }

    pub(super) fn is_unprotected(self, client: usize) -> bool {
        self.unprotected_client && client == 1
    }

    /// Returns the locations that `client` reads and raises.
    pub(super) fn locations(self, client: usize) -> &'static [Location] {
        match self.locations {
            _ if self.is_unprotected(client) => &[],
            Locations::Hosts if client == 0 => &[Location::Store, Location::HostA],
            Locations::Hosts => &[Location::Store, Location::HostB],
            _ => self.remote_locations(),
        }
    }

    /// Returns the locations that every host can reach.
    pub(super) fn remote_locations(self) -> &'static [Location] {
        match self.locations {
            Locations::None => &[],
            Locations::Store | Locations::Hosts => &[Location::Store],
            Locations::Independent => &[Location::Store, Location::Independent],
        }
    }

    /// Returns whether the recovery reads a watermark for every ID that was issued.
    pub(super) fn has_complete_evidence(self) -> bool {
        let survives = match self.recovery {
            Some(Recovery::Watermarks) => {
                self.locations == Locations::Independent || self.loss == Some(Loss::Key)
            }
            recovery => recovery == Some(Recovery::Published),
        };
        survives && self.is_idle && !self.unprotected_client
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let calls = quantity(self.calls, "call");
        let faults = quantity(self.faults, "fault");
        write!(f, "2 clients, {}, {calls}, {faults}", quantity(self.keys, "key"))?;
        let options = [
            (self.locations == Locations::None, "; no watermarks"),
            (self.locations != Locations::None, "; watermarks in the store"),
            (self.locations == Locations::Hosts, " and on each host"),
            (self.locations == Locations::Independent, " and in a watermark store"),
            (self.unprotected_client, "; B keeps no watermarks"),
            (self.legacy_client, "; C creates an ordinary sequence with the key's name"),
            (self.loss == Some(Loss::Key), "; a key row is rolled back"),
            (self.loss == Some(Loss::Backup), "; a backup is restored"),
            (self.loss == Some(Loss::Table), "; the table is truncated"),
            (self.is_idle, " between reservations"),
            (self.recovery == Some(Recovery::Complete), " and recovered"),
            (self.recovery == Some(Recovery::Early), " and recovered without waiting for clients"),
            (self.recovery == Some(Recovery::Watermarks), "; `recover`"),
            (self.recovery == Some(Recovery::Published), "; `recover --publish`, then `recover`"),
        ];
        options.iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, text)| f.write_str(text))
    }
}
