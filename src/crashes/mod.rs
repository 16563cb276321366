//! Tells from polls of a cluster's nodes whether a crash may have lost writes (S24).
//!
//! `restarts.rs` compares the start times that the nodes report, and `silent.rs` judges the nodes
//! that do not respond. Both count nodes within the `groups.rs` that share rows. With
//! `skip-ahead`, the guard in `skip/` uses this continuously, for reservations and commands alike.
//! A command that waits for the disks without a guard compares two polls instead (`interval.rs`).

mod durability;
mod groups;
mod interval;
mod losses;
mod restarts;
mod silent;

use std::time::Duration;

pub(crate) use self::durability::Durability;
pub(crate) use self::groups::Extent;
pub(crate) use self::interval::may_have_crashed;
pub(crate) use self::losses::{Era, Losses, LostRows};
pub(crate) use self::restarts::{Finding, Restarts};

/// S24: no node crashes and serves again within this time, so a view of the nodes lasts that long.
pub(crate) const MIN_RESTART: Duration = Duration::from_secs(3);
/// The shortest pause between two polls.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A request gets half of this, so a hung node does not make the view of the others too old.
pub(crate) const POLL_TIMEOUT: Duration = Duration::from_secs(2);
