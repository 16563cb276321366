//! IDs issued after an observation, or after an advance on the same handle, are beyond it (S14).
//!
//! Both set a floor, which later IDs must exceed.

use crate::history::check::checker::{Checker, Issued, Table, Update};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{Ledger, Location};
use crate::history::check::report::Property;

/// A position at or below which no more IDs may be issued.
#[derive(Clone, Copy, Debug)]
struct Floor {
    position: i64,
    what: &'static str,
    /// The floor applies to calls that begin after this time.
    since: u64,
    /// The generator that observed or advanced.
    by: u32,
    at: Location,
}

#[derive(Debug, Default)]
pub(super) struct Observations {
    /// Observations by generator. Each applies to all later lines of that generator.
    own: Table<Option<Floor>>,
    /// Advances by handle. Each applies to the calls that begin after it.
    shared: Table<Vec<Floor>>,
}

impl Checker for Observations {
    /// Tracks the floors that observations and advances set, and checks that issued IDs lie beyond
    /// them.
    fn check(&mut self, ledger: &Ledger, update: &Update, findings: &mut Findings) {
        match *update {
            Update::Observe { generator, floor, at, .. } => {
                // An observation binds all later events of its own generator, whatever their time,
                // so only the highest floor matters.
                let own = self.own.at(generator);
                if own.is_none_or(|own| floor > own.position) {
                    *own = Some(Floor {
                        position: floor,
                        what: "observe",
                        since: 0,
                        by: generator,
                        at,
                    });
                }
            }
            Update::Advance { generator, floor, ended, at } => {
                // An advance binds all generators of the sequence on its handle, but only in calls
                // that begin after it. Earlier floors are kept for the calls that began before.
                let register = ledger.generators[generator as usize].register;
                let shared = self.shared.at(register);
                if shared.last().is_none_or(|last| floor > last.position) {
                    shared.push(Floor {
                        position: floor,
                        what: "advance",
                        since: ended,
                        by: generator,
                        at,
                    });
                }
            }
            Update::Give(issued) => self.give(ledger, &issued, findings),
            _ => {}
        }
    }
}

impl Observations {
    fn give(&mut self, ledger: &Ledger, issued: &Issued, findings: &mut Findings) {
        let register = ledger.generators[issued.generator as usize].register;
        let not_beyond = |floor: &&Floor| issued.first <= floor.position;
        let own = self.own.at(issued.generator).as_ref().filter(not_beyond);
        let shared = self.shared.at(register);
        let binding = shared[..shared.partition_point(|floor| floor.since < issued.begin)].last();

        let Some(floor) = own.or(binding.filter(not_beyond)) else { return };
        findings.add(Property::Observe, || {
            let id = ledger.sequence_of(issued.generator).id(floor.position);
            let operation = format!("{} {id}", floor.what);
            ledger.issued_after(issued, ledger.witness(floor.by, floor.at.line, operation))
        });
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{ONE_BLOCK, assert_clean, found};

    fn after_observing_50(script: &str) -> String {
        format!("{ONE_BLOCK}observe 1 50\n{script}")
    }

    #[test]
    fn ids_beyond_the_observation_pass() {
        assert_clean(&after_observing_50("give 1 51"));
    }

    #[test]
    fn s14_id_at_or_below_the_observation_is_detected() {
        for id in [2, 50] {
            assert_eq!(
                found(Property::Observe, &after_observing_50(&format!("give 1 {id}"))),
                [format!(
                    "observe: sequence `orders`: give {id} came after observe 50: \
                     observe 50 by a/1 at h:6; give {id} by a/1 at h:7"
                )]
            );
        }
    }

    #[test]
    fn s14_lower_observation_does_not_lower_the_floor() {
        let again = after_observing_50("observe 1 7\ngive 1 49");
        assert_eq!(found(Property::Observe, &again).len(), 1);
    }

    #[test]
    fn observation_applies_only_to_its_generator() {
        let sibling = ONE_BLOCK.replace("open 1", "open 1 handle 1\nopen 2 handle 1");
        assert_clean(&format!("{sibling}reserve 2 #2 100 -> 200\nok #2\nobserve 2 50\ngive 1 2"));
    }

    const ADVANCED: &str = "
        process a
        open 1 handle 1
        open 2 handle 1
        open 3 handle 3
        reserve 1 #1 0 -> 100
        ok #1
        reserve 3 #2 100 -> 200
        ok #2
        advance 2 150
        reserve 1 #3 200 -> 300
        ok #3
        give 3 101
        give 1 201
    ";

    #[test]
    fn advance_applies_only_to_its_handle() {
        assert_clean(ADVANCED);
    }

    #[test]
    fn buffered_id_below_an_advance_is_detected() {
        assert_eq!(
            found(Property::Observe, &ADVANCED.replace("give 1 201", "give 1 1")),
            ["observe: sequence `orders`: give 1 came after advance 150: \
              advance 150 by a/2 at h:9; give 1 by a/1 at h:13"]
        );
        assert_clean(&ADVANCED.replace("give 1 201", "give 1 1 since 80"));
    }

    #[test]
    fn a_call_is_bound_by_the_latest_advance_before_it_began() {
        let twice = ADVANCED.replace("advance 2 150", "advance 2 10\nadvance 2 150");
        let issued = |id, since| {
            let call = format!("give 1 {id} since {since}");
            found(Property::Observe, &twice.replace("give 1 201", &call)).len()
        };
        assert_eq!((issued(9, 90), issued(9, 91)), (0, 1));
        assert_eq!((issued(20, 91), issued(20, 100), issued(20, 101)), (0, 0, 1));
    }
}
