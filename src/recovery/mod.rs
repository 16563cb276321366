//! Recovery of sequences after a crash, a restore or the loss of a store.
//!
//! A `Recovery` compares every row with the surviving evidence of reserved IDs, and moves the rows
//! past that evidence. See `docs/guides/recovery.md` for the procedures.
//!
//! [`declare`] chooses a protection, with which clients recover by themselves.

mod apply;
pub(crate) mod automatic;
pub(crate) mod change;
mod comparisons;
mod concern;
mod dropped;
mod evidence;
pub(crate) mod heartbeat;
mod inventory;
mod key_report;
pub(crate) mod keys;
mod margin;
mod methods;
mod move_lock;
mod options;
mod parent;
mod plan;
pub(crate) mod reconcile;
mod records;
mod run;
pub(crate) mod source;
mod standing;
mod transfer;

pub use self::change::{declare, declare_replacing};
pub use self::concern::Concern;
pub use self::evidence::Evidence;
#[doc(hidden)]
pub use self::inventory::Inventory;
pub use self::key_report::{KeyChange, KeyReport};
pub use self::keys::{KeyAdvance, KeyRecovery, KeyValues};
pub use self::options::{RecoveryOptions, SavedSequence};
pub use self::plan::{Action, Plan, Target};
pub use self::run::Recovery;
#[doc(hidden)]
pub use self::run::{Host, Input};
pub use self::source::{Observation, Source, Unreadable};
#[doc(hidden)]
pub use self::transfer::{Transfer, Transferred};
pub use crate::evidence::Declaration;
