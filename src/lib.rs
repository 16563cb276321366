//! Unique integer IDs for Apache Cassandra, with no coordinator and no reliance on clocks.
//!
//! A table holds one Lamport timestamp per named sequence. A client reserves a block of IDs by
//! advancing the timestamp with a lightweight transaction, then issues them from memory. When
//! ownership of a block is uncertain, the block is *burned*: it leaves a gap rather than risk a
//! duplicate.
//!
//! # Guarantee
//!
//! **As long as no replica loses a write that it has acknowledged, no ID is issued twice.** This
//! holds for any number of processes, and under any failure of the network, of clients or of a
//! minority of replicas.
//!
//! Cassandra's default settings do not meet this condition. With them, a crash of one server process
//! or a topology change can *roll back* a sequence. Set `commitlog_sync: batch` and
//! `paxos_variant: v2` on every node, and check the cluster with `lseq doctor`. With any settings, a
//! restore or a lost disk can also cause a rollback.
//!
//! Clients detect a rollback with durable watermarks, and then refuse to issue IDs. By default, the
//! only watermarks are in the same keyspace as the sequences, so the same failure can erase them.
//! Use [`store::WatermarkOptions`] to add a directory on the host or an independent store.
//! Clients also obey the protection that `lseq init` has declared for the store; see
//! `docs/guarantee.md`.
//!
//! # Overview
//!
//! - [`StoreHandle::connect`] connects to a store by URL. To reuse an existing driver session, see
//!   `store::cql::CqlStore::from_session`.
//! - [`Sequence`] issues IDs, [singly](Sequence::next_id) or [in bulk](Sequence::next_ids).
//!   [`SequenceBuilder`] lists its options.
//! - [`PerKeySequence`] keeps a consecutive counter for each tenant, conversation or day.
//! - [`Definition`] sets a sequence's start, increment and bounds.
//! - [`Catalog`] creates, inspects, advances, widens and drops sequences.
//! - [`recovery`] moves sequences past their lost reservations after a crash or a restore.
//! - [`Follower`] applies advances, drops and recoveries to running generators.
//! - [`Lease`] provides mutual exclusion with fencing tokens, which a [`Fence`] can check.
//! - [`Error`] reports what failed and whether the store may have changed. A [`Stop`] needs an
//!   operator.
//! - [`store::Store`] is the trait to implement for another storage backend.
//!
//! `docs/design.md` explains the safety rules, and `cql/protocol.md` specifies the statements that
//! are sent to the database.
//!
//! # Examples
//!
//! ```no_run
//! use lamport_seq::{Definition, Sequence, StoreHandle};
//!
//! # async fn example() -> Result<(), lamport_seq::Error> {
//! let store = StoreHandle::connect("cassandra://127.0.0.1/shop").await?;
//! let orders = Sequence::open(&store, "orders").create_if_missing(Definition::default()).await?;
//! let id = orders.next_id().await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Features
//!
//! All features are additive.
//!
//! - `cassandra` (default): the CQL store for Cassandra and ScyllaDB, using the `scylla` driver.
//! - `tls`: TLS for the CQL store, using rustls.
//! - `sqlite`: an embedded store for a single machine.
//! - `testing`: an in-memory store and the store conformance suite.
//! - `history`: a recorder and checker for operation histories.
//! - `metrics`: reporting to the [`metrics`](https://docs.rs/metrics) facade; see
//!   `docs/reference/metrics.md`.
//! - `serde`: `Serialize` for [`Definition`]; `Serialize` and `Deserialize` for
//!   [`LamportTimestamp`].

mod catalog;
mod error;
mod evidence;
mod handle;
#[cfg(feature = "history")]
pub mod history;
mod lease;
mod protocol;
mod recording;
pub mod recovery;
mod runtime;
mod sequence;
#[doc(hidden)]
pub mod server;
pub mod store;
#[cfg(feature = "testing")]
pub mod testing;
#[doc(hidden)]
pub mod text;
mod values;

pub use self::catalog::{
    Advance, Advanced, Catalog, CorruptSequence, Explained, IdStatus, KeyCatalog, KeyScan,
    RecordAuthor, SequenceInfo,
};
// The original names of these types.
#[doc(hidden)]
pub use self::catalog::{IdStatus as Fate, RecordAuthor as Witness};
pub use self::error::{Error, LeaseLoss, Stop, StopCause};
pub use self::lease::{
    CorruptLease, Fence, FenceGuard, Fenced, Lease, LeaseBuilder, LeaseInfo, WorkerId,
    WorkerIdBuilder,
};
pub use self::protocol::{Follower, Verify};
// Paths from earlier releases. Workspace crates use `__private` instead.
pub use self::handle::{Connect, StoreHandle};
#[doc(hidden)]
pub use self::runtime::clock::{monotonic, since_boot};
#[doc(hidden)]
#[expect(deprecated, reason = "released names")]
pub use self::runtime::{BoxFuture, BoxFuture as Opaque, compiled_here};
pub use self::sequence::{
    Adaptive, BlockPolicy, LocalSequence, PerKeySequence, PerKeySequenceBuilder, Sequence,
    SequenceBuilder, State, Statistics, TryNextError, Usage,
};
pub use self::values::{
    Definition, DefinitionBuilder, IdRange, Ids, InvalidDefinition, InvalidKey, InvalidName, Key,
    LamportTimestamp, ParseTimestampError, SequenceName,
};

/// Internals shared with the other crates of this workspace. Not covered by semantic versioning.
#[doc(hidden)]
pub mod __private {
    pub use crate::error::Suggestion;
    pub use crate::error::exhausted::widening_hint;
    pub use crate::error::missing::KnownNames;
    pub use crate::evidence::Declaration;
    pub use crate::handle::{AutoRecovered, Space, Volume};
    pub use crate::runtime::clock::{monotonic, since_boot};
    pub use crate::runtime::{BoxFuture, lock};
    pub use crate::sequence::{Call, CallQueue};
    pub use crate::server;
    pub use crate::store::address;
    #[cfg(feature = "cassandra")]
    pub use crate::store::cql::{Login, missing_keyspace_hint};
    pub use crate::store::watermark::{Claim, Claimed, Claims};
    /// What the independent store shares with the sources of a migration.
    #[cfg(feature = "sql")]
    pub mod sql {
        pub use crate::store::sql::login::{is_wrong_password, unsupported};
        pub use crate::store::sql::pgpass::problem as pgpass_problem;
        pub use crate::store::sql::server_url::{mysql, postgres};
    }
    pub use crate::text;
    #[cfg(feature = "__spelling")]
    pub use crate::values::spelling;
}

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

#[cfg(doctest)]
#[doc = include_str!("../docs/guides/per-key.md")]
struct PerKeyPage;
