//! Tells from polls of a cluster's nodes whether a crash may have lost writes (S24).
//!
//! `restarts.rs` takes in the polls. `starts.rs` judges the nodes that report a new start time, and
//! `silent.rs` those that do not respond. Both count nodes within the `groups.rs` that share rows.
//! Too few of them for a loss are `suspects.rs`, until `passes.rs` has dealt with them, which
//! can happen while a node is still down (`absences.rs`). With `skip-ahead`, the guard in `skip/`
//! uses this continuously, for reservations and commands alike.
//! A command that waits for the disks without a guard compares two polls instead (`interval.rs`),
//! and a lease needs only one (`uptimes.rs`). All of them rely on the start times of `runs.rs`.

mod absences;
mod clocks;
mod durability;
mod groups;
mod interval;
mod losses;
mod passes;
mod poll;
mod restarts;
mod runs;
mod silent;
mod starts;
mod suspects;
mod uptimes;

use std::time::Duration;

pub(crate) use self::clocks::Clocks;
pub(crate) use self::durability::Durability;
pub(crate) use self::groups::Extent;
pub(crate) use self::interval::may_have_crashed;
pub(crate) use self::losses::{Era, Losses, LostRows};
pub(crate) use self::passes::{AbsencePass, Pass};
pub(crate) use self::poll::{LatestPoll, Poll};
pub(crate) use self::restarts::{Finding, Restarts};
pub(crate) use self::runs::Runs;
pub(crate) use self::suspects::Survey;
pub(crate) use self::uptimes::{Uptimes, Verdict};

/// S24: no node crashes and serves again within this time, so a view of the nodes lasts that long.
pub(crate) const MIN_RESTART: Duration = Duration::from_secs(3);
/// The shortest pause between two polls.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A request gets half of this, so a hung node does not make the view of the others too old.
pub(crate) const POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// How long callers wait, in addition to their timeout, until the cluster regards a dead node as
/// down.
pub(crate) const MAX_DETECTION: Duration = Duration::from_secs(35);

pub(crate) const UNREACHABLE_HINT: &str = "check that those nodes are running and that this host \
    can connect to them; if it reaches them at other addresses, as through a tunnel, add \
    `map=PRIVATE:PORT=PUBLIC:PORT,...` to the store URL";
