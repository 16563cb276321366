//! Decides what it means if too many nodes of a group do not respond to a poll (S24).
//!
//! Such nodes may have crashed together, and already serve as replicas again, because a node does
//! that before it responds to clients. Their rows therefore wait, normally until the nodes report
//! their start times.
//!
//! Waiting would be an outage for rows that still have a quorum. Once the cluster has confirmed
//! that the hidden nodes are down, they count as a possible loss instead, and those rows skip.

use std::collections::BTreeSet;
use std::time::Duration;

use uuid::Uuid;

use super::groups::{Extent, Group};
use super::losses::LostRows;
use crate::store::{Nodes, Rows, Silence};

/// How long nodes may be silent, while others respond, before they can be presumed to have
/// crashed. The driver reconnects sooner after a network fault.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(20);

/// The groups of one poll in which the silent nodes reach the limit.
#[derive(Default)]
pub(super) struct Hidden {
    pub(super) nodes: BTreeSet<Uuid>,
    /// The rows that can continue without these nodes, after a skip.
    can_skip: BTreeSet<Rows>,
    /// The rows of which no quorum responds.
    must_wait: BTreeSet<Rows>,
}

impl Hidden {
    pub(super) fn find(nodes: &Nodes, groups: &[Group<'_>], extent: Extent) -> Self {
        let silent = nodes.silent_ids();
        let mut hidden = Self::default();

        for group in groups.iter().filter(|group| group.count(&silent) >= group.limit) {
            hidden.nodes.extend(group.nodes.intersection(&silent));
            let has_quorum = group.nodes.len() > 2 * group.count(&silent);
            // All rows wait together in a store-wide loss, and others may have a quorum.
            if has_quorum || extent != Extent::Replicas {
                hidden.can_skip.insert(group.rows.clone());
            } else {
                hidden.must_wait.insert(group.rows.clone());
            }
        }
        hidden
    }

    /// Returns whether some rows would continue if the nodes stayed down.
    pub(super) fn can_skip(&self) -> bool {
        !self.can_skip.is_empty()
    }
}

/// What a client remembers about hidden nodes. Durations are times on the client's clock.
#[derive(Debug, Default)]
pub(super) struct SilentNodes {
    /// Since when nodes are hidden.
    partial_since: Option<Duration>,
    /// The hidden nodes that may be down together, but have not counted as a possible loss.
    missing: BTreeSet<Uuid>,
    /// The hidden nodes that have already counted as a possible loss.
    presumed_down: BTreeSet<Uuid>,
    /// When the cluster last confirmed that they are down.
    confirmed_at: Duration,
}

impl SilentNodes {
    /// Returns the rows that have a possible loss because of the `hidden` nodes, as of a poll that
    /// was requested at `now`.
    pub(super) fn observe(
        &mut self,
        nodes: &Nodes,
        hidden: &Hidden,
        silence: Silence,
        now: Duration,
    ) -> LostRows {
        let mut lost = LostRows::default();
        let Some(time) = nodes.all.values().flatten().map(|node| node.seen).max() else {
            // No node responds, so it may be this client that is cut off.
            self.partial_since = None;
            return lost;
        };

        // A node that has been removed or replaced will never report a new start time.
        if self.missing.iter().any(|id| !nodes.all.contains_key(id)) {
            lost.add(&Rows::all(), time);
        }
        if self.presume_crash(hidden, silence, now) {
            // The nodes count only once, and the other rows may have a quorum again later.
            for rows in hidden.can_skip.union(&hidden.must_wait) {
                lost.add(rows, time);
            }
        }
        lost
    }

    /// Returns the rows that may have had a loss that this client cannot see.
    pub(super) fn unwatched(&self, hidden: &Hidden, silence: Silence) -> BTreeSet<Rows> {
        // Nodes that have counted as a loss can return, serve and crash again without ever
        // responding to this client, so every poll must confirm that they are still down.
        let is_counted = silence == Silence::Down && hidden.nodes.is_subset(&self.presumed_down);
        if is_counted { hidden.must_wait.clone() } else { &hidden.must_wait | &hidden.can_skip }
    }

    /// Makes the hidden nodes count again, because they may now affect other rows.
    pub(super) fn count_again(&mut self) {
        self.presumed_down.clear();
    }

    /// Returns whether the `hidden` nodes now count as a possible loss.
    fn presume_crash(&mut self, hidden: &Hidden, silence: Silence, now: Duration) -> bool {
        // A node that may have served since it was counted can have lost further writes.
        let is_up = silence == Silence::Unreachable;
        let may_have_served = is_up || now.saturating_sub(self.confirmed_at) >= MAX_SILENCE;
        self.presumed_down.retain(|id| hidden.nodes.contains(id) && !may_have_served);
        self.missing.retain(|id| hidden.nodes.contains(id) && !is_up);
        if silence == Silence::Down {
            self.confirmed_at = now;
        }
        if hidden.nodes.is_subset(&self.presumed_down) {
            self.partial_since = None;
            return false;
        }

        let has_lasted = now.saturating_sub(*self.partial_since.get_or_insert(now)) >= MAX_SILENCE;
        match silence {
            Silence::Down if has_lasted && hidden.can_skip() => {
                self.presumed_down.clone_from(&hidden.nodes);
                self.missing.clear();
                self.partial_since = None;
                return true;
            }
            Silence::NoQuorum => {
                self.missing.clone_from(&hidden.nodes);
                // When a partition heals, the nodes need a moment to find each other again.
                self.partial_since = None;
            }
            Silence::Down | Silence::Unexplained if has_lasted => {
                self.missing.clone_from(&hidden.nodes);
            }
            _ => {}
        }
        false
    }
}
