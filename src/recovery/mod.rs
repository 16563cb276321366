//! Recovery of sequences after a crash, a restore or the loss of a store.
//!
//! A [`Recovery`] compares every row with the surviving evidence of reserved IDs, and moves the rows
//! past that evidence. See `docs/guides/recovery.md` for the procedures.
//!
//! [`declare`] chooses a protection, with which clients recover by themselves.

// These terms recur in the submodules, in addition to those of `src/evidence/mod.rs` (watermark,
// location, instance, journal entry) and `src/catalog/mod.rs` (creation record, revival, move):
//
// - *Evidence* is anything outside a row that shows which IDs were reserved: watermarks,
//   reservation records, the application's data, or a backup of the sequences (a *saved list*). It
//   is *complete* if it shows every reservation.
// - The *margin* is the number of IDs that a recovery leaves out beyond the evidence, to cover
//   reservations that left none.
// - A *plan* holds the action for one sequence and its *target*, the state that the row gets. With
//   a row at 200, a watermark at 300 and a margin of 1,000, the target's value is 1,300.
// - A *blocker* is a concern that keeps a plan from being applied until an operator resolves it.
// - A sequence is *in doubt* if it may have lost writes that no evidence shows. An open *margin
//   entry* in the journal stops it until it has moved by the margin.
// - A *skip* is the automatic advance by the margin after a crash. `Action::Skip` is unrelated: it
//   means that a plan leaves its sequence alone.

pub(crate) mod apply;
pub(crate) mod change;
mod concern;
pub(crate) mod dropped;
mod evidence;
pub(crate) mod ext;
mod inventory;
mod key_report;
pub(crate) mod keys;
mod margin;
mod move_lock;
mod options;
mod parent;
pub(crate) mod plan;
mod public;
pub(crate) mod records;
pub(crate) mod run;
pub(crate) mod source;
mod transfer;

pub use self::change::{declare, declare_replacing};
pub(crate) use self::internal::*;
pub use self::options::{RecoveryOptions, SavedSequence};
pub use self::plan::Action;
pub use self::public::{PlanSummary, Recovery};
pub use self::source::Source;
pub use crate::evidence::Declaration;

/// What other crates reach only through `__private`.
pub(crate) mod internal {
    pub use super::change::holds_evidence;
    pub use super::concern::Concern;
    pub use super::evidence::Evidence;
    pub use super::inventory::Inventory;
    pub use super::key_report::{KeyChange, KeyReport};
    pub use super::keys::{KeyAdvance, KeyRecovery, KeyValues};
    pub use super::plan::{Plan, Target};
    pub use super::run::{Host, Input, RecoveryRun};
    pub use super::source::{Observation, Unreadable};
    pub use super::transfer::{Transfer, Transferred};
}
