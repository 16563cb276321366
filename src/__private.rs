//! Internals shared with the other crates of this workspace. Not covered by semantic versioning.

pub use crate::client::connect::{Connect, connect_store};
pub use crate::client::without_background_work;
pub use crate::error::Suggestion;
pub use crate::error::exhausted::widening_hint;
pub use crate::error::missing::KnownNames;
pub use crate::protocol::Follower;
pub use crate::protocol::handle::{AutoRecovered, Space, StoreHandleExt, Volume, tasks_of};
pub use crate::protocol::headroom::check_choice as check_headroom;
pub use crate::protocol::obstacle::{
    AFTER_ONLY_A_CRASH, describe_refused_keys, has_refused_keys, ways_to_allow_keys,
};
pub use crate::protocol::pacing::WaitingFor;
pub use crate::recovery::source::ScannedColumn;
pub use crate::runtime::clock::{monotonic, since_boot};
pub use crate::runtime::{BoxFuture, Start, TaskFailure, Tasks, boxed, concurrent, lock};
pub use crate::sequence::{Call, CallQueue, MAX_BLOCK_TIME, open_per_key, open_sequence};
pub use crate::store::internal::address;
#[cfg(feature = "__memory-store")]
pub use crate::store::memory::MemoryStore;
pub use crate::store::pages::Pages;
#[cfg(feature = "__spelling")]
pub use crate::values::spelling;
pub use crate::values::{ColumnType, NarrowColumn};

/// The operations on a [`Catalog`](crate::Catalog) that only the commands and the server use.
pub mod admin {
    pub use crate::catalog::admission::{await_skip, await_skip_of};
    pub use crate::catalog::alter::{Alteration, alter_all};
    pub use crate::catalog::batch::{Batch, Outcomes};
    pub use crate::catalog::ceilings::{Gap, plan_ceilings, read_gaps, read_headroom};
    pub use crate::catalog::columns::with_configured_names;
    pub use crate::catalog::creation::{Created, Creation};
    pub use crate::catalog::disk::disk_wait;
    pub use crate::catalog::identity::identities;
    pub use crate::catalog::in_service::{InService, list_in_service};
    pub use crate::catalog::inventory::{
        created_names, known_names, list_lost, list_omitted, restore_creations,
    };
    pub use crate::catalog::moves::store_tag;
    pub use crate::catalog::per_key::unusable_keys;
    pub use crate::catalog::protection::{
        can_lose_reservations, check_declared, check_own_watermarks, needs_conversion,
        read_protection, waiting_for, with_refused_keys,
    };
    pub use crate::catalog::protection::{check_admission, send_test_heartbeat};
    pub use crate::catalog::read::{inspect, inspect_key, last_known};
    pub use crate::claim::reconcile::{Reconciled, reconcile, unrecorded};
    pub use crate::client::background::recover_if_declared;
    pub use crate::recovery::change::{Former, change_protection, check_change};
    pub use crate::recovery::keys::{compare_all_keys, compare_keys};
    #[cfg(feature = "cassandra")]
    pub use crate::schema::check_new_store;
}

/// What the command shares with [`Client`](crate::Client).
pub mod settings {
    pub use crate::client::settings::*;
}

/// What the watermark store shares with the sources of a migration.
#[cfg(any(feature = "mysql", feature = "postgres"))]
pub mod sql {
    pub use crate::store::sql::login::{TLS_HINT, is_tls_failure, is_wrong_password, unsupported};
    pub use crate::store::sql::pgpass::problem as pgpass_problem;
    pub use crate::store::sql::relay::Connector;
    pub use crate::store::sql::schemas::{OtherSchemas, SqlWatermarksExt};
    pub use crate::store::sql::server_url::*;
}

/// What `lseq doctor` and the migrations need of a cluster.
#[cfg(feature = "cassandra")]
pub mod cql {
    pub use crate::store::cql::internal::*;

    /// Scans of the application's columns.
    pub mod scan {
        pub use crate::store::cql::scan::*;
    }
}

/// The cases that [`conformance_tests!`](crate::conformance_tests) expands to.
#[cfg(feature = "testing")]
pub mod conformance {
    pub use crate::testing::conformance::*;
}

/// The recorder and the checker behind `--history` and `lseq check`.
#[cfg(feature = "__history")]
pub mod history {
    pub use crate::history::*;
}

/// The plans and the evidence behind `lseq recover`, `lseq import` and `lseq move`.
pub mod recovery {
    pub use crate::recovery::internal::*;
}

/// The differences between CQL servers.
pub mod server {
    pub use crate::server::*;
}

/// What the simulator needs to control time and randomness.
#[cfg(feature = "__simulation")]
pub mod simulation {
    pub use crate::runtime::clock::Clock;
    pub use crate::runtime::rng::{Entropy, OsEntropy};
    pub use crate::testing::seeded::*;
}

/// The nodes and replicas of a cluster, and reports on watermarks.
pub mod store {
    pub use crate::evidence::{FoundWatermark, Identities, WatermarkFailure, WatermarkReport};
    pub use crate::store::internal::*;
}

/// Decoding and validation of files and user input.
pub mod text {
    pub use crate::text::*;
}
