//! Recovery of sequences after a crash, a restore or the loss of a store.
//!
//! A [`Recovery`] compares every row with the surviving evidence of reserved IDs, and moves the
//! rows past that evidence. See `docs/guides/recovery.md` for the procedures.
//!
//! [`declare`] chooses a protection, with which clients recover by themselves.

// The files here deal with one sequence, and `run/` with the whole store. Their evidence consists
// of watermarks, reservation records, the application's data and backups. The margin covers
// reservations that left none: with a row at 200, a watermark at 300 and a margin of 1,000, the row
// moves to 1,300.

mod answers;
pub(crate) mod apply;
pub(crate) mod change;
mod concern;
pub(crate) mod dropped;
mod evidence;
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
    pub use super::apply::apply_plan;
    pub use super::change::holds_evidence;
    pub use super::concern::Concern;
    pub use super::evidence::{Evidence, plan_recovery, read_evidence, request_evidence, survey};
    pub use super::inventory::{Inventory, read_inventory};
    pub use super::key_report::{KeyChange, KeyReport};
    pub use super::keys::{KeyAdvance, KeyRecovery, KeyValues, plan_key_recovery};
    pub use super::plan::{Plan, Target};
    pub use super::run::{Host, Input, RecoveryRun};
    pub use super::source::{Observation, Unreadable};
    pub use super::transfer::{Transfer, Transferred};
}
