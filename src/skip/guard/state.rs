//! What the guard knows about the nodes, the possible losses and each sequence.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::ceilings::KnownCeiling;
use super::progress::Progress;
use crate::crashes::{Clocks, Era, Finding, Restarts, UNREACHABLE_HINT};
use crate::protocol::headroom::Room;
use crate::skip::suspects::Waits;
use crate::store::{NodeStatus, Nodes, Rows, Silence, StoreError, StoreErrorKind, Token};
use crate::values::SequenceName;

/// A poll to which enough nodes have responded to rule out an unnoticed loss.
#[derive(Clone, Copy, Debug)]
pub(in crate::skip) struct View {
    /// When it was requested, on the client's clock.
    pub(super) requested: Duration,
    pub(super) clocks: Clocks,
    /// How long an acknowledged write may take to reach the disks.
    pub(in crate::skip) sync_time: Duration,
    /// The checksum of its ring.
    pub(super) ring: Option<Uuid>,
}

impl View {
    /// Returns whether the nodes were seen running after they had synced what was `written` then.
    pub(in crate::skip) fn is_synced(&self, written: Duration) -> bool {
        self.requested >= written + self.sync_time
    }

    /// Returns `room` as it applies to these nodes.
    pub(in crate::skip) fn room(&self, room: Room) -> Room {
        if self.sync_time.is_zero() { room.without_waits() } else { room }
    }
}

#[derive(Debug, Default)]
pub(super) struct State {
    /// The number of the current era.
    pub(super) era: u64,
    pub(super) restarts: Restarts,
    pub(super) latest_poll: Option<Nodes>,
    pub(super) view: Option<View>,
    /// The rows that `view` does not cover.
    pub(super) unwatched: BTreeSet<Rows>,
    /// The latest view that covered all rows.
    pub(super) complete_view: Option<View>,
    /// Why the nodes cannot be watched.
    pub(super) refusal: Option<StoreError>,
    /// Why the worker cannot release the sequences.
    pub(super) obstacle: Option<StoreError>,
    /// The latest read of each sequence's ceiling (S33).
    pub(super) ceilings: BTreeMap<SequenceName, KnownCeiling>,
    /// When each sequence last began to wait for the disk.
    pub(super) waits: BTreeMap<SequenceName, Instant>,
    /// When a caller first had to wait for a release since the latest possible loss.
    pub(super) held_back_since: Option<Instant>,
    /// The waits until the cluster regards silent nodes as down (S42).
    pub(super) replica_waits: Waits,
    /// Whether the journal may lack a start time or the ring, and the worker is dealing with that.
    pub(super) is_recording: bool,
    pub(super) progress: Progress,
    /// When the latest possible loss ended, on the fastest clock.
    pub(super) loss_time: i64,
    /// How often callers have asked for each sequence that was not available.
    pub(super) wanted: BTreeMap<SequenceName, u64>,
}

impl State {
    /// Returns the current era, for this sequence or for all.
    pub(super) fn era_of(&self, name: Option<&SequenceName>) -> Era {
        let ring = self.restarts.ring.as_ref();
        Era { number: self.era, row: ring.zip(name).map(|(ring, name)| ring.token_of(name)) }
    }

    /// Returns whether no skip is due for this sequence, or for any.
    pub(super) fn is_released(&self, name: Option<&SequenceName>) -> bool {
        self.progress.admits(name, self.era_of(name).row)
    }

    /// Begins a new era after the loss in `finding`, which invalidates the reservations in flight.
    pub(super) fn add_loss(&mut self, finding: &Finding, time: i64) {
        self.loss_time = self.loss_time.max(time);
        self.era += 1;
        self.held_back_since = None;

        let ring = self.restarts.ring.as_ref();
        self.progress.lose(finding, |name| ring.map(|ring| ring.token_of(name)));
    }

    /// Renews the view for the rows of which enough replicas have responded to rule out another
    /// loss.
    pub(super) fn renew_view(
        &mut self,
        nodes: &Nodes,
        unwatched: BTreeSet<Rows>,
        requested: Duration,
    ) {
        if unwatched.iter().any(Rows::is_all) {
            return;
        }

        let periods = self.restarts.known.values().map(|node| node.sync_period);
        self.view = Some(View {
            requested,
            clocks: Clocks::of(nodes),
            sync_time: NodeStatus::sync_time(periods.max().unwrap_or_default()),
            ring: nodes.ring_checksum(),
        });

        if unwatched.is_empty() {
            self.complete_view = self.view;
        }
        self.unwatched = unwatched;
    }

    /// Returns the latest view that covers this row, or all rows.
    pub(super) fn view_of(&self, row: Option<Token>) -> Option<View> {
        let is_unwatched = self.unwatched.iter().any(|rows| rows.may_include(row));
        let view = if is_unwatched { self.complete_view } else { self.view };
        // A restart that may yet count as a loss also invalidates the views before it. The worker
        // would otherwise record its start time as dealt with.
        view.filter(|_| !self.restarts.is_undecided(row))
    }

    /// Explains why there is no recent view.
    pub(super) fn lack_of_view(&self) -> StoreError {
        const TOO_FEW: &str = "too few nodes respond to tell whether the cluster has crashed";

        let poll = self.latest_poll.as_ref().filter(|poll| !poll.silent_addresses.is_empty());
        let Some(poll) = poll.filter(|_| !self.restarts.doubted.is_empty()) else {
            return waiting(TOO_FEW);
        };
        let hint = match poll.silence {
            Silence::Down if self.restarts.can_skip_silent_nodes => {
                "the cluster reports those nodes as down; start them, or allow a timeout of a \
                 minute so that the sequences can skip ahead and continue without them"
            }
            Silence::Down => "the cluster reports those nodes as down; start them",
            _ => UNREACHABLE_HINT,
        };
        let addresses = poll.describe(&poll.silent_ids());
        waiting(&format!("{TOO_FEW}: this client cannot reach {addresses}")).with_hint(hint)
    }

    /// Explains why a sequence is not released yet.
    pub(super) fn lack_of_release(&self) -> StoreError {
        match &self.obstacle {
            Some(obstacle) => obstacle.clone(),
            None if self.progress.skips().is_none() => {
                waiting("the nodes' start times are not recorded yet")
            }
            None => waiting("the cluster may have lost writes, and is being recovered"),
        }
    }
}

fn waiting(reason: &str) -> StoreError {
    StoreError::new(StoreErrorKind::NotApplied, reason)
}
