//! Keeps reservations away from ranges that the cluster may have lost in a crash (S24, S25).
//!
//! `watch.rs` polls the nodes, and `restarts.rs` decides which restarts may have lost writes. Each
//! such loss begins a new [`Era`]. A reservation is [admitted](Guard::admit) in one era, and counts
//! only if that [is still current](Guard::is_current) at its end. Automatic recovery asks for the
//! [losses](Guard::losses), and [releases](Guard::release) each sequence that it has dealt with.
//!
//! `protocol/protection/skip.rs` explains why this prevents duplicates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};
use uuid::Uuid;

use super::checkpoint::SyncProgress;
use super::declaration::refused;
use super::reachability::UNREACHABLE_HINT;
use super::restarts::Restarts;
use super::{Declaration, Durability, Locations};
use crate::error::Suggestion;
use crate::runtime::{self, Clock, TIMEOUT, lock};
use crate::store::{NodeStatus, Nodes, Silence, StoreError, StoreErrorKind};
use crate::values::SequenceName;

/// S24: no node crashes and serves again within this time, so a view of the nodes lasts that long.
pub(crate) const MIN_RESTART: Duration = Duration::from_secs(3);
/// The shortest pause between two polls.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A request gets half of this, so a hung node does not make the view of the others too old.
pub(crate) const POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest pause between two looks at the guard.
pub(crate) const TICK: Duration = Duration::from_millis(200);

/// How a handle recovers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    /// Ordinary sequences skip ahead after every possible loss (S25).
    Skip,
    /// Whatever is behind the watermark store moves up to it (S26).
    Evidence,
    /// Ranges are claimed in the watermark store, so the nodes do not matter (S29).
    Claims,
}

/// The possible losses that a handle has seen so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Losses {
    pub(crate) count: u64,
    pub(crate) era: Era,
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

/// Identifies the time between two possible losses, or changes of the method.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Era(u64);

/// A poll to which enough nodes have responded to rule out an unnoticed loss.
#[derive(Clone, Copy, Debug)]
pub(super) struct View {
    /// When it was requested, on the client's clock.
    requested: Duration,
    /// When it was taken, on the nodes' clocks.
    pub(super) time: i64,
    /// The time of the latest restart or possible loss, on the same clocks.
    pub(super) disturbed: i64,
    /// How long an acknowledged write may take to reach the disks.
    pub(super) sync_time: Duration,
}

impl View {
    /// Returns whether the nodes were seen running after they had synced what was `written` then.
    pub(super) fn is_synced(&self, written: Duration) -> bool {
        self.requested >= written + self.sync_time
    }
}

/// A store handle's view of the nodes.
#[derive(Debug)]
pub(crate) struct Guard {
    pub(super) clock: Arc<dyn Clock>,
    pub(super) locations: Arc<Locations>,
    has_nodes: OnceLock<bool>,
    /// The method for a store that declares none. Unset unless the handle has opted in.
    fallback: OnceLock<Method>,
    /// Each follower that recovers holds a clone.
    followers: Arc<()>,
    changes: Notify,
    /// Notified whenever a caller relies on the view, which causes one more poll.
    pub(super) demand: Notify,
    /// Set once the nodes have been asked whether the handle needs a protection.
    was_assessed: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The method that the other fields belong to.
    method: Option<Method>,
    era: Era,
    restarts: Restarts,
    latest_poll: Option<Nodes>,
    view: Option<View>,
    /// Why the nodes cannot be watched.
    refusal: Option<StoreError>,
    /// How far each sequence is on disk (S33).
    synced: BTreeMap<SequenceName, SyncProgress>,
    /// When each sequence last began to wait for the disk.
    waits: BTreeMap<SequenceName, Instant>,
    losses: u64,
    loss_time: i64,
    /// The number of losses after which all sequences were dealt with.
    settled: Option<u64>,
    /// The sequences that were dealt with after the latest loss.
    released: BTreeSet<SequenceName>,
    /// How often callers have asked for each sequence that was not available.
    wanted: BTreeMap<SequenceName, u64>,
}

impl State {
    /// Returns whether all sequences have been dealt with since the latest loss.
    fn is_settled(&self) -> bool {
        self.settled == Some(self.losses)
    }

    /// Explains why there is no recent view.
    fn lack_of_view(&self) -> StoreError {
        const TOO_FEW: &str = "too few nodes respond to tell whether the cluster has crashed";

        let poll = self.latest_poll.as_ref().filter(|poll| !poll.silent_addresses.is_empty());
        let Some(poll) = poll.filter(|_| !self.restarts.doubted.is_empty()) else {
            return waiting(TOO_FEW);
        };
        let hint = if poll.silence == Silence::Down {
            "the cluster reports those nodes as down; start them, or allow a timeout of a minute \
             so that the sequences can skip ahead and continue without them"
        } else {
            UNREACHABLE_HINT
        };
        let addresses = poll.silent_addresses.join(", ");
        waiting(&format!("{TOO_FEW}: this client cannot reach {addresses}")).with_hint(hint)
    }
}

impl Guard {
    pub(crate) fn new(clock: Arc<dyn Clock>, locations: Arc<Locations>) -> Self {
        Self {
            clock,
            locations,
            has_nodes: OnceLock::new(),
            fallback: OnceLock::new(),
            followers: Arc::default(),
            changes: Notify::new(),
            demand: Notify::new(),
            was_assessed: AtomicBool::default(),
            state: Mutex::default(),
        }
    }

    /// Chooses the method for as long as the store declares none.
    pub(crate) fn opt_in(&self, method: Method) {
        self.fallback.get_or_init(|| method);
    }

    /// Asks for automatic recovery until the result is dropped.
    pub(crate) fn add_follower(&self) -> Arc<()> {
        self.followers.clone()
    }

    pub(crate) fn has_nodes(&self) -> bool {
        let store = &self.locations.store;
        *self.has_nodes.get_or_init(|| store.nodes(&Nodes::default(), Instant::now()).is_some())
    }

    /// Returns whether the store makes all of its clients skip (S32).
    pub(crate) fn is_declared(&self) -> bool {
        matches!(self.locations.declaration(), Declaration::Skip { .. }) && self.has_nodes()
    }

    /// Returns whether this handle skips after a crash, although no wait for the disk limits what
    /// one can lose (S33).
    pub(crate) fn skips_without_waiting(&self) -> bool {
        self.skips() && !self.is_declared()
    }

    fn method(&self) -> Option<Method> {
        let method = match self.locations.declaration() {
            Declaration::None => *self.fallback.get()?,
            Declaration::Independent => Method::Claims,
            Declaration::Skip { .. } => Method::Skip,
        };
        (method != Method::Skip || self.has_nodes()).then_some(method)
    }

    /// Warns once, in the background, if the cluster can lose writes and nothing protects the
    /// handle.
    pub(crate) fn warn_if_unprotected(&self) {
        let is_protected = self.method().is_some() || self.locations.independent().is_some();
        if is_protected || !self.has_nodes() || self.was_assessed.swap(true, Ordering::Relaxed) {
            return;
        }

        let store = self.locations.store.clone();
        runtime::spawn(async move {
            if Durability::of(&*store, Instant::now() + TIMEOUT).await == Durability::Periodic {
                tracing::warn!(
                    location = store.location(),
                    hint = "choose a protection for the store; see docs/guarantee.md",
                    "this cluster can lose writes in a crash, and IDs could then be issued twice"
                );
            }
        });
    }

    /// Returns the method that automatic recovery must run now.
    pub(crate) fn due_method(&self) -> Option<Method> {
        let method = self.method()?;
        let has_followers = Arc::strong_count(&self.followers) > 1;
        (self.is_declared() || has_followers).then_some(method)
    }

    /// Returns whether reservations need a view of the nodes.
    pub(crate) fn watches(&self) -> bool {
        matches!(self.method(), Some(Method::Skip | Method::Evidence)) && self.has_nodes()
    }

    /// Forgets the nodes, because automatic recovery starts over with `method`.
    pub(crate) fn reset(&self, method: Option<Method>) {
        let mut state = lock(&self.state);
        *state = State { method, era: Era(state.era.0 + 1), ..State::default() };
    }

    /// Waits for a new view or the release of all sequences, but no longer than a [`TICK`].
    pub(crate) async fn changed(&self) {
        let _ = timeout(TICK, self.changes.notified()).await;
    }

    /// Waits for a recent view, which an idle client lacks, but no longer than one poll can take.
    pub(crate) async fn await_view(&self, deadline: Instant) {
        let end = deadline.min(Instant::now() + POLL_TIMEOUT);
        while self.watches() {
            let changed = self.changes.notified();
            let is_pending =
                self.demand_view(&lock(&self.state)).is_err_and(|error| error.is_transient());
            if !is_pending || timeout_at(end, changed).await.is_err() {
                return;
            }
        }
    }

    /// Lets an attempt on this sequence, or on any, begin, or fails until it may (S25). Returns
    /// `None` if the attempt needs no [confirmation](Self::is_current).
    pub(crate) fn admit(&self, name: Option<&SequenceName>) -> Result<Option<Era>, StoreError> {
        if !self.watches() {
            return Ok(None);
        }
        let state = lock(&self.state);
        self.demand_view(&state)?;

        let is_settled = state.is_settled();
        let is_released = name.is_some_and(|name| state.released.contains(name));
        if state.method == Some(Method::Skip) && !is_settled && !is_released {
            drop(state);
            if let Some(name) = name {
                self.want(name);
            }
            return Err(waiting("the cluster may have lost writes, and is being recovered"));
        }
        Ok(Some(state.era))
    }

    /// Tells automatic recovery that a caller waits for this sequence.
    pub(crate) fn want(&self, name: &SequenceName) {
        *lock(&self.state).wanted.entry(name.clone()).or_default() += 1;
        self.demand.notify_one();
    }

    /// Removes the sequence that was asked for most often, once the losses are known.
    pub(crate) fn take_wanted(&self) -> Option<(SequenceName, Losses)> {
        let name = lock(&self.state).wanted.iter().max_by_key(|(_, count)| **count)?.0.clone();
        let losses = self.losses()?;
        lock(&self.state).wanted.remove(&name);
        Some((name, losses))
    }

    /// Like [`admit`](Self::admit), but for a key, which cannot skip.
    pub(crate) fn admit_key(&self) -> Result<Option<Era>, StoreError> {
        if !self.skips() {
            return self.admit(None);
        }

        let needs_consent =
            self.locations.declaration() == Declaration::Skip { allows_keys: false };
        if needs_consent && !self.demand_view(&lock(&self.state))?.sync_time.is_zero() {
            return Err(refused(
                "a crash of this cluster could repeat the numbers of keys, so none was reserved",
                format!(
                    "use a watermark store, set `commitlog_sync: batch` on every node, or accept \
                     the risk with {}",
                    Suggestion::AllowUnsafeKeys
                ),
            ));
        }
        Ok(None)
    }

    /// Returns whether `era` still lasts. Fails while no recent view can rule out a loss (S24).
    pub(crate) fn is_current(&self, era: Era) -> Result<bool, StoreError> {
        let state = lock(&self.state);
        if state.era != era {
            return Ok(false);
        }
        self.demand_view(&state)?;
        Ok(true)
    }

    /// Returns whether `era` is already known to have ended.
    pub(crate) fn is_outdated(&self, era: Era) -> bool {
        lock(&self.state).era != era
    }

    /// Returns the current view, if it confirms `era`.
    pub(super) fn view(&self, era: Era) -> Option<View> {
        let state = lock(&self.state);
        self.demand_view(&state).ok().filter(|_| state.era == era)
    }

    /// Like [`check_view`](Self::check_view), but also asks for the next poll. The view therefore
    /// stays recent for as long as a caller keeps asking.
    fn demand_view(&self, state: &State) -> Result<View, StoreError> {
        self.demand.notify_one();
        self.check_view(state)
    }

    fn check_view(&self, state: &State) -> Result<View, StoreError> {
        if let Some(refusal) = &state.refusal {
            return Err(refusal.clone());
        }

        let is_recent =
            |view: View| self.clock.elapsed().saturating_sub(view.requested) < MIN_RESTART;
        // A restart that may yet count as a loss also invalidates the views before it. Automatic
        // recovery would otherwise record its start time as dealt with.
        match state.view.filter(|_| !state.restarts.is_undecided()) {
            Some(view) if is_recent(view) && state.method == self.method() => Ok(view),
            _ => Err(state.lack_of_view()),
        }
    }

    /// Returns how long an acknowledged write may take to reach the disks.
    pub(crate) fn sync_time(&self) -> Duration {
        lock(&self.state).view.map_or(Duration::ZERO, |view| view.sync_time)
    }

    /// Returns how long to wait for a view which shows that a write is on disk.
    pub(super) fn sync_timeout(&self) -> Duration {
        self.sync_time() + TIMEOUT
    }

    /// Returns how long a reservation may wait for the disk, in addition to its timeout (S33).
    pub(crate) fn max_wait(&self) -> Duration {
        let may_wait = self.is_declared()
            && lock(&self.state).view.is_none_or(|view| !view.sync_time.is_zero());
        if may_wait { self.sync_timeout() } else { Duration::ZERO }
    }

    /// Returns a value of the sequence that is known to be on disk.
    pub(crate) fn synced(&self, name: &SequenceName) -> Option<i64> {
        lock(&self.state).synced.get(name)?.synced
    }

    pub(super) fn with_progress<T>(
        &self,
        name: &SequenceName,
        apply: impl FnOnce(&mut SyncProgress) -> T,
    ) -> T {
        apply(lock(&self.state).synced.entry(name.clone()).or_default())
    }

    /// Returns the latest view, however old it is. It suffices only for estimates.
    pub(super) fn latest_view(&self) -> Option<(Era, View)> {
        let state = lock(&self.state);
        state.view.map(|view| (state.era, view))
    }

    /// Returns the last poll that was observed, even if it was inconclusive. Causes no poll.
    pub(crate) fn latest_poll(&self) -> Option<Nodes> {
        lock(&self.state).latest_poll.clone()
    }

    /// Returns the silent nodes that the next poll must ask the cluster about.
    pub(super) fn doubted(&self) -> BTreeSet<Uuid> {
        lock(&self.state).restarts.doubted.clone()
    }

    /// Returns when a reservation of this sequence last began to wait for the disk (S33).
    pub(crate) fn last_wait(&self, name: &SequenceName) -> Option<Instant> {
        lock(&self.state).waits.get(name).copied()
    }

    pub(super) fn begin_wait(&self, name: &SequenceName) {
        lock(&self.state).waits.insert(name.clone(), Instant::now());
    }

    /// Returns whether rows may be behind because a skip is still due. This causes no poll, so an
    /// idle client cannot rule that out shortly before its next one.
    pub(crate) fn may_skip_soon(&self) -> bool {
        let state = lock(&self.state);
        self.skips() && (!state.is_settled() || self.check_view(&state).is_err())
    }

    pub(super) fn skips(&self) -> bool {
        self.method() == Some(Method::Skip)
    }

    /// Returns whether a possible loss has yet to be dealt with.
    pub(super) fn is_recovering(&self) -> bool {
        let state = lock(&self.state);
        state.losses > state.settled.unwrap_or(0)
    }

    /// Makes reservations fail with `refusal` until the next view.
    pub(super) fn refuse(&self, refusal: StoreError) {
        lock(&self.state).refusal = Some(refusal);
        self.changes.notify_waiters();
    }

    /// Processes a poll of the nodes that was `requested` at that time, and wakes the callers that
    /// wait for one. Nodes that are new to this client are compared with the start times that are
    /// `recorded` in the journal.
    pub(super) fn observe(
        &self,
        nodes: &Nodes,
        recorded: BTreeMap<Uuid, NodeStatus>,
        requested: Duration,
    ) {
        let mut state = lock(&self.state);
        state.refusal = None;
        state.latest_poll = Some(nodes.clone());
        for (id, status) in recorded {
            // Never replace what this client has seen itself. If its polling task was restarted,
            // the journal may by now have a node's restart that this client has yet to count as a
            // loss.
            state.restarts.known.entry(id).or_insert(status);
        }

        let finding = state.restarts.observe(nodes, requested);
        if let Some(time) = finding.loss {
            // Writes may have been lost. A new era invalidates the reservations in flight, and the
            // sequences that were released after the previous loss must be dealt with again.
            state.losses += 1;
            state.loss_time = time;
            state.era.0 += 1;
            state.released.clear();
        }

        // Reservations rely on the view, so it is renewed only if enough nodes have responded to
        // rule out another loss.
        if finding.is_conclusive {
            let known = || state.restarts.known.values();
            let period = known().map(|node| node.sync_period).max().unwrap_or_default();
            let time = known().map(|node| node.seen).fold(0, i64::max);
            let disturbed = known().map(|node| node.started).fold(state.loss_time, i64::max);
            // Cassandra stops acknowledging writes if a sync is late by half of its period.
            state.view = Some(View { requested, time, disturbed, sync_time: period * 3 / 2 });
        }
        drop(state);

        self.changes.notify_waiters();
        if finding.loss.is_some() {
            let location = self.locations.store.location();
            tracing::warn!(location, "nodes were down together, so writes may have been lost");
        }
    }

    /// Returns the losses so far, or `None` while a further one cannot be ruled out.
    pub(crate) fn losses(&self) -> Option<Losses> {
        let state = lock(&self.state);
        // S34: a change of protection fails after a new loss, and leaves it to the old protection.
        let is_changing_protection = self.locations.assumed.is_some();
        let has_new_loss = state.settled.is_some() && !state.is_settled();
        if is_changing_protection && has_new_loss {
            return None;
        }

        let is_known = if self.watches() {
            self.check_view(&state).is_ok()
        } else {
            state.method == self.method()
        };
        is_known.then(|| Losses {
            count: state.losses,
            era: state.era,
            at: state.loss_time,
            nodes: state.restarts.known.clone(),
        })
    }

    pub(crate) fn is_settled(&self, losses: &Losses) -> bool {
        lock(&self.state).settled == Some(losses.count)
    }

    pub(crate) fn is_released(&self, name: &SequenceName) -> bool {
        let state = lock(&self.state);
        state.is_settled() || state.released.contains(name)
    }

    /// Lets reservations of these sequences continue after `losses`. Returns `false`, and does
    /// nothing, if there has been a further loss.
    pub(crate) fn release(&self, losses: &Losses, names: &[SequenceName]) -> bool {
        let mut state = lock(&self.state);
        if state.losses != losses.count {
            return false;
        }
        state.released.extend(names.iter().cloned());
        true
    }

    /// Lets all reservations continue after `losses`, unless there has been a further loss.
    pub(crate) fn release_all(&self, losses: &Losses) {
        let mut state = lock(&self.state);
        if state.losses == losses.count {
            state.settled = Some(losses.count);
            self.changes.notify_waiters();
        }
    }
}

fn waiting(reason: &str) -> StoreError {
    StoreError::new(StoreErrorKind::NotApplied, reason)
}
