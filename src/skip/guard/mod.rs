//! Keeps reservations away from ranges that the cluster may have lost in a crash (S24, S25).
//!
//! `watch.rs` polls the nodes, and `crate::crashes` decides which restarts may have lost writes.
//! Each such loss begins a new [`Era`]. A reservation is [admitted](Guard::admit) in one era, and
//! counts only if that [is still current](Guard::is_current) at its end. The worker asks for the
//! [losses](Guard::losses), and [releases](Guard::release) each sequence that it has dealt with. A
//! sequence whose own replicas had no loss needs no release (S24).

mod ceilings;
mod progress;
mod replicas;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};
use uuid::Uuid;

pub(super) use self::ceilings::KnownCeiling;
use self::progress::{Progress, Skips};
use self::state::State;
pub(super) use self::state::View;
use crate::crashes::{Era, Losses, MIN_RESTART, POLL_TIMEOUT};
use crate::error::Suggestion;
use crate::evidence::declaration::refused;
use crate::evidence::{Declaration, Locations};
use crate::protocol::obstacle::ways_to_allow_keys;
use crate::runtime::{Clock, TIMEOUT, lock};
use crate::store::{NodeStatus, Nodes, StoreError, Token};
use crate::values::SequenceName;

/// The longest pause between two looks at the guard.
pub(super) const TICK: Duration = Duration::from_millis(200);

/// What other clients have recorded in the journal, as far as it is new to this one.
pub(super) struct Recorded {
    pub(super) start_times: BTreeMap<Uuid, NodeStatus>,
    /// The checksum of a ring (S24).
    pub(super) ring: Option<Uuid>,
    /// Whether several nodes are new to all clients, and others have left the cluster.
    pub(super) may_hide_replacements: bool,
}

/// Tracks the nodes' restarts for one store handle, and decides which sequences may reserve.
#[derive(Debug)]
pub(super) struct Guard {
    pub(super) clock: Arc<dyn Clock>,
    pub(super) locations: Arc<Locations>,
    changes: Notify,
    /// Notified whenever a caller relies on the view, which causes one more poll.
    pub(super) demand: Notify,
    state: Mutex<State>,
}

/// Ends the guard's era when it is dropped, because nobody watches the nodes any longer.
pub(super) struct Watching<'a>(&'a Guard);

impl Drop for Watching<'_> {
    fn drop(&mut self) {
        self.0.reset();
    }
}

impl Guard {
    pub(super) fn new(clock: Arc<dyn Clock>, locations: Arc<Locations>) -> Self {
        Self {
            clock,
            locations,
            changes: Notify::new(),
            demand: Notify::new(),
            state: Mutex::default(),
        }
    }

    /// Returns whether the store still declares `skip-ahead`. An operator may change that at any
    /// time (S34).
    fn skips(&self) -> bool {
        matches!(self.locations.declaration(), Declaration::Skip { .. })
    }

    /// Begins a period of watching, which lasts until the result is dropped.
    pub(super) fn start(&self) -> Watching<'_> {
        self.reset();
        Watching(self)
    }

    /// Forgets the nodes, and ends the current era.
    fn reset(&self) {
        let mut state = lock(&self.state);
        *state = State { era: state.era + 1, ..State::default() };
    }

    /// Waits for a new view or the release of all sequences, but no longer than a [`TICK`].
    pub(super) async fn changed(&self) {
        let _ = timeout(TICK, self.changes.notified()).await;
    }

    /// Waits for a recent view, which an idle client lacks, but no longer than one poll can take.
    pub(super) async fn await_view(&self, deadline: Instant) {
        let end = deadline.min(Instant::now() + POLL_TIMEOUT);
        while self.skips() {
            let changed = self.changes.notified();
            self.demand.notify_one();
            let view = self.check_any_view(&lock(&self.state));
            let is_pending = view.is_err_and(|error| error.is_transient());
            if !is_pending || timeout_at(end, changed).await.is_err() {
                return;
            }
        }
    }

    /// Lets an attempt on this sequence, or on any, begin, or fails until it may (S25). Returns
    /// `None` if the attempt needs no [confirmation](Self::is_current).
    pub(super) fn admit(&self, name: Option<&SequenceName>) -> Result<Option<Era>, StoreError> {
        if !self.skips() {
            return Ok(None);
        }
        let mut state = lock(&self.state);
        let era = state.era_of(name);
        self.demand_view(&state, era.row)?;

        if !state.is_released(name) {
            let error = state.lack_of_release();
            state.held_back_since.get_or_insert_with(Instant::now);
            drop(state);
            if let Some(name) = name {
                self.want(name);
            }
            return Err(error);
        }
        Ok(Some(era))
    }

    /// Returns until when callers wait for the skip of this sequence, if nothing else keeps it from
    /// being admitted. A skip that takes longer is an outage.
    pub(super) fn skip_wait(&self, name: &SequenceName) -> Option<Instant> {
        let limit = self.max_skip_wait();
        let state = lock(&self.state);
        self.check_view(&state, state.era_of(Some(name)).row).ok()?;
        state.progress.skips()?;
        Some(state.held_back_since? + limit)
    }

    /// Tells the worker that a caller waits for this sequence.
    pub(super) fn want(&self, name: &SequenceName) {
        *lock(&self.state).wanted.entry(name.clone()).or_default() += 1;
        self.demand.notify_one();
    }

    /// Removes the sequence that was asked for most often, once the losses are known.
    pub(super) fn take_wanted(&self) -> Option<(SequenceName, Losses)> {
        let name = lock(&self.state).wanted.iter().max_by_key(|(_, count)| **count)?.0.clone();
        let losses = self.losses()?;
        lock(&self.state).wanted.remove(&name);
        Some((name, losses))
    }

    /// Like [`admit`](Self::admit), but for a key, which cannot skip.
    pub(super) fn admit_key(&self) -> Result<(), StoreError> {
        let needs_consent = self.locations.declaration() == Declaration::SKIP;
        if needs_consent && !self.demand_view(&lock(&self.state), None)?.sync_time.is_zero() {
            return Err(refused(
                "a crash of this cluster could repeat the numbers of keys, so none was reserved",
                ways_to_allow_keys(),
            ));
        }
        Ok(())
    }

    /// Fails if a crash can lose reservations in a store that has no ceilings to bound them.
    pub(super) fn check_needs_no_ceilings(&self) -> Result<(), StoreError> {
        if self.sync_time().is_zero() {
            return Ok(());
        }
        Err(refused(
            "a node of this cluster may not sync its transactions, and `skip-ahead` keeps no \
             ceilings here, so nothing was reserved",
            format!("check the nodes with {}, or use a watermark store", Suggestion::Doctor),
        ))
    }

    /// Returns whether `era` still lasts. Fails while no recent view can rule out a loss (S24).
    pub(super) fn is_current(&self, era: Era) -> Result<bool, StoreError> {
        let state = lock(&self.state);
        if state.era != era.number {
            return Ok(false);
        }
        self.demand_view(&state, era.row)?;
        Ok(true)
    }

    /// Returns whether `era` is already known to have ended.
    pub(super) fn is_outdated(&self, era: Era) -> bool {
        lock(&self.state).era != era.number
    }

    /// Returns the current view, if it confirms `era`.
    pub(super) fn view(&self, era: Era) -> Option<View> {
        let state = lock(&self.state);
        self.demand_view(&state, era.row).ok().filter(|_| state.era == era.number)
    }

    /// Like [`check_view`](Self::check_view), but also asks for the next poll. The view therefore
    /// stays recent for as long as a caller keeps asking.
    fn demand_view(&self, state: &State, row: Option<Token>) -> Result<View, StoreError> {
        self.demand.notify_one();
        self.check_view(state, row)
    }

    /// Returns a recent view that covers this row, or all rows.
    fn check_view(&self, state: &State, row: Option<Token>) -> Result<View, StoreError> {
        self.check_age(state, state.view_of(row))
    }

    /// Returns a recent view that covers at least some rows.
    fn check_any_view(&self, state: &State) -> Result<View, StoreError> {
        let is_partial = !state.unwatched.is_empty();
        self.check_age(state, if is_partial { state.view } else { state.view_of(None) })
    }

    fn check_age(&self, state: &State, view: Option<View>) -> Result<View, StoreError> {
        if let Some(refusal) = &state.refusal {
            return Err(refusal.clone());
        }

        let is_recent =
            |view: View| self.clock.elapsed().saturating_sub(view.requested) < MIN_RESTART;
        match view {
            Some(view) if is_recent(view) && self.skips() => Ok(view),
            _ => Err(state.lack_of_view()),
        }
    }

    /// Returns how long an acknowledged write may take to reach the disks.
    pub(super) fn sync_time(&self) -> Duration {
        lock(&self.state).view.map_or(Duration::ZERO, |view| view.sync_time)
    }

    /// Returns how long to wait for a view which shows that a write is on disk.
    pub(super) fn sync_timeout(&self) -> Duration {
        self.sync_time() + TIMEOUT
    }

    /// Returns how long a reservation may wait for the disk, in addition to its timeout (S33).
    pub(super) fn max_wait(&self) -> Duration {
        let may_wait =
            self.skips() && lock(&self.state).view.is_none_or(|view| !view.sync_time.is_zero());
        if may_wait { self.sync_timeout() } else { Duration::ZERO }
    }

    /// Likewise for a skip, which waits for the disks after its own reads and writes (S25).
    pub(super) fn max_skip_wait(&self) -> Duration {
        2 * self.max_wait()
    }

    /// Returns the last poll that was observed, even if it was inconclusive. Causes no poll.
    pub(super) fn latest_poll(&self) -> Option<Nodes> {
        lock(&self.state).latest_poll.clone()
    }

    /// Returns the silent nodes that the next poll must ask the cluster about.
    pub(super) fn doubted(&self) -> BTreeSet<Uuid> {
        lock(&self.state).restarts.doubted.clone()
    }

    /// Returns whether rows may be behind because a skip is still due. This causes no poll, so an
    /// idle client cannot rule that out shortly before its next one.
    pub(super) fn may_skip_soon(&self) -> bool {
        let state = lock(&self.state);
        self.skips() && (!state.progress.is_settled() || self.check_view(&state, None).is_err())
    }

    /// Returns whether a possible loss has yet to be dealt with.
    pub(super) fn is_recovering(&self) -> bool {
        lock(&self.state).progress.skips().is_some()
    }

    /// Makes reservations fail with `refusal` until the next view.
    pub(super) fn refuse(&self, refusal: StoreError) {
        lock(&self.state).refusal = Some(refusal);
        self.changes.notify_waiters();
    }

    /// Says why the worker cannot proceed without help, or that it has tried without such a
    /// failure. The sequences that wait for it fail with this error.
    pub(super) fn set_obstacle(&self, obstacle: Option<StoreError>) {
        lock(&self.state).obstacle = obstacle;
    }

    /// Processes a poll of the nodes that was `requested` at that time, and wakes the callers that
    /// wait for one. Whatever is new to this client is compared with what is `recorded`.
    pub(super) fn observe(&self, nodes: &Nodes, recorded: Recorded, requested: Duration) {
        let mut state = lock(&self.state);
        state.refusal = None;
        state.latest_poll = Some(nodes.clone());

        // Never replace what this client has seen itself. If its polling task was restarted, the
        // journal may by now have a node's restart that this client has yet to count as a loss.
        for (id, status) in recorded.start_times {
            state.restarts.known.entry(id).or_insert(status);
        }
        if state.restarts.ring.is_none() {
            state.restarts.recorded_ring = recorded.ring;
        }

        state.restarts.has_departed_nodes = recorded.may_hide_replacements;

        let was_repaired = state.restarts.unrepaired().is_empty();
        let finding = state.restarts.observe(nodes, requested, self.clock.elapsed());
        let loss_time = finding.lost.latest(None);
        if let Some(time) = loss_time {
            state.add_loss(&finding, time);
        }
        state.renew_view(nodes, finding.unwatched, requested);
        state.replica_waits.observe(nodes);
        state.is_recording |= was_repaired && !state.restarts.unrepaired().is_empty();
        drop(state);

        self.changes.notify_waiters();
        if loss_time.is_some() {
            let location = self.locations.store.location();
            tracing::warn!(location, "nodes were down together, so writes may have been lost");
        }
    }

    /// Notes that the journal has this checksum of the ring. From the next poll on, only a row's
    /// own replicas can make it wait or skip (S24).
    pub(super) fn set_recorded_ring(&self, checksum: Uuid) {
        lock(&self.state).restarts.recorded_ring = Some(checksum);
    }

    /// Returns the losses so far, or `None` while a further one cannot be ruled out for any row.
    pub(super) fn losses(&self) -> Option<Losses> {
        let state = lock(&self.state);
        // S34: a change of protection fails after a new loss, and leaves it to the old protection.
        let is_changing_protection = self.locations.assumed.is_some();
        if is_changing_protection && state.progress.has_relapsed() {
            return None;
        }

        let view = self.check_any_view(&state).ok()?;
        let complete_view = self.check_view(&state, None).ok();
        let unrepaired = state.restarts.unrepaired();
        let ring = complete_view.filter(|_| unrepaired.is_empty()).and_then(|view| view.ring);
        let no_skips = Skips::default();
        let skips = state.progress.skips();
        let Skips { rows, new_nodes, .. } = skips.unwrap_or(&no_skips);

        Some(Losses {
            are_due: skips.is_some(),
            era: state.era_of(None),
            at: state.loss_time,
            nodes: state.restarts.known.clone(),
            unrepaired,
            new_nodes: new_nodes.clone(),
            clocks: view.clocks,
            is_complete: complete_view.is_some(),
            new_ring: ring.filter(|_| ring != state.restarts.recorded_ring),
            is_ring_recorded: state.restarts.is_ring_recorded(),
            rows: rows.clone(),
            ring: state.restarts.ring.clone(),
        })
    }

    /// Returns whether all sequences may reserve.
    pub(super) fn is_settled(&self) -> bool {
        lock(&self.state).progress.is_settled()
    }

    /// Returns whether skips are due, and none of them has failed.
    pub(super) fn is_skipping_without_failure(&self) -> bool {
        lock(&self.state).progress.is_skipping_without_failure()
    }

    pub(super) fn is_released(&self, name: &SequenceName) -> bool {
        lock(&self.state).is_released(Some(name))
    }

    pub(super) fn set_failed(&self, losses: &Losses) {
        self.proceed(losses, Progress::fail);
    }

    /// Lets the reservations of a sequence continue after `losses`.
    pub(super) fn release(&self, losses: &Losses, name: &SequenceName) {
        self.proceed(losses, |progress| progress.release(name));
    }

    /// Lets all reservations continue after `losses`.
    pub(super) fn release_all(&self, losses: &Losses) {
        self.proceed(losses, Progress::settle);
        self.changes.notify_waiters();
    }

    /// Makes a `transition` for `losses`, unless there has been a further loss.
    fn proceed(&self, losses: &Losses, transition: impl FnOnce(&mut Progress)) {
        let mut state = lock(&self.state);
        if state.era == losses.era.number {
            transition(&mut state.progress);
        }
    }
}
