//! Unique integer ids for applications on Apache Cassandra and ScyllaDB, with no coordinator and no clock.
//!
//! A table holds one Lamport timestamp per named sequence. A client advances it with a lightweight transaction, and so
//! owns the ids in between, which it hands out from memory. No id is given twice, by any number of processes, under any
//! faults of network, clients and a minority of replicas. An id in doubt is never given: a gap. The README says what
//! this is good for and what it is not, `docs/design.md` which rules make it safe, `docs/protocol.md` what is sent.
//!
//! # Tour
//!
//! - [`StoreHandle::connect`] takes a URL; `store::cql::CqlStore::from_session` takes the driver session that
//!   an application already has.
//! - [`Sequence::open`] opens a sequence: [`next_id`](Sequence::next_id) and [`try_next_id`](Sequence::try_next_id) for
//!   single ids, [`next_ids`](Sequence::next_ids) and [`reserve`](Sequence::reserve) for many,
//!   [`observe`](Sequence::observe) to stay beyond what another process has given,
//!   [`state`](Sequence::state) for a readiness probe. [`SequenceBuilder`] has every option.
//! - [`Definition`] says which ids a sequence gives. [`Catalog`] creates, shows, advances, widens and drops sequences.
//! - [`Lease::acquire`] lets one client at a time do something, with a fencing token that a resource can check:
//!   [`Fence`] does so in memory.
//! - [`Error`] says what happened and what was changed. After a [`Stop`], a person has to look.
//! - [`store::Store`] is for authors of stores: implement it to keep sequences elsewhere.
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
//! A feature only adds.
//!
//! - `cassandra` (default): Apache Cassandra and ScyllaDB, through the `scylla` driver.
//! - `tls`: TLS for it, by rustls.
//! - `sqlite`: an embedded file, for one machine.
//! - `testing`: a store in memory, and the conformance suite for stores.
//! - `history`: a recorder of what happens to ids, and checkers that judge what it recorded.
//! - `metrics`: counters for the [`metrics`](https://docs.rs/metrics) facade; docs/operations.md lists them.
//! - `serde`: `Serialize` for [`Definition`], and both ways for [`LamportTimestamp`].

mod catalog;
mod error;
#[cfg(feature = "history")]
pub mod history;
mod lease;
mod protocol;
mod recording;
mod runtime;
mod sequence;
pub mod store;
#[cfg(feature = "testing")]
pub mod testing;
#[doc(hidden)]
pub mod text;
mod values;

pub use self::catalog::{
    Advance, Advanced, Catalog, CorruptSequence, Explained, IdStatus, RecordAuthor, SequenceInfo,
};
// The original names of these types.
#[doc(hidden)]
pub use self::catalog::{IdStatus as Fate, RecordAuthor as Witness};
pub use self::error::{Error, LeaseLoss, Stop, StopCause};
pub use self::lease::{
    CorruptLease, Fence, FenceGuard, Fenced, Lease, LeaseBuilder, LeaseInfo, WorkerId,
    WorkerIdBuilder,
};
pub use self::protocol::Verify;
#[doc(hidden)]
pub use self::runtime::clock::{monotonic, since_boot};
#[doc(hidden)]
#[expect(deprecated, reason = "released names")]
pub use self::runtime::{BoxFuture, BoxFuture as Opaque, compiled_here};
pub use self::sequence::{
    Adaptive, BlockPolicy, LocalSequence, Sequence, SequenceBuilder, State, Statistics,
    TryNextError, Usage,
};
pub use self::store::{Connect, StoreHandle};
pub use self::values::{
    Definition, DefinitionBuilder, IdRange, Ids, InvalidDefinition, InvalidName, LamportTimestamp,
    ParseTimestampError, SequenceName,
};

/// Internals shared with the other crates of this workspace. Not covered by semantic versioning.
#[doc(hidden)]
pub mod __private {
    pub use crate::runtime::clock::{monotonic, since_boot};
    pub use crate::runtime::{BoxFuture, lock};
    pub use crate::store::address;
    #[cfg(feature = "cassandra")]
    pub use crate::store::cql::Login;
    pub use crate::text;
}

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

#[cfg(doctest)]
#[doc = include_str!("../docs/leases.md")]
struct LeasesPage;
