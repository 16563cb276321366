//! The state machine of a ceiling's replicas, and the transitions of the nodes.

use stateright::{Model, Property};

use super::client::{hear, issue, pass_absent, poll, record};
use super::state::{Action, Progress, REPLICAS, State};
use super::{Flaw, Setup, Watermarks};
use crate::ceiling::UNIQUE;
use crate::checker::nodes::Nodes;

#[derive(Clone, Debug)]
pub(super) struct ReplicaModel {
    pub(super) setup: Setup,
    pub(super) flaw: Option<Flaw>,
}

impl ReplicaModel {
    pub(super) fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    /// Ends the runs of `nodes`, which lose what they have only in memory.
    fn end_runs(&self, state: &mut State, nodes: Nodes) {
        state.holders = state.holders - (nodes - state.on_disk);
        state.hidden = state.hidden - nodes;
        state.stalled = state.stalled - nodes;
        state.blocked = state.blocked - nodes;
        state.pass = None;
        state.passed_absent = state.passed_absent - nodes;

        if !self.has(Flaw::OtherNodesWatched) {
            let renewals = state.renewals.iter_mut().flatten().map(|renewal| &mut renewal.runs);
            for runs in renewals.chain(state.stamp.as_mut().map(|stamp| &mut stamp.runs)) {
                runs.ended = runs.ended | (runs.nodes & nodes);
            }
        }

        // A checksum with an ended run never matches again, so these have no further effect.
        let tolerated = u32::from(self.has(Flaw::RestartTolerated));
        state.stamp = state.stamp.filter(|stamp| stamp.runs.ended.len() <= tolerated);
        if !self.has(Flaw::ProofUnchecked) {
            state.renewals = state.renewals.map(|it| it.filter(|it| it.runs.ended.is_empty()));
        }
    }

    fn replace(&self, state: &mut State, node: u8, source: u8) {
        let has_raise = state.holders.contains(source);
        let replaced = Nodes::only(node);
        self.end_runs(state, replaced);

        // Streaming writes to the disk.
        let copy = if has_raise { replaced } else { Nodes::NONE };
        state.holders = (state.holders - replaced) | copy;
        state.on_disk = (state.on_disk - replaced) | copy;

        state.ring_changes += 1;
        state.down = state.down - replaced;
        state.open = state.open | replaced;
        if source != node {
            state.new = state.new | replaced;
        }
    }

    fn fault_actions(&self, state: &State, actions: &mut Vec<Action>) {
        let serving = state.serving();
        if state.crashes < self.setup.crashes {
            actions.extend(serving.subsets().filter(|nodes| !nodes.is_empty()).map(Action::Crash));
        }
        if self.setup.watermarks == Watermarks::Elsewhere && state.progress == Progress::Issued {
            actions.push(Action::CrashWatermarks);
        }
        if self.setup.stalls && state.progress == Progress::Raising {
            // Any other stall only makes a node miss a write, which it can do anyway.
            actions.extend((state.holders - state.on_disk).members().map(Action::Stall));
        }
        if state.ring_changes < self.setup.ring_changes {
            for node in REPLICAS.members() {
                actions.extend(serving.members().map(|source| Action::Replace { node, source }));
            }
        }
    }
}

fn wait(state: &mut State) {
    state.on_disk = state.on_disk | (state.holders - state.stalled);
    state.blocked = state.stalled;
    if let Some(stamp) = &mut state.stamp {
        stamp.is_old = true;
    }
    if let Some(pass) = &mut state.pass {
        pass.is_old = true;
    }
}

impl Model for ReplicaModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let reached = state.serving().subsets().filter(|nodes| !nodes.is_empty());
        let quorums = reached.clone().filter(|nodes| nodes.has_quorum_of(REPLICAS));
        match state.progress {
            Progress::Raising => {
                for client in 0..self.setup.clients.into() {
                    actions.push(Action::Poll(client));
                    actions.extend(reached.clone().map(|nodes| Action::Write(client, nodes)));
                    actions.extend([Action::Hear(client), Action::Stamp(client)]);
                }
            }
            Progress::Synced => actions.extend(quorums.clone().map(Action::Issue)),
            Progress::Issued => {}
            Progress::Skipped | Progress::Stopped | Progress::Duplicate => return,
        }

        actions.extend([Action::Wait, Action::Pass, Action::PassAbsent, Action::Record]);
        actions.extend(quorums.map(Action::Skip));
        actions.extend(state.down.members().map(Action::Start));
        actions.extend(state.hidden.members().map(Action::Respond));
        self.fault_actions(state, actions);
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Poll(client) => poll(&mut state, client)?,
            Action::Write(client, nodes) => self.write(&mut state, client, nodes)?,
            Action::Hear(client) => hear(&mut state, client)?,
            Action::Stamp(client) => self.stamp(&mut state, client)?,
            Action::Issue(readers) => issue(&mut state, readers)?,
            Action::Pass => self.pass(&mut state)?,
            Action::PassAbsent => pass_absent(&mut state)?,
            Action::Record => record(&mut state)?,
            Action::Skip(readers) => self.skip(&mut state, readers)?,
            Action::Wait => wait(&mut state),
            Action::Stall(node) => state.stalled = state.stalled | Nodes::only(node),
            Action::Crash(nodes) => {
                self.end_runs(&mut state, nodes);
                state.down = state.down | nodes;
                state.crashes += 1;
            }
            Action::CrashWatermarks => state.has_lost_watermarks = true,
            Action::Start(node) => {
                state.down = state.down - Nodes::only(node);
                state.hidden = state.hidden | Nodes::only(node);
                state.open = state.open | (Nodes::only(node) - state.passed_absent);
                state.passed_absent = state.passed_absent - Nodes::only(node);
            }
            Action::Respond(node) => state.hidden = state.hidden - Nodes::only(node),
            Action::Replace { node, source } => self.replace(&mut state, node, source),
        }
        (state != *before).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let sometimes = Property::<Self>::sometimes;
        let mut properties = vec![
            Property::<Self>::always(UNIQUE, |_, state| state.progress != Progress::Duplicate),
            sometimes("a skip passes the raise", |_, state| state.progress == Progress::Skipped),
            sometimes("an ID is issued after the last crash", |model, state| {
                state.progress == Progress::Issued
                    && state.crashes == model.setup.crashes
                    && state.suspects().is_empty()
            }),
        ];
        if self.setup.stalls || self.setup.ring_changes > 0 {
            properties.push(sometimes("an ID depends on one disk", |_, state| {
                state.progress == Progress::Issued && state.on_disk.len() == 1
            }));
        }
        if self.setup.ring_changes > 0 {
            properties.push(sometimes("a replacement stops the sequence", |_, state| {
                state.progress == Progress::Stopped
            }));
        }
        properties
    }
}
