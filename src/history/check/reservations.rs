//! Attributes issued IDs to reservations.
//!
//! A reservation covers the positions after `old`, up to and including `last`.

use std::collections::{BTreeMap, BTreeSet};

/// The recorded outcome of a reservation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// No outcome has been recorded.
    Open,
    /// The write was applied and its range claimed.
    Ok,
    /// The write was definitely not applied.
    Fail,
    /// The write may have been applied, or may be applied later.
    Info,
}

/// An attempt to reserve the positions `(old, last]`.
#[derive(Debug)]
pub(super) struct Reservation {
    pub(super) generator: u32,
    pub(super) outcome: Outcome,
    /// Whether IDs were issued that no other reservation can explain.
    pub(super) issued: bool,
    pub(super) old: i64,
    pub(super) last: i64,
    pub(super) begin: u64,
    /// The latest time at which the write can have been applied; `u64::MAX` if unbounded.
    pub(super) end: u64,
    /// The line of the `reserve` event.
    pub(super) sent: u32,
}

impl Reservation {
    pub(super) fn end(&mut self, outcome: Outcome, time: u64) {
        self.outcome = outcome;
        // S3: an abandoned write may still be applied later.
        if outcome != Outcome::Info {
            self.end = self.end.min(time);
        }
    }

    /// Records that IDs were issued at `time`, which proves that the write was applied by then.
    pub(super) fn give(&mut self, time: u64) {
        self.issued = true;
        self.end = self.end.min(time);
    }

    /// Returns whether the generator recorded success or provably issued IDs from this range.
    pub(super) fn is_claimed(&self) -> bool {
        match self.outcome {
            Outcome::Ok => true,
            Outcome::Fail => false,
            Outcome::Open | Outcome::Info => self.issued,
        }
    }

    pub(super) fn contains(&self, issued: Ids) -> bool {
        self.old < issued.first && issued.last <= self.last && self.sent < issued.line
    }
}

/// An inclusive range of positions and the line that issued them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ids {
    pub(super) first: i64,
    pub(super) last: i64,
    pub(super) line: u32,
}

/// The reservation to which IDs are attributed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    pub(super) reservation: u32,
    /// Whether this is the only reservation that could contain the IDs.
    pub(super) unambiguous: bool,
}

/// An index of one generator's reservations that have not failed.
#[derive(Debug, Default)]
pub(super) struct Reservations {
    /// Successful reservations, as `old` to `(last, index)`. Nested ranges are omitted, so the
    /// entries are sorted by both start and end.
    owned: BTreeMap<i64, (i64, u32)>,
    /// Reservations with an unknown outcome.
    unknown: BTreeSet<UnknownKey>,
}

/// Sorts ranges by their size class and then by position. Among equal ones, the oldest is first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct UnknownKey {
    /// The binary logarithm of the length, rounded down.
    size_class: u32,
    old: i64,
    last: i64,
    number: u32,
}

impl UnknownKey {
    fn new(number: u32, reservation: &Reservation) -> Self {
        let Reservation { old, last, .. } = *reservation;
        Self { size_class: last.abs_diff(old).ilog2(), old, last, number }
    }

    /// Returns the lowest key of the ranges in a size class that start at `old`.
    fn lowest(size_class: u32, old: i64) -> Self {
        Self { size_class, old, last: i64::MIN, number: 0 }
    }
}

impl Reservations {
    pub(super) fn sent(&mut self, number: u32, reservation: &Reservation) {
        self.unknown.insert(UnknownKey::new(number, reservation));
    }

    pub(super) fn ended(&mut self, number: u32, reservation: &Reservation) {
        if reservation.outcome == Outcome::Info {
            return;
        }
        self.unknown.remove(&UnknownKey::new(number, reservation));
        if reservation.outcome == Outcome::Ok {
            self.own(number, reservation);
        }
    }

    fn own(&mut self, number: u32, reservation: &Reservation) {
        let Reservation { old, last, .. } = *reservation;
        let before = self.owned.range(..=old).next_back();
        if before.is_some_and(|(_, (other, _))| *other > last) {
            return;
        }

        let inside = |(_, (other, _)): &(&i64, &(i64, u32))| *other <= last;
        while let Some((&other, _)) = self.owned.range(old..).next().filter(inside) {
            self.owned.remove(&other);
        }
        self.owned.insert(old, (last, number));
    }

    /// Finds a reservation that contains `issued`: a successful one if possible, and otherwise the
    /// oldest one with an unknown outcome.
    ///
    /// The oldest is the conservative choice: if any candidate was applied, it may have been too.
    pub(super) fn of(&self, issued: Ids, all: &[Reservation]) -> Option<Origin> {
        // IDs usually come from the newest reservation, which saves the search.
        let newest = self.owned.last_key_value().filter(|(old, _)| **old < issued.first);
        let nearest = newest.or_else(|| self.owned.range(..issued.first).next_back());
        if let Some((_, &(_, reservation))) = nearest
            && all[reservation as usize].contains(issued)
        {
            return Some(Origin { reservation, unambiguous: true });
        }
        self.oldest_unknown(issued, all)
    }

    /// Returns the oldest reservation with an unknown outcome that contains `issued`, and whether
    /// it is the only one.
    ///
    /// The reservations are sorted by size class, and then by their start, `old`. A range of class
    /// `n` is shorter than `2^(n + 1)`, so the cursor can jump over all ranges of a class except
    /// those that start shortly before `issued`.
    fn oldest_unknown(&self, issued: Ids, all: &[Reservation]) -> Option<Origin> {
        let mut oldest: Option<Origin> = None;
        let mut cursor = UnknownKey::lowest(0, i64::MIN);
        while let Some(&key) = self.unknown.range(cursor..).next() {
            let UnknownKey { size_class, old, last, number } = key;

            // Ranges of this size class that start before `earliest` are too short to match.
            let max_length = u64::MAX >> (63 - size_class);
            let earliest = issued.last.saturating_sub_unsigned(max_length);
            if old < earliest {
                cursor = UnknownKey::lowest(size_class, earliest);
                continue;
            }

            // The remaining ranges of this class start too late.
            if old >= issued.first {
                cursor = UnknownKey::lowest(size_class + 1, i64::MIN);
                continue;
            }

            if all[number as usize].contains(issued) {
                // Another attempt at the same range could have supplied the IDs too.
                let next = self.unknown.range(key..).nth(1);
                let is_repeated = next.is_some_and(|next| next.old == old && next.last == last);
                oldest = Some(Origin {
                    reservation: oldest.map_or(number, |other| other.reservation.min(number)),
                    unambiguous: oldest.is_none() && !is_repeated,
                });
            }

            // Later attempts at the same range cannot be the oldest.
            cursor = UnknownKey { number: u32::MAX, ..key };
        }
        oldest
    }
}
