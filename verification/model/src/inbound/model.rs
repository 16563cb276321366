//! The state machine of a coordinator's counts of messages.

use stateright::{Model, Property};

use super::{Flaw, Setup};
use crate::checker::trace::Trace;

pub(super) const LEFT_OUT: &str = "an accepted read has left out the silent node";

/// How far the coordinator has got with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Stage {
    Received,
    Scheduled,
    Used,
    Processed,
    Done,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Message {
    stage: Stage,
    /// Whether it has arrived during the read, and so may answer it.
    is_response: bool,
}

/// The client's next step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Client {
    #[default]
    CountBefore,
    Read,
    CountScheduled,
    CountAfter,
    Accepted,
    Rejected,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    messages: Vec<Message>,
    /// The messages that the open connection has received.
    on_connection: usize,
    /// Those of a connection that is being closed, which no count includes.
    uncounted: usize,
    client: Client,
    /// The count that the client has found before its read.
    before: usize,
    has_used_response: bool,
}

impl State {
    fn received(&self) -> usize {
        self.messages.len() - self.uncounted
    }

    fn scheduled(&self) -> usize {
        self.messages
            .iter()
            .filter(|it| (Stage::Scheduled..Stage::Done).contains(&it.stage))
            .count()
    }

    fn processed(&self) -> usize {
        self.messages.iter().filter(|it| it.stage >= Stage::Processed).count()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Receive,
    /// Takes the message with this index to its next stage.
    Advance(usize),
    RemoveConnection,
    AddClosedCount,
    Client,
}

#[derive(Clone, Debug)]
pub(super) struct InboundModel {
    pub(super) setup: Setup,
    pub(super) flaw: Option<Flaw>,
}

impl InboundModel {
    fn step_client(&self, state: &mut State) -> Client {
        let compares_received = self.flaw == Some(Flaw::ReceivedCompared);
        let count = if compares_received { state.received() } else { state.processed() };
        match state.client {
            Client::CountBefore => {
                state.before = count;
                Client::Read
            }
            Client::Read if self.flaw.is_some() => Client::CountAfter,
            Client::Read => Client::CountScheduled,
            Client::CountScheduled if state.scheduled() == 0 => Client::CountAfter,
            Client::CountAfter if count == state.before => Client::Accepted,
            _ => Client::Rejected,
        }
    }
}

impl Model for InboundModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if matches!(state.client, Client::Accepted | Client::Rejected) {
            return;
        }
        actions.extend([Action::Client, Action::RemoveConnection, Action::AddClosedCount]);
        actions.extend((0..state.messages.len()).map(Action::Advance));
        if state.messages.len() < self.setup.messages.into() {
            actions.push(Action::Receive);
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        match action {
            Action::Receive => {
                let is_response = state.client == Client::Read;
                state.messages.push(Message { stage: Stage::Received, is_response });
                state.on_connection += 1;
            }
            Action::Advance(index) => {
                let Message { stage, is_response } = &mut state.messages[index];
                *stage = match stage {
                    Stage::Received => Stage::Scheduled,
                    Stage::Scheduled => Stage::Used,
                    Stage::Used => Stage::Processed,
                    Stage::Processed | Stage::Done => Stage::Done,
                };
                state.has_used_response |=
                    *stage == Stage::Used && *is_response && state.client == Client::Read;
            }
            Action::RemoveConnection => state.uncounted += std::mem::take(&mut state.on_connection),
            Action::AddClosedCount => state.uncounted = 0,
            Action::Client => state.client = self.step_client(&mut state),
        }
        // The messages are interchangeable.
        state.messages.sort();
        (state != *before).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(LEFT_OUT, |_, state| {
                state.client != Client::Accepted || !state.has_used_response
            }),
            Property::<Self>::sometimes("a read is accepted as a connection closes", |_, state| {
                state.client == Client::Accepted && state.uncounted > 0
            }),
        ]
    }
}

impl Trace for InboundModel {
    fn describe_step(&self, before: &State, action: Action, after: &State) -> String {
        let text = match action {
            Action::Receive => "The coordinator receives a message.",
            Action::Advance(index) => match before.messages[index].stage {
                Stage::Received => "The coordinator schedules a message.",
                Stage::Scheduled => "The coordinator USES a message.",
                Stage::Used => "The coordinator counts a message as processed.",
                Stage::Processed | Stage::Done => "A message is no longer scheduled.",
            },
            Action::RemoveConnection => "The connection closes, and is removed.",
            Action::AddClosedCount => "Its count is added to that of the closed connections.",
            Action::Client => match (before.client, after.client) {
                (Client::CountBefore, _) => "The client reads the counts, and sends its read.",
                (Client::Read, _) => "The read returns.",
                (_, Client::Accepted) => "The client reads the counts again, and ACCEPTS the read.",
                _ => "The client reads the counts again.",
            },
        };
        text.to_owned()
    }

    fn describe_store(&self, state: &State) -> String {
        let received = state.received();
        let scheduled = state.scheduled();
        format!("received={received} scheduled={scheduled} processed={}", state.processed())
    }

    fn describe_violation(&self, _: &State) -> String {
        "The quorum may have included the silent node".to_owned()
    }
}
