//! The state machine of two attempts that start from the same value.

use stateright::{Model, Property};

use super::paxos::{ALL, Replicas, Write};
use super::{FirstRead, Flaw, Setup};
use crate::checker::nodes::Nodes;
use crate::checker::trace::{Trace, client_name};

pub(super) const UNIQUE: &str = "at most one client issues the range";

/// A client's next step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Phase {
    #[default]
    Hear,
    Prepare,
    Read(Write),
    Propose(Write),
    Commit(Write),
    QuorumRead,
    SerialRead,
    /// The serial read after an unknown outcome.
    Resolve,
    CheckRuns,
    Issued,
    /// The client never uses the range.
    Abandoned,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Client {
    phase: Phase,
    /// Whether a replica has lost its data since the attempt began.
    is_interrupted: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    replicas: Replicas,
    clients: [Client; 2],
    /// The replica that has crashed or was replaced.
    suspect: Nodes,
    handovers: u8,
}

impl State {
    fn has_client(&self, matches: impl Fn(Phase) -> bool) -> bool {
        self.clients.iter().any(|client| matches(client.phase))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// A client takes its next step, which reaches these replicas.
    Step(usize, Nodes),
    /// A replica keeps only the row of `source`: none in a crash, and another in a replacement.
    Lose {
        node: Nodes,
        source: Nodes,
    },
    HandOver(Nodes),
}

#[derive(Clone, Debug)]
pub(super) struct ConfirmationModel {
    pub(super) setup: Setup,
    pub(super) flaw: Option<Flaw>,
}

impl ConfirmationModel {
    /// Returns the client's next phase, or `None` if its step cannot involve these `nodes`.
    fn step(&self, state: &mut State, client: usize, nodes: Nodes) -> Option<Phase> {
        let Client { phase, is_interrupted } = state.clients[client];
        let replicas = &mut state.replicas;
        let is_quorum = nodes.has_quorum_of(ALL);
        let is_own = |row: Option<Write>| row.is_some_and(|write| write.client == client);
        let go_on_if = |condition, next| if condition { next } else { Phase::Abandoned };
        let may_be_sent = is_quorum || self.setup.has_timeouts;

        Some(match phase {
            Phase::Hear if nodes == ALL - state.suspect => {
                let is_heard = !state.suspect.is_empty() && self.flaw != Some(Flaw::SuspectIgnored);
                go_on_if(!is_heard || replicas.read(nodes).is_none(), Phase::Prepare)
            }
            Phase::Prepare if is_quorum => {
                Phase::Read(Write { ballot: replicas.prepare(nodes), client })
            }
            Phase::Read(write) if is_quorum => {
                go_on_if(replicas.read(nodes).is_none(), Phase::Propose(write))
            }
            Phase::Propose(write) if may_be_sent => {
                replicas.propose(nodes, write)?;
                if is_quorum { Phase::Commit(write) } else { Phase::Resolve }
            }
            Phase::Commit(write) if may_be_sent => {
                replicas.commit(nodes, write);
                match self.setup.first_read {
                    _ if !is_quorum => Phase::Resolve,
                    FirstRead::Quorum => Phase::QuorumRead,
                    FirstRead::Serial => Phase::SerialRead,
                }
            }
            Phase::QuorumRead if is_quorum => {
                if is_own(replicas.read(nodes)) {
                    Phase::CheckRuns
                } else {
                    Phase::SerialRead
                }
            }
            Phase::SerialRead | Phase::Resolve if is_quorum => {
                replicas.prepare(nodes);
                go_on_if(is_own(replicas.read(nodes)), Phase::CheckRuns)
            }
            Phase::CheckRuns if nodes.is_empty() => {
                go_on_if(!is_interrupted || self.flaw == Some(Flaw::RestartSpanned), Phase::Issued)
            }
            _ => return None,
        })
    }
}

impl Model for ConfirmationModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for client in 0..state.clients.len() {
            actions.extend(ALL.subsets().map(|nodes| Action::Step(client, nodes)));
        }

        let is_undecided = |phase| {
            matches!(phase, Phase::Read(_) | Phase::Propose(_) | Phase::Commit(_) | Phase::Resolve)
        };
        for node in ALL.members().map(Nodes::only) {
            if state.suspect.is_empty() {
                let sources = (ALL - node).subsets().filter(|source| source.len() <= 1);
                actions.extend(sources.map(|source| Action::Lose { node, source }));
            }
            if state.handovers < self.setup.handovers && !state.has_client(is_undecided) {
                actions.push(Action::HandOver(node));
            }
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Step(client, nodes) => {
                state.clients[client].phase = self.step(&mut state, client, nodes)?;
            }
            Action::Lose { node, source } => {
                state.replicas.rebuild(node, source);
                state.suspect = node;
                for client in &mut state.clients {
                    client.is_interrupted = client.phase != Phase::Hear;
                }
            }
            Action::HandOver(node) => {
                state.replicas.rebuild(node, node);
                state.handovers += 1;
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(UNIQUE, |_, state| {
                state.has_client(|phase| phase != Phase::Issued)
            }),
            Property::<Self>::sometimes("both writes are confirmed", |_, state| {
                !state.has_client(|phase| phase != Phase::CheckRuns)
            }),
            Property::<Self>::sometimes("a range is issued beside a suspect", |_, state| {
                let is_later = |it: &Client| it.phase == Phase::Issued && !it.is_interrupted;
                !state.suspect.is_empty() && state.clients.iter().any(is_later)
            }),
        ]
    }
}

impl Trace for ConfirmationModel {
    fn describe_step(&self, before: &State, action: Action, _: &State) -> String {
        match action {
            Action::Step(client, nodes) => {
                let step = match before.clients[client].phase {
                    Phase::Hear => "begins an attempt".to_owned(),
                    Phase::Prepare => format!("prepares on {nodes}"),
                    Phase::Read(_) => format!("tests its condition on {nodes}"),
                    Phase::Propose(_) => format!("proposes to {nodes}"),
                    Phase::Commit(_) => format!("commits to {nodes}"),
                    Phase::QuorumRead => format!("reads the quorum {nodes}"),
                    Phase::SerialRead | Phase::Resolve => format!("reads serially from {nodes}"),
                    Phase::CheckRuns | Phase::Issued | Phase::Abandoned => {
                        "ISSUES the range".to_owned()
                    }
                };
                format!("{} {step}.", client_name(client))
            }
            Action::Lose { node, source } if source.is_empty() => {
                format!("Replica {node} crashes, and starts without its data.")
            }
            Action::Lose { node, source } => format!("Replica {node} is rebuilt from {source}."),
            Action::HandOver(node) => format!("Replica {node} hands its row over to a new node."),
        }
    }

    fn describe_store(&self, state: &State) -> String {
        let rows = ALL.members().map(|node| state.replicas.row(Nodes::only(node)));
        let names: Vec<_> = rows.map(|row| row.map_or("-", |it| client_name(it.client))).collect();
        names.join(" ")
    }

    fn describe_violation(&self, _: &State) -> String {
        "Both clients have issued the range".to_owned()
    }
}
