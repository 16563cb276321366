//! Symmetry reduction.
//!
//! A state is hashed by its smallest encoding over all permutations of interchangeable clients. The
//! encoding numbers UUIDs in order of first occurrence. The protocol only compares UUIDs for
//! equality, so states with equal encodings behave identically up to renaming. The states
//! themselves keep their original names for use in traces.

use std::hash::{Hash, Hasher};

use super::encoding::Encoding;
use super::setup::MAX_CLIENTS;
use super::state::{Client, Phase, ReadPurpose, State};
use super::symmetry::PERMUTATIONS;

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let orders = || {
            let allowed = |bit: &usize| self.symmetry.orders & (1 << bit) != 0;
            (0..PERMUTATIONS.len()).filter(allowed).map(|bit| PERMUTATIONS[bit])
        };
        // Encoding is expensive, so only try permutations that sort the clients by signature.
        let signatures = self.clients.map(|client| signature(&client));
        let sorted = |order: [u8; MAX_CLIENTS]| order.map(|client| signatures[usize::from(client)]);
        let least = orders().map(sorted).min();
        let candidates = orders().filter(|order| Some(sorted(*order)) == least);
        let least = candidates
            .map(|order| Encoding::of(self, order))
            .min_by(|a, b| a.bytes().cmp(b.bytes()));
        if let Some(least) = least {
            hasher.write(least.bytes());
        }
    }
}

/// Returns a cheap sort key that is invariant under renaming.
fn signature(client: &Client) -> u32 {
    let (kind, detail, values) = match &client.phase {
        Phase::Down => (0, 0, 0),
        Phase::Idle => (1, 0, 0),
        Phase::Reading { purpose, sent, seen } => {
            let row = seen.and_then(|seen| seen.row);
            let detail = match purpose {
                ReadPurpose::Open => 0,
                ReadPurpose::Refresh => 1,
                ReadPurpose::Confirm(attempt, _) => attempt.to + 2,
                ReadPurpose::Resolve(attempt) => attempt.to + 32,
            };
            let sent = sent.map_or(0, |sent| sent.value);
            let read = row.map_or(0, |row| row.value + 1);
            (2 + u8::from(seen.is_some()), detail, (read << 4) | sent)
        }
        Phase::Writing { attempt, response } => (4 + u8::from(response.is_some()), attempt.to, 0),
        Phase::ReadingRecord { seen, .. } => (6 + u8::from(seen.is_some()), 0, 0),
        Phase::CheckingAbsence { .. } => (8, 0, 0),
        Phase::WritingRecord { .. } => (9, 0, 0),
        Phase::Inserting { .. } => (10, 0, 0),
        Phase::Done | Phase::Exhausted => (11, 0, 0),
        Phase::Stopped(_) => (12, 0, 0),
        Phase::Refused(_) => (13, 0, 0),
    };

    u32::from_be_bytes([kind, client.done, detail, values])
}

/// Equality ignores UUID numbering and fields that are only used for reporting.
impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        let plain = PERMUTATIONS[0];
        Encoding::of(self, plain).bytes() == Encoding::of(other, plain).bytes()
    }
}
