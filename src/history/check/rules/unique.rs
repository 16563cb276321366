//! No ID is issued twice within an epoch.
//!
//! Consecutive IDs from one reservation are merged into a run, so memory grows with the number of
//! reservations rather than IDs.

use crate::history::check::checker::{Checker, Issued, Table, Update};
use crate::history::check::epochs::Boundaries;
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{Ledger, Unresolved, Witness, index};
use crate::history::check::overlaps::overlaps;
use crate::history::check::report::Property;
use crate::history::check::reservations::Ids;

#[derive(Debug, Default)]
pub(super) struct Unique {
    runs: Table<Vec<Run>>,
    /// The index of each generator's latest run.
    latest: Table<Option<u32>>,
}

#[derive(Clone, Debug)]
struct Run {
    first: i64,
    last: i64,
    generator: u32,
    /// While reading, the reservation or [`NONE`]. Replaced by the epoch in `finish`. Only runs
    /// with the same value here are compared.
    scope: u32,
    from: u32,
    until: u32,
}

const NONE: u32 = u32::MAX;

impl Checker for Unique {
    fn check(&mut self, ledger: &Ledger, update: &Update, _: &mut Findings) {
        let Update::Give(issued) = update else { return };
        let Issued { generator, first, last, line, .. } = *issued;
        let sequence = ledger.generators[generator as usize].sequence;
        let scope = issued.reservation.unwrap_or(NONE);
        let runs = self.runs.at(sequence);
        let latest = self.latest.at(generator);

        let step = ledger.generators[generator as usize].definition.increment_by;
        if let Some(run) = latest.map(|latest| &mut runs[latest as usize])
            && run.scope == scope
            && run.last.checked_add_unsigned(step.get().unsigned_abs()) == Some(first)
        {
            run.last = last;
            run.until = line;
            return;
        }

        *latest = Some(index(runs.len()));
        runs.push(Run { first, last, generator, scope, from: line, until: line });
    }

    /// Reports the IDs that were issued twice, by finding runs of consecutive IDs that overlap.
    fn finish(&mut self, ledger: &Ledger, findings: &mut Findings) {
        let boundaries = Boundaries::of(ledger);
        for sequence in 0..index(ledger.sequences.len()) {
            let epochs = boundaries.epochs(ledger, sequence);
            let mut runs = std::mem::take(self.runs.at(sequence));

            // IDs may repeat after a restore, which starts a new epoch. Until now, the `scope` of a
            // run was its reservation. All faults are known now, so replace that with its epoch.
            for run in &mut runs {
                let reservation = (run.scope != NONE).then_some(run.scope);
                run.scope = epochs.scope(run.generator, reservation, run.ids());
            }

            // Runs can share an ID only if they have the same remainder modulo the increment.
            let step = ledger.sequences[sequence as usize].min_step;
            let remainder = |run: &Run| run.first.abs_diff(i64::MIN) % step;
            runs.sort_unstable_by_key(remainder);
            for runs in runs.chunk_by_mut(|one, other| remainder(one) == remainder(other)) {
                let interval = |run: &Run| (run.scope, run.first, run.last);
                overlaps(runs, interval, |one, other, position| {
                    findings.add(Property::Unique, || {
                        let id = ledger.sequences[sequence as usize].id(position);
                        let shown = |run: &Run| run.witness(ledger, id);
                        (format!("{id} was issued twice"), [shown(one), shown(other)])
                    });
                });
            }
        }
    }
}

impl Run {
    fn ids(&self) -> Ids {
        Ids { first: self.first, last: self.last, line: self.from }
    }

    fn witness(&self, ledger: &Ledger, id: i64) -> Witness {
        let witness = ledger.witness(self.generator, self.from, format!("give {id}"));
        let unresolved = (self.until > self.from).then_some(Unresolved { id, until: self.until });
        Witness { unresolved, ..witness }
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{assert_clean, found};

    const TWO_CLIENTS: &str = "
        process a
        open 1
        reserve 1 #1 0 -> 5
        ok #1
        give 1 1
        give 1 2
        give 1 3
        process b
        open 1
        reserve 1 #1 5 -> 10
        ok #1
        give 1 6
        give 1 7
    ";

    #[test]
    fn disjoint_ids_pass() {
        assert_clean(TWO_CLIENTS);
    }

    #[test]
    fn duplicate_across_clients_is_detected() {
        assert_eq!(
            found(Property::Unique, &TWO_CLIENTS.replace("give 1 7", "give 1 2")),
            ["unique: sequence `orders`: 2 was issued twice: \
              give 2 by a/1 at h:6; give 2 by b/1 at h:13"]
        );
    }

    #[test]
    fn duplicate_within_a_generator_is_detected() {
        let twice = TWO_CLIENTS.replace("give 1 7", "give 1 6");
        assert_eq!(found(Property::Unique, &twice).len(), 1);
    }

    #[test]
    fn duplicate_inside_a_range_is_detected() {
        let range = TWO_CLIENTS.replace("give 1 7", "give 1 2 to 7");
        assert_eq!(
            found(Property::Unique, &range)[0],
            "unique: sequence `orders`: 2 was issued twice: \
             give 2 by a/1 at h:6; give 2 by b/1 at h:13"
        );
    }

    #[test]
    fn sequences_are_independent() {
        let other =
            TWO_CLIENTS.replacen("open 1", "open 1 of invoices", 1).replace("5 -> 10", "0 -> 10");
        assert_clean(&other);
    }

    #[test]
    fn duplicate_in_a_descending_sequence_is_detected() {
        let descending = "
            process a
            open 1 by -2 from -1 min -100 max -1 value 1
            reserve 1 #1 1 -> -5
            ok #1
            give 1 -1
            give 1 -3 to -5
        ";
        assert_clean(descending);
        let twice = descending.replace("give 1 -1", "give 1 -3");
        assert_eq!(
            found(Property::Unique, &twice),
            ["unique: sequence `orders`: -3 was issued twice: \
              give -3 by a/1 at h:5; give -3 by a/1 at h:6"]
        );
    }

    #[test]
    fn uniqueness_applies_within_each_epoch() {
        let restored = "
            process a
            open 1
            reserve 1 #1 0 -> 5
            ok #1
            give 1 1
            nemesis #2 restore
            ok #2
            open 2 value 0
            reserve 2 #3 0 -> 5
            ok #3
            give 2 1
            give 1 2
        ";
        assert_clean(restored);
        for harmless in ["kill", "row_deleted"] {
            let other = restored.replace("restore", harmless);
            assert_eq!(found(Property::Unique, &other).len(), 1, "{harmless}");
        }
        let other = restored.replace("restore", "restore of invoices");
        assert_eq!(found(Property::Unique, &other).len(), 1, "another sequence was restored");
        let again = restored.replace("give 1 2", "give 1 2\ngive 2 1");
        assert_eq!(found(Property::Unique, &again).len(), 1, "duplicate after the restore");
    }

    #[test]
    fn global_and_per_sequence_boundaries_combine() {
        let restored = "
            process a
            open 1
            open 2
            open 3
            reserve 1 #1 0 -> 5
            ok #1
            give 1 1
            nemesis #2 restore of orders
            ok #2
            reserve 2 #3 0 -> 5
            ok #3
            give 2 1
            nemesis #4 plain_write
            ok #4
            reserve 3 #5 0 -> 5
            ok #5
            give 3 1
        ";
        assert_clean(restored);
        for (kept, lost) in
            [("#2 restore of orders", "#4 plain_write"), ("#4 plain_write", "#2 restore of orders")]
        {
            for instead in ["kill", "restore of nothing"] {
                let one = restored.replace(lost, &format!("{} {instead}", &lost[..2]));
                assert_eq!(found(Property::Unique, &one).len(), 1, "only {kept}");
            }
            let failed =
                restored.replace(&format!("ok {}", &lost[..2]), &format!("fail {}", &lost[..2]));
            assert_eq!(found(Property::Unique, &failed).len(), 1, "only {kept}");
        }
    }

    /// The restore was recorded on another clock, so the epoch is unknown.
    #[test]
    fn s4_duplicate_within_a_generator_is_detected_in_an_unknown_epoch() {
        let twice = "
            process a
            open 1 DEFINED
            reserve 1 #1 0 -> 5
            ok #1
            give 1 2 locally 1
            give 1 2 locally 2
            open 2 DEFINED
            reserve 2 #2 0 -> 5
            ok #2
            give 2 3
            process n clock d
            nemesis #1 restore
            ok #1
        ";
        for defined in ["", "strict"] {
            let twice = twice.replace("DEFINED", defined);
            let expected = "unique: sequence `orders`: 2 was issued twice: \
                            give 2 by a/1 at h:5; give 2 by a/1 at h:6";
            assert_eq!(found(Property::Unique, &twice), [expected], "{defined}");
            let unexplained = twice.replace("reserve 1 #1 0", "reserve 1 #1 3");
            assert_eq!(found(Property::Unique, &unexplained), [expected], "{defined}");
            // Another generator's ID may belong to a different epoch.
            assert_clean(&twice.replace("give 1 2 locally 2", "give 1 3 locally 2"));
        }
    }

    const TENS: &str = "
        process a
        open 1 by 10 value -9
        reserve 1 #1 -9 -> 21
        ok #1
        give 1 1
        give 1 11
        give 1 21
        process b
        open 1 by 10 value 21
        reserve 1 #1 21 -> 51
        ok #1
        give 1 31
    ";

    #[test]
    fn misaligned_id_is_not_a_duplicate() {
        assert_clean(TENS);
        let off = TENS.replace("give 1 31", "give 1 15");
        assert_eq!(found(Property::Unique, &off), [""; 0]);
        assert_eq!(found(Property::Bounds, &off).len(), 1);
        let on = format!("{off}\ngive 1 11");
        assert_eq!(found(Property::Unique, &on).len(), 1, "15 must not mask the duplicate");
    }

    /// The sequence was recreated with a different increment.
    #[test]
    fn an_increment_that_changed_hides_no_duplicate() {
        let ones = TENS.replace("open 1 by 10 value 21", "open 1 value 21");
        let ones = ones.replace("give 1 31", "give 1 31 to 35");
        assert_eq!(found(Property::Unique, &ones), [""; 0]);
        let twice = format!("{ones}\nopen 2\ngive 2 33");
        assert_eq!(found(Property::Unique, &twice).len(), 1);
    }

    #[test]
    fn id_explained_in_two_epochs_belongs_to_neither() {
        let two = "
            process a
            open 1
            open 2
            reserve 1 #1 0 -> 10
            info #1
            nemesis #2 restore
            ok #2
            reserve 1 #3 0 -> 10
            info #3
            give 1 5
            reserve 2 #4 0 -> 10
            ok #4
            give 2 5
        ";
        assert_clean(two);
        let later = two.replace("reserve 1 #1 0 -> 10\n", "").replace("info #1\n", "");
        assert_eq!(found(Property::Unique, &later).len(), 1);
        let failed = two.replace("info #1\n", "").replace("give 1 5", "give 1 5\nfail #1");
        assert_eq!(found(Property::Unique, &failed).len(), 1, "the first epoch's attempt failed");
    }
}
