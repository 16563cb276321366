//! The move (S29), the reconciliation (S31) and the declaration (S32).

use super::model::ClaimModel;
use super::setup::{Feature, Flaw};
use super::state::{Declaration, MOVER, Mover, Reconciliation, State, bits};

impl ClaimModel {
    pub(super) fn step_mover(&self, state: &mut State, copy: usize) -> Option<Mover> {
        let watermark = state.independent(copy).furthest();
        let reads_early = self.has(Flaw::FinalValueReadEarly);

        Some(match state.mover {
            Mover::Idle if reads_early => Mover::Recording(watermark),
            Mover::Idle => {
                state.independent(copy).is_dropped = true;
                Mover::Dropping(0)
            }
            Mover::Recording(value) => {
                state.independent(copy).is_dropped = true;
                Mover::Dropping(value)
            }
            Mover::Dropping(value) => {
                state.row(copy).is_dropped = true;
                Mover::Copying(value.max(state.row(copy).value))
            }
            Mover::Copying(value) => {
                let last = if reads_early { value } else { value.max(watermark) };
                let was_warned = false;
                state.issue(bits(last, self.setup.ids), was_warned);
                state.overlaps[MOVER] = false;
                Mover::Done
            }
            Mover::Done => return None,
        })
    }

    /// Reads both databases in one step, and writes to both in the next.
    pub(super) fn reconcile(&self, state: &mut State, copy: usize) -> Option<()> {
        let Some(found @ Reconciliation { row, .. }) = state.reconciliation.take() else {
            // The first step only reads, so that other actions can come before the writes.
            let has_waited = state.awaited() == [false; 3] || self.has(Flaw::ReconciledEarly);
            state.reconciliation = Some(Reconciliation {
                row: *state.row(copy),
                watermark: state.independent(copy).furthest(),
                has_drop_entry: state.independent(copy).is_dropped,
                is_current: has_waited && state.damaged.is_some() && state.split.is_none(),
            });
            return state.is_declared.then_some(());
        };

        if self.awaits_claims(state, row.value) && !self.has(Flaw::RefillOvertakes) {
            return None;
        }

        // Copy to the watermark store what only the row has.
        let independent = state.independent(copy);
        if row.value > found.watermark && !self.has(Flaw::WatermarkUnfilled) {
            independent.listed[row.lineage] = true;
            independent.raise(row.lineage, row.value, row.writer);
        }
        independent.is_dropped |= row.is_dropped && !self.has(Flaw::DropUnfilled);

        // Copy to the row what only the watermark store has.
        let is_listed = row.value > 0 || !self.has(Flaw::MissingRowUnlisted);
        if is_listed && state.row(copy).value < found.watermark {
            self.repair(state, copy, found.watermark);
        }
        state.row(copy).is_dropped |= found.has_drop_entry && !self.has(Flaw::DropUnrepeated);

        if found.is_current {
            state.damaged = None;
            if !self.with(Feature::Pauses) {
                state.overlaps = state.in_flight();
            }
        }
        Some(())
    }

    /// Declares the protection. The reconciliation that follows fills the watermark store.
    pub(super) fn declare(&self, state: &mut State) {
        state.is_declared = true;
        state.rows[0].declaration = Declaration::Independent;
        if !self.has(Flaw::FilledEarly) {
            state.overlaps = state.in_flight();
        }
    }
}
