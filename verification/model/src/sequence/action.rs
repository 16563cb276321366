//! The model's actions and the conditions that enable them.

use super::faults::Fault;
use super::model::SequenceModel;
use super::rules::{OpensWith, VerificationRead};
use super::state::{Client, Phase, ReadPurpose, Row, State, Write};
use super::store::{Comparison, compare};

/// An atomic step by a client, the store or an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// A client starts and opens the sequence.
    Start(usize),
    /// A client begins its next reservation.
    Begin(usize),
    /// The store executes a client's pending request.
    Execute(usize),
    /// A lagging replica serves a client's read.
    ReadStale(usize),
    /// S8: a `LOCAL_SERIAL` decision reaches the row. It only takes effect if its timestamp is
    /// `newer` than the row's.
    CommitLocal { newer: bool },
    /// Before writing, a client sees a later row on one replica and starts from that row instead.
    Peek { client: usize, lags: bool },
    /// A client receives the response to its pending request.
    Receive(usize),
    /// The store applies a write that no client is waiting for.
    ApplyDelayed(usize),
    /// The clock catches up with the timestamp of a brief shadowing write.
    ExpireShadow,
    /// An operator writes the row, the second step of `advance --recreate`.
    FinishRecreate,
    /// A fault, disaster or operator action occurs.
    Fault(Fault),
}

impl SequenceModel {
    /// Appends every action that is enabled in `state`.
    pub(crate) fn enabled(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() || self.is_over(state) {
            return;
        }

        for client in 0..usize::from(self.setup.clients) {
            self.client_actions(state, client, actions);
        }

        if let Some(Write::Reserve(decided)) = state.store.local {
            actions.push(Action::CommitLocal { newer: true });
            if state.store.row.is_some_and(|row| row.value != decided.old) {
                actions.push(Action::CommitLocal { newer: false });
            }
        }

        for (index, write) in state.delayed.iter().enumerate() {
            let applies = |write| state.store.admits(write, &self.rules, &self.setup);
            if write.as_ref().is_some_and(applies) {
                actions.push(Action::ApplyDelayed(index));
            }
        }

        if state.operator.is_some() {
            actions.push(Action::FinishRecreate);
        }
        if state.store.row.is_some_and(|row| row.written.brief) {
            actions.push(Action::ExpireShadow);
        }
        if state.faults > 0 || state.disasters > 0 {
            self.enabled_faults(state, |fault| actions.push(Action::Fault(fault)));
        }
    }

    /// Returns whether every client has reached a terminal phase.
    fn is_over(&self, state: &State) -> bool {
        let mut clients = state.clients.iter().take(usize::from(self.setup.clients));
        clients.all(|client| match client.phase {
            Phase::Done | Phase::Exhausted | Phase::Refused(_) => true,
            Phase::Stopped(_) => !self.may_crash(state),
            _ => false,
        })
    }

    fn client_actions(&self, state: &State, client: usize, actions: &mut Vec<Action>) {
        let awaits_response = match state.clients[client].phase {
            Phase::Down => return actions.push(Action::Start(client)),
            Phase::Idle => return actions.push(Action::Begin(client)),
            Phase::Done | Phase::Exhausted | Phase::Stopped(_) | Phase::Refused(_) => return,
            Phase::Reading { seen, .. } => seen.is_none(),
            Phase::Writing { response, .. } => response.is_none(),
            Phase::ReadingRecord { seen, .. } => seen.is_none(),
            Phase::CheckingAbsence { absent } => absent.is_none(),
            Phase::WritingRecord { ours, .. } => ours.is_none(),
            Phase::Inserting { found, .. } => found.is_none(),
        };
        if !awaits_response {
            return actions.push(Action::Receive(client));
        }

        if client == 0 && state.store.local.is_some() {
            return;
        }

        actions.push(Action::Execute(client));
        for lags in [false, true] {
            if self.peeked(state, client, lags).is_some() {
                actions.push(Action::Peek { client, lags });
            }
        }
        if self.may_be_stale(state, &state.clients[client]) {
            actions.push(Action::ReadStale(client));
        }
    }

    /// Returns the row that a peek would show, if it is ahead of the client's pending write.
    pub(crate) fn peeked(&self, state: &State, client: usize, lags: bool) -> Option<Row> {
        let Phase::Writing { attempt, response: None } = state.clients[client].phase else {
            return None;
        };
        let row = if lags { state.store.previous } else { state.store.row };
        row.filter(|row| self.setup.peeks && row.value > attempt.old)
    }

    /// Returns whether the client's pending read may miss the latest write (S8, S40).
    fn may_be_stale(&self, state: &State, client: &Client) -> bool {
        let Phase::Reading { purpose, sent, .. } = client.phase else { return false };
        let Some(row) = state.store.previous else { return false };
        match purpose {
            ReadPurpose::Confirm(..) | ReadPurpose::Resolve(_) => {
                self.rules.verification_read == VerificationRead::OneReplica
            }
            // A quorum read that the client discards has no effect, so it needs no step.
            ReadPurpose::Open => {
                let agrees = |known| compare(known, &row, |a, b| a == b) == Comparison::Consistent;
                let is_healthy = !row.retired
                    && state.store.record == Some(row.created)
                    && sent.is_none_or(agrees);
                self.setup.peeks && (is_healthy || self.rules.opens_with == OpensWith::AnyRow)
            }
            ReadPurpose::Refresh => false,
        }
    }
}
