//! Everything outside a row that shows what happened to a sequence.
//!
//! `locations.rs` reads and raises the watermarks (S17, S18), and `journal/` keeps drops, moves and
//! other decisions beside them (S27). `verdict.rs` compares a row with both, and `goal.rs` derives
//! the row that they call for (S30). Nothing here acts by itself: `protocol/checks/` and the
//! protections in `skip/` and `claim/` decide what follows from the evidence.
//!
//! A restore into new tables and a clone are both new store instances with the old rows, so
//! evidence from another instance may be a clone's. Identifiers call the watermark store
//! `independent`.

mod decisions;
pub(crate) mod declaration;
mod goal;
mod heartbeat_entries;
mod independent;
mod inspect;
mod instances;
pub(crate) mod journal;
mod key_database;
pub(crate) mod location;
mod locations;
mod options;
pub(crate) mod registration;
mod removal;
mod replicas;
mod report;
mod sections;
mod server;
mod signs;
mod state;
mod suspension;
mod undeclared;
mod unnamed;
mod verdict;

pub(crate) use self::decisions::Decisions;
pub use self::declaration::Declaration;
pub(crate) use self::declaration::{Access, DECLARATION_LIFETIME, disputed, refused};
pub(crate) use self::goal::{Repair, RepairWrite};
pub(crate) use self::heartbeat_entries::Heartbeat;
pub(crate) use self::inspect::KeySource;
pub(crate) use self::instances::Instances;
pub use self::journal::Identities;
pub(crate) use self::journal::{
    Choice, Conversion, DeclarationEntry, Declarations, Entry, Journal, Kind, SkipTarget, Subject,
    name_of,
};
pub(crate) use self::locations::{Locations, RecentKey, Urgency};
pub use self::options::WatermarkOptions;
pub(crate) use self::registration::wrong_store;
pub use self::report::{
    FoundWatermark, WatermarkFailure, WatermarkKind, WatermarkOrigin, WatermarkReport,
};
pub(crate) use self::state::{Announcement, KeyWatermark, WatermarkState};
pub(crate) use self::undeclared::{hidden_cluster, lost_declaration};
pub(crate) use self::verdict::Verdict;
