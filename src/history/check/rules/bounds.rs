//! Every ID is within the bounds and reachable from the start value. Only the bounds may change.

use crate::history::check::checker::{Checker, Issued, Table, Update};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{Generator, Ledger, Sequence, index};
use crate::history::check::report::Property;
use crate::history::check::reservations::Outcome;
use crate::history::event::Shape;

/// A generator's lowest and highest IDs. They are checked last, since the bounds may be widened.
#[derive(Clone, Copy, Debug)]
struct Extremes {
    lowest: Issued,
    highest: Issued,
}

#[derive(Debug, Default)]
pub(super) struct Bounds {
    extremes: Table<Option<Extremes>>,
}

impl Checker for Bounds {
    fn check(&mut self, ledger: &Ledger, update: &Update, findings: &mut Findings) {
        match *update {
            Update::Open { generator } => check_definition(ledger, generator, findings),
            Update::Give(issued) => {
                let extremes = self.extremes.at(issued.generator);
                let extremes = extremes.get_or_insert(Extremes { lowest: issued, highest: issued });
                if issued.first < extremes.lowest.first {
                    extremes.lowest = issued;
                }
                if issued.last > extremes.highest.last {
                    extremes.highest = issued;
                }
                check_grid(ledger, &issued, findings);
            }
            _ => {}
        }
    }

    fn finish(&mut self, ledger: &Ledger, findings: &mut Findings) {
        for (generator, extremes) in self.extremes.numbered() {
            let Some(Extremes { lowest, highest }) = *extremes else { continue };
            let sequence = ledger.sequence_of(generator);
            let below = !sequence.contains(lowest.first);
            if below {
                outside(ledger, &lowest, findings);
            }
            let counted = below && highest.line == lowest.line;
            if !counted && !sequence.contains(highest.last) {
                outside(ledger, &highest, findings);
            }
        }

        for (number, reservation) in ledger.reservations.iter().enumerate() {
            let sequence = ledger.sequence_of(reservation.generator);
            if reservation.outcome == Outcome::Ok && !sequence.contains(reservation.last) {
                findings.add(Property::Bounds, || {
                    let shown = ledger.reserve_witness(index(number));
                    let bounds = sequence.bounds();
                    (format!("{} ends outside {bounds}", shown.operation), [shown])
                });
            }
        }
    }
}

impl Sequence {
    fn contains(&self, position: i64) -> bool {
        (self.definition.min_value..=self.definition.max_value).contains(&self.id(position))
    }

    fn bounds(&self) -> String {
        format!("{} to {}", self.definition.min_value, self.definition.max_value)
    }

    /// Returns whether `position` is zero or more whole increments past the start value.
    fn reaches(&self, position: i64) -> bool {
        let start = self.position(self.definition.start_value);
        position >= start && position.abs_diff(start).is_multiple_of(self.step())
    }
}

fn outside(ledger: &Ledger, issued: &Issued, findings: &mut Findings) {
    findings.add(Property::Bounds, || {
        let shown = ledger.issue_witness(issued);
        let bounds = ledger.sequence_of(issued.generator).bounds();
        (format!("{} is outside {bounds}", shown.operation), [shown])
    });
}

fn check_grid(ledger: &Ledger, issued: &Issued, findings: &mut Findings) {
    let sequence = ledger.sequence_of(issued.generator);
    if sequence.reaches(issued.first) && sequence.reaches(issued.last) {
        return;
    }
    findings.add(Property::Bounds, || {
        let Shape { start_value: start, increment_by: step, .. } = sequence.definition;
        let shown = ledger.issue_witness(issued);
        (format!("{} is not reachable from {start} in steps of {step}", shown.operation), [shown])
    });
}

/// S10: start, increment and strictness never change.
fn check_definition(ledger: &Ledger, generator: u32, findings: &mut Findings) {
    let Generator { definition: own, at, .. } = &ledger.generators[generator as usize];
    let first = &ledger.sequence_of(generator).definition;
    let immutable = |shape: &Shape| (shape.start_value, shape.increment_by, shape.strict);
    if immutable(own) != immutable(first) {
        findings.add(Property::Bounds, || {
            let problem = "the start value, increment or strictness changed";
            (problem.to_owned(), [ledger.witness(generator, at.line, "open".to_owned())])
        });
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{assert_clean, found};

    const SEVENS: &str = "
        process a
        open 1 from 3 by 7 min 1 max 24 value -4
        reserve 1 #1 -4 -> 24
        ok #1
        give 1 3
        give 1 10 to 24
    ";

    #[test]
    fn aligned_ids_within_bounds_pass() {
        assert_clean(SEVENS);
    }

    #[test]
    fn misaligned_id_is_detected() {
        assert_eq!(
            found(Property::Bounds, &SEVENS.replace("give 1 3", "give 1 4")),
            ["bounds: sequence `orders`: give 4 is not reachable from 3 in steps of 7: \
              give 4 by a/1 at h:5"]
        );
    }

    #[test]
    fn id_before_the_start_value_is_detected() {
        let early = SEVENS.replace("value -4", "value -11").replace("min 1", "min -30");
        let early = early.replace("-4 -> 24", "-11 -> 24").replace("give 1 3", "give 1 -4");
        assert_eq!(
            found(Property::Bounds, &early),
            ["bounds: sequence `orders`: give -4 is not reachable from 3 in steps of 7: \
              give -4 by a/1 at h:5"]
        );
        let descending = "
            process a
            open 1 by -1 from -5 min -100 max -1
            reserve 1 #1 0 -> -10
            ok #1
            give 1 -5
        ";
        assert_clean(descending);
        assert_eq!(found(Property::Bounds, &descending.replace("give 1 -5", "give 1 -4")).len(), 1);
    }

    #[test]
    fn each_out_of_bounds_event_counts_once() {
        let outside = SEVENS.replace("give 1 3\n", "").replace("10 to 24", "31");
        assert_eq!(found(Property::Bounds, &outside).len(), 1);
        let both = SEVENS.replace("give 1 3\n", "").replace("10 to 24", "-4 to 31");
        let both = both.replace("from 3", "from -4").replace("value -4", "value -11");
        assert_eq!(found(Property::Bounds, &both).len(), 1, "beyond both bounds");
        let two = SEVENS.replace("10 to 24", "10 to 31").replace("give 1 3", "give 1 -4");
        assert_eq!(found(Property::Bounds, &two.replace("from 3", "from -4")).len(), 2);
    }

    #[test]
    fn s12_unclipped_last_range_is_detected() {
        let unclipped = SEVENS.replace("-4 -> 24", "-4 -> 31").replace("to 24", "to 31");
        assert_eq!(
            found(Property::Bounds, &unclipped),
            [
                "bounds: sequence `orders`: give 10 to 31 is outside 1 to 24: \
                 give 10 to 31 by a/1 at h:6",
                "bounds: sequence `orders`: reserve -4 -> 31 ends outside 1 to 24: \
                 reserve -4 -> 31 by a/1 at h:3",
            ]
        );
    }

    #[test]
    fn s10_bounds_may_be_widened_at_any_time_and_nothing_else_may_change() {
        let unclipped = SEVENS.replace("-4 -> 24", "-4 -> 31").replace("to 24", "to 31");
        assert_clean(&unclipped.replace("give 1 3", "give 1 3\nalter orders 1 40"));
        assert_clean(&format!("{unclipped}\nopen 2 from 3 by 7 min 1 max 40"));
        let other = SEVENS.replace("give 1 3", "open 2 from 4 by 7 max 24\ngive 1 3");
        assert_eq!(
            found(Property::Bounds, &other),
            ["bounds: sequence `orders`: the start value, increment or strictness changed: \
                 open by a/2 at h:5"]
        );
    }

    #[test]
    fn full_i64_range_is_valid() {
        assert_clean(
            "
            process a
            open 1 from -9223372036854775807 by 1 min -9223372036854775808 \
                max 9223372036854775807 value -9223372036854775808
            reserve 1 #1 -9223372036854775808 -> 9223372036854775807
            ok #1
            give 1 -9223372036854775807 to 9223372036854775807
        ",
        );
    }
}
