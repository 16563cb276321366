//! The operator's input to a recovery.

use std::collections::BTreeSet;
use std::time::Duration;

use uuid::Uuid;

use super::answers::Completeness::{Complete, Incomplete};
use super::answers::{Answers, IfUnfinished};
use super::source::{Observation, Source, Unreadable};
use crate::store::{DurableWatermark, Row, StoreError};
use crate::values::{Definition, Headroom};

/// The state of a sequence at an earlier time or in another store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SavedSequence {
    /// The last reserved ID.
    pub value: i64,
    /// The start, increment and bounds.
    pub definition: Definition,
    /// Whether the sequence was dropped.
    pub is_dropped: bool,
    /// Whether this is a per-key sequence, whose `value` has no meaning.
    pub is_per_key: bool,
    /// The sequence's identity, if it was saved.
    pub created: Option<Uuid>,
    /// The tag of the store that it was saved from.
    pub store_tag: Option<Uuid>,
    /// The tag of the store that it had been moved to.
    pub moved_to: Option<Uuid>,
    /// The headroom that the user had chosen. A recovery restores it if the store has no choice.
    pub headroom: Headroom,
    /// Whether the sequence was waiting for a recovery, so that IDs beyond `value` may be in use.
    pub is_stopped: bool,
}

impl SavedSequence {
    /// Creates a saved state.
    pub fn new(value: i64, definition: Definition, is_dropped: bool) -> Self {
        Self {
            value,
            definition,
            is_dropped,
            is_per_key: false,
            created: None,
            store_tag: None,
            moved_to: None,
            headroom: Headroom::Automatic,
            is_stopped: false,
        }
    }

    /// Returns the row that was saved, without its node.
    pub(super) fn row(&self) -> Row {
        let row = if self.is_per_key {
            Row::parent(self.definition, Uuid::nil())
        } else {
            Row { timestamp: self.value.into(), ..Row::unused(self.definition, Uuid::nil()) }
        };
        Row { created: self.created, ..row }
    }
}

/// Options and additional evidence for a recovery.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct RecoveryOptions {
    pub(super) answers: Answers,
    pub(super) supplied: Supplied,
    pub(super) wait: Option<Duration>,
    pub(super) omits_dropped_records: bool,
}

/// The evidence for a sequence that comes from outside the store and its watermarks.
#[derive(Clone, Debug, Default)]
pub(super) struct Supplied {
    pub(super) observations: Vec<Observation>,
    pub(super) saved: Vec<SavedSequence>,
    pub(super) unreadable: Vec<Unreadable>,
    pub(super) definition: Option<Definition>,
    pub(super) instances: BTreeSet<Uuid>,
    pub(super) per_key: bool,
    /// The watermarks that this host has from clusters that look like copies of the store (S41).
    pub(super) of_copies: Vec<DurableWatermark>,
}

impl RecoveryOptions {
    /// Adds an ID that is known to have been issued.
    pub fn observed(mut self, source: Source, value: i64) -> Self {
        self.supplied.observations.push(Observation { source, value });
        self
    }

    /// Leaves the reservation records of intact dropped sequences unread. This suits a survey of
    /// the whole store, but not a step that relies on the final value of a dropped sequence.
    pub fn omit_dropped_records(mut self) -> Self {
        self.omits_dropped_records = true;
        self
    }

    /// Adds the sequence's entry from the saved list called `list`.
    pub fn saved(mut self, list: impl Into<String>, saved: SavedSequence) -> Self {
        self.supplied.saved.push(saved);
        self.observed(Source::Saved(list.into()), saved.value)
    }

    /// Adds a source that the caller failed to read, which blocks the recovery.
    pub fn unreadable(mut self, source: Source, error: StoreError) -> Self {
        self.supplied.unreadable.push(Unreadable { source, error });
        self
    }

    /// Sets the definition to restore if no row, watermark or saved list has one. It can also widen
    /// the bounds of a missing or dropped sequence.
    pub fn definition(mut self, definition: Definition) -> Self {
        self.supplied.definition = Some(definition);
        self
    }

    /// Also uses the watermarks of these [store instances](super::Inventory::instances).
    pub fn instances(mut self, instances: impl IntoIterator<Item = Uuid>) -> Self {
        self.supplied.instances.extend(instances);
        self
    }

    /// Sets whether to use every watermark in the store's scope, even those that appear to belong
    /// to a copy of the store, or to an unrelated store with the same name.
    pub fn all_watermarks(mut self, enabled: bool) -> Self {
        self.answers.all_watermarks = enabled;
        self
    }

    /// Sets whether to disregard the watermarks that appear to belong to a copy or an unrelated
    /// store. Without this or [`all_watermarks`](Self::all_watermarks), they are a blocker.
    pub fn own_watermarks(mut self, enabled: bool) -> Self {
        self.answers.own_watermarks = enabled;
        self
    }

    /// Declares whether the evidence shows every reservation, as it does once every client host
    /// has published its watermarks.
    ///
    /// If it does, there is no margin. If it does not, every sequence and key moves by the margin,
    /// even if nothing shows it to be behind.
    pub fn complete(mut self, is_complete: bool) -> Self {
        self.answers.stated = if is_complete { Complete } else { Incomplete };
        self
    }

    /// Continues the [unfinished](super::Recovery::unfinished) recovery with this ID, so that the
    /// sequences that it has moved get no second margin.
    ///
    /// This declares that the store has not been restored since that recovery began. If it has,
    /// [start over](Self::start_over), or those sequences can reissue IDs. The others need the
    /// evidence and the margin of the earlier runs again.
    pub fn continue_recovery(mut self, id: Uuid) -> Self {
        self.answers.if_unfinished = IfUnfinished::Continue(id);
        self
    }

    /// Replaces any unfinished recovery with a new one, and declares the evidence
    /// [incomplete](Self::complete), so that every sequence moves by the margin again.
    ///
    /// The replaced recovery counts as [lost](Self::lost_recoveries). If the restore has erased it
    /// from the store, set that count yourself.
    pub fn start_over(mut self) -> Self {
        self.answers.if_unfinished = IfUnfinished::StartOver;
        self.complete(false)
    }

    /// Sets the time that running servers get to publish their evidence before a recovery, and to
    /// discard their buffered IDs after it.
    ///
    /// The default is 5 seconds, or none with a SQLite store or a watermark store.
    pub fn wait(mut self, time: Duration) -> Self {
        self.wait = Some(time);
        self
    }

    /// Sets the number of IDs to skip beyond the evidence. A margin of 0 declares the evidence
    /// [complete](Self::complete).
    ///
    /// If the evidence may be incomplete, the default is a billion IDs or 100 times the last
    /// recorded block, whichever is larger. Otherwise it is a million IDs or ten such blocks. Both
    /// are limited to 1% of the remaining IDs.
    ///
    /// Keys have no default, so a per-key sequence with incomplete evidence stays stopped without a
    /// margin. Strict sequences get none if a watermark store has all their evidence.
    pub fn margin(mut self, ids: u64) -> Self {
        self.answers.margin = Some(ids);
        self
    }

    /// Sets the [margin](Self::margin) of keys, if it differs from that of ordinary sequences.
    pub fn key_margin(mut self, ids: u64) -> Self {
        self.answers.key_margin = Some(ids);
        self
    }

    /// Sets how many earlier recoveries a restore may have undone. The IDs that were issued after
    /// such a recovery lie beyond its margin, so each adds the [margin](Self::margin) once more.
    pub fn lost_recoveries(mut self, count: u8) -> Self {
        self.answers.lost_recoveries = count;
        self
    }

    /// Allows added evidence and an explicit margin to skip up to `ids` IDs.
    pub fn max_jump(mut self, ids: u64) -> Self {
        self.answers.max_jump = ids;
        self
    }

    /// Sets whether to bring a dropped sequence back into service.
    pub fn revive(mut self, enabled: bool) -> Self {
        self.answers.revive = enabled;
        self
    }

    /// Declares that the store to which the sequences were moved is lost, and that its clients have
    /// stopped. If that is wrong, both stores issue the same IDs.
    ///
    /// A moved sequence can then be [revived](Self::revive) without a backup of that store. It
    /// still needs its last issued ID from [`Source::Operator`], or evidence that is declared
    /// [incomplete](Self::complete).
    pub fn new_store_lost(mut self, enabled: bool) -> Self {
        self.answers.new_store_lost = enabled;
        self
    }

    /// Declares the sequence to be per-key, which is needed only if no source knows it.
    pub fn per_key(mut self, enabled: bool) -> Self {
        self.supplied.per_key = enabled;
        self
    }

    /// Confirms that the evidence names every key that has been used. A margin cannot cover any
    /// other key, which would restart and reissue its IDs.
    pub fn without_keys(mut self, enabled: bool) -> Self {
        self.answers.without_keys = enabled;
        self
    }

    /// Sets whether to proceed without unreadable sources, and without the inputs of an earlier run
    /// that has not moved a sequence. Either can reissue IDs.
    pub fn ignore_unreadable(mut self, enabled: bool) -> Self {
        self.answers.ignore_unreadable = enabled;
        self
    }
}
