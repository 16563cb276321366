//! State reduction: clears data that cannot affect future behavior, so equivalent states merge.

use super::model::LeaseModel;
use super::state::{Condition, Phase, Sets, State, Uuid, Write};
use crate::checker::fault_kind::Kind;

impl LeaseModel {
    pub(crate) fn reduce(&self, state: &mut State) {
        let disasters = state.budget.disasters > 0;
        if !(self.setup.lags || disasters && self.setup.kinds.contains(Kind::Restore)) {
            state.previous = None;
        }
        if !disasters {
            let known = *state;
            for slot in &mut state.delayed {
                *slot = slot.filter(|write| known.may_apply(write));
            }
        }
        let known = *state;
        state.fence.raised_by = state.fence.raised_by.filter(|lease| known.is_used(*lease));
        for client in &mut state.clients {
            client.abandoned =
                client.abandoned.filter(|node| known.budget.grants > 0 && known.may_appear(*node));
            if known.budget.grants == 0
                && matches!(client.phase, Phase::Polling { .. } | Phase::Watching { .. })
            {
                client.phase = Phase::Idle;
            }
        }
    }
}

impl State {
    /// Returns whether `write` could ever be applied, assuming that no further disaster occurs.
    fn may_apply(&self, write: &Write) -> bool {
        match write.condition {
            Condition::NoRow => self.row.is_none(),
            Condition::Row { node, .. } => self.may_appear(node),
            Condition::Always => true,
        }
    }

    /// Returns whether a holder or a pending operation can still use this acquisition.
    fn is_used(&self, lease: Uuid) -> bool {
        let held =
            |phase: Phase| matches!(phase, Phase::Holding(held) if held.grant.renewal == lease);
        self.operations.iter().flatten().any(|operation| operation.lease == lease)
            || self.clients.iter().any(|client| held(client.phase))
    }

    /// Returns whether `node` is in the row or in a write that is still in flight.
    fn may_appear(&self, node: Uuid) -> bool {
        let sets = |write: &Write| matches!(write.sets, Sets::All(row) if row.node == node);
        let sent =
            |phase: Phase| matches!(phase, Phase::Acquiring { grant, .. } if grant.node == node);
        self.row.is_some_and(|row| row.node == node)
            || self.delayed.iter().flatten().any(sets)
            || self.clients.iter().any(|client| sent(client.phase))
    }
}
