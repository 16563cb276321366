//! The state machine of the ring model, and the transitions of the nodes.

use stateright::{Model, Property};

use super::property;
use super::setup::{Flaw, Setup};
use super::state::{Action, State, Step, Undone};
use crate::checker::nodes::Nodes;

#[derive(Clone, Debug)]
pub(super) struct RingModel {
    pub(super) setup: Setup,
    pub(super) flaw: Option<Flaw>,
}

impl RingModel {
    pub(super) fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    /// Returns the nodes that may crash next. Replicas that have never crashed and cannot leave
    /// the row are interchangeable, so the first of them stands for all.
    fn may_crash(&self, state: &State) -> Nodes {
        if state.crashes == self.setup.crashes {
            return Nodes::NONE;
        }
        let movable =
            if self.setup.ring_changes > 0 { self.setup.exchanged() } else { Nodes::NONE };
        let interchangeable = state.replicas - movable - state.ever_crashed;
        let first = interchangeable.members().next().map_or(Nodes::NONE, Nodes::only);
        (state.up - interchangeable) | first
    }

    fn start(&self, state: &mut State, node: u8) {
        state.up = state.up | Nodes::only(node);
        state.change_starts(self.setup.clients, |unknown| unknown | Nodes::only(node));

        // A restart takes longer than a sync of the other nodes, and longer than a poll is valid.
        state.unsynced = Nodes::NONE;
        if let Some(synced) = &mut state.synced_journal {
            *synced = state.journal;
        }
        for client in &mut state.clients {
            client.view = client.view.filter(|view| !view.crashed.contains(node));
        }
    }

    /// Moves the row from one node to another, which writes the first node's copy to its disk.
    fn change_ring(&self, state: &mut State) -> Option<()> {
        let exchanged = self.setup.exchanged();
        let needed = if self.setup.decommissions { state.cluster } else { exchanged };
        let is_possible =
            state.ring_changes < self.setup.ring_changes && needed.is_subset(state.up);

        is_possible.then(|| {
            let (leaving, joining) = (exchanged & state.replicas, exchanged - state.replicas);
            if self.setup.decommissions {
                self.repair_and_remove(state, leaving);
            }
            state.ring_changes += 1;
            state.replicas = (state.replicas - leaving) | joining;
            state.unsynced = state.unsynced - leaving;
            if leaving.is_subset(state.behind) {
                state.behind = (state.behind - leaving) | joining;
            }
        })
    }

    fn repair_and_remove(&self, state: &mut State, leaving: Nodes) {
        state.read_repair(state.replicas);
        state.unsynced = Nodes::NONE;
        state.cluster = state.cluster - leaving;
        state.up = state.cluster;
        state.long_running = state.cluster;
        state.change_starts(self.setup.clients, |unknown| unknown - leaving);
    }

    fn client_actions(&self, state: &State, index: usize, actions: &mut Vec<Action>) {
        let client = &state.clients[index];
        let mut add = |step| actions.push(Action::Client(index, step));

        for hidden in ((state.up - state.long_running) & client.unseen).subsets() {
            add(Step::Poll { hidden });
        }
        if state.up != state.cluster {
            add(Step::PollAndConfirm);
        }

        let is_quorum = |readers: &Nodes| readers.has_quorum_of(state.replicas);
        let quorums = state.serving().subsets().filter(is_quorum);
        if client.view.is_some() {
            add(Step::Write { missed: Nodes::NONE });
            if self.setup.misses_writes {
                for node in state.serving().members() {
                    add(Step::Write { missed: Nodes::only(node) });
                }
            }
            for readers in quorums.clone() {
                add(Step::Pass { readers });
            }
            add(Step::RecordStartTimes);
            add(Step::RecordRing);
        }

        // Such a pass leaves the node behind, as if it had missed the write.
        let absent = if self.setup.misses_writes { state.replicas - state.up } else { Nodes::NONE };
        for node in (client.silent & absent).members() {
            for readers in quorums.clone() {
                add(Step::PassAbsent { node, readers });
            }
        }
        add(Step::Replace);
    }
}

fn crash(state: &mut State, node: u8, undone: Undone) {
    let crashed = Nodes::only(node);
    state.crashes += 1;
    state.ever_crashed = state.ever_crashed | crashed;
    state.up = state.up - crashed;
    state.long_running = state.long_running - crashed;
    state.behind = state.behind | (state.unsynced & crashed);
    state.unsynced = state.unsynced - crashed;

    // The two records are in different partitions, so either can be lost without the other.
    if let Some(synced) = state.synced_journal {
        if matches!(undone, Undone::StartTimes | Undone::Both) {
            state.journal.unrecorded = synced.unrecorded;
        }
        if matches!(undone, Undone::Ring | Undone::Both) {
            state.journal.ring = synced.ring;
        }
    }

    for client in &mut state.clients {
        if let Some(view) = &mut client.view {
            view.crashed = view.crashed | crashed;
        }
        // S24 assumes that a confirmation lapses before a node can return, serve, crash and be
        // reported as down again.
        client.presumed_down = client.presumed_down - crashed;
        // The probes show that the node has served since the pass.
        client.passed_absent = client.passed_absent - crashed;
    }
}

impl Model for RingModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let replicas = Nodes::first(self.setup.replicas);
        let with_record = |ring| {
            let cluster = self.setup.initial_cluster();
            let mut state = State { cluster, up: cluster, replicas, ..State::default() };
            state.journal.ring = ring;
            state.synced_journal = self.setup.loses_records.then_some(state.journal);
            state
        };

        let unrecorded = self.setup.loses_records.then(|| with_record(None));
        [with_record(Some(replicas))].into_iter().chain(unrecorded).collect()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.has_duplicate {
            return;
        }

        for node in self.may_crash(state).members() {
            actions.push(Action::Crash(node, Undone::Nothing));
            if state.synced_journal.is_some_and(|synced| synced != state.journal) {
                let losses = [Undone::StartTimes, Undone::Ring, Undone::Both];
                actions.extend(losses.map(|undone| Action::Crash(node, undone)));
            }
        }
        actions.extend((state.cluster - state.up).members().map(Action::Start));
        actions.push(Action::ChangeRing);

        for index in 0..self.setup.clients {
            self.client_actions(state, index.into(), actions);
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Crash(node, undone) => crash(&mut state, node, undone),
            Action::Start(node) => self.start(&mut state, node),
            Action::ChangeRing => self.change_ring(&mut state)?,
            Action::Client(index, step) => self.step_client(&mut state, index, step)?,
        }
        (state != *before).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(self.setup)
    }
}
