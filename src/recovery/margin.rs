//! Chooses how far an ordinary sequence moves beyond its evidence.

use super::answers::Selection;
use super::plan::{largest_block, margin_for, max_margin};
use super::{Concern, Plan};
use crate::protocol::headroom::skip_target;
use crate::values::{ColumnType, Definition};

/// The IDs that clients may reserve between two daily backups.
///
/// With `--ahead 1h`, a process holds up to 90 minutes of its demand, and burns that when it exits.
/// At 5,000 IDs per second, a day issues 432 million IDs, and 16 deployments burn as many again.
/// That leaves 136 million for ranges and skips.
const DAILY_IDS: u64 = 1_000_000_000;
/// The same 48 hours of demand for a busier client, which refills its buffer with blocks that last
/// for half an hour.
const DAILY_BLOCKS: u64 = 100;

/// The number of IDs to skip, and who has chosen it.
#[derive(Clone, Copy)]
pub(super) enum Margin {
    Given(u64),
    Default(u64),
}

impl Plan {
    /// Returns whether clients may have reserved IDs that no source shows.
    pub(super) fn may_lack_ids(&self) -> bool {
        !self.premises.is_complete()
            && (self.premises.is_in_doubt() || self.evidence.may_be_incomplete())
    }

    /// Returns the margin that takes the `furthest` evidence past the sequence's ceiling, unless
    /// that evidence shows every issued ID.
    pub(super) fn ids_to_pass_ceiling(&self, definition: Definition, furthest: i64) -> u64 {
        let is_needed = self.may_lack_ids() && !self.is_unused_behind_table();
        let ceiling = self.evidence.ceiling.filter(|_| is_needed);
        ceiling.map_or(0, |value| definition.ids_between(furthest, skip_target(definition, value)))
    }

    /// Chooses how many IDs to skip beyond the `furthest` evidence: the operator's margin, or else
    /// a default. Adds a blocker or a warning to the plan if the default is too small, or takes the
    /// IDs beyond 32 bits.
    pub(super) fn choose_margin(&mut self, definition: Definition, furthest: i64) -> Margin {
        if self.premises.is_complete() {
            return self.premises.margin().map_or(Margin::Default(0), Margin::Given);
        }

        // `crash_margin` covers a crash, and anything less needs the
        // operator's consent. If evidence may be missing, `ideal_margin` also covers the restore of
        // a daily backup.
        let records = self.evidence.record.as_slice();
        let crash_margin = margin_for(records, definition);
        // An unused row may be a restored one, whose clients still buffer IDs far beyond the data.
        // Only a strict sequence, which has no buffers, can then do with the margin of a new one.
        let is_unused_strict = definition.is_strict() && self.continues_table();
        let is_new =
            (self.evidence.has_no_history() || is_unused_strict) && !self.premises.is_in_doubt();
        let ideal_margin = if self.may_lack_ids() && !is_new {
            largest_block(records, definition).saturating_mul(DAILY_BLOCKS).max(DAILY_IDS)
        } else {
            crash_margin
        };

        // Reduce the margin to a small share of the room in the application's narrowest column.
        // Ignore columns that are already full, because they receive no more IDs, whatever the
        // margin.
        let remaining = definition.remaining(furthest);
        let columns = self.evidence.columns.iter();
        let rooms = columns.map(|column| column.column_type.room(definition, furthest));
        let room = rooms.filter(|ids| *ids > 0).min().unwrap_or(remaining);
        let fitted_margin = ideal_margin.min(max_margin(room)).max(crash_margin);

        // A margin that was chosen for another sequence can only enlarge this one's.
        if let Some(ids) = self.premises.margin()
            && (self.premises.selection != Selection::Unnamed || ids >= fitted_margin)
        {
            return Margin::Given(ids);
        }

        // The default never takes more than a small share of the sequence's remaining IDs, even if
        // it then falls below `crash_margin`.
        let ids = fitted_margin.min(max_margin(remaining));

        // A row that stays dropped issues no IDs, so even a small margin is no reason to block it.
        if self.may_lack_ids() && remaining > 0 && !self.stays_dropped {
            if ids < crash_margin {
                self.blockers.push(Concern::SmallMargin(ids.max(1)));
            } else if ids < ideal_margin {
                self.warnings.push(Concern::ReducedMargin(ids));
            }

            // No column is known, so warn if the margin would use up the rest of a 32-bit one.
            let room_in_int = ColumnType::Int.room(definition, furthest);
            if self.evidence.columns.is_empty() && (1..=ids).contains(&room_in_int) {
                self.warnings.push(Concern::MarginPastInt);
            }
        }
        Margin::Default(ids)
    }
}
