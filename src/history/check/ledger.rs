//! State shared by all checkers: processes, sequences, generators and reservation outcomes.
//!
//! IDs are stored as positions: the ID itself for an ascending sequence and its bitwise complement
//! for a descending one, so a later ID always has a greater position. The per-process numbers in
//! events are mapped to indexes that are unique across all files.

use std::collections::HashMap;

use uuid::Uuid;

use super::reservations::{Reservation, Reservations};
use crate::history::event::Shape;
use crate::history::fault::Fault;

/// One run of one process.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) file: u32,
    pub(super) client: Box<str>,
    /// Processes with the same number share a clock.
    pub(super) clock: u32,
}

/// A sequence, merged across all files.
#[derive(Debug)]
pub(super) struct Sequence {
    pub(super) name: Box<str>,
    /// The first recorded definition, with the widest recorded bounds.
    pub(super) definition: Shape,
    /// The absolute increment, or 1 if the increment changed during the history.
    pub(super) min_step: u64,
}

/// One opened generator.
#[derive(Debug)]
pub(super) struct Generator {
    pub(super) number: u32,
    pub(super) at: Location,
    pub(super) sequence: u32,
    /// Identifies the state shared by the generators of one sequence on one store handle.
    pub(super) register: u32,
    pub(super) definition: Shape,
    pub(super) value: i64,
    /// The time at which the open call returned.
    pub(super) opened: u64,
    pub(super) reservations: Reservations,
}

/// An injected fault and its duration.
#[derive(Debug)]
pub(super) struct FaultWindow {
    pub(super) at: Location,
    pub(super) fault: Fault<'static>,
    pub(super) sequence: Option<Box<str>>,
    pub(super) began: u64,
    pub(super) ended: u64,
    /// Whether the fault definitely did not happen.
    pub(super) failed: bool,
}

/// Maps the numbers used by the current process to ledger indexes.
#[derive(Debug, Default)]
pub(super) struct ProcessScope {
    pub(super) process: Option<u32>,
    pub(super) time: u64,
    pub(super) generators: HashMap<u32, u32>,
    /// Caches the last generator lookup, which usually matches the next line.
    pub(super) latest: Option<(u32, u32)>,
    pub(super) registers: HashMap<(u32, u32), u32>,
    pub(super) pending: HashMap<u64, Pending>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Pending {
    Reservation(u32),
    FaultWindow(usize),
}

/// The process run and line number of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Location {
    pub(super) process: u32,
    pub(super) line: u32,
}

/// An operation that the report cites for a violation.
#[derive(Clone, Debug)]
pub(super) struct Witness {
    pub(super) operation: String,
    pub(super) generator: u32,
    pub(super) at: Location,
    /// Set if the exact line is unknown and must be found by rereading the file.
    pub(super) unresolved: Option<Unresolved>,
}

/// An ID that was issued between the line of a `Witness` and line `until`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unresolved {
    pub(super) id: i64,
    pub(super) until: u32,
}

/// The accumulated state of the history.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) files: Vec<String>,
    pub(super) processes: Vec<Run>,
    pub(super) sequences: Vec<Sequence>,
    pub(super) generators: Vec<Generator>,
    pub(super) registers: u32,
    pub(super) reservations: Vec<Reservation>,
    pub(super) faults: Vec<FaultWindow>,
    /// The sequence name, minimum and maximum of each `alter` event.
    pub(super) alters: Vec<(Box<str>, i64, i64)>,
    pub(super) names: HashMap<Box<str>, u32>,
    pub(super) clocks: HashMap<(String, String), u32>,
    /// The file index of each process run.
    pub(super) runs: HashMap<Uuid, u32>,
    pub(super) current: ProcessScope,
}

impl Ledger {
    /// Widens each sequence to its recorded `alter` bounds. Call after reading all files.
    pub(super) fn apply_alters(&mut self) {
        for (name, min_value, max_value) in self.alters.drain(..) {
            if let Some(&sequence) = self.names.get(&name) {
                let known = &mut self.sequences[sequence as usize].definition;
                known.min_value = known.min_value.min(min_value);
                known.max_value = known.max_value.max(max_value);
            }
        }
    }

    pub(super) fn position(&self, generator: u32, id: i64) -> i64 {
        self.sequence_of(generator).position(id)
    }

    pub(super) fn sequence_of(&self, generator: u32) -> &Sequence {
        &self.sequences[self.generators[generator as usize].sequence as usize]
    }

    pub(super) fn is_strict(&self, generator: u32) -> bool {
        self.sequence_of(generator).definition.strict
    }

    /// Returns the clock of the process that wrote an event.
    pub(super) fn clock_of(&self, at: Location) -> u32 {
        self.processes[at.process as usize].clock
    }

    /// Creates a `Witness` for one of a generator's lines.
    pub(super) fn witness(&self, generator: u32, line: u32, operation: String) -> Witness {
        let at = Location { line, ..self.generators[generator as usize].at };
        Witness { operation, generator, at, unresolved: None }
    }
}

impl Sequence {
    pub(super) fn is_ascending(&self) -> bool {
        self.definition.increment_by.get() > 0
    }

    /// Converts an ID to a position.
    pub(super) fn position(&self, id: i64) -> i64 {
        if self.is_ascending() { id } else { !id }
    }

    /// Converts a position to an ID.
    pub(super) fn id(&self, position: i64) -> i64 {
        self.position(position)
    }

    /// Returns the absolute increment.
    pub(super) fn step(&self) -> u64 {
        self.definition.increment_by.get().unsigned_abs()
    }
}

/// Converts a length to a ledger index. Memory runs out before `u32` does.
pub(super) fn index(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}
