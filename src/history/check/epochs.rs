//! Splits a history into epochs at restores and unconditional writes. IDs are unique only within an
//! epoch.

use std::collections::HashMap;

use super::ledger::{FaultWindow, Ledger, index};
use super::reservations::{Ids, Outcome, Reservation};

/// The faults that start new epochs.
#[derive(Debug)]
pub(super) struct Boundaries {
    common: Times,
    /// The boundaries that affect only one sequence.
    own: HashMap<u32, Times>,
}

impl Boundaries {
    pub(super) fn of(ledger: &Ledger) -> Self {
        let mut common = Times::default();
        let mut own = HashMap::<u32, Times>::new();

        let boundaries =
            ledger.faults.iter().filter(|window| !window.failed && window.fault.begins_epoch());
        for boundary in boundaries {
            let clock = ledger.clock_of(boundary.at);
            match boundary.sequence.as_ref().map(|name| ledger.names.get(name)) {
                None => common.add(clock, boundary),
                Some(Some(sequence)) => own.entry(*sequence).or_default().add(clock, boundary),
                // No generator has opened the affected sequence.
                Some(None) => {}
            }
        }

        common.sort();
        own.values_mut().for_each(Times::sort);
        Self { common, own }
    }

    pub(super) fn epochs<'a>(&'a self, ledger: &'a Ledger, sequence: u32) -> Epochs<'a> {
        Epochs { ledger, common: &self.common, own: self.own.get(&sequence) }
    }
}

/// The sorted start and end times of epoch boundaries, by clock.
#[derive(Debug, Default)]
struct Times {
    count: usize,
    by_clock: HashMap<u32, (Vec<u64>, Vec<u64>)>,
}

impl Times {
    fn add(&mut self, clock: u32, boundary: &FaultWindow) {
        self.count += 1;
        let (began, ended) = self.by_clock.entry(clock).or_default();
        began.push(boundary.began);
        ended.push(boundary.ended);
    }

    fn sort(&mut self) {
        for (began, ended) in self.by_clock.values_mut() {
            began.sort_unstable();
            ended.sort_unstable();
        }
    }

    /// Counts the boundaries that ended before `begin` and those that began after `end`.
    fn around(&self, clock: u32, begin: u64, end: u64) -> (usize, usize) {
        let Some((starts, ends)) = self.by_clock.get(&clock) else { return (0, 0) };
        let before = ends.partition_point(|time| *time < begin);
        (before, starts.len() - starts.partition_point(|time| *time <= end))
    }
}

/// The epochs of one sequence.
#[derive(Debug)]
pub(super) struct Epochs<'a> {
    ledger: &'a Ledger,
    common: &'a Times,
    own: Option<&'a Times>,
}

impl Epochs<'_> {
    pub(super) fn is_single(&self) -> bool {
        self.boundaries().all(|times| times.count == 0)
    }

    fn boundaries(&self) -> impl Iterator<Item = &Times> {
        std::iter::once(self.common).chain(self.own)
    }

    /// Returns the epoch in which a reservation was applied. Its IDs belong to that epoch even if
    /// they are issued later.
    ///
    /// Returns `None` if the reservation overlaps a boundary or shares no clock with one.
    pub(super) fn reservation(&self, number: u32) -> Option<u32> {
        let Reservation { generator, begin, end, .. } = self.ledger.reservations[number as usize];
        let clock = self.ledger.clock_of(self.ledger.generators[generator as usize].at);

        let mut epoch = 0;
        let mut after = 0;
        for times in self.boundaries() {
            let (ended, began) = times.around(clock, begin, end);
            epoch += ended;
            after += began;
        }

        let all: usize = self.boundaries().map(|times| times.count).sum();
        (epoch + after == all).then(|| index(epoch))
    }

    /// Returns a number for the part of the history within which `ids` must be unique and ordered.
    ///
    /// That is the epoch if that is known, and otherwise the generator, which never moves backward
    /// (S4). Generator indexes are complemented so that they cannot collide with epochs.
    pub(super) fn scope(&self, generator: u32, reservation: Option<u32>, ids: Ids) -> u32 {
        if self.is_single() {
            return 0;
        }
        reservation.and_then(|number| self.issued(number, ids)).unwrap_or(!generator)
    }

    /// Returns the epoch of IDs attributed to a reservation. If that reservation later failed,
    /// looks for another that contains them.
    fn issued(&self, number: u32, ids: Ids) -> Option<u32> {
        let Reservation { generator, outcome, .. } = self.ledger.reservations[number as usize];
        if outcome != Outcome::Fail {
            return self.reservation(number);
        }
        let own = &self.ledger.generators[generator as usize].reservations;
        let other = own.of(ids, &self.ledger.reservations)?;
        self.reservation(other.reservation)
    }
}
