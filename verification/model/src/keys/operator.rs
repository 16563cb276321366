//! Recovery: mark the parent, advance the keys, and give the parent a new identity last (S22).

use super::model::KeyModel;
use super::setup::{Flaw, Recovery};
use super::state::{
    CLIENTS, Location, Node, Operator, Parent, Phase, Row, State, ids_through, value_of,
};

impl KeyModel {
    /// Returns the step that the operator takes next, once data has been lost.
    pub(super) fn next_operation(&self, state: &State) -> Operator {
        match (state.operator, self.setup.recovery) {
            (Operator::Waiting, Some(Recovery::Published)) => Operator::Publishing(0),
            (Operator::Waiting, Some(Recovery::Watermarks)) => Operator::Marking,
            (Operator::Waiting, Some(_)) if self.has(Flaw::ParentRestoredFirst) => {
                Operator::Renewing
            }
            (Operator::Waiting, Some(_)) => Operator::Advancing(0),
            (operation, _) => operation,
        }
    }

    pub(super) fn recover(&self, state: &mut State) -> Option<()> {
        let renews_parent_first = self.has(Flaw::ParentRestoredFirst);
        state.operator = match self.next_operation(state) {
            Operator::Publishing(host) => {
                for key in self.setup.keys() {
                    let watermark = state.furthest(&[Location::HOSTS[host]], key);
                    state.raise(Location::Store, key, watermark);
                }
                self.mark_if_behind(state);
                if host + 1 < CLIENTS { Operator::Publishing(host + 1) } else { Operator::Marking }
            }
            Operator::Marking => {
                let is_stopped = state.parent.is_none_or(|parent| parent.is_marked);
                if self.mark_if_behind(state) || is_stopped {
                    Operator::Advancing(0)
                } else {
                    Operator::Done
                }
            }
            Operator::Advancing(key) => {
                self.advance(state, key)?;
                if self.setup.keys().contains(&(key + 1)) {
                    Operator::Advancing(key + 1)
                } else if renews_parent_first {
                    Operator::Done
                } else {
                    Operator::Renewing
                }
            }
            Operator::Renewing => {
                let identity = u8::from(!self.has(Flaw::IdentityKept));
                state.parent = Some(Parent::unmarked(identity));
                state.ghost.is_reported = false;
                if renews_parent_first { Operator::Advancing(0) } else { Operator::Done }
            }
            Operator::Waiting | Operator::Done => return None,
        };

        if state.operator == Operator::Done {
            self.observe_recovery(state);
        }
        Some(())
    }

    /// Returns the value that the recovery's evidence shows for `key`.
    fn evidence(&self, state: &State, key: usize) -> u8 {
        match self.setup.recovery {
            Some(Recovery::Complete | Recovery::Early) => state.ghost.highest[key],
            _ if self.has(Flaw::WatermarksIgnored) => 0,
            _ => value_of(state.furthest(self.setup.remote_locations(), key)),
        }
    }

    /// Marks the parent if a key is behind its evidence, and returns whether one is.
    fn mark_if_behind(&self, state: &mut State) -> bool {
        let is_behind =
            self.setup.keys().any(|key| value_of(state.rows[key]) < self.evidence(state, key));
        if let Some(parent) = state.parent.as_mut().filter(|_| is_behind) {
            parent.is_marked |= !self.has(Flaw::RecoveredUnmarked);
            state.ghost.is_reported = true;
        }
        is_behind
    }

    /// Moves `key` to its evidence, with no margin.
    fn advance(&self, state: &mut State, key: usize) -> Option<()> {
        let is_issuing = state.clients.iter().any(|it| matches!(it.phase, Phase::Issuing(_)));
        if is_issuing && self.setup.recovery == Some(Recovery::Complete) {
            return None;
        }
        let value = self.evidence(state, key);
        if value_of(state.rows[key]) < value {
            state.rows[key] = Some(Row { value, node: Node::Operator });
            state.ghost.is_host_ahead.fill(false);
            // Skipping an ID that no client has reserved leaves a gap.
            state.ghost.owed |= ids_through(key, value) & !state.ghost.reserved;
        }
        Some(())
    }
}
