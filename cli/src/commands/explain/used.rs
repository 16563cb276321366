//! Reads the `--used` list and compares it with the reservation records.

use std::collections::BTreeSet;
use std::io::{self, Read as _};
use std::path::Path;

use lamport_seq::text::{self, visible};
use lamport_seq::{Explained, IdRange, IdStatus};

use super::finding::{Finding, was_never_issued};
use crate::context::Context;
use crate::failure::Failure;

/// Enough for about 25 million IDs.
const MAX_FILE_SIZE: u64 = 256 << 20;

/// The IDs in the requested range that the application uses.
#[derive(Debug)]
pub(super) struct Used(BTreeSet<i64>);

impl Used {
    /// Reads the list from `file`, or from standard input if `file` is `-`.
    pub(super) fn read(file: &Path, range: [i64; 2], context: &Context) -> Result<Self, Failure> {
        let is_input = file.as_os_str() == "-";
        let name = if is_input { "standard input".into() } else { file.display().to_string() };
        let text = if is_input {
            let mut bytes = Vec::new();
            let read = io::stdin().lock().take(MAX_FILE_SIZE + 1).read_to_end(&mut bytes);
            read.and_then(|_| Ok(text::saved(&bytes)?))
        } else {
            text::read(file, MAX_FILE_SIZE, context.timeout()?)
        };
        let refused =
            |problem: &str| Failure::usage(format!("{name}: {problem}")).hint(FORMAT_HINT);
        let text = text.map_err(|error| refused("cannot read the list").source(error))?;
        if text.len() as u64 > MAX_FILE_SIZE {
            return Err(refused("the list exceeds 256 MiB; check one part of the range at a time"));
        }
        parse(&text, range).map(Self).map_err(|problem| refused(&problem))
    }

    /// Returns the IDs in `part` that are missing, duplicated, or used without being issued.
    pub(super) fn compare(&self, part: &Explained) -> Vec<Finding> {
        let is_wanted = |is_used: bool| {
            !is_used || matches!(part.fate, IdStatus::Twice(_)) || was_never_issued(&part.fate)
        };
        let pieces = self.pieces(part.ids).into_iter().filter(|(_, is_used)| is_wanted(*is_used));
        let finding = |(ids, is_used)| {
            let mut part = part.clone();
            part.ids = ids;
            Finding { part, is_used: Some(is_used) }
        };
        pieces.map(finding).collect()
    }

    /// Splits `ids` into alternating runs of used and unused IDs.
    fn pieces(&self, ids: IdRange) -> Vec<(IdRange, bool)> {
        let (low, high) = (ids.first().min(ids.last()), ids.first().max(ids.last()));
        let used = self.0.range(low..=high).copied().filter(|id| ids.contains(*id));
        let mut used: Vec<_> = used.collect();
        if ids.increment() < 0 {
            used.reverse();
        }
        let (mut pieces, mut rest) = (Vec::new(), Some(ids));
        for run in used.chunk_by(|id, next| id.checked_add(ids.increment()) == Some(*next)) {
            let before = rest.and_then(|rest| IdRange::new(rest.first(), run[0], ids.increment()));
            let before = before.map_or(0, |before| before.len() - 1);
            for (count, is_used) in [(before, false), (run.len() as u64, true)] {
                if count > 0
                    && let Some(left) = rest
                {
                    let (piece, more) = left.split(count);
                    pieces.push((piece, is_used));
                    rest = more;
                }
            }
        }
        pieces.extend(rest.map(|rest| (rest, false)));
        pieces
    }
}

const FORMAT_HINT: &str =
    "provide one ID per line, as printed by `psql -Atc 'SELECT number FROM invoices'`";

/// The ids of `range`. Headings above the first id and the count below the last one are passed
/// over, as psql and spreadsheets write them.
fn parse(text: &str, range: [i64; 2]) -> Result<BTreeSet<i64>, String> {
    let (low, high) = (range[0].min(range[1]), range[0].max(range[1]));
    let mut ids = BTreeSet::new();
    let mut is_heading = true;
    for (number, line) in text.lines().enumerate() {
        let line = line.trim();
        let id = line.strip_prefix('"').and_then(|line| line.strip_suffix('"')).unwrap_or(line);
        match id.parse::<i64>() {
            Ok(id) => {
                is_heading = false;
                if (low..=high).contains(&id) {
                    ids.insert(id);
                }
            }
            Err(_) if line.is_empty() || is_heading && is_words(line) || is_count(line) => {}
            Err(_) => {
                let shown: String = line.chars().take(40).collect();
                return Err(format!("line {}: `{}` is not an ID", number + 1, visible(&shown)));
            }
        }
    }
    // An export that has failed leaves such a list, and the application would seem to have lost
    // all.
    if is_heading {
        return Err("the list contains no IDs".to_owned());
    }
    Ok(ids)
}

fn is_words(line: &str) -> bool {
    !line.contains(|c: char| c.is_ascii_digit())
}

/// `(400 rows)`, the last line of psql.
fn is_count(line: &str) -> bool {
    let inner = line.strip_prefix('(').and_then(|line| line.strip_suffix(')'));
    let rows = inner.and_then(|line| line.split_once(' '));
    rows.is_some_and(|(count, rows)| count.parse::<u64>().is_ok() && rows.starts_with("row"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(bytes: &[u8]) -> Result<Vec<i64>, String> {
        let text = text::saved(bytes).map_err(|error| error.to_string())?;
        Ok(parse(&text, [1, 100])?.into_iter().collect())
    }

    #[test]
    fn accepts_common_export_formats() {
        for list in [
            "5\n7\n",
            "5\n7",
            "\u{feff}5\r\n7\r\n",
            "\n 7 \n\n5\n5\n\n",
            "\"5\"\n\"7\"\n",
            "number\n5\n7\n",
            " number \n--------\n      5\n      7\n(2 rows)\n\n",
            "+----+\n| id |\n+----+\n5\n7\n1000\n-5\n",
        ] {
            assert_eq!(read(list.as_bytes()), Ok(vec![5, 7]), "{list:?}");
        }
        let wide: Vec<u8> = "\u{feff}5\r\n7".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(read(&wide), Ok(vec![5, 7]));
    }

    #[test]
    fn rejects_ambiguous_lines() {
        for (list, expected) in [
            ("5\nnumber\n7", "line 2: `number` is not an ID"),
            ("5,2026-12-20", "line 1: `5,2026-12-20` is not an ID"),
            ("5\n\n1.234", "line 3: `1.234` is not an ID"),
            ("5E+03", "line 1: `5E+03` is not an ID"),
            ("99999999999999999999", "line 1: `99999999999999999999` is not an ID"),
            ("5\u{200b}", r"line 1: `5\u{200b}` is not an ID"),
            ("", "the list contains no IDs"),
            ("number\n\n", "the list contains no IDs"),
            ("ERROR:  relation \"invoices\" does not exist\n", "the list contains no IDs"),
        ] {
            assert_eq!(read(list.as_bytes()), Err(expected.to_owned()), "{list:?}");
        }
    }

    proptest! {
        #[test]
        fn pieces_partition_the_range(
            used in prop::collection::btree_set(-20..20i64, 0..30), first in -15..15i64, count in 1..12i64,
            increment in prop_oneof![Just(1), Just(-1), Just(3), Just(-2)],
        ) {
            let range = IdRange::new(first, first + (count - 1) * increment, increment).unwrap();
            let pieces = Used(used.clone()).pieces(range);
            let ids: Vec<_> = pieces.iter().flat_map(|(ids, _)| *ids).collect();
            prop_assert_eq!(ids, range.into_iter().collect::<Vec<_>>());
            for (ids, is_used) in &pieces {
                prop_assert!(ids.into_iter().all(|id| used.contains(&id) == *is_used));
            }
            prop_assert!(pieces.windows(2).all(|pair| pair[0].1 != pair[1].1));
        }

        #[test]
        fn arbitrary_text_parses_or_fails_clearly(text in "[0-9a-z\"(),. \n-]{0,60}") {
            if let Err(problem) = parse(&text, [0, 9]) {
                prop_assert!(problem.starts_with("line ") || problem == "the list contains no IDs", "{}", problem);
            }
        }
    }
}
