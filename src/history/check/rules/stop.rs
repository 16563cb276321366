//! No ID, even a buffered one, is issued by a stopped handle or a closed generator (S5).

use crate::history::check::checker::{Checker, Issued, Stopped, Table, Update};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{Ledger, Location};
use crate::history::check::report::Property;

#[derive(Debug, Default)]
pub(super) struct Stops {
    /// The time, generator and location of each handle's first stop.
    stopped: Table<Option<Stopped>>,
    closed: Table<Option<Location>>,
}

impl Checker for Stops {
    fn check(&mut self, ledger: &Ledger, update: &Update, findings: &mut Findings) {
        match *update {
            Update::Stop(stopped) => {
                let register = ledger.generators[stopped.generator as usize].register;
                self.stopped.at(register).get_or_insert(stopped);
            }
            Update::Close { generator, at } => {
                self.closed.at(generator).get_or_insert(at);
            }
            Update::Give(issued) => self.give(ledger, &issued, findings),
            _ => {}
        }
    }
}

impl Stops {
    fn give(&mut self, ledger: &Ledger, issued: &Issued, findings: &mut Findings) {
        let register = ledger.generators[issued.generator as usize].register;
        // A call that began before the stop may already have taken its ID.
        let stopped = self.stopped.at(register).filter(|stop| stop.time < issued.begin);
        let stopped = stopped.map(|stop| (stop.generator, stop.at, "stop"));
        let closed = self.closed.at(issued.generator).map(|at| (issued.generator, at, "close"));
        let Some((by, at, what)) = stopped.or(closed) else { return };
        findings.add(Property::Stop, || {
            ledger.issued_after(issued, ledger.witness(by, at.line, what.to_owned()))
        });
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{assert_clean, found};

    const STOPPED: &str = "
        process a
        open 1 handle 1
        open 2 handle 1
        open 3 handle 3
        reserve 1 #1 0 -> 10
        ok #1
        reserve 2 #2 10 -> 20
        ok #2
        reserve 3 #3 20 -> 30
        ok #3
        give 1 1
        nemesis #4 row_deleted
        ok #4
        stop 2 missing
        give 3 21
    ";

    #[test]
    fn stop_does_not_affect_other_handles() {
        assert_clean(STOPPED);
    }

    #[test]
    fn s5_buffered_id_after_a_stop_is_detected() {
        assert_eq!(
            found(Property::Stop, &STOPPED.replace("give 3 21", "give 1 2")),
            ["stop: sequence `orders`: give 2 came after stop: \
              stop by a/2 at h:14; give 2 by a/1 at h:15"]
        );
    }

    #[test]
    fn a_call_that_began_before_the_stop_may_end_after_it() {
        assert_clean(&STOPPED.replace("give 3 21", "give 1 2 since 139"));
    }

    #[test]
    fn stop_does_not_affect_other_sequences() {
        let other = STOPPED.replace("open 1 handle 1", "open 1 handle 1 of invoices");
        assert_clean(&other.replace("give 3 21", "give 1 2"));
    }

    #[test]
    fn close_applies_only_to_its_generator() {
        let closed = STOPPED.replace("give 1 1\n", "close 1\n").replace("give 3 21", "give 3 22");
        assert_clean(&closed);
        assert_eq!(
            found(Property::Stop, &closed.replace("close 1\n", "close 1\ngive 1 1\n")),
            ["stop: sequence `orders`: give 1 came after close: \
              close by a/1 at h:11; give 1 by a/1 at h:12"]
        );
    }
}
