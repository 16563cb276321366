//! Reads the `--used` list and compares it with the reservation records.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::Path;

use lamport_seq::__private::text;
use lamport_seq::{Explained, IdRange, IdStatus};

use super::finding::{Finding, was_never_issued};
use crate::context::Context;
use crate::failure::Failure;
use crate::id_list;
use crate::status_line;

/// Enough for about 25 million IDs.
const MAX_FILE_SIZE: u64 = 256 << 20;
/// The most runs of consecutive IDs that are compared. Each can add two rows to the report, which
/// is sorted in memory.
const MAX_RUNS: usize = 1_000_000;

/// How often the application uses each ID in the requested range.
#[derive(Debug)]
pub(super) struct Used(BTreeMap<i64, u32>);

impl Used {
    /// Reads the list from `file`, or from standard input if `file` is `-`.
    pub(super) fn read(file: &Path, range: [i64; 2], context: &Context) -> Result<Self, Failure> {
        let is_input = file.as_os_str() == "-";
        let name = if is_input { "standard input".into() } else { file.display().to_string() };
        let refused =
            |problem: &str| Failure::usage(format!("{name}: {problem}")).hint(FORMAT_HINT);

        let text = if is_input {
            let mut bytes = Vec::new();
            let read = status_line::Stdin.take(MAX_FILE_SIZE + 1).read_to_end(&mut bytes);
            if bytes.len() as u64 > MAX_FILE_SIZE {
                return Err(refused(
                    "the list exceeds 256 MiB; check one part of the range at a time",
                ));
            }
            read.and_then(|_| Ok(text::saved(&bytes)?))
        } else {
            text::read(file, MAX_FILE_SIZE, context.timeout()?)
        };

        let text = text.map_err(|error| refused("cannot read the list").source(error))?;
        id_list::parse(&text, range).map(Self).map_err(|problem| refused(&problem.to_string()))
    }

    /// Fails if the report on `parts` could be too large for the memory.
    pub(super) fn check_size(&self, parts: &[Explained]) -> Result<(), Failure> {
        if parts.iter().map(|part| self.count_runs(part.ids)).sum::<usize>() > MAX_RUNS {
            let message = format!("the list has more than {MAX_RUNS} gaps or repeated IDs");
            return Err(Failure::usage(message).hint("check one part of the range at a time"));
        }
        Ok(())
    }

    fn count_runs(&self, ids: IdRange) -> usize {
        self.within(ids).chunk_by(|one, next| is_same_run(ids, *one, *next)).count()
    }

    /// Returns the IDs in `part` that are missing, duplicated, or used without being issued.
    pub(super) fn compare(&self, part: &Explained) -> Vec<Finding> {
        let is_wanted = |uses: u32| {
            uses != 1 || matches!(part.fate, IdStatus::Twice(_)) || was_never_issued(&part.fate)
        };
        let pieces = self.pieces(part.ids).into_iter().filter(|(_, uses)| is_wanted(*uses));
        let finding = |(ids, uses)| {
            let mut part = part.clone();
            part.ids = ids;
            Finding { part, uses: Some(uses) }
        };
        pieces.map(finding).collect()
    }

    /// Splits `ids` into consecutive ranges whose IDs occur equally often in the list, and returns
    /// each range with that count. IDs that are not in the list have a count of 0.
    fn pieces(&self, ids: IdRange) -> Vec<(IdRange, u32)> {
        let mut pieces = Vec::new();
        let mut rest = Some(ids);
        for run in self.within(ids).chunk_by(|one, next| is_same_run(ids, *one, *next)) {
            let (first, uses) = run[0];
            let up_to_run =
                rest.and_then(|rest| IdRange::new(rest.first(), first, ids.increment()));
            // This range includes the first ID of the run, which is used.
            let unused = up_to_run.map_or(0, |range| range.len() - 1);

            // Split off the unused IDs before the run, and then the run itself.
            for (count, uses) in [(unused, 0), (run.len() as u64, uses)] {
                if count > 0
                    && let Some(left) = rest
                {
                    let (piece, more) = left.split(count);
                    pieces.push((piece, uses));
                    rest = more;
                }
            }
        }

        if let Some(unused) = rest {
            pieces.push((unused, 0));
        }
        pieces
    }

    /// Returns each used ID of `ids` with its number of uses, in the order of the sequence.
    fn within(&self, ids: IdRange) -> Vec<(i64, u32)> {
        let low = ids.first().min(ids.last());
        let high = ids.first().max(ids.last());

        let entries = self.0.range(low..=high).map(|(id, uses)| (*id, *uses));
        let mut entries: Vec<_> = entries.filter(|(id, _)| ids.contains(*id)).collect();
        if ids.increment() < 0 {
            entries.reverse();
        }
        entries
    }
}

/// Returns whether two used IDs follow each other in `ids`, and are used equally often.
fn is_same_run(ids: IdRange, (id, uses): (i64, u32), (next_id, next_uses): (i64, u32)) -> bool {
    id.checked_add(ids.increment()) == Some(next_id) && uses == next_uses
}

const FORMAT_HINT: &str =
    "provide one ID per line, as printed by `psql -Atc 'SELECT number FROM invoices'`";

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..Default::default()
        })]

        #[test]
        fn pieces_partition_the_range(
            used in prop::collection::btree_map(-20..20i64, 1..3u32, 0..30),
            first in -15..15i64,
            count in 1..12i64,
            increment in prop_oneof![Just(1), Just(-1), Just(3), Just(-2)],
        ) {
            let range = IdRange::new(first, first + (count - 1) * increment, increment).unwrap();
            let pieces = Used(used.clone()).pieces(range);
            let ids: Vec<_> = pieces.iter().flat_map(|(ids, _)| *ids).collect();
            prop_assert_eq!(ids, range.into_iter().collect::<Vec<_>>());
            for (ids, uses) in &pieces {
                prop_assert!(ids.into_iter().all(|id| used.get(&id).unwrap_or(&0) == uses));
            }
            prop_assert!(pieces.windows(2).all(|pair| pair[0].1 != pair[1].1));
        }
    }
}
