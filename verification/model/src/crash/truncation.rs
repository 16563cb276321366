//! A `TRUNCATE` that removes the declaration with the row, and the recovery from it (S32).

use super::model::CrashModel;
use super::setup::Flaw;
use super::state::{Phase, Position, SERVERS, State, Store, Truncation, Watermark};

pub(super) fn truncate(state: &mut State) -> Option<()> {
    (state.truncation == Truncation::NotYet).then(|| {
        state.truncation = Truncation::Emptied;
        state.store = Store::default();
        state.unsynced.clear();
        state.checkpoint = 0;
    })
}

/// Creates the sequence again, if neither the store nor the server's watermarks forbid that.
pub(super) fn create(state: &mut State, index: usize) -> Option<()> {
    let looks_new = !state.store.has_row && state.evidence(index) == Watermark::default();
    let is_idle = state.servers[index].phase == Phase::Idle;
    (is_idle && looks_new && state.store.is_declared).then(|| {
        state.store.has_row = true;
        state.unsynced.clear();
    })
}

impl CrashModel {
    /// Copies the declaration from the memory of a server that has used the sequence.
    pub(super) fn copy_declaration(&self, state: &mut State, index: usize) -> Option<()> {
        let remembers = state.servers[index].memory != Watermark::default();
        (self.has(Flaw::DeclarationCopiedBack) && remembers && !state.store.is_declared)
            .then(|| state.write(|store| store.is_declared = true))
    }

    /// Restores the row in one step, and the declaration in the next. Each waits for the disk.
    pub(super) fn restore(&self, state: &mut State) -> Option<()> {
        let declares_first = self.has(Flaw::DeclaredBeforeRows);
        let (declares, next) = match state.truncation {
            Truncation::Emptied => (declares_first, Truncation::Recovering),
            Truncation::Recovering => (!declares_first, Truncation::Recovered),
            Truncation::NotYet | Truncation::Recovered => return None,
        };

        if declares {
            state.store.is_declared = true;
            state.store.recorded = Some(state.start);
        } else {
            let value = furthest_id(state) + 1;
            state.store.row = Position { value, written_in: state.start, skip_for: None };
            state.store.has_row = true;
        }
        state.unsynced.clear();
        state.truncation = next;
        Some(())
    }
}

/// Returns the furthest ID that was issued or may still be. The operator's evidence covers it.
fn furthest_id(state: &State) -> u8 {
    let issued = (0..32).filter(|id| state.issued & (1 << id) != 0);
    let reserved = (0..SERVERS).map(|index| state.evidence(index).0.value);
    issued.chain(reserved).max().unwrap_or(0)
}
