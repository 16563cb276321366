//! Everything outside a row that shows what happened to a sequence.
//!
//! `locations.rs` reads and raises the watermarks (S17, S18), and `journal/` keeps drops, moves and
//! other decisions beside them (S27). `verdict.rs` compares a row with both, and `repair.rs` plans
//! its repair (S30). `guard.rs` knows whether the cluster may have lost writes that neither shows
//! (S24).
//!
//! These terms recur:
//!
//! - A *watermark* is a copy of a confirmed row. A row that is behind one has lost writes.
//! - A *location* keeps watermarks: a table in the store itself, a directory on the client's host,
//!   or the *watermark store*, a second database that identifiers call `independent`.
//! - A *scope* separates the watermarks of different stores within a location.
//! - A *section* separates those of different clusters with one scope, within a host's directory.
//! - An *instance* is one creation of a store's tables. A restore into new tables and a clone are
//!   both new instances with the old rows, so evidence from another instance may be a clone's.
//! - An *identity* is the UUID in a row's `created` column, which changes if the sequence is
//!   recreated. A *lineage* is one identity in one instance.
//! - A *journal entry* records a decision, such as a drop. It has a time, is *open* while the
//!   decision is in force, and has a *tag*: a UUID whose meaning depends on the kind of entry.
//! - The *declaration* is the entry with the protection that an operator has chosen. If that is a
//!   watermark store, clients *claim* each range there with a conditional write before they use it.
//! - The *evidence* of a sequence is its watermarks and journal entries, and the *verdict* is the
//!   result of comparing its row with them. For example, if a restore sets a row back to 200 while
//!   a host has a watermark of 300, the verdict is `Behind`.
//! - A *parent row* holds the definition of a per-key sequence, whose keys have rows of their own.
//!
//! The section "Terms" of `docs/design.md` has the full list.

mod checkpoint;
mod claims;
mod decisions;
mod declaration;
mod durability;
mod groups;
mod guard;
mod heartbeat;
mod inspect;
mod instances;
mod journal;
mod location;
mod locations;
mod losses;
mod options;
mod reachability;
mod reconcile;
mod registration;
mod removal;
mod repair;
mod replicas;
mod report;
mod restarts;
mod room;
mod sections;
mod server;
mod silent;
mod skip_obstacle;
mod state;
mod suspension;
mod undeclared;
mod unnamed;
mod verdict;
mod watch;

pub use self::checkpoint::MIN_IDS_TO_SKIP;
pub(crate) use self::checkpoint::{MARGIN_IDS, NotOnDisk};
pub(crate) use self::claims::{CLAIM_WAIT, Ownership};
pub(crate) use self::decisions::Decisions;
pub use self::declaration::Declaration;
pub(crate) use self::declaration::{Access, DECLARATION_LIFETIME, disputed, refused};
pub(crate) use self::durability::Durability;
pub(crate) use self::groups::Extent;
pub(crate) use self::guard::{Guard, MIN_RESTART, Method, POLL_INTERVAL, POLL_TIMEOUT, TICK};
pub(crate) use self::heartbeat::Heartbeat;
pub(crate) use self::inspect::KeySource;
pub(crate) use self::instances::Instances;
pub(crate) use self::journal::{
    Choice, DeclarationEntry, Declarations, Entry, Journal, Kind, name_of,
};
pub(crate) use self::locations::{Locations, RecentKey, Urgency};
pub(crate) use self::losses::{Era, Losses};
pub use self::options::WatermarkOptions;
pub(crate) use self::registration::wrong_store;
pub(crate) use self::repair::{Repair, RepairWrite};
pub use self::report::{
    FoundWatermark, WatermarkFailure, WatermarkKind, WatermarkOrigin, WatermarkReport,
};
pub(crate) use self::room::Room;
pub use self::skip_obstacle::SkipObstacle;
pub(crate) use self::skip_obstacle::ways_to_allow_keys;
pub(crate) use self::state::{Announcement, KeyWatermark, WatermarkState};
pub(crate) use self::undeclared::{hidden_cluster, lost_declaration};
pub(crate) use self::verdict::Verdict;
