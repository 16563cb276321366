//! The warning about rounds that were too short to include a reservation.

use super::row::{Row, size_text};

const ADVICE: [&str; 2] = [
    "Such a round only issues IDs that were reserved earlier, so its rate is not a sustained rate.",
    "A default block can last a minute, so use --duration 2m or more to include several blocks.",
];

/// Returns the sentences of the warning, or none if no row needs it.
pub(super) fn sentences(rows: &[Row]) -> Vec<String> {
    // The other modes either reserve for every call or never reserve.
    let buffered = rows.iter().filter(|row| row.case.mode.has_buffer());
    let mut sentences: Vec<_> = buffered.filter_map(describe).collect();
    if !sentences.is_empty() {
        sentences.extend(ADVICE.map(str::to_owned));
    }
    sentences
}

fn describe(row: &Row) -> Option<String> {
    let rounds = match (row.rounds_without_reservation(), row.rounds()) {
        (0, _) => return None,
        (_, 1) => "its only round".to_owned(),
        (some, all) => format!("{some} of {all} rounds"),
    };
    let size = size_text((row.case.clients, row.case.callers));
    Some(format!("Mode {} with {size} completed no reservation in {rounds}.", row.case.mode))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::mode::Mode;
    use crate::process::Report;
    use crate::results::{Case, page, table};
    use crate::workload::Reservations;

    /// Returns a row with these numbers of reservations in its rounds.
    fn row(mode: Mode, clients: u64, rounds: &[u64]) -> Row {
        let mut row = Row::new(Case { mode, clients, callers: 1 });
        for &applied in rounds {
            let reservations = Reservations { applied, ..Reservations::default() };
            row.add(Report { reservations, ..Report::default() }, Duration::from_secs(5));
        }
        row
    }

    #[test]
    fn a_round_that_the_median_hides_is_reported_in_every_output() {
        for mode in [Mode::Buffered, Mode::Local, Mode::Memory] {
            let rows = [row(mode, 1, &[1, 1, 1]), row(mode, 4, &[2, 0, 2])];
            let expected = format!("{mode} with 4 clients completed no reservation in 1 of 3");
            for output in [table(&rows), page(&rows, "lseq bench", &[])] {
                assert!(output.contains(&expected) && output.contains("--duration"), "{output}");
                assert_eq!(output.matches("no reservation").count(), 1, "{output}");
            }
        }
    }

    #[test]
    fn other_results_have_no_warning() {
        let rows = [row(Mode::Noop, 1, &[0]), row(Mode::Naive, 9, &[0]), row(Mode::Local, 1, &[1])];
        assert!(sentences(&rows).is_empty());
    }
}
