//! The journal entries that decide whether a sequence is in service (S27).

use futures_util::future::try_join;
use uuid::Uuid;

use super::journal::{Entry, Found, Journal, Kind};
use crate::runtime::boxed;
use crate::store::StoreError;
use crate::values::SequenceName;

/// The latest decisions about one sequence.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Decisions {
    drop: Option<Found>,
    departure: Option<Found>,
    margin: Option<Found>,
}

impl Decisions {
    #[boxed]
    pub(crate) async fn read<'a>(
        journal: Journal<'a>,
        name: &'a SequenceName,
    ) -> Result<Self, StoreError> {
        let (drop, margin) =
            try_join(journal.find(Kind::Drop, name), journal.find(Kind::Margin, name)).await?;
        // A move drops the sequence, so most sequences need no further read.
        let departure =
            if drop.is_some() { journal.find(Kind::Departure, name).await? } else { None };
        Ok(Self { drop, departure, margin })
    }

    /// Copies the entries to the locations that lack them (S19).
    #[boxed]
    pub(crate) async fn publish<'a>(
        &'a self,
        journal: Journal<'a>,
        name: &SequenceName,
    ) -> Result<(), StoreError> {
        let departure = journal.publish(Kind::Departure, name, self.departure).await;
        let drop = journal.publish(Kind::Drop, name, self.drop).await;
        departure.and(drop).and(journal.publish(Kind::Margin, name, self.margin).await)
    }

    /// Removes the entries that may come from a clone, which must not affect other clients (S19).
    pub(crate) fn without_clones(self) -> Self {
        let own = |found: Option<Found>| found.filter(|found| !found.may_be_from_clone);
        Self { drop: own(self.drop), departure: own(self.departure), margin: own(self.margin) }
    }

    /// Returns whether the store lacks an entry that stops the sequence.
    pub(crate) fn show_loss(&self) -> bool {
        let mut all = [self.drop, self.departure, self.margin].into_iter().flatten();
        all.any(|found| found.entry.is_open && !found.is_in_store)
    }

    /// Returns whether `entry` shows a drop or a revival since these decisions were read.
    pub(super) fn precede_drop(&self, entry: Entry) -> bool {
        self.drop.is_none_or(|found| found.latest < entry)
    }

    /// Returns whether the journal shows neither a drop nor a revival.
    pub(crate) fn was_never_dropped(&self) -> bool {
        self.drop.is_none()
    }

    /// Returns the entry of a drop that no revival has followed.
    pub(crate) fn drop(&self) -> Option<Entry> {
        open(self.drop)
    }

    /// Returns the tag of the store that the sequence was moved to.
    pub(crate) fn target(&self) -> Option<Uuid> {
        open(self.departure).map(|entry| entry.tag)
    }

    /// Returns whether the sequence was dropped or moved, whatever its row shows.
    pub(crate) fn is_dropped(&self) -> bool {
        self.drop().is_some() || self.target().is_some()
    }

    /// Returns whether an operator dropped the sequence just as a move began.
    pub(crate) fn was_dropped_before_move(&self) -> bool {
        self.drop().zip(self.target()).is_some_and(|(drop, target)| drop.tag != target)
    }

    /// Returns the latest entry of a recovery that the sequence needed a margin in.
    pub(crate) fn margin(&self) -> Option<Entry> {
        self.margin.map(|found| found.entry)
    }

    /// Returns whether a recovery has finished, but the store lacks the entry that says so.
    pub(crate) fn has_unpublished_recovery(&self) -> bool {
        self.margin.is_some_and(|found| !found.entry.is_open && !found.is_in_store)
    }

    pub(crate) fn is_in_doubt(&self) -> bool {
        open(self.margin).is_some()
    }
}

fn open(found: Option<Found>) -> Option<Entry> {
    found.map(|found| found.entry).filter(|entry| entry.is_open)
}
