//! One row of the `lseq explain` report.

use lamport_seq::{Explained, IdStatus};

/// A range of IDs with the same status in the reservation records, such as issued or skipped, and
/// the same presence in the `--used` list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) part: Explained,
    /// How often each ID occurs in the list. `None` without `--used`.
    pub(super) uses: Option<u32>,
}

impl Finding {
    /// Returns whether the IDs are accounted for and need no investigation.
    pub(super) fn is_explained(&self) -> bool {
        let is_unreserved = self.part.fate == IdStatus::NotReserved;
        (self.part.fate.is_known() || is_unreserved) && !self.is_unexpected() && !self.is_repeated()
    }

    /// Returns whether the application uses each of the IDs more than once.
    pub(super) fn is_repeated(&self) -> bool {
        self.uses > Some(1)
    }

    /// Returns whether the application uses IDs that the sequence never issued.
    pub(super) fn is_unexpected(&self) -> bool {
        self.uses > Some(0) && was_never_issued(&self.part.fate)
    }
}

/// Returns whether the records prove that the IDs were never issued.
pub(super) fn was_never_issued(fate: &IdStatus) -> bool {
    !fate.may_be_given() && !matches!(fate, IdStatus::Unrecorded(_))
}
