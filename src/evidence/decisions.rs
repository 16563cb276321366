//! The journal entries that decide whether a sequence is in service, and within which bounds (S27).

use futures_util::future::try_join3;
use uuid::Uuid;

use super::journal::{Entry, Found, Journal, Kind};
use crate::runtime::boxed;
use crate::store::{Row, StoreError};
use crate::values::{Definition, SequenceName};

/// The latest decisions about one sequence.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Decisions {
    drop: Option<Found>,
    departure: Option<Found>,
    margin: Option<Found>,
    arrival: Option<Found>,
    bounds: Option<Entry>,
    /// Whether the cluster shows a restore since the sequence was created or recovered (S43).
    has_restore_sign: bool,
    /// Whether ranges are claimed. Only then is the journal known to have the latest decisions.
    is_complete: bool,
}

impl Decisions {
    /// Reads the decisions that can stop a reservation.
    #[boxed]
    pub(crate) async fn read<'a>(
        journal: Journal<'a>,
        name: &'a SequenceName,
    ) -> Result<Self, StoreError> {
        let (drop, margin, has_restore_sign) = try_join3(
            journal.find(Kind::Drop, name),
            journal.find(Kind::Margin, name),
            journal.shows_restore_of(name),
        )
        .await?;

        // A move drops the sequence, so most sequences need no further read.
        let departure =
            if drop.is_some() { journal.find(Kind::Departure, name).await? } else { None };
        let is_complete = journal.locations.claims();
        Ok(Self { drop, departure, margin, has_restore_sign, is_complete, ..Self::default() })
    }

    /// Also reads the decisions that only a repair of `row` needs.
    #[boxed]
    pub(crate) async fn read_all<'a>(
        journal: Journal<'a>,
        name: &'a SequenceName,
        row: Option<Row>,
    ) -> Result<Self, StoreError> {
        let (decisions, arrival, bounds) = try_join3(
            Self::read(journal, name),
            journal.find(Kind::Arrival, name),
            journal.read(Kind::Bounds, name),
        )
        .await?;

        // A row in service has arrived, even if a second run of its move has reopened the entry.
        let arrival =
            arrival.filter(|found| !found.entry.is_open || row.is_none_or(|row| row.retired));
        Ok(Self { arrival, bounds: bounds.filter(|_| decisions.is_complete), ..decisions })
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
        let arrival = journal.publish(Kind::Arrival, name, self.arrival).await;
        let margin = journal.publish(Kind::Margin, name, self.margin).await;

        // One failure does not cancel the other writes.
        departure.and(drop).and(arrival).and(margin)
    }

    /// Removes the entries that may come from a clone, which must not affect other clients (S19).
    pub(crate) fn without_clones(self) -> Self {
        let own = |found: Option<Found>| found.filter(|found| !found.may_be_from_clone);
        Self {
            drop: own(self.drop),
            departure: own(self.departure),
            margin: own(self.margin),
            arrival: own(self.arrival),
            ..self
        }
    }

    /// Returns whether the store lacks an entry that stops the sequence.
    pub(crate) fn show_loss(&self) -> bool {
        let mut all = [self.drop, self.departure, self.margin].into_iter().flatten();
        all.any(|found| found.entry.is_open && !found.is_in_store)
    }

    /// Returns whether a drop or margin `entry` was written after these decisions were read.
    pub(crate) fn precede(&self, kind: Kind, entry: Entry) -> bool {
        let known = if kind == Kind::Drop { self.drop } else { self.margin };
        known.is_none_or(|found| found.latest < entry)
    }

    /// Returns whether ranges are claimed, and no decision stops the sequence.
    pub(crate) fn allow_claims(&self) -> bool {
        self.is_complete && !self.is_dropped() && !self.is_in_doubt()
    }

    /// Returns whether the journal shows no drop, revival or move to this store.
    pub(crate) fn was_never_dropped(&self) -> bool {
        self.drop.is_none() && self.arrival.is_none()
    }

    /// Returns the entry of a drop that no revival has followed.
    pub(crate) fn drop(&self) -> Option<Entry> {
        open(self.drop)
    }

    /// Returns the entry that has ended the latest drop.
    pub(crate) fn revival(&self) -> Option<Entry> {
        self.without_clones().drop.map(|found| found.entry).filter(|_| !self.is_dropped())
    }

    /// Returns the tag of the store that the sequence was moved to.
    pub(crate) fn target(&self) -> Option<Uuid> {
        open(self.departure).map(|entry| entry.tag)
    }

    /// Returns whether `seen` is the result of the latest revival, which the dropped `row` has
    /// therefore lost. The entry alone proves nothing, because it is written before the row.
    pub(super) fn is_lost_revival(&self, row: &Row, seen: &Row) -> bool {
        let Some(revival) = self.revival() else { return false };
        let identity = Some(revival.tag);
        self.is_complete && row.retired && seen.created == identity && row.created != identity
    }

    /// Returns whether the sequence has arrived or returned since the store wrote `entry`.
    pub(crate) fn supersede_move(&self, entry: Entry) -> bool {
        let own = self.without_clones();
        let mut moves = [own.arrival, own.departure].into_iter().flatten();
        self.target().is_none()
            && self.arrival().is_none()
            && moves.any(|found| found.entry.time >= entry.time)
    }

    /// Returns the entry of an unfinished move to this store.
    pub(crate) fn arrival(&self) -> Option<Entry> {
        open(self.arrival)
    }

    /// Returns `definition` with the widest bounds that an operator has given the sequence.
    pub(crate) fn widen(&self, definition: Definition) -> Definition {
        let Some((min, max)) = self.bounds.map(Entry::to_bounds) else { return definition };
        definition.with_bounds(min, max).map_or(definition, |other| definition.widest(&other))
    }

    /// Returns whether the journal has the bounds of `definition`.
    pub(crate) fn have_bounds(&self, definition: Definition) -> bool {
        self.bounds == Some(Entry::of_bounds(definition))
    }

    /// Returns whether a drop or a move keeps the sequence out of service, whatever its row shows.
    pub(crate) fn is_dropped(&self) -> bool {
        self.drop().is_some() || self.target().is_some() || self.arrival().is_some()
    }

    /// Returns whether an operator dropped the sequence just as a move began.
    pub(crate) fn was_dropped_before_move(&self) -> bool {
        self.drop().zip(self.target()).is_some_and(|(drop, target)| drop.tag != target)
    }

    /// Returns the latest entry of a recovery that the sequence needed a margin in. The sign
    /// of a restore counts as a later entry that stops the sequence.
    pub(crate) fn margin(&self) -> Option<Entry> {
        let stored = self.margin.map(|found| found.entry);
        let stop = || Entry { time: Entry::time_after(stored), is_open: true, tag: Entry::RESTORE };
        self.has_restore_sign.then(stop).or(stored)
    }

    /// Returns whether the cluster itself shows a restore that this sequence has yet to recover
    /// from.
    pub(crate) fn has_restore_sign(&self) -> bool {
        self.has_restore_sign
    }

    /// Returns whether the sequence is stopped because the cluster or another sequence has shown a
    /// restore (S39, S43).
    pub(crate) fn show_restore(&self) -> bool {
        self.margin().is_some_and(Entry::is_restore_stop)
    }

    /// Returns whether a recovery has finished, but the store lacks the entry that says so.
    pub(crate) fn has_unpublished_recovery(&self) -> bool {
        self.margin.is_some_and(|found| !found.entry.is_open && !found.is_in_store)
    }

    /// Returns whether the sequence is stopped until a recovery has moved it by a margin.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.has_restore_sign || open(self.margin).is_some()
    }
}

fn open(found: Option<Found>) -> Option<Entry> {
    found.map(|found| found.entry).filter(|entry| entry.is_open)
}
