//! The transitions of a client, which contain the rules (S24, S38, S42).

use super::model::RingModel;
use super::setup::Flaw;
use super::state::{Client, State, Step, View};
use crate::checker::nodes::Nodes;

/// Returns how many of these `replicas` must be down together for a possible loss.
pub(super) fn limit(replicas: Nodes) -> u32 {
    match replicas.len() {
        1 => 1,
        count => (count / 2).max(2),
    }
}

/// The nodes that count for the row, and how many of them make a possible loss.
#[derive(Clone, Copy, Debug)]
struct Scope {
    nodes: Nodes,
    limit: u32,
    is_store_wide: bool,
}

impl Scope {
    fn of_row(replicas: Nodes) -> Self {
        Self { nodes: replicas, limit: limit(replicas), is_store_wide: false }
    }

    fn is_reached_by(self, nodes: Nodes) -> bool {
        (nodes & self.nodes).len() >= self.limit
    }

    /// Returns whether the row may continue after a skip, although `silent` reaches the limit.
    fn may_presume_down(self, silent: Nodes) -> bool {
        let answers = self.nodes - silent;
        if self.is_store_wide {
            return !answers.is_empty();
        }
        (silent & self.nodes).len() == self.limit && answers.has_quorum_of(self.nodes)
    }
}

impl RingModel {
    pub(super) fn step_client(&self, state: &mut State, index: usize, step: Step) -> Option<()> {
        let mut client = state.clients[index];
        match step {
            Step::Poll { hidden } => self.poll(state, &mut client, state.up - hidden, false),
            Step::PollAndConfirm => self.poll(state, &mut client, state.up, true),
            Step::Write { missed } => {
                self.hear(state, &client)?;
                write(state, &mut client, missed)?;
            }
            Step::Pass { readers } => self.pass(state, &mut client, readers)?,
            Step::PassAbsent { node, readers } => {
                self.pass_absent(state, &mut client, Nodes::only(node), readers)?;
            }
            Step::RecordStartTimes => {
                if client.must_skip && !self.has(Flaw::StartTimesRecordedEarly) {
                    return None;
                }
                let open =
                    if self.has(Flaw::RecordedWithoutPass) { Nodes::NONE } else { client.open };
                state.journal.unrecorded = state.journal.unrecorded & (client.unseen | open);
            }
            Step::RecordRing => record_ring(state, &mut client)?,
            Step::Replace => {
                client = Client { unseen: state.journal.unrecorded, ..Client::default() };
            }
        }
        state.clients[index] = client;
        Some(())
    }

    /// Processes a poll. If it `is_confirmed`, the cluster reports all silent nodes as down.
    fn poll(&self, state: &State, client: &mut Client, answers: Nodes, is_confirmed: bool) {
        let silent = state.cluster - answers;
        if self.reads_ring(state, client, silent) {
            client.ring = Some(state.replicas);
            client.trusts_ring =
                state.journal.ring == client.ring || self.has(Flaw::RingUnrecorded);
            client.has_other_ring = !client.trusts_ring && state.journal.ring.is_some();
        }
        client.silent = silent;

        let are_starts_decided = self.judge_starts(state, client, is_confirmed);

        // A node that the cluster does not report as down may be serving again.
        client.presumed_down = client.presumed_down - state.up;
        let is_watched = self.judge_silence(state, client, is_confirmed);
        client.view = (is_watched && are_starts_decided).then(View::default);
    }

    /// Returns whether the client reads the ring and its record after a poll.
    fn reads_ring(&self, state: &State, client: &Client, silent: Nodes) -> bool {
        let has_restart = !client.unseen.is_subset(silent);
        let has_changed = has_restart || silent != client.silent;
        // A ring change can make silent nodes replicas of one row, and no poll would differ.
        let has_silent_pair = self.store_wide(state).is_reached_by(silent);

        match self.flaw {
            _ if client.ring.is_none() => true,
            Some(Flaw::StaleRing) => false,
            Some(Flaw::StaleRingWhileSilent) => has_changed,
            _ => has_changed || has_silent_pair,
        }
    }

    /// Returns the rule of S24 for a cluster in which any two nodes share some row.
    fn store_wide(&self, state: &State) -> Scope {
        let limit = self.setup.replicas.min(2).into();
        Scope { nodes: state.cluster, limit, is_store_wide: true }
    }

    fn scope(&self, state: &State, client: &Client) -> Scope {
        client.ring.filter(|_| client.trusts_ring).map_or(self.store_wide(state), Scope::of_row)
    }

    /// Opens the starts that a poll reveals, and decides whether the open ones are a possible loss
    /// of the row. Returns `false` if that depends on silent nodes.
    fn judge_starts(&self, state: &State, client: &mut Client, is_confirmed: bool) -> bool {
        let mut scope = self.scope(state, client);
        if self.has(Flaw::LimitRaised) && !scope.is_store_wide {
            scope.limit += 1;
        }

        // S25: a start that another client has recorded needs no further skip.
        let started = (client.unseen - client.silent) & state.journal.unrecorded;
        if client.has_other_ring {
            client.passed_absent = Nodes::NONE;
        }
        client.open = client.open | (started - client.passed_absent);
        client.unseen = client.unseen & client.silent;
        client.passed_absent = client.passed_absent & client.silent;

        let is_reached = |scope: Scope, is_down: bool| {
            let down = if is_down { client.open | client.silent } else { client.open };
            !(client.open & scope.nodes).is_empty() && scope.is_reached_by(down)
        };
        let is_in_other_ring = client.has_other_ring
            && !client.open.is_empty()
            && !self.has(Flaw::RestartBeforeChangeIgnored);
        let is_lost = is_in_other_ring || is_reached(scope, is_confirmed);
        let is_decided = is_lost || !is_reached(scope, true);

        let forgets_earlier = self.has(Flaw::LatestLossOnly)
            && !started.is_empty()
            && is_reached(self.store_wide(state), is_confirmed);
        client.must_skip = is_lost || (client.must_skip && !forgets_earlier);
        if is_lost {
            client.open = Nodes::NONE;
        }
        is_decided
    }

    /// S42: hears from the other replicas if one is suspect. Returns `None` if that fails.
    fn hear(&self, state: &mut State, client: &Client) -> Option<()> {
        let replicas = state.replicas;
        let suspects = (client.silent | client.open) & replicas;
        let overlap = 2 - replicas.len() % 2;
        let is_heard = replicas.len() >= 3
            && (overlap..limit(replicas)).contains(&suspects.len())
            && !client.must_skip;
        if !is_heard || self.has(Flaw::SuspectIgnored) {
            return Some(());
        }

        if replicas.len() > 3 {
            return hear_quorum(state, client.silent & replicas, suspects);
        }

        let others = replicas - suspects;
        // A coordinator may regard the other replica as down, and so read the suspect instead.
        if !(self.has(Flaw::OneCoordinator) && suspects.is_subset(state.up)) {
            state.read_repair(others);
        }
        others.is_subset(state.up).then_some(())
    }

    /// S38: reads the row, and closes the open starts unless too many replicas are silent.
    fn pass(&self, state: &mut State, client: &mut Client, readers: Nodes) -> Option<()> {
        let silent = client.silent & state.replicas;
        let needs_all = silent.is_empty() && !self.has(Flaw::PassReadsQuorum);
        let is_possible = !client.open.is_empty() && (!needs_all || readers == state.replicas);

        is_possible.then(|| {
            state.read_repair(readers);
            // A node that has started again since the poll keeps its start open.
            client.open = client.open & client.unseen;
        })
    }

    /// S38: reads the row while `node` is down, so that its next start is not opened.
    fn pass_absent(
        &self,
        state: &mut State,
        client: &mut Client,
        node: Nodes,
        readers: Nodes,
    ) -> Option<()> {
        // The poll after the pass shows the starts that the client has not seen yet.
        let suspects =
            (client.silent | client.open | client.unseen) & self.scope(state, client).nodes;
        let is_alone = suspects == node || self.has(Flaw::AbsenceBesideSuspect);

        let is_needed = matches!(state.replicas.len(), 3..=5);

        (is_alone && is_needed).then(|| {
            state.read_repair(readers);
            client.passed_absent = client.passed_absent | node;
        })
    }

    /// Returns whether the row is watched, which can require a skip for its silent replicas.
    fn judge_silence(&self, state: &State, client: &mut Client, is_confirmed: bool) -> bool {
        let scope = match client.ring {
            Some(replicas) if self.has(Flaw::FallbackIgnoresSilence) => Scope::of_row(replicas),
            _ => self.scope(state, client),
        };
        let silent = client.silent & scope.nodes;
        let has_quorum = (scope.nodes - silent).has_quorum_of(scope.nodes);

        let is_excused = match self.flaw {
            _ if scope.is_store_wide => false,
            Some(Flaw::SilentNodesTrusted) => is_confirmed,
            Some(Flaw::QuorumAnswers) => has_quorum,
            _ => false,
        };
        if !scope.is_reached_by(silent) || is_excused {
            client.presumed_down = Nodes::NONE;
            return true;
        }
        if !is_confirmed || !scope.may_presume_down(silent) {
            return false;
        }

        client.must_skip |= !silent.is_subset(client.presumed_down);
        client.presumed_down = silent;
        true
    }
}

/// S42: reads all of more than three replicas, or else the worst quorum without those that are down.
/// The read may also leave out the only one that is `silent`, and then needs a single coordinator.
fn hear_quorum(state: &mut State, silent: Nodes, suspects: Nodes) -> Option<()> {
    let candidates = match silent.len() {
        1 => state.serving() - silent,
        _ if (state.replicas - suspects).is_subset(state.up) => state.serving(),
        _ => return None,
    };
    let quorums = candidates.subsets().filter(|nodes| nodes.has_quorum_of(state.replicas));
    let worst = quorums.min_by_key(|nodes| ((*nodes - state.behind).len(), nodes.len()))?;
    state.read_repair(if candidates == state.replicas { candidates } else { worst });
    Some(())
}

/// Skips if that is due, and otherwise reserves and issues an ID.
fn write(state: &mut State, client: &mut Client, missed: Nodes) -> Option<()> {
    let written = state.serving() - missed;
    if !written.has_quorum_of(state.replicas) {
        return None;
    }

    if client.must_skip {
        // S25: a skip passes every lost ID. A crash can lose it like any other write.
        client.must_skip = false;
    } else if state.has_lost_write() {
        state.has_duplicate = true;
        return Some(());
    }
    state.unsynced = written;
    state.behind = state.replicas - written;
    Some(())
}

/// Records the client's ring, once the row has skipped and the start times are recorded.
fn record_ring(state: &mut State, client: &mut Client) -> Option<()> {
    let is_recorded = state.journal.unrecorded.is_subset(client.unseen);
    let is_settled = !client.must_skip && client.open.is_empty() && is_recorded;

    let ring = client.ring.filter(|_| is_settled && !client.trusts_ring)?;
    state.journal.ring = Some(ring);
    client.trusts_ring = true;
    client.has_other_ring = false;
    Some(())
}
