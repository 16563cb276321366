//! Forgetting what can't matter any more, so that states that differ in nothing else are one.

use super::model::Leases;
use super::state::{Condition, Role, Sets, State, Uuid, Write};
use crate::setup::Kind;

impl Leases {
    /// Forgets what can't matter any more.
    pub(crate) fn tidy(&self, state: &mut State) {
        let disasters = state.left.disasters > 0;
        if !(self.setup.lags || disasters && self.setup.kinds.has(Kind::Restore)) {
            state.previous = None;
        }
        if !disasters {
            let known = *state;
            for place in &mut state.late {
                *place = place.filter(|write| known.may_come_to(write));
            }
        }
        let known = *state;
        state.fence.raised_by = state.fence.raised_by.filter(|lease| known.is_used(*lease));
        for client in &mut state.clients {
            client.doubted =
                client.doubted.filter(|node| known.left.grants > 0 && known.may_show(*node));
            if known.left.grants == 0
                && matches!(client.role, Role::Looking { .. } | Role::Watching { .. })
            {
                client.role = Role::Idle;
            }
        }
    }
}

impl State {
    /// Whether the row may some day meet the condition of `write`, if nothing happens to it but writes.
    fn may_come_to(&self, write: &Write) -> bool {
        match write.condition {
            Condition::NoRow => self.row.is_none(),
            Condition::Row { node, .. } => self.may_show(node),
            Condition::Always => true,
        }
    }

    /// Whether anybody may still operate on the resource under this lease.
    fn is_used(&self, lease: Uuid) -> bool {
        let held = |role: Role| matches!(role, Role::Holding(held) if held.grant.renewal == lease);
        self.operations.iter().flatten().any(|operation| operation.lease == lease)
            || self.clients.iter().any(|client| held(client.role))
    }

    /// Whether the row shows this node, or may once what is under way has landed.
    fn may_show(&self, node: Uuid) -> bool {
        let sets = |write: &Write| matches!(write.sets, Sets::All(row) if row.node == node);
        let sent = |role: Role| matches!(role, Role::Acquiring { grant, .. } if grant.node == node);
        self.row.is_some_and(|row| row.node == node)
            || self.late.iter().flatten().any(sets)
            || self.clients.iter().any(|client| sent(client.role))
    }
}
