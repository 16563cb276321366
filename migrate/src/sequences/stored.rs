//! What a store knows of a sequence, with the identity that tells it from any other of the same name.

use lamport_seq::{Catalog, Definition, Error, SequenceInfo, SequenceName};

use crate::plan::Planned;

#[derive(Clone, Debug)]
pub(crate) struct StoredSequence {
    pub(crate) info: SequenceInfo,
    pub(crate) identity: String,
}

impl StoredSequence {
    pub(crate) async fn get(catalog: &Catalog, name: &SequenceName) -> Result<Self, Error> {
        catalog.get(name).await.map(Self::from)
    }

    /// Whether it may have given ids that the source can still give: those from its start on, before the plan's line.
    ///
    /// One that was dropped has given none that lie beyond the source, once the source has gone on beyond them.
    pub(crate) fn may_have_given(&self, planned: &Planned, furthest: i64) -> bool {
        let (direction, value) = (planned.direction(), self.info.timestamp.value);
        let is_unused =
            is_unused(&self.info) || direction.is_beyond(self.info.definition.start_value(), value);
        let is_passed = self.info.retired && !direction.is_beyond(value, furthest);
        starts_before(&self.info.definition, planned) && !is_unused && !is_passed
    }
}

/// Whether it was never moved. One that was, and has given nothing since, counts as used: the source goes on beyond it all the
/// same, since a later plan can't tell the two apart.
pub(crate) fn is_unused(info: &SequenceInfo) -> bool {
    info.timestamp.node.is_nil()
}

impl From<SequenceInfo> for StoredSequence {
    fn from(info: SequenceInfo) -> Self {
        // One that was adopted has no identity, and no plan has put it there.
        let identity = info.created.map(|created| created.to_string()).unwrap_or_default();
        Self { info, identity }
    }
}

/// Whether ids of `found` may lie before the plan's line.
pub(crate) fn starts_before(found: &Definition, planned: &Planned) -> bool {
    planned.direction().is_beyond(planned.definition.start_value(), found.start_value())
}
