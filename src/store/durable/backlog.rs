//! What a store handle remembers about the durable watermarks of one sequence or key.

use tokio::time::Instant;
use uuid::Uuid;

use super::entry::DurableWatermark;
use super::report::WatermarkReport;
use crate::store::Row;
use crate::values::SequenceName;

/// The watermarks of one sequence or key that were read, or have yet to be written.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    /// When the latest read of the coalesced location was sent, and its result.
    pub(super) last_read: Option<(Instant, Vec<DurableWatermark>)>,
    /// When the latest write to the coalesced location was sent or is scheduled.
    pub(super) last_write: Option<Instant>,
    /// Watermarks that the coalesced location has not acknowledged yet.
    pub(super) deferred: Vec<DurableWatermark>,
    /// A confirmed row whose watermark could not be written (S18).
    pub(crate) unraised: Option<Box<Row>>,
    /// The furthest watermarks read so far, to publish after a rollback (S19).
    pub(crate) evidence: Vec<DurableWatermark>,
    /// The watermarks behind the latest rollback notice, and whether all locations had them.
    pub(super) announced: Option<(Vec<DurableWatermark>, bool)>,
    /// The store instances of a sequence. Its keys use them too.
    pub(super) instances: Option<Box<Instances>>,
    /// For a parent row, whether every location is known to have its watermark.
    pub(super) is_raised: bool,
    /// For a parent row, the key that was raised most recently.
    pub(crate) last_key: Option<Box<KeyWatermark>>,
    /// For a parent row, the keys that were found rolled back, to publish (S19).
    pub(crate) lost_keys: Vec<KeyWatermark>,
}

/// The store instances whose watermarks apply to a sequence.
#[derive(Clone, Debug)]
pub(super) struct Instances {
    /// The instance in which the sequence was opened.
    pub(super) current: Uuid,
    /// `current`, and every instance that is linked to it.
    pub(super) related: Vec<Uuid>,
    /// Those that the store descends from.
    pub(super) ancestors: Vec<Uuid>,
}

/// The watermark of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyWatermark {
    /// The name of the key's row.
    pub(crate) name: SequenceName,
    pub(crate) watermark: DurableWatermark,
}

impl Backlog {
    /// Keeps the watermarks of `report` that may be published after a rollback (S19).
    pub(crate) fn remember(&mut self, report: &WatermarkReport, row: Option<&Row>) {
        for found in report.applicable(row).filter(|found| !report.may_be_from_clone(found)) {
            found.watermark.merge_into(&mut self.evidence);
        }
    }

    /// Returns the backlog with which a recovered sequence resumes.
    pub(in crate::store) fn successor(&self) -> Self {
        Self {
            instances: self.instances.clone(),
            last_key: self.last_key.clone(),
            ..Self::default()
        }
    }
}
