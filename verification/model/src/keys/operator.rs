//! Recovery from a truncation: the key first, and the parent last (S22).

use super::model::KeyModel;
use super::setup::{Flaw, Recovery};
use super::state::{Node, Phase, Row, State};

impl KeyModel {
    pub(super) fn recover(&self, state: &mut State) -> Option<()> {
        let recovery = self.setup.recovery?;
        let is_parent_due = state.is_key_recovered || self.has(Flaw::ParentRestoredFirst);
        if is_parent_due && state.parent.is_none() {
            state.parent = Some(u8::from(!self.has(Flaw::IdentityKept)));
            return Some(());
        }
        let is_issuing = state.clients.iter().any(|it| matches!(it.phase, Phase::Issuing(_)));
        if state.is_key_recovered || is_issuing && recovery == Recovery::Complete {
            return None;
        }
        if state.row.map_or(0, |row| row.value) < state.ghost.highest {
            state.row = Some(Row { value: state.ghost.highest, node: Node::Operator });
        }
        state.is_key_recovered = true;
        Some(())
    }
}
