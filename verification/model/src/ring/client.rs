//! The transitions of a client, which contain the rule (S24).

use super::model::RingModel;
use super::nodes::Nodes;
use super::setup::Flaw;
use super::state::{Client, State, Step, View};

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
            Step::Write { missed } => write(state, &mut client, missed)?,
            Step::RecordStartTimes => {
                if client.must_skip && !self.has(Flaw::StartTimesRecordedEarly) {
                    return None;
                }
                state.journal.starts.merge(&client.starts);
            }
            Step::RecordRing => record_ring(state, &mut client)?,
            Step::Replace => {
                client = Client { starts: state.journal.starts, ..Client::default() };
            }
        }
        state.clients[index] = client;
        Some(())
    }

    /// Processes a poll. If it `is_confirmed`, the cluster reports all silent nodes as down.
    fn poll(&self, state: &State, client: &mut Client, answers: Nodes, is_confirmed: bool) {
        let silent = self.setup.cluster() - answers;
        if self.reads_ring(client, silent) {
            client.ring = Some(state.replicas);
            client.trusts_ring =
                state.journal.ring == client.ring || self.has(Flaw::RingUnrecorded);
        }
        client.silent = silent;

        self.judge_starts(state, client, answers);
        client.starts.learn(answers);

        // A node that the cluster does not report as down may be serving again.
        client.presumed_down = client.presumed_down - state.up;
        client.view = self.judge_silence(client, is_confirmed).then(View::default);
    }

    /// Returns whether the client reads the ring and its record after a poll.
    fn reads_ring(&self, client: &Client, silent: Nodes) -> bool {
        let has_restart = !client.starts.unknown.is_subset(silent);
        let has_changed = has_restart || silent != client.silent;
        // A ring change can make silent nodes replicas of one row, and no poll would differ.
        let has_silent_pair = self.store_wide().is_reached_by(silent);

        match self.flaw {
            _ if client.ring.is_none() => true,
            Some(Flaw::StaleRing) => false,
            Some(Flaw::StaleRingWhileSilent) => has_changed,
            _ => has_changed || has_silent_pair,
        }
    }

    /// Returns the rule of S24 for a cluster in which any two nodes share some row.
    fn store_wide(&self) -> Scope {
        let limit = self.setup.replicas.min(2).into();
        Scope { nodes: self.setup.cluster(), limit, is_store_wide: true }
    }

    fn scope(&self, client: &Client) -> Scope {
        client.ring.filter(|_| client.trusts_ring).map_or(self.store_wide(), Scope::of_row)
    }

    /// Decides whether the starts that a poll reveals are a possible loss of the row.
    fn judge_starts(&self, state: &State, client: &mut Client, answers: Nodes) {
        let mut scope = self.scope(client);
        if self.has(Flaw::LimitRaised) && !scope.is_store_wide {
            scope.limit += 1;
        }

        // S25: a start that another client has recorded needs no further skip.
        let started = answers & client.starts.unknown & state.journal.starts.unknown;
        let (mut affects_row, mut affects_any_row) = (false, false);
        for node in started.members() {
            let down_together = self.setup.cluster() - client.starts.seen_since(node, answers);
            affects_row |= scope.nodes.contains(node) && scope.is_reached_by(down_together);
            affects_any_row |= self.store_wide().is_reached_by(down_together);
        }

        let forgets_earlier = affects_any_row && self.has(Flaw::LatestLossOnly);
        client.must_skip = affects_row || (client.must_skip && !forgets_earlier);
    }

    /// Returns whether the row is watched, which can require a skip for its silent replicas.
    fn judge_silence(&self, client: &mut Client, is_confirmed: bool) -> bool {
        let scope = match client.ring {
            Some(replicas) if self.has(Flaw::FallbackIgnoresSilence) => Scope::of_row(replicas),
            _ => self.scope(client),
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

/// Skips if that is due, and otherwise reserves and issues an ID.
fn write(state: &mut State, client: &mut Client, missed: Nodes) -> Option<()> {
    let written = state.serving() - missed;
    if !written.has_quorum_of(state.replicas) {
        return None;
    }

    if client.must_skip {
        // S25: a skip passes every lost ID, and the client waits until it is on disk.
        client.must_skip = false;
        state.unsynced = Nodes::NONE;
    } else if state.has_lost_write() {
        state.has_duplicate = true;
        return Some(());
    } else {
        state.unsynced = written;
    }
    state.behind = state.replicas - written;
    Some(())
}

/// Records the client's ring, once the row has skipped and the start times are recorded.
fn record_ring(state: &mut State, client: &mut Client) -> Option<()> {
    let mut starts = state.journal.starts;
    starts.merge(&client.starts);
    let is_settled = !client.must_skip && starts == state.journal.starts;

    let ring = client.ring.filter(|_| is_settled && !client.trusts_ring)?;
    state.journal.ring = Some(ring);
    client.trusts_ring = true;
    Some(())
}
