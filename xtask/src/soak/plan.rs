//! The fault schedule, derived deterministically from the seed.

use std::ops::RangeInclusive;
use std::time::Duration;

use fastrand::Rng;

use super::fault::FaultKind;

/// Fault durations in milliseconds. After 4 s, requests time out; after about 8 s, peers mark the
/// node as down.
const SHORT_MILLIS: RangeInclusive<u64> = 1000..=8000;
const LONG_MILLIS: RangeInclusive<u64> = 4000..=16_000;
/// The pause between faults, in milliseconds.
const WAIT_MILLIS: RangeInclusive<u64> = 2000..=6000;
/// Clock offsets, each used once per round. The library warns about offsets of a minute or more.
const AHEAD_SECONDS: [u64; 4] = [1, 30, 120, 3600];
/// A client fault affects one in this many clients.
const CLIENTS_SHARE: u16 = 3;

/// The target of a fault. At most one node is affected, so that a quorum of three remains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Node(u8),
    Clients(Vec<u16>),
}

/// One fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) kind: FaultKind,
    pub(super) target: Target,
    pub(super) length: Duration,
    /// The clock offset, for a clock fault.
    pub(super) ahead: Duration,
    /// The pause after the fault.
    pub(super) wait: Duration,
}

impl std::fmt::Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ", self.kind.as_str())?;
        match &self.target {
            Target::Node(node) => write!(f, "node {node}")?,
            Target::Clients(clients) => {
                let clients: Vec<String> = clients.iter().map(ToString::to_string).collect();
                write!(f, "clients {}", clients.join(" "))?;
            }
        }
        if self.kind == FaultKind::Clock {
            write!(f, " {} s ahead", self.ahead.as_secs())?;
        }
        if self.kind != FaultKind::RestartClient {
            write!(f, " for {:.1} s", self.length.as_secs_f64())?;
        }
        Ok(())
    }
}

/// An endless iterator of faults.
pub(super) struct Plan {
    random: Rng,
    kinds: Vec<FaultKind>,
    /// The fault kinds remaining in this round. Each round contains every kind once.
    round: Vec<FaultKind>,
    /// The clock offsets not yet used in this round.
    ahead: Vec<u64>,
    nodes: u8,
    clients: u16,
}

impl Plan {
    pub(super) fn new(seed: u64, kinds: &[FaultKind], nodes: u8, clients: u16) -> Self {
        let mut kinds = kinds.to_vec();
        // The schedule must not depend on the order of the arguments.
        kinds.sort_unstable();
        kinds.dedup();
        let round = Vec::new();
        let ahead = Vec::new();
        Self { random: Rng::with_seed(seed), kinds, round, ahead, nodes, clients }
    }

    pub(super) fn kinds(&self) -> &[FaultKind] {
        &self.kinds
    }

    fn ahead(&mut self) -> Duration {
        if self.ahead.is_empty() {
            self.ahead = AHEAD_SECONDS.to_vec();
            self.random.shuffle(&mut self.ahead);
        }
        Duration::from_secs(self.ahead.pop().unwrap_or_default())
    }

    fn node(&mut self) -> Target {
        Target::Node(self.random.u8(1..=self.nodes))
    }

    fn some_clients(&mut self) -> Target {
        let mut all: Vec<u16> = (1..=self.clients).collect();
        self.random.shuffle(&mut all);
        all.truncate(usize::from(self.clients.div_ceil(CLIENTS_SHARE)));
        all.sort_unstable();
        Target::Clients(all)
    }
}

impl Iterator for Plan {
    type Item = Step;

    fn next(&mut self) -> Option<Step> {
        if self.round.is_empty() {
            self.round.clone_from(&self.kinds);
            self.random.shuffle(&mut self.round);
        }
        let kind = self.round.pop()?;
        let clients = kind == FaultKind::RestartClient
            || (kind == FaultKind::Pause && self.random.u8(1..=3) == 1);
        let target = if clients { self.some_clients() } else { self.node() };
        let length = match kind {
            FaultKind::Kill | FaultKind::Pause => SHORT_MILLIS,
            FaultKind::Partition | FaultKind::Clock => LONG_MILLIS,
            FaultKind::RestartClient => 0..=0,
        };
        let length = Duration::from_millis(self.random.u64(length));
        let ahead = if kind == FaultKind::Clock { self.ahead() } else { Duration::ZERO };
        let wait = Duration::from_millis(self.random.u64(WAIT_MILLIS));
        Some(Step { kind, target, length, ahead, wait })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [FaultKind; 5] = [
        FaultKind::Kill,
        FaultKind::Pause,
        FaultKind::Partition,
        FaultKind::Clock,
        FaultKind::RestartClient,
    ];

    fn steps(seed: u64, kinds: &[FaultKind]) -> Vec<Step> {
        Plan::new(seed, kinds, 3, 16).take(100).collect()
    }

    #[test]
    fn seed_determines_the_schedule() {
        let mut reversed = ALL;
        reversed.reverse();
        assert_eq!(steps(1, &ALL), steps(1, &reversed));
        assert_ne!(steps(1, &ALL), steps(2, &ALL));
    }

    #[test]
    fn every_round_contains_every_kind() {
        for round in steps(3, &ALL).chunks(ALL.len()) {
            let mut kinds: Vec<FaultKind> = round.iter().map(|step| step.kind).collect();
            kinds.sort_unstable();
            assert_eq!(kinds, ALL);
        }
    }

    #[test]
    fn a_clock_goes_ahead_by_an_hour_in_every_run() {
        let clocks = |step: &Step| step.kind == FaultKind::Clock;
        let steps = steps(5, &ALL);
        let ahead = steps.iter().filter(|step| clocks(step)).take(AHEAD_SECONDS.len());
        assert!(ahead.into_iter().any(|step| step.ahead == Duration::from_secs(3600)));
        assert!(steps.iter().filter(|step| !clocks(step)).all(|step| step.ahead.is_zero()));
    }

    #[test]
    fn every_node_and_client_is_targeted() {
        let steps = steps(4, &ALL);
        for node in 1..=3 {
            assert!(steps.iter().any(|step| step.target == Target::Node(node)), "{node}");
        }
        for client in 1..=16 {
            let hit =
                |step: &Step| matches!(&step.target, Target::Clients(all) if all.contains(&client));
            assert!(steps.iter().any(hit), "{client}");
        }
    }
}
