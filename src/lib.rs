//! Unique integer IDs for applications on Apache Cassandra, which has no `SEQUENCE`. A process
//! reserves a block of IDs with a lightweight transaction, and issues them from memory.
//!
//! ```no_run
//! # async fn example() -> Result<(), lamport_seq::Error> {
//! // LSEQ_STORE=cassandra://db1/shop, prepared with `lseq init` and `lseq create orders`
//! let client = lamport_seq::Client::from_env().await?;
//! let orders = client.sequence("orders").await?; // Open it once, and clone it.
//! let id = orders.next_id().await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Guarantee
//!
//! Your cluster is the only database that you need. However, Cassandra can forget a reservation in
//! a restore or, with default settings, in a crash. You therefore choose a *protection* once, with
//! `lseq init --protection`, and every [`Client`] follows it:
//!
//! - **`skip-ahead`, on Cassandra alone.** After a crash, sequences skip the IDs that the cluster
//!   may have forgotten. Some combinations of failures can still repeat IDs. You must run a
//!   recovery after a restore, and the cluster's operator must repair the keyspace after a crash
//!   or a change of nodes. Per-key sequences need a `batch` or `group` commit log.
//! - **`independent`, with an optional SQL database.** This *watermark store* records every block
//!   too, so an ID can be issued twice only if both databases lose their record of it.
//!
//! Without a protection, a cluster with default settings can repeat IDs after a crash.
//! `docs/guarantee.md` lists the conditions. That page, and the others that error messages cite,
//! are in the repository and in [this crate's source].
//!
//! [this crate's source]: https://docs.rs/crate/lamport-seq/latest/source/
//!
//! IDs have gaps: if the ownership of a block is uncertain, the block is *burned*. They are ordered
//! across processes only in a [strict](DefinitionBuilder::strict) sequence or a key.
//!
//! # Common tasks
//!
//! | To | Use |
//! |---|---|
//! | Connect | [`Client::from_env`], [`Client::connect`], or `Client::from_session` to share the driver's session. [`ClientBuilder`] lists the settings |
//! | Take IDs | [`Sequence::next_id`], or [`Sequence::next_range`] for a block |
//! | Count for each tenant or day | [`Client::per_key`] |
//! | Work without an async runtime | The blocking methods shown under [`Client`] |
//! | Write unit tests | `Client::in_memory`, with the `testing` feature |
//! | Handle a failure | [`Error::is_retryable`], [`Error::is_unknown`] and [`Error::hint`] |
//! | Shut down | [`Client::shutdown`] |
//! | Create, inspect or drop sequences | [`Client::catalog`] |
//! | Protect a store against lost writes | [`recovery::declare`] |
//! | Continue an autoincrement column | The `lamport-seq-migrate` crate |
//! | Run a job on one host at a time | [`Lease`] |
//!
//! A client is built from [`StoreHandle`], [`Follower`] and [`Sequence::open`]. This lower level reads
//! no settings and leaves the background work to you. [`recovery`] repairs a store that needs an
//! operator, and [`store::Store`] is the trait for another backend. `docs/design.md` explains the
//! safety rules.
//!
//! # Features
//!
//! - `cassandra` (default): the CQL store for Cassandra and ScyllaDB, using the `scylla` driver, which
//!   is re-exported as `store::cql::scylla`.
//! - `tls`: TLS for the CQL store, using rustls.
//! - `postgres` and `mysql`: a watermark store in PostgreSQL, and in MySQL or MariaDB. They need
//!   Rust 1.94, and work beside sqlx 0.8 and 0.9. `sql` enables both.
//! - `sqlite`: an embedded store for a single machine, and compact watermarks for keys on each host.
//!   It links SQLite, and so conflicts with sqlx 0.8.
//! - `testing`: an in-memory store and the store conformance suite. Enable it in `[dev-dependencies]`.
//! - `history`: a recorder and checker for operation histories.
//! - `metrics`: reporting to the [`metrics`](https://docs.rs/metrics) facade.
//! - `serde`: `Serialize` for [`Definition`]; `Serialize` and `Deserialize` for
//!   [`LamportTimestamp`].

mod catalog;
mod client;
mod connect;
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
#[cfg(feature = "cassandra")]
mod schema;
mod sequence;
#[doc(hidden)]
pub mod server;
mod settings;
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
pub use self::client::{Client, ClientBuilder};
pub use self::connect::Connect;
pub use self::error::{Error, LeaseLoss, Stop, StopCause};
pub use self::handle::StoreHandle;
pub use self::lease::{
    CorruptLease, Fence, FenceGuard, Fenced, Lease, LeaseBuilder, LeaseInfo, WorkerId,
    WorkerIdBuilder,
};
pub use self::protocol::Follower;
// Paths from earlier releases. Workspace crates use `__private` instead.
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
    pub use crate::client::without_background_work;
    pub use crate::error::Suggestion;
    pub use crate::error::exhausted::widening_hint;
    pub use crate::error::missing::KnownNames;
    pub use crate::evidence::{Declaration, MIN_IDS_TO_SKIP, SkipObstacle};
    pub use crate::handle::{AutoRecovered, Space, Volume, tasks_of};
    pub use crate::recovery::source::ScannedColumn;
    pub use crate::runtime::clock::{monotonic, since_boot};
    pub use crate::runtime::{BoxFuture, Start, TaskFailure, Tasks, boxed, concurrent, lock};
    pub use crate::sequence::{Call, CallQueue, MAX_BLOCK_TIME, wait_for_room};
    pub use crate::server;
    pub use crate::store::address;
    #[cfg(feature = "cassandra")]
    pub use crate::store::cql::{Login, missing_keyspace_hint};
    #[cfg(feature = "__memory-store")]
    pub use crate::store::memory::MemoryStore;
    pub use crate::store::pages::Pages;
    pub use crate::store::watermark::{Claim, Claimed, Claims};
    /// The operations on a [`Catalog`](crate::Catalog) that only the commands and the server use.
    pub mod admin {
        pub use crate::catalog::change::{Widening, WideningReport, alter_all};
        pub use crate::catalog::columns::with_configured_names;
        pub use crate::catalog::creation::{Created, Creation, CreationReport};
        pub use crate::catalog::disk::disk_wait;
        pub use crate::catalog::in_service::{InService, list_in_service};
        pub use crate::catalog::inventory::{
            created_names, known_names, list_lost, list_omitted, restore_creations,
        };
        pub use crate::catalog::moves::store_tag;
        pub use crate::catalog::per_key::unusable_keys;
        pub use crate::catalog::protection::{
            can_lose_reservations, check_declared, check_own_watermarks, is_waiting_for_disks,
            read_protection, skip_obstacles,
        };
        pub use crate::catalog::read::{inspect, inspect_key, last_known};
        pub use crate::catalog::skipping::{await_skip, await_skip_of};
        pub use crate::recovery::automatic::recover_if_declared;
        pub use crate::recovery::change::{Former, change_protection, check_change};
        pub use crate::recovery::heartbeat::{check_admission, send_test_heartbeat};
        pub use crate::recovery::keys::compare_keys;
        pub use crate::recovery::reconcile::{Reconciled, reconcile, unrecorded};
        #[cfg(feature = "cassandra")]
        pub use crate::schema::check_new_store;
    }
    /// What the command shares with [`Client`](crate::Client).
    pub mod settings {
        pub use crate::settings::*;
    }
    /// What the simulator shares with [`simulation`](crate::testing::simulation).
    #[cfg(all(feature = "testing", feature = "history"))]
    pub mod simulation {
        pub use crate::testing::simulation::internals::*;
    }
    /// What the watermark store shares with the sources of a migration.
    #[cfg(any(feature = "mysql", feature = "postgres"))]
    pub mod sql {
        pub use crate::store::sql::login::{is_wrong_password, unsupported};
        pub use crate::store::sql::pgpass::problem as pgpass_problem;
        pub use crate::store::sql::server_url::*;
    }
    pub use crate::text;
    #[cfg(feature = "__spelling")]
    pub use crate::values::spelling;
    pub use crate::values::{ColumnType, NarrowColumn};
}

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

#[cfg(doctest)]
#[doc = include_str!("../docs/guides/per-key.md")]
struct PerKeyPage;
