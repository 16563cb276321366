//! Where the rows are: the contract of a [`Store`], with one linearizable register per sequence. What to
//! send, and what an answer means, is decided by those who call it.
//!
//! A new store gets a folder here, and its URL scheme in `connect.rs`.

mod address;
mod by_name;
mod connect;
#[cfg(feature = "cassandra")]
pub mod cql;
mod handle;
mod lease;
mod lease_watch;
mod record;
mod record_queue;
mod record_writer;
#[cfg(feature = "sqlite")]
pub mod sqlite;
mod watermark;

use std::any::Any;
use std::fmt;
use std::future::Future;
use std::pin::Pin;

use tokio::time::Instant;
use uuid::Uuid;

#[doc(hidden)]
pub use self::address::address;
pub use self::connect::Connect;
pub use self::handle::StoreHandle;
pub use self::lease::{LeaseChange, LeaseRow, ListedLease};
pub(crate) use self::lease_watch::LeaseObservation;
pub(crate) use self::record::day;
pub use self::record::{Record, RecordKind, RecordPage, Records};
pub(crate) use self::record_writer::{RecordFields, RecordWriter};
pub(crate) use self::watermark::Watermark;
pub use crate::error::{StoreError, StoreErrorKind};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// What every method of a [`Store`] returns: a boxed future, so that a store can be a trait object.
pub type StoreFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>;

/// Where sequences live: a linearizable read and a compare-and-set of one row per name.
///
/// A store knows nothing of ranges, retries or conflicts: it carries out one operation and says truthfully what
/// became of it. Write your own to keep sequences elsewhere, and run
#[cfg_attr(feature = "testing", doc = "[`conformance_tests!`](crate::conformance_tests) on it.")]
#[cfg_attr(not(feature = "testing"), doc = "`conformance_tests!` (feature `testing`) on it.")]
///
/// # To ensure correctness
///
/// - Reads, swaps and insertions of one name are linearizable over all clients (S8).
/// - [`Swapped::Applied`] is answered only if this very call changed the row, durably.
/// - [`StoreErrorKind::NotApplied`] is returned only if the write was not applied and never will be. Everything that is
///   not certain is [`StoreErrorKind::Unknown`] (S3): a late write is harmless, a wrong verdict is a duplicate.
/// - A call is sent at most once. No layer below repeats a write (S8).
/// - Every call ends by its deadline, or soon after (S13).
/// - A row, once inserted, is never taken away (S6), and nothing but these methods writes it (S9).
///
/// # The creation record
///
/// Beside its row, each sequence has a creation record, which holds the identity that the sequence was created
/// with. It is written before the row and outlives it. So a row that was lost is noticed, and the sequence
/// does not start again with ids that were given before (S6). Two methods call it the sequence's birth.
///
/// Methods that later versions add have default implementations, so that a store written today goes on compiling.
pub trait Store: Any + Send + Sync {
    /// Where this is, for people: a URL without user or password.
    fn location(&self) -> String;

    /// Checks once, before anything else is sent, that the store is there, has the expected shape and can keep
    /// the promises above (S9, S16).
    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()>;

    /// Reads a sequence's row, linearizably.
    fn read<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>>;

    /// Reads the identity in the creation record, linearizably (S6).
    fn read_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>>;

    /// Whether no replica holds a row of this name (S6). An error if a replica can't be asked.
    fn confirm_absent<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, bool>;

    /// Writes a creation record: if there is none (`replaces` is `None`), or in place of the one that holds `replaces`.
    fn write_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped>;

    /// Inserts a row if there is none. Neither `row.created` nor `row.definition` is ever `None` here.
    fn insert<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped>;

    /// Writes creation record and row in one step, if there is neither. `None` if the store can't; then the two are
    /// written one after the other.
    fn create_at_once<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Swapped>> {
        #[expect(deprecated, reason = "existing stores may implement only the old name")]
        self.bear(name, row, deadline)
    }

    /// The old name of [`create_at_once`](Self::create_at_once), for stores that implement it.
    #[doc(hidden)]
    #[deprecated(note = "renamed to `create_at_once`")]
    fn bear<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Swapped>> {
        let _ = (name, row, deadline);
        None
    }

    /// Reads a row's timestamp without a consensus, and so perhaps an old one; `None` where the store has no
    /// cheaper read than [`read`](Self::read). A hint: where to try next, never a proof (S4).
    fn peek<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        let _ = (name, deadline);
        None
    }

    /// Applies `change` if the row still holds what `expected` holds: its timestamp and its `created`, and for
    /// [`Change::Widen`] its definition instead of its timestamp. On a missing row it is not applied.
    fn swap<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        change: Change,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped>;

    /// Up to `limit` sequences in the store's own order, from the one after `after` on. Need not be linearizable:
    /// nothing is decided by it.
    fn list<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>>;

    /// Lists the names that have a creation record, paged like [`list`](Self::list).
    ///
    /// Used only to report sequences whose row is missing. The default lists nothing.
    fn list_creations<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        let _ = (after, limit, deadline);
        Box::pin(std::future::ready(Ok(Vec::new())))
    }

    /// Where this store keeps records of reservations, for people who look for an id. `None`: it keeps none.
    fn records(&self) -> Option<&dyn Records> {
        None
    }

    /// Reads the row of a lease, linearizably. `None`: nobody has held it, or not for a long time.
    fn read_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        let _ = (name, deadline);
        no_leases()
    }

    /// Reads the row of a lease without a consensus, and so perhaps an old one. A hint: every write names what was seen.
    fn peek_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        self.read_lease(name, deadline)
    }

    /// Applies `change` if the row of the lease still is what it expects, as [`LeaseChange::of`] says. Linearizable with
    /// the reads of the same name. [`Swapped::NotApplied`] has no hint.
    fn swap_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        change: &'a LeaseChange,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let _ = (name, change, deadline);
        no_leases()
    }

    /// Up to `limit` leases in the store's own order, from the one after `after` on. Need not be linearizable.
    fn list_leases<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<ListedLease>> {
        let _ = (after, limit, deadline);
        no_leases()
    }
}

/// The answer of a store that was written before there were leases.
fn no_leases<'a, T: Send + 'a>() -> StoreFuture<'a, T> {
    let refused = StoreError::new(StoreErrorKind::Refused, "this store keeps no leases")
        .with_hint("its author has to implement `read_lease`, `swap_lease` and `list_leases`");
    Box::pin(std::future::ready(Err(refused)))
}

impl fmt::Debug for dyn Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.location())
    }
}

/// What a sequence's row holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// How far the sequence has come, and which attempt took it there.
    pub timestamp: LamportTimestamp,
    /// The identity that the sequence was created with; `None` in a table that was made by hand and adopted.
    pub created: Option<Uuid>,
    /// What the sequence is; `None` in a table that was made by hand and adopted (S10).
    pub definition: Option<Definition>,
    /// Whether the sequence was dropped: it refuses everything, for ever.
    pub retired: bool,
    /// When the store says that the two halves of the timestamp were written, where it can say so (S7).
    pub written: Option<WriteTimes>,
}

impl Row {
    /// The row of a sequence that nothing has been reserved from.
    pub fn unused(definition: Definition, created: Uuid) -> Self {
        Self {
            timestamp: LamportTimestamp::new(definition.initial_value(), Uuid::nil()),
            created: Some(created),
            definition: Some(definition),
            retired: false,
            written: None,
        }
    }

    /// The row, or what is wrong with it though each of its columns can be read (S9).
    ///
    /// # Errors
    ///
    /// A value that no client writes: the ids after it would lie before the first one, perhaps out of bounds.
    pub fn validate(self) -> Result<Self, InvalidRow> {
        let value = self.timestamp.value;
        match self.definition {
            // A row without definition has no start of its own, and a dropped one gives no ids.
            Some(definition)
                if !self.retired && definition.is_beyond(definition.initial_value(), value) =>
            {
                let start = definition.start_value();
                Err(InvalidRow::BeforeStart { value, start })
            }
            _ => Ok(self),
        }
    }

    /// Like [`validate`](Self::validate), but returns the error as text.
    pub fn checked(self) -> Result<Self, String> {
        self.validate().map_err(|error| error.to_string())
    }

    /// The definition, or what its absence means: one by one over all bigints (S10).
    pub fn definition(&self) -> Definition {
        self.definition.unwrap_or_else(Definition::undefined)
    }

    /// Whether this row is as a caller expects that expects `definition` (S10).
    pub(crate) fn satisfies(&self, definition: &Definition) -> bool {
        // A row without definition keeps no bounds and goes one by one, and its clients buffer (S15).
        let plain = definition.increment_by() == 1
            && definition.max_value() == i64::MAX
            && !definition.is_strict();
        self.definition.map_or(plain, |found| found == *definition)
    }

    /// The row after `change`. A store that holds whole rows needs no other arithmetic.
    #[must_use]
    pub fn changed(self, change: Change) -> Self {
        match change {
            Change::Move { to } => Self { timestamp: to, written: None, ..self },
            Change::Widen { definition } => Self { definition: Some(definition), ..self },
            Change::Retire => Self { retired: true, ..self },
            Change::Revive { to, created } => Self {
                timestamp: to,
                created: Some(created),
                definition: Some(self.definition()),
                retired: false,
                written: None,
            },
        }
    }

    /// Whether `change` applies to this row for a caller that expects it to hold `expected`.
    pub fn admits(&self, change: Change, expected: &Self) -> bool {
        let unchanged = match change {
            Change::Widen { .. } => self.definition == expected.definition,
            _ => self.timestamp == expected.timestamp,
        };
        unchanged && self.created == expected.created
    }
}

/// Microseconds since the Unix epoch at which the cells of a timestamp were written, by the store's own account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteTimes {
    /// `WRITETIME(value)`.
    pub value_us: Option<i64>,
    /// `WRITETIME(node)`.
    pub node_us: Option<i64>,
}

/// One atomic change of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Change {
    /// Moves the timestamp on: a reservation, or an advance.
    Move {
        /// The timestamp after it.
        to: LamportTimestamp,
    },
    /// Widens the bounds. Touches neither value nor node (S4).
    Widen {
        /// The definition after it.
        definition: Definition,
    },
    /// Marks the sequence as dropped. Touches neither value nor node (S4).
    Retire,
    /// Brings a retired sequence back under a new identity, beyond its old value (S6).
    Revive {
        /// The timestamp after it.
        to: LamportTimestamp,
        /// The identity after it.
        created: Uuid,
    },
}

/// What became of a conditional write whose outcome is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Swapped {
    /// This call changed the row.
    Applied,
    /// This call did not change the row and never will.
    NotApplied {
        /// What stood in the way, where the store says so. A hint: where to try next, never a proof (S4).
        found: Option<LamportTimestamp>,
    },
}

/// One line of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The sequence.
    pub name: SequenceName,
    /// Its row, or what is wrong with it.
    pub row: Result<Row, String>,
}

impl Listed {
    /// Returns the row if it could be decoded and passes [`Row::validate`].
    pub fn validate(&self) -> Result<Row, InvalidRow> {
        self.row.clone().map_err(InvalidRow::Undecodable)?.validate()
    }
}

/// The reason a stored row cannot be used (S9).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidRow {
    /// The store could not decode the row's columns. Contains the store's description.
    #[error("{0}")]
    Undecodable(String),
    /// The next ID would precede the sequence's first ID. No client writes such a value.
    #[error("its value is {value}, but its IDs start at {start}")]
    BeforeStart {
        /// The stored value.
        value: i64,
        /// The sequence's first ID.
        start: i64,
    },
}
