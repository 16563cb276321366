//! A sequence as read from the store, with its unique identity.

use lamport_seq::{Catalog, Definition, Error, SequenceInfo, SequenceName};

use crate::plan::Planned;

#[derive(Clone, Debug)]
pub(crate) struct StoredSequence {
    pub(crate) info: SequenceInfo,
    pub(crate) identity: String,
}

impl StoredSequence {
    /// Reads a sequence, and fails if it is behind a watermark. A per-key sequence is an error,
    /// because it cannot supply a column.
    pub(crate) async fn get(catalog: &Catalog, name: &SequenceName) -> Result<Self, Error> {
        let info = catalog.get(name).await?;
        if info.per_key { Err(Error::KeyRequired { sequence: info.name }) } else { Ok(info.into()) }
    }

    /// Returns whether `lseq recover` could have made this sequence from one that was seeded for
    /// `planned`. A recovery never leaves a sequence unused or behind its boundary.
    pub(crate) fn may_be_recovered(&self, planned: &Planned) -> bool {
        let value = self.info.timestamp.value;
        let is_behind = planned.direction().is_beyond(planned.last_of_source(), value);
        !self.info.retired && !is_unused(&self.info) && !is_behind
    }

    /// Returns whether the sequence may have issued IDs that the source can still issue.
    ///
    /// A dropped sequence cannot overlap once the source has advanced past its last reservation.
    pub(crate) fn may_overlap(&self, planned: &Planned, furthest: i64) -> bool {
        let direction = planned.direction();
        let value = self.info.timestamp.value;
        let is_unused =
            is_unused(&self.info) || direction.is_beyond(self.info.definition.start_value(), value);
        let is_passed = self.info.retired && !direction.is_beyond(value, furthest);
        starts_before(&self.info.definition, planned) && !is_unused && !is_passed
    }
}

/// Returns whether the sequence has never moved. An advance counts as use, because a later plan
/// cannot distinguish it from a reservation.
pub(crate) fn is_unused(info: &SequenceInfo) -> bool {
    info.timestamp.node.is_nil()
}

impl From<SequenceInfo> for StoredSequence {
    fn from(info: SequenceInfo) -> Self {
        // A row adopted without a creation record has no identity, so no plan created it.
        let identity = info.created.map_or_default(|created| created.to_string());
        Self { info, identity }
    }
}

/// Returns whether `found` starts on the source's side of the boundary.
pub(crate) fn starts_before(found: &Definition, planned: &Planned) -> bool {
    planned.direction().is_beyond(planned.definition.start_value(), found.start_value())
}
