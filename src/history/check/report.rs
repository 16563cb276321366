//! The result of a history check.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

/// An invariant that a history must satisfy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Property {
    /// No ID is issued twice within an epoch.
    Unique,
    /// No two claimed reservations of an epoch overlap.
    Ranges,
    /// No two attempts share a UUID.
    Attempts,
    /// Every ID belongs to a reservation that its generator made and that did not fail.
    Explained,
    /// Every ID is within the bounds and reachable from the start value.
    Bounds,
    /// A generator issues IDs in the sequence's direction.
    Order,
    /// The IDs of a strict sequence follow the real-time order of calls across clients.
    RealTime,
    /// IDs issued after an observation or an advance are beyond its value.
    Observe,
    /// No reservation starts behind its handle's watermark.
    Marks,
    /// No ID is issued after a stop or a close.
    Stop,
    /// Every stop is explained by a recorded fault.
    Cause,
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A violated property and the operations involved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Violation {
    /// The violated property.
    pub property: Property,
    /// The sequence name.
    pub sequence: String,
    /// A description of the violation.
    pub problem: String,
    /// The operations that demonstrate the violation.
    pub operations: Vec<Shown>,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: sequence `{}`: {}", self.property, self.sequence, self.problem)?;
        for (i, operation) in self.operations.iter().enumerate() {
            write!(f, "{}{operation}", if i == 0 { ": " } else { "; " })?;
        }
        Ok(())
    }
}

/// An operation involved in a violation, and its location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Shown {
    /// A description, such as `give 7` or `reserve 0 -> 10`.
    pub operation: String,
    /// The name of the client that recorded the operation.
    pub client: String,
    /// The generator's number within that client, if any.
    pub generator: Option<u32>,
    /// The name of the history file.
    pub file: String,
    /// The 1-based line number, or `None` if it could not be found. See [`Report::unlocated`].
    pub line: Option<u32>,
}

impl fmt::Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {}", self.operation, self.client)?;
        if let Some(generator) = self.generator {
            write!(f, "/{generator}")?;
        }
        write!(f, " at {}", self.file)?;
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
        }
        Ok(())
    }
}

/// The violations found in a history, and a summary of its contents.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// The violations, at most [`Report::KEPT`] of each property; [`found`](Self::found) counts
    /// them all.
    pub violations: Vec<Violation>,
    /// The total number of violations of each property.
    pub found: BTreeMap<Property, u64>,
    /// Lines skipped because a crash truncated them; at most one per process run.
    pub torn: Vec<Torn>,
    /// Files that could not be reread, so that some violations lack line numbers.
    pub unlocated: Vec<Unlocated>,
    /// Counts of the history's contents.
    pub summary: Summary,
}

impl Report {
    /// The maximum number of violations listed per property.
    pub const KEPT: usize = 100;

    /// Returns `true` if there are no violations.
    pub fn is_clean(&self) -> bool {
        self.found.is_empty()
    }
}

/// A line truncated by a crash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Torn {
    /// The name of the history file.
    pub file: String,
    /// The 1-based line number.
    pub line: u32,
}

/// A file in which some line numbers could not be determined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Unlocated {
    /// The name of the history file.
    pub file: String,
    /// The reason that rereading the file failed.
    pub why: String,
}

/// Counts of a history's contents. An empty history is clean, so check these counts too.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Summary {
    /// Lines that were read.
    pub events: u64,
    /// Process runs.
    pub processes: u64,
    /// Generators opened.
    pub generators: u64,
    /// Distinct sequences.
    pub sequences: u64,
    /// `give` events. A call that returned several ranges counts once per range.
    pub gives: u64,
    /// IDs issued.
    pub ids: u64,
    /// Successful reservation attempts.
    pub reserved: u64,
    /// IDs reserved, including those that were burned or are still buffered.
    pub reserved_ids: u64,
    /// Attempts that definitely failed, usually because of a conflict.
    pub failed: u64,
    /// Attempts with an unknown or unrecorded outcome.
    pub unknown: u64,
    /// Observations and advances.
    pub observed: u64,
    /// `stop` events.
    pub stops: u64,
    /// Faults by kind.
    pub faults: BTreeMap<String, u64>,
    /// Reservations with an unknown epoch, because they overlap a restore or unconditional write or
    /// share no clock with it. Their IDs are compared only within their generator.
    pub unplaced: u64,
}
