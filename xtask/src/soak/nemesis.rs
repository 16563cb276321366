//! Injects faults, verifies that they took effect, and heals them.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, bail, ensure};
use lamport_seq::__private::history::Recorder;

use super::fault::FaultKind;
use super::plan::{Plan, Step, Target};
use crate::cluster::{self, ClusterSpec, Fault, NodeState};
use crate::interrupt::{self, CleanupGuard};
use crate::out;
use crate::partition::Partition;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a clock change may take to reach a node.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// The tolerance when comparing a node's clock with the expected time.
const CLOCK_SLACK: Duration = Duration::from_millis(500);
/// The fault-free period at the end of a run, in which recovery is measured.
pub(super) const RECOVERY_PERIOD: Duration = Duration::from_secs(15);
/// The time budgeted for killing and restarting a node.
const LONGEST_STEP: Duration = Duration::from_secs(45);
/// How long Cassandra takes to regard a failed node as down.
const DETECTION_TIME: Duration = Duration::from_secs(20);

/// The faults injected so far.
#[derive(Default)]
pub(super) struct FaultLog {
    /// The number of verified faults of each kind.
    pub(super) faults: BTreeMap<FaultKind, u64>,
    /// The verified faults, in order.
    pub(super) healed: Vec<HealedFault>,
    /// The largest write time skew observed, which shows that a skewed clock was actually used.
    pub(super) written_ahead: Duration,
}

/// A fault that is over. Its times are on the history clock.
pub(super) struct HealedFault {
    pub(super) began: u64,
    pub(super) healed: u64,
    /// How long after its start clients wait by design, because a replica is silent (S42, L11).
    pub(super) expected_wait: Duration,
    pub(super) description: String,
}

/// The numbered processes that use the cluster.
pub(super) trait Processes {
    /// Kills and restarts the running processes among `numbers`, and returns their count.
    fn kill(&self, numbers: &[u16]) -> anyhow::Result<usize>;

    /// Pauses the running processes among `numbers` during `wait`, and returns their count.
    fn pause(
        &self,
        numbers: &[u16],
        wait: &dyn Fn() -> anyhow::Result<()>,
    ) -> anyhow::Result<usize>;

    /// Returns an unexpected exit, if there has been one.
    fn failure(&self) -> Option<String>;
}

/// Injects faults into a cluster and its clients.
pub(super) struct Nemesis<'a> {
    pub(super) spec: &'a ClusterSpec,
    pub(super) recorder: &'a Recorder,
    pub(super) clients: &'a dyn Processes,
    /// A table that the clients write, and one of its columns.
    pub(super) written: (&'static str, &'static str),
}

impl Nemesis<'_> {
    /// Runs `plan` for `duration`, or until every fault kind has occurred if that takes longer.
    /// Fails if a fault cannot be injected or healed.
    pub(super) fn work(
        &self,
        plan: Plan,
        duration: Duration,
        injected: &mut FaultLog,
    ) -> anyhow::Result<()> {
        let began = Instant::now();
        let faults_end = began + duration.saturating_sub(RECOVERY_PERIOD);
        self.wait(Duration::from_secs(3))?;

        let kinds = plan.kinds().to_vec();
        for step in plan {
            let time_needed = if step.kind == FaultKind::Kill { LONGEST_STEP } else { step.length };
            // Run each kind at least once, even if slow node restarts have used up the time.
            let is_due = !injected.faults.contains_key(&step.kind);
            if !is_due && Instant::now() + time_needed >= faults_end {
                let is_done = kinds.iter().all(|kind| injected.faults.contains_key(kind));
                if is_done && Instant::now() >= faults_end {
                    break;
                }
                // A shorter fault may still fit.
                self.wait(POLL_INTERVAL)?;
                continue;
            }

            let seconds = began.elapsed().as_secs();
            out::note(format_args!("{:>3}:{:02}  {step}", seconds / 60, seconds % 60));
            self.inject(&step, injected).with_context(|| format!("fault: {step}"))?;
            self.wait(step.wait)?;
        }

        // Let the clients run undisturbed for the remaining time.
        self.wait((began + duration).saturating_duration_since(Instant::now()).max(RECOVERY_PERIOD))
    }

    fn inject(&self, step: &Step, injected: &mut FaultLog) -> anyhow::Result<()> {
        let description = step.to_string();
        let began = self.recorder.now();
        let operation = self.recorder.nemesis(&step.kind.fault(), None, Some(&description));
        let happened = match (&step.target, step.kind) {
            (Target::Node(node), FaultKind::Kill) => self.kill(*node, step.length),
            (Target::Node(node), FaultKind::Pause) => self.pause(*node, step.length),
            (Target::Node(node), FaultKind::Partition) => self.partition(*node, step.length),
            (Target::Node(node), FaultKind::Clock) => self.clock(*node, step.ahead, step.length),
            (Target::Clients(clients), FaultKind::Pause) => {
                self.pause_clients(clients, step.length)
            }
            (Target::Clients(clients), FaultKind::RestartClient) => {
                Ok(self.clients.kill(clients)? > 0)
            }
            (target, kind) => bail!("cannot apply {kind:?} to {target:?}"),
        };

        match happened {
            Ok(true) => operation.ok(),
            Ok(false) => {
                out::note(format_args!("        no client ran: not counted"));
                operation.fail("no client ran");
                return Ok(());
            }
            Err(error) => {
                operation.info(&format!("{error:#}"));
                return Err(error);
            }
        }

        let expected_wait = match (&step.target, step.kind) {
            (Target::Node(_), FaultKind::Kill | FaultKind::Pause) => DETECTION_TIME,
            _ => Duration::ZERO,
        };
        let healed = self.recorder.now();
        injected.healed.push(HealedFault { began, healed, expected_wait, description });
        *injected.faults.entry(step.kind).or_default() += 1;

        // Wait for the node to rejoin before injecting the next fault.
        cluster::wait_until_ready(self.spec)?;
        if step.kind == FaultKind::Clock {
            let (table, column) = self.written;
            let ahead = cluster::written_ahead(self.spec, table, column)?;
            injected.written_ahead = injected.written_ahead.max(ahead);
        }
        Ok(())
    }

    /// Sleeps, but fails early on a signal or an unexpected client exit.
    fn wait(&self, length: Duration) -> anyhow::Result<()> {
        let until = Instant::now() + length;
        while let Some(left) = until.checked_duration_since(Instant::now()) {
            interrupt::check()?;
            if let Some(failure) = self.clients.failure() {
                bail!("{failure}");
            }
            sleep(left.min(POLL_INTERVAL));
        }
        Ok(())
    }

    fn node_state(&self, node: u8) -> anyhow::Result<NodeState> {
        let found =
            cluster::node_states(self.spec)?.into_iter().find(|(number, _)| *number == node);
        found.map(|(_, node_state)| node_state).context("no such node")
    }

    fn kill(&self, node: u8, length: Duration) -> anyhow::Result<bool> {
        cluster::fault(node, Fault::Kill)?;
        self.wait(length)?;
        let node_state = self.node_state(node)?;
        ensure!(node_state == NodeState::Dead, "killed node {node} is {node_state:?}");
        cluster::start(node)?;
        Ok(true)
    }

    fn pause(&self, node: u8, length: Duration) -> anyhow::Result<bool> {
        let paused = Heal::new(move || cluster::fault(node, Fault::Resume));
        cluster::fault(node, Fault::Pause)?;
        self.wait(length)?;
        let node_state = self.node_state(node)?;
        ensure!(matches!(node_state, NodeState::Paused { .. }), "node {node} is {node_state:?}");
        paused.now()?;
        Ok(true)
    }

    fn pause_clients(&self, some: &[u16], length: Duration) -> anyhow::Result<bool> {
        Ok(self.clients.pause(some, &|| self.wait(length))? > 0)
    }

    fn partition(&self, node: u8, length: Duration) -> anyhow::Result<bool> {
        let until = Instant::now() + length;
        let partition = Partition::node(self.spec.network, self.spec.address(node))?;
        let alone = !cluster::reaches_another(self.spec, node)?;
        self.wait(until.saturating_duration_since(Instant::now()))?;
        let dropped = partition.dropped()?;
        ensure!(alone && dropped > 0, "node {node} was not isolated ({dropped} packets dropped)");
        drop(partition);
        Ok(true)
    }

    fn clock(&self, node: u8, ahead: Duration, length: Duration) -> anyhow::Result<bool> {
        let skewed = Heal::new(move || cluster::set_clock(node, Duration::ZERO));
        cluster::set_clock(node, ahead)?;
        self.wait_for_clock(node, ahead)?;
        self.wait(length)?;
        skewed.now()?;
        self.wait_for_clock(node, Duration::ZERO)?;
        Ok(true)
    }

    /// Waits until a node's clock shows the expected offset.
    fn wait_for_clock(&self, node: u8, ahead: Duration) -> anyhow::Result<()> {
        let deadline = Instant::now() + CLOCK_TIMEOUT;
        loop {
            let off = |time: SystemTime| {
                let wanted = SystemTime::now() + ahead;
                wanted.duration_since(time).unwrap_or_else(|error| error.duration())
            };
            match cluster::clock_of(self.spec, node).map(off) {
                Ok(off) if off < CLOCK_SLACK => return Ok(()),
                Ok(off) if Instant::now() >= deadline => {
                    bail!("the clock of node {node} differs from the expected time by {off:?}")
                }
                Err(error) if Instant::now() >= deadline => return Err(error),
                _ => self.wait(POLL_INTERVAL)?,
            }
        }
    }
}

/// A guard that heals a fault on drop, unless it was healed explicitly.
struct Heal<F: Fn() -> anyhow::Result<()>>(Option<F>);

impl<F: Fn() -> anyhow::Result<()>> Heal<F> {
    fn new(heal: F) -> Self {
        Self(Some(heal))
    }

    fn now(mut self) -> anyhow::Result<()> {
        self.0.take().map_or(Ok(()), |heal| heal())
    }
}

impl<F: Fn() -> anyhow::Result<()>> Drop for Heal<F> {
    fn drop(&mut self) {
        let _cleaning = CleanupGuard::start();
        if let Some(Err(error)) = self.0.as_ref().map(|heal| heal()) {
            out::note(format_args!("error: a fault could not be healed: {error:#}"));
        }
    }
}
