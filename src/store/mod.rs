//! The [`Store`] trait and its implementations.
//!
//! A store provides one linearizable register per sequence. Its callers decide what to send and how
//! to handle each outcome.

// A *swap* is a conditional write, which is applied only if the row is as the caller expects. A
// *lineage* is one identity of a sequence in one store instance, and each has its own watermark.

mod address;
mod ceiling;
mod cluster;
#[cfg(feature = "cassandra")]
pub mod cql;
mod hearing;
mod key_row;
mod lease;
#[cfg(feature = "__memory-store")]
pub(crate) mod memory;
mod nodes;
mod notice;
pub(crate) mod pages;
mod record;
mod repeat;
mod replicas;
mod ring;
mod signs;
#[cfg(any(feature = "mysql", feature = "postgres"))]
pub mod sql;
#[cfg(feature = "sqlite")]
pub mod sqlite;
mod waiting_list;
pub(crate) mod watermark;

use std::any::Any;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use tokio::time::Instant;
use uuid::Uuid;

pub use self::cluster::Cluster;
pub(crate) use self::cluster::{Checked, check_wrapped, is_derived_id};
pub(crate) use self::hearing::{Hearing, MAX_COORDINATORS, not_down};
pub(crate) use self::internal::*;
pub use self::lease::{LeaseChange, LeaseRow, ListedLease};
pub(crate) use self::nodes::unwatchable;
pub(crate) use self::notice::notices_of;
pub use self::notice::{Notice, NoticeKind, Notices};
pub(crate) use self::record::{RECORD_RETENTION, day};
pub use self::record::{Record, RecordKind, RecordPage, Records};
pub(crate) use self::repeat::repeat_read;
pub(crate) use self::ring::{Rows, Token};
#[cfg(fuzzing)]
pub use self::watermark::check_compaction;
pub use self::watermark::{
    Claim, Claimed, Claims, DurableWatermark, StoreIdentity, Upkeep, WatermarkDirectory,
    WatermarkStore,
};
pub use crate::error::{StoreError, StoreErrorKind};
// The public paths of these are in this module, but no store uses them.
pub use crate::evidence::{WatermarkKind, WatermarkOptions, WatermarkOrigin};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// What other crates reach only through `__private`.
pub(crate) mod internal {
    pub use super::address::address;
    pub use super::ceiling::{Ceiling, Ceilings, Demand, Stamp};
    pub use super::cluster::{ClusterBackend, ProtectionNote};
    pub use super::nodes::{NodeStatus, Nodes, ReplicaTime, Run, Silence};
    pub use super::replicas::{Level, Partition, ReplicaRead, Replicas, Reply};
    pub use super::ring::Ring;
    pub use super::signs::{SignSource, Signs, Table, Truncation};
    pub use super::waiting_list::{Ticket, WaitingList};
}

/// The future returned by [`Store`] methods. It is boxed so that a store can be a trait object.
pub type StoreFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>;

/// Storage for sequences: a linearizable read and a compare-and-set on one row per name.
///
/// A store does not handle ranges, retries or conflicts. It performs one operation and reports the
/// outcome accurately. To use another database, implement this trait and run
#[cfg_attr(feature = "testing", doc = "[`conformance_tests!`](crate::conformance_tests) on it.")]
#[cfg_attr(not(feature = "testing"), doc = "`conformance_tests!` (feature `testing`) on it.")]
///
/// # Requirements
///
/// - Reads, swaps and inserts of one name are linearizable across all clients.
/// - [`Swapped::Applied`] is returned only if this call durably changed the row.
/// - [`StoreErrorKind::NotApplied`] is returned only if the write was not applied and never will
///   be. Any uncertain outcome is [`StoreErrorKind::Unknown`]: a late write is harmless, but a
///   misreported outcome causes duplicate IDs.
/// - Each call is sent at most once. No lower layer retries a write.
/// - Each call completes by its deadline or shortly after.
/// - Rows are never deleted, and only these methods write them.
///
/// # The creation record
///
/// Each sequence also has a creation record, which holds the UUID that identifies the sequence. The
/// record is written before the row and outlives it, so a lost row is detected instead of
/// restarting the sequence and reissuing IDs. The method names `read_birth` and `write_birth`
/// refer to this record.
///
/// Methods added in later versions will have default implementations.
pub trait Store: Any + Send + Sync {
    /// Returns a URL without credentials, for use in messages.
    fn location(&self) -> String;

    /// Checks that the store is reachable, has the expected schema and can meet the requirements of
    /// this trait. Called before any other request.
    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()>;

    /// Reads a sequence's row, linearizably.
    fn read<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>>;

    /// Reads a row without consensus. The result must reflect every write that has completed. The
    /// default is [`read`](Self::read).
    fn read_quorum<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        self.read(name, deadline)
    }

    /// Reads the identity in the creation record, linearizably.
    fn read_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>>;

    /// Returns whether every replica lacks both a row and a creation record for `name`. Fails
    /// if any replica is unreachable.
    fn confirm_absent<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, bool>;

    /// Writes a creation record if the current record holds `replaces`. `None` requires that no
    /// record exists.
    fn write_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped>;

    /// Inserts a row if none exists. `row.created` and `row.definition` are always `Some`.
    fn insert<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped>;

    /// Atomically writes the creation record and the row if neither exists. Returns `None` if
    /// unsupported, in which case the caller writes them separately.
    fn create_at_once<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Swapped>> {
        let _ = (name, row, deadline);
        None
    }

    /// Reads a row's timestamp without consensus. Returns `None` if the store has no read cheaper
    /// than [`read`](Self::read). The result may be stale and is only a hint for the next attempt.
    fn peek<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        let _ = (name, deadline);
        None
    }

    /// Applies `change` if the row's `timestamp` and `created` still match `expected`.
    /// [`Change::Widen`] compares the definition instead of the timestamp. A missing row never
    /// matches.
    fn swap<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        change: Change,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped>;

    /// Lists up to `limit` rows, including [keys](Row::is_key), that follow `after` in the store's
    /// own order. The listing is informational and need not be linearizable.
    fn list<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>>;

    /// Like [`list`](Self::list), but omits keys. Called only after `list` has returned a key.
    ///
    /// The default reads every key. To avoid that, a store may also omit the rows that have no
    /// creation record.
    fn list_without_keys<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        Box::pin(async move {
            let mut listed = Vec::new();
            let mut after = after.cloned();
            while listed.len() < limit as usize {
                let page = self.list(after.as_ref(), limit, deadline).await?;
                let Some(last) = page.last() else { break };
                after = Some(last.name.clone());
                listed.extend(page.into_iter().filter(|entry| !entry.is_key()));
            }

            listed.truncate(limit as usize);
            Ok(listed)
        })
    }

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

    /// Returns this store's own storage for durable watermarks, or `None` if it has none.
    ///
    /// A wrapper must forward this method, `identity`, `notices` and `cluster`, or it disables the
    /// inner store's protection against lost writes.
    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        None
    }

    /// Returns the identity under which this store's durable watermarks are kept. The default is
    /// its [`location`](Self::location), without an instance.
    fn identity(&self, deadline: Instant) -> StoreFuture<'_, StoreIdentity> {
        let _ = deadline;
        Box::pin(std::future::ready(Ok(StoreIdentity::new(self.location(), Uuid::nil()))))
    }

    /// Returns the store's access to its cluster, or `None` if it has no nodes.
    ///
    /// Only `CqlStore` has one. A wrapper around that store must forward this method, because
    /// clients cannot skip ahead without it, and so refuse to reserve.
    fn cluster(&self) -> Option<Cluster<'_>> {
        None
    }

    /// Returns the storage for notices, or `None` if this store cannot notify running clients.
    fn notices(&self) -> Option<&dyn Notices> {
        None
    }

    /// Returns the storage for reservation records, or `None` if this store keeps none.
    fn records(&self) -> Option<&dyn Records> {
        None
    }

    /// Reads a lease row linearizably. Returns `None` if the lease was never held or its row has
    /// expired.
    fn read_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        let _ = (name, deadline);
        leases_unsupported()
    }

    /// Reads a lease row without consensus. A stale result is safe, because every write is
    /// conditional on the observed row.
    fn peek_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        self.read_lease(name, deadline)
    }

    /// Applies `change` if its condition holds, as defined by [`LeaseChange::of`]. Must be
    /// linearizable with reads of the same name. [`Swapped::NotApplied`] carries no hint.
    fn swap_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        change: &'a LeaseChange,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let _ = (name, change, deadline);
        leases_unsupported()
    }

    /// Lists up to `limit` leases that follow `after` in the store's own order. Need not be
    /// linearizable.
    fn list_leases<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<ListedLease>> {
        let _ = (after, limit, deadline);
        leases_unsupported()
    }
}

fn leases_unsupported<'a, T: Send + 'a>() -> StoreFuture<'a, T> {
    let error = refused("this store does not support leases")
        .with_hint("implement `read_lease`, `swap_lease` and `list_leases` for the store");
    Box::pin(std::future::ready(Err(error)))
}

impl dyn Store {
    /// Lists up to `limit` rows that follow `after`, without reading every [key](Row::is_key).
    pub async fn list_sequences(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> Result<Vec<Listed>, StoreError> {
        let listed = self.list(after, limit, deadline).await?;
        if !listed.iter().any(Listed::is_key) {
            return Ok(listed);
        }
        self.list_without_keys(after, limit, deadline).await
    }
}

impl fmt::Debug for dyn Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.location())
    }
}

/// The stored state of a sequence.
///
/// Stores construct this type directly, so compatible releases will not add fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// The last reserved ID and the attempt that reserved it.
    pub timestamp: LamportTimestamp,
    /// The UUID assigned at creation. `None` for a row adopted from an existing table.
    pub created: Option<Uuid>,
    /// The start, increment and bounds. `None` for a row adopted from an existing table.
    pub definition: Option<Definition>,
    /// Whether the sequence was dropped. A dropped sequence rejects all reservations.
    pub retired: bool,
    /// The write times of the timestamp's two columns, if the store reports them.
    pub written: Option<WriteTimes>,
}

impl Row {
    /// Returns the row of a new sequence with no reservations.
    pub fn unused(definition: Definition, created: Uuid) -> Self {
        Self {
            timestamp: LamportTimestamp::new(definition.initial_value(), Uuid::nil()),
            created: Some(created),
            definition: Some(definition),
            retired: false,
            written: None,
        }
    }

    /// Checks that the value is consistent with the definition.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidRow::BeforeStart`] if the next ID would precede the sequence's first ID.
    pub fn validate(self) -> Result<Self, InvalidRow> {
        let value = self.timestamp.value;
        match self.definition {
            // An adopted row has no start value, and a dropped sequence issues no IDs.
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

    /// Returns the definition. An adopted row increments by one over the whole `i64` range.
    pub fn definition(&self) -> Definition {
        self.definition.unwrap_or_else(Definition::undefined)
    }

    /// Returns whether a creation record exists, and belongs to this row. An adopted row has no
    /// identity to compare with it (S6).
    pub(crate) fn matches_creation(&self, creation: Option<Uuid>) -> bool {
        creation.is_some() && (self.created.is_none() || self.created == creation)
    }

    /// Returns whether this row has only the columns that a reservation writes, and a client has
    /// written them. It is then either adopted, or comes from replicas that lack the rest (S10).
    pub(crate) fn may_be_partial(&self) -> bool {
        self.created.is_none() && self.timestamp.node.get_version() == Some(uuid::Version::Custom)
    }

    /// Returns whether this row matches the definition that a caller expects (S10).
    pub(crate) fn satisfies(&self, definition: &Definition) -> bool {
        if let Some(stored) = self.definition {
            return stored == *definition;
        }

        // An adopted row is unbounded, increments by one and is not strict (S15).
        definition.increment_by() == 1
            && definition.max_value() == i64::MAX
            && !definition.is_strict()
    }

    /// Returns the result of applying `change`, for stores that write whole rows.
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

    /// Returns whether this row matches `expected` in the fields that `change` is conditional on.
    pub fn admits(&self, change: Change, expected: &Self) -> bool {
        let unchanged = match change {
            Change::Widen { .. } => self.definition == expected.definition,
            _ => self.timestamp == expected.timestamp,
        };
        unchanged && self.created == expected.created
    }
}

/// The write times of a timestamp's columns, in Unix microseconds, as reported by the store.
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
    /// Moves the timestamp forward, for a reservation or an advance.
    Move {
        /// The new timestamp.
        to: LamportTimestamp,
    },
    /// Widens the bounds. Touches neither value nor node.
    Widen {
        /// The new definition.
        definition: Definition,
    },
    /// Flags the sequence as dropped. Touches neither value nor node.
    Retire,
    /// Recreates a dropped sequence with a new identity, continuing past its old value.
    Revive {
        /// The new timestamp.
        to: LamportTimestamp,
        /// The new identity.
        created: Uuid,
    },
}

/// The known outcome of a conditional write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Swapped {
    /// This call changed the row.
    Applied,
    /// This call did not change the row and never will.
    NotApplied {
        /// The conflicting timestamp, if the store reports it. Only a hint for the next attempt.
        found: Option<LamportTimestamp>,
    },
}

/// An entry returned by [`Store::list`].
///
/// Stores construct this type directly, so compatible releases will not add fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The name of the sequence.
    pub name: SequenceName,
    /// The row, or the reason it could not be decoded. See also [`validate`](Self::validate).
    pub row: Result<Row, String>,
}

impl Listed {
    /// Returns whether this is the row of a [key](Row::is_key).
    pub fn is_key(&self) -> bool {
        self.row.as_ref().is_ok_and(Row::is_key)
    }

    /// Returns the row if it could be decoded and passes [`Row::validate`].
    pub fn validate(&self) -> Result<Row, InvalidRow> {
        self.row.clone().map_err(InvalidRow::Undecodable)?.validate()
    }
}

/// The reason a stored row cannot be used.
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

/// Builds a permanent error for an operation that changed nothing.
fn refused(message: impl Into<String>) -> StoreError {
    StoreError::new(StoreErrorKind::Refused, message)
}
