//! No two ranges that generators have taken as their own overlap within an epoch (S1).
//!
//! A reservation with an unknown outcome is ignored unless IDs were issued from it.

use crate::history::check::checker::Checker;
use crate::history::check::epochs::Boundaries;
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{Ledger, index};
use crate::history::check::overlaps::overlaps;
use crate::history::check::report::Property;

#[derive(Debug, Default)]
pub(super) struct Ranges;

#[derive(Debug)]
struct Claimed {
    epoch: u32,
    old: i64,
    last: i64,
    number: u32,
}

impl Checker for Ranges {
    /// Reports reservations that overlap, although each generator has taken the range as its own.
    ///
    /// A restore or an unconditional write starts a new epoch, in which ranges may repeat.
    /// Reservations are therefore compared only within one sequence and epoch.
    fn finish(&mut self, ledger: &Ledger, findings: &mut Findings) {
        let boundaries = Boundaries::of(ledger);
        let mut claimed: Vec<Vec<Claimed>> = ledger.sequences.iter().map(|_| Vec::new()).collect();
        for (number, reservation) in ledger.reservations.iter().enumerate() {
            let sequence = ledger.generators[reservation.generator as usize].sequence;
            if !reservation.is_claimed() {
                continue;
            }

            let number = index(number);
            match boundaries.epochs(ledger, sequence).reservation(number) {
                Some(epoch) => {
                    claimed[sequence as usize].push(Claimed {
                        epoch,
                        old: reservation.old,
                        last: reservation.last,
                        number,
                    });
                }
                // The reservation may lie on either side of such a fault, so it is only counted.
                None => findings.summary().unplaced += 1,
            }
        }

        for (sequence, claimed) in claimed.iter_mut().enumerate() {
            let interval = |range: &Claimed| (range.epoch, range.old.saturating_add(1), range.last);
            overlaps(claimed, interval, |one, other, position| {
                findings.add(Property::Ranges, || {
                    let id = ledger.sequences[sequence].id(position);
                    let problem = format!("two reservations overlap, starting at {id}");
                    (problem, [one, other].map(|claimed| ledger.reserve_witness(claimed.number)))
                });
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{assert_clean, found, report};

    const TWO: &str = "
        process a
        open 1
        reserve 1 #1 0 -> 100
        ok #1
        process b
        open 1
        reserve 1 #1 100 -> 200
        ok #1
    ";

    #[test]
    fn adjacent_ranges_pass() {
        assert_clean(TWO);
    }

    #[test]
    fn s1_overlapping_ranges_are_detected() {
        assert_eq!(
            found(Property::Ranges, &TWO.replace("100 -> 200", "50 -> 200")),
            ["ranges: sequence `orders`: two reservations overlap, starting at 51: \
              reserve 0 -> 100 by a/1 at h:3; reserve 50 -> 200 by b/1 at h:7"]
        );
    }

    #[test]
    fn s3_unknown_and_failed_reservations_are_ignored() {
        let same = TWO.replace("100 -> 200", "0 -> 100");
        assert_eq!(found(Property::Ranges, &same).len(), 1);
        for end in ["info", "fail"] {
            assert_clean(&same.replacen("ok", end, 1));
        }
        assert_clean(&same.replacen("ok #1", "close 1", 1));
    }

    #[test]
    fn s3_issuing_an_id_claims_an_unknown_reservation() {
        let claimed =
            TWO.replace("100 -> 200", "0 -> 100").replacen("ok #1", "info #1\ngive 1 7", 1);
        assert_eq!(found(Property::Ranges, &claimed).len(), 1);
    }

    #[test]
    fn ambiguous_id_claims_neither_reservation() {
        let two = "
            process a
            open 1
            reserve 1 #1 0 -> 10
            info #1
            reserve 1 #2 0 -> 20
            info #2
            give 1 5
            process b
            open 1
            reserve 1 #1 10 -> 20
            ok #1
        ";
        assert_clean(two);
        assert_eq!(
            found(Property::Ranges, &two.replace("give 1 5", "give 1 5\ngive 1 15")).len(),
            1
        );
    }

    /// The first write is delayed and then applied to the restored row.
    #[test]
    fn s3_abandoned_write_may_be_applied_after_a_restore() {
        let late = "
            process a
            open 1
            open 2
            reserve 1 #1 0 -> 100
            reserve 2 #2 0 -> 100
            ok #2
            info #1
            give 2 5
            nemesis #3 restore
            ok #3
            give 1 5
        ";
        for end in ["info #1", "observe 2 1"] {
            let late = late.replace("info #1", end);
            let report = report(&late);
            assert_eq!(report.violations, [], "{end}");
            assert_eq!(report.summary.unplaced, 1, "{end}");
            // An ID issued before the restore proves that the write preceded it.
            let done = late.replace("give 2 5", "give 2 5\ngive 1 4");
            assert_eq!(found(Property::Ranges, &done).len(), 1, "{end}");
            assert_eq!(found(Property::Unique, &done).len(), 1, "{end}");
        }
    }

    #[test]
    fn reservation_overlapping_a_restore_is_counted_as_unplaced() {
        let under_way = "
            process a
            open 1
            reserve 1 #1 0 -> 100
            nemesis #2 restore
            ok #2
            ok #1
            open 2
            reserve 2 #3 0 -> 100
            ok #3
        ";
        assert_clean(under_way);
        assert_eq!(report(under_way).summary.unplaced, 1);
        let meanwhile = "
            process a
            open 1
            open 2
            nemesis #2 restore
            reserve 1 #1 0 -> 100
            ok #2
            ok #1
            reserve 2 #3 0 -> 100
            ok #3
        ";
        assert_clean(meanwhile);
        assert_eq!(report(meanwhile).summary.unplaced, 1, "sent before the restore was over");
        let elsewhere = under_way.replace("nemesis", "process n clock d\nnemesis");
        let elsewhere = elsewhere.replace("ok #1\n", "").replace("open 2", "process b\nopen 2");
        assert_clean(&elsewhere);
        assert_eq!(report(&elsewhere).summary.unplaced, 1, "no common clock");
    }
}
