//! A store handle's state for automatic recovery (S24 to S26).
//!
//! `catalog/recovery/run/automatic/` updates it, and `protocol/rollback.rs` consults it.

// Without this feature, nothing enables a guard.
#![cfg_attr(not(feature = "sqlite"), allow(dead_code))]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use uuid::Uuid;

use super::restarts::Restarts;
use crate::runtime::{Clock, lock};
use crate::store::{NodeStatus, Nodes, StoreError, StoreErrorKind};
use crate::values::SequenceName;

/// S24: no node crashes and serves again within this time, so a view of the nodes lasts that long.
const MIN_RESTART: Duration = Duration::from_secs(3);
/// How long a sequence that was left stopped is not examined again.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(30);

/// The latest automatic recovery of a sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutoRecovered {
    /// The sequence.
    pub sequence: SequenceName,
    /// The time since the Unix epoch.
    pub at: Duration,
    /// The margin, or 0 if the sequence continued from complete evidence.
    pub skipped: u64,
    /// How often this handle has recovered the sequence.
    pub count: u64,
}

/// How a handle recovers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    /// Ordinary sequences skip ahead after every possible loss (S25).
    Skip,
    /// Whatever is behind the independent store moves up to it (S26).
    Evidence,
}

/// The possible losses that a handle has seen so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Losses {
    pub(crate) count: u64,
    /// When the latest one ended, on a node's clock.
    pub(crate) at: i64,
    /// The nodes since then.
    pub(crate) nodes: BTreeMap<Uuid, NodeStatus>,
}

impl Losses {
    /// How many seconds another client's view of the nodes may be ahead of this one's.
    const MAX_LEAD: i64 = 60;

    /// Returns the time that identifies a skip for these losses. No client's clock affects it.
    pub(crate) fn time_of_skip(&self) -> i64 {
        self.nodes.values().map(|node| node.started).fold(self.at, i64::max)
    }

    /// Returns whether a skip with this time was made after the latest loss.
    pub(crate) fn is_covered_by(&self, time: i64) -> bool {
        let now = self.nodes.values().map(|node| node.seen).fold(self.at, i64::max);
        (self.at..=now + Self::MAX_LEAD).contains(&time)
    }
}

/// The number of possible losses before an attempt began.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticket(u64);

/// Keeps reservations away from ranges that the cluster may have lost.
#[derive(Debug)]
pub(crate) struct Guard {
    clock: Arc<dyn Clock>,
    /// The method, and whether the store has nodes to watch. Unset unless the handle has opted in.
    setup: OnceLock<(Method, bool)>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    restarts: Restarts,
    /// When the latest conclusive view of the nodes was requested.
    viewed: Option<Duration>,
    losses: u64,
    loss_time: i64,
    /// The number of losses after which all sequences were dealt with.
    settled: Option<u64>,
    /// The sequences that were dealt with after the latest loss.
    released: BTreeSet<SequenceName>,
    /// The sequences that have stopped because of a rollback, and have yet to be examined.
    stopped: BTreeSet<SequenceName>,
    /// When each sequence was left stopped.
    refused: BTreeMap<SequenceName, Duration>,
    recovered: BTreeMap<SequenceName, AutoRecovered>,
}

impl Guard {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, setup: OnceLock::new(), state: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Opts in. Returns `false` if the handle already has.
    pub(crate) fn enable(&self, method: Method, has_nodes: bool) -> bool {
        self.setup.set((method, has_nodes)).is_ok()
    }

    /// Lets an attempt to reserve begin, or fails until it may (S25). Returns `None` if the attempt
    /// needs no [confirmation](Self::confirm).
    pub(crate) fn admit(
        &self,
        name: &SequenceName,
        is_key: bool,
    ) -> Result<Option<Ticket>, StoreError> {
        let Some((method, true)) = self.setup.get().copied() else { return Ok(None) };
        if method == Method::Skip && is_key {
            return Ok(None);
        }
        let state = self.lock();
        self.check_view(&state)?;
        let is_settled = state.settled == Some(state.losses);
        if method == Method::Skip && !is_settled && !state.released.contains(name) {
            return Err(waiting("the cluster may have lost writes, and is being recovered"));
        }
        Ok(Some(Ticket(state.losses)))
    }

    /// S24: returns whether no loss has overlapped an attempt, or fails until that is known.
    pub(crate) fn confirm(&self, ticket: Ticket) -> Result<bool, StoreError> {
        let state = self.lock();
        self.check_view(&state).map(|()| state.losses == ticket.0)
    }

    fn check_view(&self, state: &State) -> Result<(), StoreError> {
        match state.viewed {
            Some(viewed) if self.clock.elapsed().saturating_sub(viewed) < MIN_RESTART => Ok(()),
            _ => Err(waiting("too few nodes respond to tell whether the cluster has crashed")),
        }
    }

    /// Returns whether rows may be behind because a skip is still due.
    pub(crate) fn may_skip_soon(&self) -> bool {
        self.setup.get() == Some(&(Method::Skip, true)) && {
            let state = self.lock();
            self.check_view(&state).is_err() || state.settled != Some(state.losses)
        }
    }

    /// Starts from the nodes as an earlier process knew them.
    pub(crate) fn remember(&self, nodes: BTreeMap<Uuid, NodeStatus>) {
        self.lock().restarts.known = nodes;
    }

    /// Adds a view of the nodes that was `requested` at that time. Returns whether it shows a loss.
    pub(crate) fn observe(&self, nodes: &Nodes, requested: Duration) -> bool {
        let mut state = self.lock();
        let finding = state.restarts.observe(nodes, requested);
        if let Some(time) = finding.loss {
            (state.losses, state.loss_time) = (state.losses + 1, time);
            state.released.clear();
        }
        if finding.is_conclusive {
            state.viewed = Some(requested);
        }
        finding.loss.is_some()
    }

    /// Returns the losses so far, or `None` while a further one cannot be ruled out.
    pub(crate) fn losses(&self) -> Option<Losses> {
        let state = self.lock();
        let is_known =
            !matches!(self.setup.get(), Some((_, true))) || self.check_view(&state).is_ok();
        is_known.then(|| Losses {
            count: state.losses,
            at: state.loss_time,
            nodes: state.restarts.known.clone(),
        })
    }

    pub(crate) fn is_settled(&self, losses: &Losses) -> bool {
        self.lock().settled == Some(losses.count)
    }

    pub(crate) fn is_released(&self, name: &SequenceName) -> bool {
        self.lock().released.contains(name)
    }

    /// Lets reservations of these sequences, or of all, continue after `losses`. Returns `false`,
    /// and does nothing, if there has been a further loss.
    pub(crate) fn release(&self, losses: &Losses, names: &[SequenceName], is_all: bool) -> bool {
        let mut state = self.lock();
        if state.losses != losses.count {
            return false;
        }
        state.released.extend(names.iter().cloned());
        if is_all {
            state.settled = Some(losses.count);
        }
        true
    }

    /// Returns whether the handle has opted in, and has a way to recover.
    pub(crate) fn is_active(&self) -> bool {
        matches!(self.setup.get(), Some((Method::Evidence, _) | (_, true)))
    }

    /// Asks for the recovery of a sequence that has stopped because of a rollback.
    pub(crate) fn report_stop(&self, name: &SequenceName) {
        if self.is_active() {
            self.lock().stopped.insert(name.clone());
        }
    }

    /// Returns the stopped sequences that are due to be examined.
    pub(crate) fn stopped(&self) -> BTreeSet<SequenceName> {
        let (state, now) = (self.lock(), self.clock.elapsed());
        let is_due = |name: &&SequenceName| {
            state.refused.get(*name).is_none_or(|at| now.saturating_sub(*at) > PAUSE_AFTER_REFUSAL)
        };
        state.stopped.iter().filter(is_due).cloned().collect()
    }

    pub(crate) fn is_stopped(&self, name: &SequenceName) -> bool {
        self.lock().stopped.contains(name)
    }

    pub(crate) fn is_recovering(&self, name: &SequenceName) -> bool {
        let state = self.lock();
        state.stopped.contains(name) && !state.refused.contains_key(name)
    }

    /// Notes that a sequence has been examined, and whether it is left to an operator.
    pub(crate) fn finish(&self, name: &SequenceName, is_refused: bool) {
        let mut state = self.lock();
        state.stopped.remove(name);
        state.refused.remove(name);
        state.refused.extend(is_refused.then(|| (name.clone(), self.clock.elapsed())));
    }

    pub(crate) fn note_recovered(&self, name: &SequenceName, skipped: u64) {
        let (recovered, at) = (&mut self.lock().recovered, self.clock.time_of_day());
        let count = recovered.get(name).map_or(0, |earlier| earlier.count) + 1;
        recovered
            .insert(name.clone(), AutoRecovered { sequence: name.clone(), at, skipped, count });
    }

    pub(crate) fn recovered(&self) -> Vec<AutoRecovered> {
        self.lock().recovered.values().cloned().collect()
    }
}

fn waiting(reason: &str) -> StoreError {
    StoreError::new(StoreErrorKind::NotApplied, reason)
}
