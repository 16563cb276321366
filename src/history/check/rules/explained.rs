//! Every ID belongs to a reservation that its generator made and that did not fail (S1).
//!
//! If only one reservation can have supplied some IDs, and its outcome is still `Open`, they are
//! judged once that outcome is known.

use std::collections::{BTreeMap, HashMap};

use crate::history::check::checker::{Checker, Issued, Update};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{Ledger, index};
use crate::history::check::report::Property;
use crate::history::check::reservations::{Outcome, Reservation};

#[derive(Debug, Default)]
pub(super) struct Explained {
    /// The first IDs issued from each pending reservation. If the reservation fails, they are
    /// reported as a violation.
    dependent: HashMap<u32, Issued>,
    /// The IDs that may come from either a pending reservation or another one.
    ambiguous: BTreeMap<u32, Vec<Issued>>,
}

impl Checker for Explained {
    /// Reports IDs that belong to no reservation. IDs from a reservation that is still pending are
    /// remembered, and reported if that reservation fails.
    fn check(&mut self, ledger: &Ledger, update: &Update, findings: &mut Findings) {
        match update {
            Update::Give(issued) => {
                let Some(number) = issued.reservation else {
                    return report(ledger, issued, findings);
                };
                // IDs are never attributed to a reservation that has already failed, so any
                // recorded outcome explains them.
                if ledger.reservations[number as usize].outcome != Outcome::Open {
                    return;
                }

                if issued.unambiguous {
                    self.dependent.entry(number).or_insert(*issued);
                } else {
                    self.ambiguous.entry(number).or_default().push(*issued);
                }
            }
            Update::Ended { reservation } => {
                // After a failure, the ambiguous IDs stay, so that `finish` can look for another
                // reservation that contains them.
                let dependent = self.dependent.remove(reservation);
                if ledger.reservations[*reservation as usize].outcome != Outcome::Fail {
                    self.ambiguous.remove(reservation);
                } else if let Some(issued) = dependent {
                    report(ledger, &issued, findings);
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, ledger: &Ledger, findings: &mut Findings) {
        for issued in self.ambiguous.values().flatten() {
            let own = &ledger.generators[issued.generator as usize].reservations;
            if own.of(issued.ids(), &ledger.reservations).is_none() {
                report(ledger, issued, findings);
            }
        }
    }
}

/// Returns the latest reservation that contains unexplained IDs, which must be a failed one.
fn failed_reservation(ledger: &Ledger, issued: &Issued) -> Option<u32> {
    let contains = |reservation: &Reservation| {
        reservation.generator == issued.generator && reservation.contains(issued.ids())
    };
    ledger.reservations.iter().rposition(contains).map(index)
}

fn report(ledger: &Ledger, issued: &Issued, findings: &mut Findings) {
    findings.add(Property::Explained, || {
        let shown = ledger.issue_witness(issued);
        let what = shown.operation.clone();
        match failed_reservation(ledger, issued) {
            None => (format!("{what} is not in any reservation of its generator"), vec![shown]),
            Some(failed) => {
                let witnesses = vec![ledger.reserve_witness(failed), shown];
                (format!("{what} is in a failed reservation"), witnesses)
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{ONE_BLOCK, assert_clean, found};

    #[test]
    fn reserved_ids_pass() {
        assert_clean(&format!("{ONE_BLOCK}give 1 2 to 100"));
    }

    #[test]
    fn ids_outside_the_reservation_are_detected() {
        let rest = "is not in any reservation of its generator";
        assert_eq!(
            found(Property::Explained, &ONE_BLOCK.replace("give 1 1", "give 1 0")),
            [format!("explained: sequence `orders`: give 0 {rest}: give 0 by a/1 at h:5")]
        );
        let beyond = found(Property::Explained, &format!("{ONE_BLOCK}give 1 2 to 101"));
        assert_eq!(
            beyond,
            [format!(
                "explained: sequence `orders`: give 2 to 101 {rest}: give 2 to 101 by a/1 at h:6"
            )]
        );
    }

    #[test]
    fn id_reserved_by_another_generator_is_detected() {
        let other = ONE_BLOCK.replace("open 1", "open 1\nopen 2").replace("give 1 1", "give 2 1");
        assert_eq!(found(Property::Explained, &other).len(), 1);
    }

    /// Recording a timeout as a failure must produce a violation.
    #[test]
    fn s3_unknown_reservation_explains_ids_but_failed_one_does_not() {
        let reserved = "
            process a
            open 1
            reserve 1 #1 0 -> 100
            info #1
            give 1 1 to 5
        ";
        assert_clean(reserved);
        for outside in ["0 to 5", "1 to 101"] {
            let outside = reserved.replace("1 to 5", outside);
            assert_eq!(found(Property::Explained, &outside).len(), 1, "{outside}");
        }
        assert_eq!(
            found(Property::Explained, &reserved.replace("info", "fail")),
            ["explained: sequence `orders`: give 1 to 5 is in a failed reservation: \
              reserve 0 -> 100 by a/1 at h:3; give 1 to 5 by a/1 at h:5"]
        );
    }

    #[test]
    fn ids_from_a_pending_reservation_depend_on_its_outcome() {
        let early = "
            process a
            open 1
            reserve 1 #1 0 -> 100
            give 1 1
            ok #1
        ";
        assert_clean(early);
        assert_clean(&early.replace("ok #1", "close 1"));
        let failed = found(Property::Explained, &early.replace("ok", "fail"));
        assert_eq!(
            failed,
            ["explained: sequence `orders`: give 1 is in a failed reservation: \
              reserve 0 -> 100 by a/1 at h:3; give 1 by a/1 at h:4"]
        );
    }

    /// After a retry, the history does not say which attempt the IDs came from.
    #[test]
    fn ids_pass_if_any_attempt_explains_them() {
        let two = "
            process a
            open 1
            reserve 1 #1 0 -> 10
            reserve 1 #2 0 -> 20
            reserve 1 #3 5 -> 20
            give 1 5
            give 1 6
            give 1 15
        ";
        assert_clean(two);
        let ended = |ends: [&str; 3]| {
            let ends = ends.iter().zip(1..).map(|(end, n)| format!("{end} #{n}\n"));
            ends.filter(|end| !end.starts_with('-')).collect::<Vec<_>>().concat()
        };
        for ends in [
            ["-", "fail", "-"],
            ["fail", "-", "-"],
            ["fail", "info", "fail"],
            ["ok", "fail", "info"],
            ["info", "fail", "ok"],
            ["-", "-", "fail"],
        ] {
            let ends = ended(ends);
            let after = format!("{two}{ends}");
            assert_eq!(found(Property::Explained, &after), [""; 0], "{ends}");
            let before = two.replace("give 1 5\n", &format!("{ends}give 1 5\n"));
            assert_eq!(found(Property::Explained, &before), [""; 0], "{ends}");
        }
        for (ends, wrong) in [
            (["fail", "fail", "-"], "5"),
            (["fail", "fail", "ok"], "5"),
            (["ok", "fail", "fail"], "15"),
        ] {
            let violations = found(Property::Explained, &format!("{two}{}", ended(ends)));
            let [violation] = &violations[..] else { panic!("{ends:?}: {violations:?}") };
            let problem = format!("give {wrong} is in a failed reservation");
            assert!(violation.contains(&problem), "{violation}");
        }
    }

    #[test]
    fn later_reservation_does_not_explain_an_id() {
        let late = "
            process a
            open 1
            reserve 1 #1 0 -> 10
            reserve 1 #2 0 -> 20
            give 1 5
            reserve 1 #3 0 -> 10
            fail #1
            fail #2
            ok #3
        ";
        assert_eq!(found(Property::Explained, late).len(), 1);
        let info = late.replace("fail #2", "info #2");
        assert_eq!(found(Property::Explained, &info), [""; 0]);
    }

    #[test]
    fn an_older_reservation_explains_as_well_as_the_newest() {
        let reserve = |i| format!("reserve 1 #{i} {} -> {}\nok #{i}\n", i * 10, i * 10 + 10);
        let many = (0..9).map(reserve).collect::<Vec<_>>().concat();
        let history = format!("process a\nopen 1\n{many}give 1 15\ngive 1 31 to 40\ngive 1 85");
        assert_clean(&history);
        let over = history.replace("31 to 40", "31 to 41");
        assert_eq!(found(Property::Explained, &over).len(), 1, "an event cannot span two blocks");
    }
}
