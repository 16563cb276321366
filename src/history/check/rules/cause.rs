//! Every stop is explained by a recorded fault, since a false alarm is an outage too.

use std::collections::HashMap;

use crate::history::check::checker::{Checker, Stopped, Update};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{FaultWindow, Ledger};
use crate::history::check::report::Property;
use crate::history::fault::Fault;

#[derive(Debug, Default)]
pub(super) struct Causes {
    stops: Vec<Stopped>,
}

impl Checker for Causes {
    fn check(&mut self, _: &Ledger, update: &Update, _: &mut Findings) {
        if let Update::Stop(stop) = *update {
            self.stops.push(stop);
        }
    }

    fn finish(&mut self, ledger: &Ledger, findings: &mut Findings) {
        let faults = Faults::of(ledger);
        for stop in &self.stops {
            let sequence = ledger.generators[stop.generator as usize].sequence;
            if faults.explain(stop, sequence, ledger) {
                continue;
            }
            findings.add(Property::Cause, || {
                let cause = stop.cause;
                let problem = format!("stopped ({cause}) without a recorded cause");
                (problem, [ledger.witness(stop.generator, stop.at.line, "stop".to_owned())])
            });
        }
    }
}

/// Faults that can explain stops, by affected sequence; `None` means all sequences.
#[derive(Debug, Default)]
struct Faults<'a>(HashMap<Option<u32>, Vec<Kind<'a>>>);

/// The faults of one kind.
#[derive(Debug)]
struct Kind<'a> {
    fault: &'a Fault<'static>,
    /// The first clock on which this kind was seen. `began` is its earliest start on that clock.
    clock: u32,
    began: u64,
    /// Whether this kind was also recorded on another clock.
    elsewhere: bool,
}

impl<'a> Faults<'a> {
    fn of(ledger: &'a Ledger) -> Self {
        let mut faults = Self::default();
        for FaultWindow { fault, sequence, began, at, failed, .. } in &ledger.faults {
            let sequence = sequence.as_ref().map(|name| ledger.names.get(name));
            let is_never_opened = sequence == Some(None);
            if *failed || is_never_opened || matches!(fault, Fault::Other(_)) {
                continue;
            }

            let kinds = faults.0.entry(sequence.flatten().copied()).or_default();
            let clock = ledger.clock_of(*at);
            let began = *began;
            match kinds.iter_mut().find(|kind| kind.fault == fault) {
                None => kinds.push(Kind { fault, clock, began, elsewhere: false }),
                Some(kind) if kind.clock != clock => kind.elsewhere = true,
                Some(kind) => kind.began = kind.began.min(began),
            }
        }
        faults
    }

    fn explain(&self, stop: &Stopped, sequence: u32, ledger: &Ledger) -> bool {
        let own = [None, Some(sequence)].into_iter().filter_map(|other| self.0.get(&other));
        let clock = ledger.clock_of(stop.at);
        own.flatten().any(|kind| kind.fault.explains(stop.cause) && kind.may_precede(stop, clock))
    }
}

impl Kind<'_> {
    /// Returns `false` only if a shared clock proves that every such fault began after the stop.
    fn may_precede(&self, stop: &Stopped, clock: u32) -> bool {
        self.elsewhere || self.clock != clock || self.began <= stop.time
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::script::{assert_clean, found, source};
    use crate::history::check::{Options, Property, check};

    const STOPPED: &str = "
        process a
        open 1
        nemesis #1 restore
        ok #1
        stop 1 regressed
    ";

    #[test]
    fn stop_after_a_matching_fault_passes() {
        assert_clean(STOPPED);
        assert_clean(&STOPPED.replace("ok #1", "close 1"));
        for (fault, cause) in [
            ("row_deleted", "missing"),
            ("plain_write", "shadowed"),
            ("drop", "retired"),
            ("recreate", "recreated"),
            ("restore", "gone"),
        ] {
            assert_clean(&STOPPED.replace("restore", fault).replace("regressed", cause));
        }
    }

    #[test]
    fn unexplained_stop_is_detected() {
        let expected = [
            "cause: sequence `orders`: stopped (regressed) without a recorded cause: stop by a/1 \
             at h:5",
        ];
        for instead in ["kill", "pause", "clock", "row_deleted", "restore of invoices"] {
            let other = STOPPED.replace("restore", instead);
            assert_eq!(found(Property::Cause, &other), expected, "{instead}");
        }
        assert_eq!(found(Property::Cause, &STOPPED.replace("ok #1", "fail #1")), expected);
    }

    #[test]
    fn later_fault_on_the_same_clock_does_not_explain_a_stop() {
        let later = |clock: &str| {
            format!(
                "process a\nopen 1\nstop 1 regressed\nprocess n {clock}\nnemesis #1 restore\nok #1"
            )
        };
        assert_eq!(found(Property::Cause, &later("clock c")).len(), 1);
        assert_clean(&later("clock d"));
        let both = format!("{}\n", later("clock c"));
        assert_clean(&format!("{both}process m clock d\nnemesis #1 restore"));
        assert_clean(&format!("process m\nnemesis #1 restore\nok #1\n{both}"));
        let of = |sequence| format!("process m\nnemesis #1 restore of {sequence}\n{both}");
        assert_clean(&of("orders"));
        assert_eq!(found(Property::Cause, &of("nothing")).len(), 1);
    }

    #[test]
    fn unexplained_stops_can_be_allowed() {
        let stopped = source("h", "process a\nopen 1\nstop 1 regressed");
        assert!(!check(std::slice::from_ref(&stopped), Options::default()).unwrap().is_clean());
        let options = Options::default().allow_unexplained_stops();
        assert!(check(&[stopped], options).unwrap().is_clean());
    }
}
