//! One row of the `lseq explain` report.

use lamport_seq::{Explained, IdStatus};

/// A range of IDs with the same status and the same presence in the `--used` list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) part: Explained,
    /// `None` without `--used`.
    pub(super) is_used: Option<bool>,
}

impl Finding {
    /// Returns whether the IDs are accounted for and need no investigation.
    pub(super) fn is_explained(&self) -> bool {
        let is_unreserved = self.part.fate == IdStatus::NotReserved;
        (self.part.fate.is_known() || is_unreserved) && !self.is_unexpected()
    }

    /// Returns whether the application uses IDs that the sequence never issued.
    pub(super) fn is_unexpected(&self) -> bool {
        self.is_used == Some(true) && was_never_issued(&self.part.fate)
    }
}

/// Returns whether the records prove that the IDs were never issued.
pub(super) fn was_never_issued(fate: &IdStatus) -> bool {
    !fate.may_be_given() && !matches!(fate, IdStatus::Unrecorded(_))
}
