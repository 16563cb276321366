//! Decides from the start times of the nodes which rows may have lost writes (S24). Performs
//! no I/O.
//!
//! A node's status says when it `started`. A silent node has no status in a poll, and may hide a
//! further loss of writes.
//!
//! A loss makes sequences skip for all clients, and a silent node may only be out of this client's
//! reach. Such a node therefore leaves rows unwatched, which holds back only this client, for as
//! long as the cluster reports it as up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use super::MIN_RESTART;
use super::absences::Absence;
use super::clocks::Clocks;
use super::groups::{Extent, Group};
use super::losses::LostRows;
use super::silent::{Hidden, MAX_SILENCE, SilentNodes};
use super::starts::Starts;
use crate::store::{NodeStatus, Nodes, Ring, Rows, Run, Silence, Token};

/// How long a start beside a node that is down remains undecided. In a rolling restart, a client
/// that has watched the start records it within this time, which spares the rows their skip (S25).
const TIME_TO_RECORD: Duration = Duration::from_secs(3);

/// What one poll of the nodes shows.
#[derive(Debug)]
pub(crate) struct Finding {
    /// The possible losses that no earlier poll has shown.
    pub(crate) lost: LostRows,
    /// The rows for which too few nodes have responded to rule out any other loss.
    pub(crate) unwatched: BTreeSet<Rows>,
    /// The nodes that no pass has repaired since they were first seen.
    pub(crate) new_nodes: BTreeSet<Uuid>,
}

/// What a client knows about the nodes. Durations are times on the client's clock.
#[derive(Debug, Default)]
pub(crate) struct Restarts {
    /// The latest status of each node.
    pub(crate) known: BTreeMap<Uuid, NodeStatus>,
    /// The silent nodes that the next poll must ask the cluster about.
    pub(crate) doubted: BTreeSet<Uuid>,
    /// The ring of the latest poll that had one.
    pub(crate) ring: Option<Arc<Ring>>,
    /// The checksum of a ring such that all restarts in earlier rings have been dealt with.
    pub(crate) recorded_ring: Option<Uuid>,
    /// Whether the next poll may show several replacements at once, because no client has seen
    /// them.
    pub(crate) has_departed_nodes: bool,
    /// Whether some unwatched rows would skip and continue if the silent nodes stayed down.
    pub(crate) can_skip_silent_nodes: bool,
    pub(super) starts: Starts,
    pub(super) absences: BTreeMap<Uuid, Absence>,
    /// How often rows may have got other replicas.
    pub(super) ring_changes: u64,
    /// How many of those changes a pass has followed.
    pub(super) ring_changes_read: u64,
    /// When the latest poll that each node has responded to was requested.
    responded: BTreeMap<Uuid, Duration>,
    /// Whether a poll has ever had another ring than the recorded one.
    has_ring_changed: bool,
    /// The extent of a loss in the latest poll.
    extent: Extent,
    silent: SilentNodes,
    /// What the cluster says about the silent partners of the open starts, and since when.
    partners: Option<(Option<Silence>, Duration)>,
}

impl Restarts {
    /// Compares a poll of the nodes, which was `requested` and has `arrived` at these times, with
    /// the earlier ones. Writes may have been lost if too many replicas are down or have started.
    pub(crate) fn observe(
        &mut self,
        nodes: &Nodes,
        requested: Duration,
        arrived: Duration,
    ) -> Finding {
        self.update_ring(nodes);
        let groups = self.extent.groups(nodes);
        self.update(nodes, &groups, requested, arrived);

        let new_nodes = self.starts.new_nodes();
        let mut lost = LostRows::default();
        if std::mem::take(&mut self.has_departed_nodes) {
            self.starts.compare_new(nodes, &mut lost);
        }
        // The nodes that were down together with this one may have left the cluster since, and the
        // rows may have had fewer replicas.
        if let Some(time) = self.starts.latest_restart().filter(|_| self.has_other_ring()) {
            lost.add(&Rows::all(), time);
        }
        self.starts.compare(nodes, &mut lost);
        self.starts.forget_removed(nodes);

        let hidden = if self.may_lose() {
            Hidden::find(nodes, &groups, self.extent)
        } else {
            Hidden::default()
        };
        self.can_skip_silent_nodes = hidden.can_skip();

        // The cluster's answer says nothing about silent nodes that it has not been asked about
        // yet.
        let was_asked = self.in_doubt(&hidden).is_subset(&self.doubted);
        let silence = if was_asked { nodes.silence } else { Silence::Unexplained };

        lost.add_all(&self.silent.observe(nodes, &hidden, silence, requested));
        let mut unwatched = self.silent.unwatched(&hidden, silence);

        // The client loses nothing by waiting for the partners if it could not reserve anyway.
        let is_delayed = self.starts.undecided().any(|rows| !unwatched.contains(rows));
        if self.are_partners_down(is_delayed.then_some(silence), requested) {
            self.starts.presume_down(&mut lost);
        }
        self.starts.close_lost(&mut lost);

        self.doubted = self.in_doubt(&hidden);
        unwatched.extend(self.starts.undecided().cloned());
        unwatched.extend(self.known.is_empty().then(Rows::all));
        Finding { lost, unwatched, new_nodes }
    }

    /// Returns whether the known nodes include a restart that may yet count as a loss for this row,
    /// or for any row.
    pub(crate) fn is_undecided(&self, row: Option<Token>) -> bool {
        self.starts.undecided().any(|rows| rows.may_include(row))
    }

    /// Returns whether every poll has had the ring that clients have recorded.
    pub(crate) fn is_ring_recorded(&self) -> bool {
        self.ring.is_some() && !self.has_other_ring() && !self.is_ring_unread()
    }

    /// Returns the nodes whose start times must not be recorded yet. A client that finds a record
    /// makes no pass for that start (S38).
    pub(crate) fn unrepaired(&self) -> BTreeSet<Uuid> {
        if self.is_ring_unread() {
            self.known.keys().copied().collect()
        } else {
            self.starts.nodes()
        }
    }

    /// Returns whether no pass has read all rows since they may have got other replicas.
    pub(super) fn is_ring_unread(&self) -> bool {
        self.ring_changes != self.ring_changes_read
    }

    /// Returns whether a node has served in no later run than this one until `time`.
    pub(super) fn has_run(&self, id: Uuid, run: Run, time: Duration) -> bool {
        self.known.get(&id).is_some_and(|status| status.run == run)
            && self.responded.get(&id).is_some_and(|at| time.saturating_sub(*at) < MIN_RESTART)
    }

    /// Returns whether any node acknowledges writes before they are on disk.
    pub(super) fn may_lose(&self) -> bool {
        self.known.values().any(|node| !node.sync_period.is_zero())
    }

    /// Returns whether the ring is known to differ from the recorded one.
    fn has_other_ring(&self) -> bool {
        self.has_ring_changed && self.recorded_ring.is_none()
    }

    /// Limits a loss to a row's own replicas only in the recorded ring. In any other, the row may
    /// have moved away from the nodes that lost its writes (S24).
    fn update_ring(&mut self, nodes: &Nodes) {
        if let Some(ring) = &nodes.ring {
            let outdated = self.recorded_ring.take_if(|recorded| !ring.has_replicas_of(*recorded));
            let previous = self.ring.replace(ring.clone());
            let differs = previous.is_some_and(|old| !ring.has_replicas_of(old.checksum()));

            self.has_ring_changed |= outdated.is_some();
            self.ring_changes += u64::from(outdated.is_some() || differs);
        }

        let is_recorded = nodes.ring.is_some() && self.recorded_ring.is_some();
        if self.extent == Extent::Replicas && !is_recorded {
            self.silent.count_again();
        }
        self.extent = match (is_recorded, self.has_ring_changed) {
            (true, _) => Extent::Replicas,
            (false, true) => Extent::Cluster,
            (false, false) => Extent::Store,
        };
    }

    /// Brings the known nodes up to date, and opens their starts.
    fn update(
        &mut self,
        nodes: &Nodes,
        groups: &[Group<'_>],
        requested: Duration,
        arrived: Duration,
    ) {
        let could_lose = self.may_lose();
        let before = self.known.clone();
        self.known.retain(|id, _| nodes.all.contains_key(id));
        for (id, status) in nodes.responses() {
            self.known.insert(id, status);
            self.responded.insert(id, requested);
        }

        // The first poll has no earlier start times to compare with.
        if before.is_empty() {
            return;
        }
        // Without a ring, only the host IDs show that rows have moved.
        self.ring_changes += u64::from(self.known.keys().ne(before.keys()));

        // A restart is harmless if all nodes sync every write. That must hold both before and after
        // it, because a restart can change the setting.
        let can_lose = could_lose || self.may_lose();
        let clocks = Clocks::of(nodes);
        for (id, status) in nodes.responses() {
            if can_lose && before.get(&id).is_none_or(|old| !status.continues(old)) {
                self.starts.open(id, clocks.start_of(status), groups, |id| before.contains_key(id));
            }

            // After a change of the ring, the node may hold rows that the pass has not read.
            let passes = self.absences.get(&id).map(|it| it.passes_before(status, arrived));
            for pass in passes.into_iter().flatten() {
                if pass.ring_changes == self.ring_changes && !self.has_other_ring() {
                    self.starts.repair(id, &pass.steady);
                }
            }
        }

        // A slow poll makes a start look later than it was, so the following ones try again.
        let open = self.starts.nodes();
        self.absences.retain(|id, _| nodes.is_silent(*id) || open.contains(id));
    }

    /// Returns the `hidden` nodes, and the silent partners of the open starts.
    fn in_doubt(&self, hidden: &Hidden) -> BTreeSet<Uuid> {
        self.starts.doubted().chain(&hidden.nodes).copied().collect()
    }

    /// Returns whether the silent partners of the open starts count as down. `silence` is `None` if
    /// there is no need to decide that yet.
    fn are_partners_down(&mut self, silence: Option<Silence>, now: Duration) -> bool {
        let unchanged = self.partners.filter(|(earlier, _)| *earlier == silence);
        let (_, since) = *self.partners.insert(unchanged.unwrap_or((silence, now)));

        let delay = match silence {
            Some(Silence::Down) => TIME_TO_RECORD,
            // A skip is safe, whereas waiting for a dead node would be an outage.
            Some(Silence::Unexplained) => MAX_SILENCE,
            _ => return false,
        };
        self.partners.take_if(|_| now.saturating_sub(since) >= delay).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Finding {
        fn loss(&self) -> Option<i64> {
            self.lost.latest(None)
        }

        fn is_conclusive(&self) -> bool {
            self.unwatched.is_empty()
        }

        fn is_harmless(&self) -> bool {
            self.is_conclusive() && self.loss().is_none()
        }
    }

    /// Feeds views of three nodes to a client, and returns its findings after the first. A view has
    /// a time and each node's start time, which is 0 if the node is down.
    fn findings(replicas: usize, period: u64, views: &[(i64, [i64; 3])]) -> Vec<Finding> {
        let (mut restarts, sync_period) = (Restarts::default(), Duration::from_secs(period));
        let views = [(100, [1, 1, 1])].into_iter().chain(views.iter().copied());
        let findings = views.map(|(seen, starts)| {
            let status =
                |started| (started > 0).then_some(NodeStatus::new(started, seen, sync_period));
            let all = (0..).map(Uuid::from_u128).zip(starts.map(status)).collect();
            restarts.observe(
                &Nodes { replicas, all, silence: Silence::Down, ..Nodes::default() },
                Duration::from_secs(seen.unsigned_abs()),
                Duration::from_secs(seen.unsigned_abs()),
            )
        });
        findings.skip(1).collect()
    }

    fn losses(replicas: usize, period: u64, views: &[(i64, [i64; 3])]) -> Vec<i64> {
        findings(replicas, period, views).iter().filter_map(Finding::loss).collect()
    }

    /// Returns a view of four nodes, of which the first two and the last two share rows.
    fn two_pairs(seen: i64, starts: [i64; 4]) -> Nodes {
        let sync_period = NodeStatus::DEFAULT_SYNC_PERIOD;
        let status = |started| (started > 0).then_some(NodeStatus::new(started, seen, sync_period));
        let all = (0..).map(Uuid::from_u128).zip(starts.map(status)).collect();
        let pairs = [[0, 1], [2, 3]].map(|pair| pair.map(Uuid::from_u128).into());
        let ring = Ring::new(&(0..).zip(pairs).collect(), |_, _| 0).map(Arc::new);
        Nodes { replicas: 2, all, ring, silence: Silence::Down, ..Nodes::default() }
    }

    #[test]
    fn s24_a_dead_node_counts_only_for_the_nodes_that_share_its_rows() {
        let mut restarts = Restarts::default();
        let mut observe = |seen: i64, starts| {
            let now = Duration::from_secs(seen.unsigned_abs());
            restarts.observe(&two_pairs(seen, starts), now, now)
        };
        for (seen, starts) in [(100, [1; 4]), (110, [0, 1, 1, 0]), (130, [120, 1, 1, 0])] {
            assert!(observe(seen, starts).is_harmless());
        }
        assert!(!observe(140, [120, 1, 0, 0]).is_conclusive());
        assert!(!observe(160, [120, 1, 150, 0]).is_conclusive());
        assert_eq!(observe(163, [120, 1, 150, 0]).loss(), Some(150));
    }

    #[test]
    fn s24_a_node_that_was_never_reached_counts_as_unseen() {
        let mut restarts = Restarts::default();
        let mut observe = |seen, starts| {
            restarts.observe(&two_pairs(seen, starts), Duration::ZERO, Duration::ZERO)
        };
        assert!(!observe(100, [1, 1, 0, 0]).is_conclusive());
        assert!(observe(110, [1, 1, 1, 0]).is_harmless());
        assert_eq!(observe(140, [1, 1, 131, 130]).loss(), Some(131));
    }

    #[test]
    fn s24_restarts_in_turn_are_a_loss_without_a_pass_between_them() {
        let views = [(112, [0, 1, 1]), (115, [110, 1, 1]), (135, [110, 130, 1])];
        assert_eq!(losses(3, 10, &views[..2]), [0; 0]);
        assert_eq!(losses(3, 10, &views), [130]);
        assert_eq!(losses(1, 10, &views), [110, 130], "a single replica has no other copy");
    }

    #[test]
    fn s24_overlapping_restarts_are_a_loss_unless_every_node_syncs() {
        let power_loss = [(110, [0, 0, 0]), (135, [130, 131, 0]), (150, [130, 131, 145])];
        assert_eq!(losses(3, 10, &power_loss), [131]);
        assert_eq!(losses(3, 0, &power_loss), [0; 0]);
        assert!(findings(3, 0, &power_loss).iter().all(Finding::is_conclusive));
        let beside_dead_node = [(110, [1, 1, 0]), (135, [130, 1, 0]), (136, [130, 1, 0])];
        assert_eq!(losses(3, 10, &beside_dead_node), [0; 0]);
        let beside_dead_node = [&beside_dead_node[..], &[(139, [130, 1, 0])]].concat();
        assert_eq!(losses(3, 10, &beside_dead_node), [130]);
    }

    #[test]
    fn s24_silence_is_no_loss_until_it_lasts_while_another_node_responds() {
        let outage = [(110, [0, 0, 0]), (900, [1, 0, 0]), (910, [1, 1, 0]), (990, [1, 1, 0])];
        let conclusive: Vec<_> =
            findings(3, 10, &outage).iter().map(Finding::is_conclusive).collect();
        assert_eq!((losses(3, 10, &outage), conclusive), (vec![], vec![false, false, true, true]));
        assert_eq!(
            losses(3, 10, &[110, 129, 130, 145, 160, 175].map(|time| (time, [1, 0, 0]))),
            [130]
        );
    }
}
