//! The kinds of faults.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::__private::history::Fault;

/// Each fault kind must occur once per this interval, and at least once per run.
const MAX_INTERVAL: Duration = Duration::from_secs(200);

/// A fault that the nemesis can inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(crate) enum FaultKind {
    /// Kill a node (SIGKILL) and restart it
    Kill,
    /// Pause a node or some clients (SIGSTOP, SIGCONT)
    Pause,
    /// Drop a node's incoming internode traffic while it keeps serving clients
    Partition,
    /// Set a node's clock ahead by up to an hour, then back
    Clock,
    /// Kill some clients (SIGKILL) and restart them
    RestartClient,
}

impl FaultKind {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Clock => "clock",
            Self::RestartClient => "restart-client",
        }
    }

    /// Returns the history event for this fault. The checker never accepts it as the cause of a
    /// stop.
    pub(super) fn fault(self) -> Fault<'static> {
        Fault::Other(self.as_str().replace('-', "_").into())
    }
}

/// Describes each fault kind in `wanted` that occurred too rarely for a run of this length.
pub(super) fn missing_faults(
    wanted: &[FaultKind],
    faults: &BTreeMap<FaultKind, u64>,
    duration: Duration,
) -> impl Iterator<Item = String> {
    let least = (duration.as_secs() / MAX_INTERVAL.as_secs()).max(1);
    let happened = wanted.iter().map(|kind| (kind, faults.get(kind).copied().unwrap_or(0)));
    happened.filter(move |(_, happened)| *happened < least).map(move |(kind, happened)| {
        format!("{} happened {happened} times, not {least}", kind.as_str())
    })
}
