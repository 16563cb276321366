//! The protected resource and the holders' read-modify-write operations on it.

use super::event::Event;
use super::model::LeaseModel;
use super::rules::Fencing;
use super::state::{Fence, Operation, Phase, Stage, State, Violation};

impl LeaseModel {
    /// Starts an operation. The holder has just checked its deadline, but may pause from here on.
    pub(crate) fn operate(state: &mut State, client: usize) {
        if let Phase::Holding(lease) = state.clients[client].phase
            && let Some(slot) = state.operations.iter_mut().find(|slot| slot.is_none())
        {
            state.budget.operations -= 1;
            let token = lease.grant.token;
            let lease = lease.grant.renewal;
            *slot = Some(Operation { lease, token, stage: Stage::Begun });
        }
    }

    /// Runs an operation's next step: raising the fence, reading or writing.
    pub(crate) fn proceed(&self, state: &mut State, index: usize) {
        let Some(operation) = state.operations[index] else {
            return;
        };
        let next = match operation.stage {
            // L9: a holder raises the fence before reading.
            Stage::Begun if self.rules.fence != Fencing::WhenWriting => {
                self.accepts_token(state, operation).then_some(Stage::Fenced)
            }
            Stage::Begun | Stage::Fenced => Some(Stage::Read { overtaken: false }),
            Stage::Read { overtaken } => {
                if self.accepts_token(state, operation) {
                    self.write(state, operation, overtaken);
                }
                None
            }
        };
        state.operations[index] = next.map(|stage| Operation { stage, ..operation });
    }

    /// L9: returns whether the resource accepts the token, which must not be below the fence.
    fn accepts_token(&self, state: &mut State, operation: Operation) -> bool {
        let Operation { lease, token, stage } = operation;
        let seen = state.fence.token;
        let reused = self.rules.fence == Fencing::OncePerToken && stage == Stage::Begun;
        if self.rules.fence == Fencing::None || token > seen || token == seen && !reused {
            state.fence = Fence { token, raised_by: Some(lease) };
            return true;
        }
        self.coverage.record(Event::Refused);
        if state.fence.raised_by == Some(lease) {
            state.violation = Some(Violation::SelfFenced);
        }
        false
    }

    fn write(&self, state: &mut State, by: Operation, overtaken: bool) {
        if overtaken {
            state.violation = Some(Violation::LostUpdate);
        }
        if by.token > 1 {
            self.coverage.record(Event::WrittenLater);
        }
        for operation in state.operations.iter_mut().flatten() {
            if let Stage::Read { overtaken } = &mut operation.stage
                && operation.lease != by.lease
            {
                *overtaken = true;
            }
        }
    }
}
