//! Attributes issued IDs to reservations.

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
    pub(super) fn sent(generator: u32, (old, last): (i64, i64), begin: u64, sent: u32) -> Self {
        let (outcome, issued, end) = (Outcome::Open, false, u64::MAX);
        Self { generator, outcome, issued, old, last, begin, end, sent }
    }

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

/// `(log2 of the length, old, last, index)`. Among equal ranges, the oldest sorts first.
type UnknownKey = (u32, i64, i64, u32);

fn unknown_key(number: u32, Reservation { old, last, .. }: &Reservation) -> UnknownKey {
    (last.abs_diff(*old).ilog2(), *old, *last, number)
}

impl Reservations {
    pub(super) fn sent(&mut self, number: u32, reservation: &Reservation) {
        self.unknown.insert(unknown_key(number, reservation));
    }

    pub(super) fn ended(&mut self, number: u32, reservation: &Reservation) {
        if reservation.outcome == Outcome::Info {
            return;
        }
        self.unknown.remove(&unknown_key(number, reservation));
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
        let matches = |number: u32| all[number as usize].contains(issued);
        let newest = self.owned.last_key_value().filter(|(old, _)| **old < issued.first);
        let owned = newest.or_else(|| self.owned.range(..issued.first).next_back());
        if let Some((_, (_, reservation))) = owned.filter(|(_, (_, number))| matches(*number)) {
            return Some(Origin { reservation: *reservation, unambiguous: true });
        }
        let mut oldest: Option<Origin> = None;
        let mut at = (0, i64::MIN, i64::MIN, 0);
        while let Some(&(bits, old, last, number)) = self.unknown.range(at..).next() {
            // Ranges of this size class that start before `nearest` are too short to match.
            let nearest = issued.last.saturating_sub_unsigned(u64::MAX >> (63 - bits));
            at = if old < nearest {
                (bits, nearest, i64::MIN, 0)
            } else if old >= issued.first {
                (bits + 1, i64::MIN, i64::MIN, 0)
            } else {
                if matches(number) {
                    let reservation = oldest.map_or(number, |other| other.reservation.min(number));
                    let alike = self.unknown.range((bits, old, last, number)..).nth(1);
                    let unambiguous = oldest.is_none()
                        && alike.is_none_or(|next| next.2 != last || next.1 != old);
                    oldest = Some(Origin { reservation, unambiguous });
                }
                (bits, old, last, u32::MAX)
            };
        }
        oldest
    }
}
