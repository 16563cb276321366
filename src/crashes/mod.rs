//! Tells from polls of a cluster's nodes whether a crash may have lost writes (S24).
//!
//! `restarts.rs` compares the start times that the nodes report, and `silent.rs` judges the nodes
//! that do not respond. Both count nodes within the `groups.rs` that share rows. Clients that skip
//! ahead use this continuously, and a command uses it once, to confirm a change (S36).

mod durability;
pub(crate) mod groups;
pub(crate) mod losses;
pub(crate) mod restarts;
mod silent;

pub(crate) use self::durability::Durability;
pub(crate) use self::groups::Extent;
pub(crate) use self::losses::{Era, Losses};
