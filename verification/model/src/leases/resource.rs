//! The resource that the lease protects, and what holders do with it.

use super::event::Event;
use super::model::Leases;
use super::rules::Fencing;
use super::state::{Fence, Operation, Role, Stage, State, Violation};

impl Leases {
    /// A holder begins an operation: it has just found that it has time left, and may pause now.
    pub(crate) fn operate(state: &mut State, client: usize) {
        if let Role::Holding(lease) = state.clients[client].role
            && let Some(place) = state.operations.iter_mut().find(|place| place.is_none())
        {
            state.left.operations -= 1;
            let (lease, token) = (lease.grant.renewal, lease.grant.token);
            *place = Some(Operation { lease, token, stage: Stage::Begun });
        }
    }

    /// An operation shows its token, reads or writes.
    pub(crate) fn proceed(&self, state: &mut State, index: usize) {
        let Some(operation) = state.operations[index] else {
            return;
        };
        let next = match operation.stage {
            // L9: a holder shows its token before it reads.
            Stage::Begun if self.rules.fence != Fencing::WhenWriting => {
                self.shows(state, operation).then_some(Stage::Shown)
            }
            Stage::Begun | Stage::Shown => Some(Stage::Read { overtaken: false }),
            Stage::Read { overtaken } => {
                if self.shows(state, operation) {
                    self.write(state, operation, overtaken);
                }
                None
            }
        };
        state.operations[index] = next.map(|stage| Operation { stage, ..operation });
    }

    /// L9: the resource refuses a lower token than it has seen, and takes an equal one.
    fn shows(&self, state: &mut State, operation: Operation) -> bool {
        let Operation { lease, token, stage } = operation;
        let seen = state.fence.token;
        let again = self.rules.fence == Fencing::OncePerToken && stage == Stage::Begun;
        if self.rules.fence == Fencing::None || token > seen || token == seen && !again {
            state.fence = Fence { token, raised_by: Some(lease) };
            return true;
        }
        self.note(Event::Refused);
        if state.fence.raised_by == Some(lease) {
            state.violation = Some(Violation::OwnRefused);
        }
        false
    }

    fn write(&self, state: &mut State, by: Operation, overtaken: bool) {
        if overtaken {
            state.violation = Some(Violation::LostUpdate);
        }
        if by.token > 1 {
            self.note(Event::WrittenLater);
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
