//! State reduction: clears data that cannot affect future behavior, so equivalent states merge.

use super::model::SequenceModel;
use super::rules::{Condition, Drop, SerialConsistency, VerificationRead};
use super::setup::MAX_CLIENTS;
use super::state::{Handle, Phase, ReadPurpose, Response, Row, Shadow, State, Store, Write};
use crate::checker::fault_kind::{Kind, Kinds};

impl SequenceModel {
    /// Returns whether the row can still revert to an earlier version.
    fn may_roll_back(&self, state: &State) -> bool {
        let back = Kinds::DISASTERS.union(Kinds::of(&[Kind::LoseEarly]));
        let deletes = self.rules.drop == Drop::Deletes && self.setup.kinds.contains(Kind::Drop);
        let shadow = state.store.row.is_some_and(|row| row.written.shadow != Shadow::None);
        shadow || state.disasters > 0 && (self.setup.kinds.intersects(back) || deletes)
    }

    pub(crate) fn reduce(&self, state: &mut State) {
        let may_roll_back = self.may_roll_back(state);
        if !may_roll_back && self.rules.serial_consistency == SerialConsistency::Serial {
            for slot in &mut state.delayed {
                *slot = slot.filter(|write| may_apply(&state.store, write, self.rules.condition));
            }
        }

        let may_restore = state.disasters > 0 && self.setup.kinds.contains(Kind::Restore);
        let may_read_stale =
            self.setup.peeks || self.rules.verification_read == VerificationRead::OneReplica;
        if !may_restore && !may_read_stale {
            state.store.previous = None;
        }
        if !self.setup.kinds.contains(Kind::Recreate) {
            state.store.reached = 0;
        }

        self.forget_unused_handles(state);
        self.forget_epochs(state);
    }

    /// Resets each handle whose clients have all finished.
    fn forget_unused_handles(&self, state: &mut State) {
        for handle in 0..MAX_CLIENTS {
            let uses_handle = |client: usize| {
                let has_finished = matches!(
                    state.clients[client].phase,
                    Phase::Done | Phase::Exhausted | Phase::Stopped(_) | Phase::Refused(_)
                );
                !has_finished && self.handle(client) == handle
            };
            if !(0..usize::from(self.setup.clients)).any(uses_handle) {
                state.handles[handle] = Handle::default();
            }
        }
    }

    /// Clears the issued IDs of past epochs in which no pending claim can complete.
    fn forget_epochs(&self, state: &mut State) {
        for epoch in 0..state.epoch {
            let claims_in_epoch = |phase: &Phase| match phase {
                Phase::Writing {
                    response: Some(Response::Applied { epoch: then, .. }), ..
                } => *then == epoch,
                Phase::Reading { purpose, seen, .. } => {
                    let written =
                        matches!(purpose, ReadPurpose::Confirm(_, then) if *then == epoch);
                    written || seen.is_some_and(|seen| seen.epoch == Some(epoch))
                }
                _ => false,
            };
            let mut clients = state.clients.iter().take(usize::from(self.setup.clients));
            if !clients.any(|client| claims_in_epoch(&client.phase)) {
                state.issued[usize::from(epoch)] = 0;
            }
        }
    }
}

/// Returns whether `write` could ever be applied, assuming that the row is never rolled back.
fn may_apply(store: &Store, write: &Write, condition: Condition) -> bool {
    let any_identity = condition == Condition::WithoutCreated;
    let can_reach = |row: Row, old: u8, created: u8| {
        row.value <= old && (any_identity || row.created == created)
    };
    match (write, store.row) {
        (Write::Reserve(attempt), Some(row)) => {
            !attempt.conditional || can_reach(row, attempt.old, attempt.created)
        }
        (Write::Recreate { old, .. }, Some(row)) => can_reach(row, old.value, old.created),
        (Write::Insert { .. }, row) => row.is_none(),
        (Write::Record(_), _) => store.record.is_none(),
        (Write::Reserve(_) | Write::Recreate { .. }, None) => true,
    }
}
