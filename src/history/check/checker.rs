//! The [`Checker`] trait and its input.

use uuid::Uuid;

use super::findings::Findings;
use super::ledger::{Ledger, Location, Witness, index};
use super::reservations::{Ids, Reservation};
use crate::history::fault::Cause;

/// An event expressed in ledger indexes and positions.
#[derive(Clone, Copy, Debug)]
pub(super) enum Update {
    /// The event only updated the ledger.
    Nothing,
    Open {
        generator: u32,
    },
    Sent {
        reservation: u32,
        attempt: Uuid,
    },
    Ended {
        reservation: u32,
    },
    Give(Issued),
    Observe {
        generator: u32,
        floor: i64,
        attempt: Option<Uuid>,
        began: u64,
        at: Location,
    },
    Advance {
        generator: u32,
        floor: i64,
        ended: u64,
        at: Location,
    },
    Stop(Stopped),
    Close {
        generator: u32,
        at: Location,
    },
}

/// A range of issued IDs.
#[derive(Clone, Copy, Debug)]
pub(super) struct Issued {
    pub(super) generator: u32,
    /// The issuing local handle, or 0 for the generator itself.
    pub(super) local: u32,
    pub(super) first: i64,
    pub(super) last: i64,
    /// The reservation that contains the IDs; the oldest if there are several candidates.
    pub(super) reservation: Option<u32>,
    /// Whether `reservation` is the only candidate.
    pub(super) unambiguous: bool,
    pub(super) begin: u64,
    pub(super) end: u64,
    pub(super) line: u32,
}

impl Issued {
    pub(super) fn ids(&self) -> Ids {
        Ids { first: self.first, last: self.last, line: self.line }
    }
}

/// A generator's stop.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stopped {
    pub(super) generator: u32,
    pub(super) cause: Cause,
    pub(super) time: u64,
    pub(super) at: Location,
}

/// Checks one property.
///
/// A checker sees each process's events in order, one process at a time, then the complete ledger.
pub(super) trait Checker {
    /// Checks one event.
    fn check(&mut self, _ledger: &Ledger, _update: &Update, _findings: &mut Findings) {}

    /// Runs the checks that need the whole history.
    fn finish(&mut self, _ledger: &Ledger, _findings: &mut Findings) {}
}

/// A vector, indexed by ledger index, that grows with default values.
#[derive(Debug, Default)]
pub(super) struct Table<T>(Vec<T>);

impl<T: Default + Clone> Table<T> {
    pub(super) fn at(&mut self, number: u32) -> &mut T {
        let number = number as usize;
        if number >= self.0.len() {
            self.0.resize(number + 1, T::default());
        }
        &mut self.0[number]
    }

    pub(super) fn numbered(&self) -> impl Iterator<Item = (u32, &T)> {
        self.0.iter().enumerate().map(|(number, value)| (index(number), value))
    }
}

impl Ledger {
    /// Describes IDs that must not have been issued after `earlier`.
    pub(super) fn issued_after(&self, issued: &Issued, earlier: Witness) -> (String, [Witness; 2]) {
        let later = self.issue_witness(issued);
        (format!("{} came after {}", later.operation, earlier.operation), [earlier, later])
    }

    /// Creates a `Witness` for a `give` event.
    pub(super) fn issue_witness(&self, issued: &Issued) -> Witness {
        let sequence = self.sequence_of(issued.generator);
        let first = sequence.id(issued.first);
        let last = sequence.id(issued.last);
        let more = if first == last { String::new() } else { format!(" to {last}") };
        self.witness(issued.generator, issued.line, format!("give {first}{more}"))
    }

    /// Creates a `Witness` for a `reserve` event.
    pub(super) fn reserve_witness(&self, number: u32) -> Witness {
        let Reservation { generator, old, last, sent, .. } = self.reservations[number as usize];
        let id = |position| self.sequence_of(generator).id(position);
        self.witness(generator, sent, format!("reserve {} -> {}", id(old), id(last)))
    }
}
