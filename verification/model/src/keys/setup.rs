//! Bounds and rule variants of the per-key model.

use std::fmt;

use crate::checker::trace::quantity;

/// A deviation from the rules in `docs/design.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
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
    /// Only the key row.
    Key,
    /// The key row and the parent row, in one step.
    Table,
}

/// What a recovery knows about the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// It waits until every ID that passed the parent check is in the application's data.
    Complete,
    /// It reads the application's data at any time.
    Early,
}

/// Bounds of an exploration with two clients and one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Total number of calls that the clients may start.
    pub calls: u8,
    /// Maximum number of timeouts, abandoned calls and crashes. Evictions are unlimited.
    pub faults: u8,
    /// The extent of the single data loss, if any.
    pub loss: Option<Loss>,
    /// How the operator recovers from the loss, if at all.
    pub recovery: Option<Recovery>,
    /// Whether a third client, which predates keys, creates a sequence with the key's name.
    pub legacy_client: bool,
    /// Whether IDs must be unique and ordered even after the loss.
    pub requires_unique: bool,
}

impl Setup {
    pub(super) const BASE: Self = Self {
        calls: 2,
        faults: 0,
        loss: None,
        recovery: None,
        legacy_client: false,
        requires_unique: true,
    };
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (calls, faults) = (quantity(self.calls, "call"), quantity(self.faults, "fault"));
        write!(f, "2 clients, 1 key, {calls}, {faults}")?;
        let options = [
            (self.legacy_client, "; C creates an ordinary sequence with the key's name"),
            (self.loss == Some(Loss::Key), "; the key row is lost"),
            (self.loss == Some(Loss::Table), "; the table is truncated"),
            (self.recovery == Some(Recovery::Complete), " and recovered"),
            (self.recovery == Some(Recovery::Early), " and recovered without waiting for clients"),
        ];
        options.iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, text)| f.write_str(text))
    }
}
