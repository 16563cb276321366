//! Keeps reservations away from ranges that the cluster may have lost in a crash (S24, S25).
//!
//! The guard watches the nodes itself. A reservation asks it for a ticket, and automatic recovery
//! asks it for the losses and reports the sequences that it has dealt with.

// Without this feature, nothing enables a guard.
#![cfg_attr(not(feature = "sqlite"), allow(dead_code))]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::Locations;
use super::restarts::Restarts;
use crate::runtime::{Clock, TIMEOUT, lock};
use crate::store::{NodeStatus, Nodes, StoreError, StoreErrorKind};
use crate::values::SequenceName;

/// S24: no node crashes and serves again within this time, so a view of the nodes lasts that long.
const MIN_RESTART: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A request gets half of this, so a hung node does not make the view of the others too old.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);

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

/// A store handle's view of the nodes.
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

    /// Polls the nodes until the future is dropped, unless the store has none.
    pub(crate) async fn watch(&self, locations: &Locations) {
        let mut nodes = Nodes::default();
        // S26: the independent store shows any loss before this process started.
        let mut is_loaded = matches!(self.setup.get(), Some((Method::Evidence, _)));
        loop {
            let (requested, deadline) = (self.clock.elapsed(), Instant::now() + POLL_TIMEOUT);
            let Some(poll) = locations.store.nodes(&nodes, deadline) else { return };
            nodes = poll.await;
            if !is_loaded {
                let journal = locations.journal(Instant::now() + TIMEOUT);
                match journal.read_nodes(nodes.all.keys()).await {
                    Ok(known) => (self.lock().restarts.known, is_loaded) = (known, true),
                    // Opening a sequence reports the same failure.
                    Err(error) => tracing::debug!(%error, "cannot read the nodes' start times"),
                }
            }
            if is_loaded && self.observe(&nodes, requested) {
                let location = locations.store.location();
                tracing::warn!(location, "nodes were down together, so writes may have been lost");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Adds a view of the nodes that was `requested` at that time. Returns whether it shows a loss.
    fn observe(&self, nodes: &Nodes, requested: Duration) -> bool {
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
}

fn waiting(reason: &str) -> StoreError {
    StoreError::new(StoreErrorKind::NotApplied, reason)
}
