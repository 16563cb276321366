//! Strict sequences are linearizable (S15): if one call ends before another begins, its IDs come
//! first.
//!
//! Clients without a shared clock are ordered only by causality: a row or timestamp that names an
//! attempt was read after that attempt was sent.

use std::collections::{BTreeMap, HashMap};

use uuid::Uuid;

use crate::history::check::checker::{Checker, Issued, Update};
use crate::history::check::epochs::{Boundaries, Epochs};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{Generator, Ledger};
use crate::history::check::report::Property;
use crate::history::check::reservations::{Ids, Outcome, Reservation};
use crate::history::check::timeline::{Call, Edge, Moment, inversions};

#[derive(Debug, Default)]
pub(super) struct RealTime {
    /// Calls by sequence and clock. Omits unreserved IDs, which `explained` reports.
    issued: BTreeMap<(u32, u32), Vec<Call>>,
    attempts: HashMap<Uuid, u32>,
    /// The sequence, attempt UUID and time of each observed timestamp.
    observed: Vec<(u32, Uuid, Moment)>,
}

impl Checker for RealTime {
    fn check(&mut self, ledger: &Ledger, update: &Update, _: &mut Findings) {
        match *update {
            Update::Give(issued) if ledger.is_strict(issued.generator) => {
                let Issued { generator, first, last, begin, end, line, reservation, .. } = issued;
                let Some(reservation) = reservation else { return };
                let Generator { sequence, at, .. } = ledger.generators[generator as usize];
                let calls = self.issued.entry((sequence, ledger.clock_of(at))).or_default();
                calls.push(Call { begin, end, first, last, reservation, line });
            }
            Update::Sent { reservation, attempt }
                if ledger.is_strict(ledger.reservations[reservation as usize].generator) =>
            {
                self.attempts.insert(attempt, reservation);
            }
            Update::Observe { generator, attempt: Some(attempt), began, at, .. }
                if ledger.is_strict(generator) =>
            {
                let sequence = ledger.generators[generator as usize].sequence;
                let moment = Moment { clock: ledger.clock_of(at), time: began };
                self.observed.push((sequence, attempt, moment));
            }
            _ => {}
        }
    }

    fn finish(&mut self, ledger: &Ledger, findings: &mut Findings) {
        let boundaries = Boundaries::of(ledger);
        let mut edges = match ledger.clocks.len() {
            1 => HashMap::new(),
            _ => self.edges(ledger, &boundaries),
        };

        while let Some(entry) = self.issued.first_entry() {
            let sequence = entry.key().0;
            let edges = edges.remove(&sequence).unwrap_or_default();
            let epochs = boundaries.epochs(ledger, sequence);
            for calls in self.by_epoch(ledger, sequence, &epochs).into_values() {
                inversions(calls, &edges, |before, after| {
                    report(ledger, sequence, before, after, findings);
                });
            }
        }
    }
}

/// Calls by clock.
type Calls = BTreeMap<u32, Vec<Call>>;

impl RealTime {
    /// Removes a sequence's calls from `self.issued`, and splits them into the groups within which
    /// IDs must be ordered. The sequence must be the first that remains there.
    ///
    /// A group is an epoch: the time between two faults that can set the row back. Calls whose
    /// epoch is unknown are grouped by their generator.
    fn by_epoch(
        &mut self,
        ledger: &Ledger,
        sequence: u32,
        epochs: &Epochs<'_>,
    ) -> BTreeMap<u32, Calls> {
        let mut by_epoch: BTreeMap<u32, Calls> = BTreeMap::new();
        while let Some(entry) = self.issued.first_entry()
            && entry.key().0 == sequence
        {
            let ((_, clock), calls) = entry.remove_entry();
            // Without such a fault, all calls belong to epoch 0.
            if epochs.is_single() {
                by_epoch.entry(0).or_default().insert(clock, calls);
                continue;
            }

            for call in calls {
                let Call { first, last, line, reservation, .. } = call;
                let generator = ledger.reservations[reservation as usize].generator;
                let ids = Ids { first, last, line };
                let epoch = epochs.scope(generator, Some(reservation), ids);
                by_epoch.entry(epoch).or_default().entry(clock).or_default().push(call);
            }
        }
        by_epoch
    }

    /// Returns the happens-before edges between different clocks, by sequence. Times on different
    /// clocks cannot be compared, but a client can see a write only after it was sent.
    ///
    /// A value that was read from the row yields an edge only if the sequence is strict and has a
    /// single epoch. After a restore, several writes may have produced the same value.
    fn edges(&self, ledger: &Ledger, boundaries: &Boundaries) -> HashMap<u32, Vec<Edge>> {
        let clock = |generator: u32| ledger.clock_of(ledger.generators[generator as usize].at);
        let sequence = |generator: u32| ledger.generators[generator as usize].sequence;
        let is_checked = |generator: u32| {
            ledger.is_strict(generator)
                && boundaries.epochs(ledger, sequence(generator)).is_single()
        };
        let sent = |reservation: &Reservation| Moment {
            clock: clock(reservation.generator),
            time: reservation.begin,
        };
        let reservations =
            || ledger.reservations.iter().filter(|reservation| is_checked(reservation.generator));

        // Within an epoch, at most one attempt sets the row to any given value.
        let mut writes = HashMap::new();
        for reservation in reservations().filter(|reservation| reservation.outcome == Outcome::Ok) {
            writes.insert((sequence(reservation.generator), reservation.last), sent(reservation));
        }

        let mut edges: HashMap<u32, Vec<Edge>> = HashMap::new();
        let mut add_edge = |sequence: u32, from: Moment, to: Moment| {
            if from.clock != to.clock {
                edges.entry(sequence).or_default().push(Edge { from, to });
            }
        };

        // A reservation or an open follows the write of the value that it has read.
        for reservation in reservations() {
            let sequence = sequence(reservation.generator);
            if let Some(&written) = writes.get(&(sequence, reservation.old)) {
                add_edge(sequence, written, sent(reservation));
            }
        }
        for (number, generator) in (0..).zip(&ledger.generators) {
            if is_checked(number)
                && let Some(&written) = writes.get(&(generator.sequence, generator.value))
            {
                let opened = Moment { clock: clock(number), time: generator.opened };
                add_edge(generator.sequence, written, opened);
            }
        }

        // An observation follows the attempt that its timestamp names.
        for &(sequence, attempt, observed) in &self.observed {
            if let Some(&number) = self.attempts.get(&attempt) {
                add_edge(sequence, sent(&ledger.reservations[number as usize]), observed);
            }
        }
        edges
    }
}

fn report(ledger: &Ledger, sequence: u32, before: &Call, after: &Call, findings: &mut Findings) {
    findings.add(Property::RealTime, || {
        let id = |position| ledger.sequences[sequence as usize].id(position);
        let shown = |call: &Call| {
            let generator = ledger.reservations[call.reservation as usize].generator;
            ledger.witness(generator, call.line, format!("give {}", id(call.first)))
        };

        let first = id(after.first);
        let last = id(before.last);
        let problem =
            format!("{first} was issued by a call that began after {last} had been issued");
        (problem, [shown(before), shown(after)])
    });
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{assert_clean, found};

    const STRICT: &str = "
        process a
        open 1 strict
        reserve 1 #1 0 -> 5
        ok #1
        give 1 1
        process b
        open 1 strict
        reserve 1 #1 5 -> 10
        ok #1
        give 1 6
        process a
        open 1 strict
        reserve 1 #1 10 -> 15
        ok #1
        give 1 11
    ";

    #[test]
    fn ids_in_call_order_pass() {
        assert_clean(STRICT);
    }

    #[test]
    fn s15_stale_buffered_id_is_detected() {
        let buffered = "
            process a
            open 1 strict
            reserve 1 #1 0 -> 5
            ok #1
            open 2 strict
            reserve 2 #2 5 -> 10
            ok #2
            give 2 6
            give 1 1
        ";
        assert_eq!(
            found(Property::RealTime, buffered),
            ["real_time: sequence `orders`: 1 was issued by a call that began after 6 had been \
                 issued: give 6 by a/2 at h:8; give 1 by a/1 at h:9"]
        );
        assert_clean(&buffered.replace("give 1 1", "give 1 1 since 80"));
        assert_clean(&buffered.replace("strict", ""));
    }

    #[test]
    fn times_of_two_clocks_are_not_compared() {
        let late = "
            process b clock b
            open 1 strict
            reserve 1 #1 5 -> 10
            ok #1
            give 1 6
            process a clock a
            open 1 strict
            reserve 1 #1 0 -> 5
            ok #1
            give 1 1
        ";
        assert_clean(late);
        assert_eq!(found(Property::RealTime, &late.replace("clock a", "clock b")).len(), 1);
    }

    /// Once `b` has read a row that `a` wrote after issuing 6, it must issue only IDs above 6.
    #[test]
    fn reads_order_events_across_clocks() {
        let caused = "
            process a clock a
            open 1 strict
            open 2 strict
            reserve 2 #1 0 -> 5
            ok #1
            reserve 1 #2 5 -> 10
            ok #2
            give 1 6
            reserve 1 #3 10 -> 15 attempt 77
            ok #3
            process b clock b
            open 1 strict value 0
            LEARN
            reserve 1 #1 BEFORE -> 30
            ok #1
            give 1 GIVEN
            process c clock a
            open 1 strict
        ";
        let learn = |learn: &str, before: &str, issued: &str| {
            let script = caused.replace("LEARN", learn).replace("BEFORE", before);
            found(Property::RealTime, &script.replace("GIVEN", issued))
        };
        let expected =
            ["real_time: sequence `orders`: 3 was issued by a call that began after 6 had been \
             issued: give 6 by a/1 at h:8; give 3 by b/1 at h:16"];
        assert_eq!(learn("reserve 1 #9 15 -> 20", "2", "3"), expected, "by its attempt");
        assert_eq!(learn("open 2 strict value 15", "2", "3"), expected, "by opening");
        assert_eq!(learn("observe 1 1 attempt 77", "2", "3"), expected, "by a timestamp");
        assert_eq!(learn("observe 1 1", "2", "3"), [""; 0], "a bare ID implies no order");
        assert_eq!(learn("reserve 1 #9 10 -> 20", "2", "3"), [""; 0], "6 was not issued yet");
        assert_eq!(learn("reserve 1 #9 15 -> 20", "15", "16"), [""; 0], "16 is above 6");
    }

    #[test]
    fn order_restarts_in_each_epoch() {
        let restored = "
            process a
            open 1 strict
            reserve 1 #1 0 -> 5
            ok #1
            give 1 1
            nemesis #2 restore
            ok #2
            open 2 strict
            reserve 2 #3 0 -> 5
            ok #3
            give 2 1
        ";
        assert_clean(restored);
        assert_eq!(found(Property::RealTime, &restored.replace("restore", "kill")).len(), 1);
    }

    /// The restore was recorded on another clock, so the epoch is unknown.
    #[test]
    fn s4_generator_order_is_checked_in_an_unknown_epoch() {
        let back = "
            process a
            open 1 strict
            reserve 1 #1 0 -> 5
            ok #1
            give 1 2
            give 1 1
            process n clock d
            nemesis #1 restore
            ok #1
        ";
        assert_eq!(found(Property::RealTime, back).len(), 1);
        assert_clean(&back.replace("give 1 1", "give 1 3"));
    }
}
