//! Everything outside a row that shows what happened to a sequence.
//!
//! `locations.rs` reads and raises the watermarks (S17, S18), and `journal/` keeps drops, moves and
//! other decisions beside them (S27). `verdict.rs` compares a row with both, and `goal.rs` derives
//! the row that they call for (S30). Nothing here acts by itself: `protocol/checks/` and the
//! protections in `skip/` and `claim/` decide what follows from the evidence.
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
