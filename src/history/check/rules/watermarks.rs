//! No reservation starts behind its handle's last known position (S4).
//!
//! This also holds across a restore: a client that has seen a later value must not resume from the
//! restored one.

use std::collections::HashMap;

use crate::history::check::checker::{Checker, Issued, Table, Update};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::{Ledger, Witness};
use crate::history::check::report::Property;
use crate::history::check::reservations::Outcome;

/// The highest position that a handle has seen, and the event that proves it.
#[derive(Clone, Copy, Debug)]
struct Watermark {
    position: i64,
    evidence: Evidence,
}

#[derive(Clone, Copy, Debug)]
enum Evidence {
    /// A generator was opened.
    Open(u32),
    /// A reservation succeeded.
    Done(u32),
    /// IDs were issued, which proves that their reservation was applied.
    Give(Issued),
}

#[derive(Debug, Default)]
pub(super) struct Watermarks {
    watermarks: Table<Option<Watermark>>,
    /// Reservations sent from behind the last known position. Their ranges must not be taken.
    suspects: HashMap<u32, Watermark>,
}

impl Checker for Watermarks {
    /// Tracks the furthest position that each store handle has seen, and notes the reservations
    /// that start behind it. `finish` reports those whose range was then taken.
    fn check(&mut self, ledger: &Ledger, update: &Update, _: &mut Findings) {
        match *update {
            Update::Open { generator } => {
                let position = ledger.generators[generator as usize].value;
                self.raise(ledger, generator, position, Evidence::Open(generator));
            }
            Update::Sent { reservation, .. } => {
                let sent = &ledger.reservations[reservation as usize];
                let register = ledger.generators[sent.generator as usize].register;
                if let Some(watermark) = *self.watermarks.at(register)
                    && sent.old < watermark.position
                {
                    self.suspects.insert(reservation, watermark);
                }
            }
            Update::Ended { reservation } => {
                let ended = &ledger.reservations[reservation as usize];
                if ended.outcome == Outcome::Ok {
                    self.raise(ledger, ended.generator, ended.last, Evidence::Done(reservation));
                } else if ended.outcome == Outcome::Fail {
                    self.suspects.remove(&reservation);
                }
            }
            Update::Give(issued) => {
                let Some(reservation) = issued.reservation else { return };
                let reserved = ledger.reservations[reservation as usize].last;
                // If the IDs can come from only one reservation, they prove that the row has
                // reached its end. Otherwise they prove only their own position.
                let position = if issued.unambiguous { reserved } else { issued.last };
                self.raise(ledger, issued.generator, position, Evidence::Give(issued));
            }
            _ => {}
        }
    }

    fn finish(&mut self, ledger: &Ledger, findings: &mut Findings) {
        let mut suspects: Vec<_> = self.suspects.drain().collect();
        suspects.sort_unstable_by_key(|(number, _)| *number);
        for (number, watermark) in suspects {
            let claimed = &ledger.reservations[number as usize];
            if !claimed.is_claimed() || watermark.evidence.is_invalid(ledger) {
                continue;
            }

            findings.add(Property::Marks, || {
                let id = |position| ledger.sequence_of(claimed.generator).id(position);
                let old = id(claimed.old);
                let seen = id(watermark.position);
                let problem = format!("a reservation starts from {old}, behind watermark {seen}");
                (problem, [watermark.evidence.witness(ledger), ledger.reserve_witness(number)])
            });
        }
    }
}

impl Watermarks {
    fn raise(&mut self, ledger: &Ledger, generator: u32, position: i64, evidence: Evidence) {
        let watermark = self.watermarks.at(ledger.generators[generator as usize].register);
        if watermark.is_none_or(|watermark| position > watermark.position) {
            *watermark = Some(Watermark { position, evidence });
        }
    }
}

impl Evidence {
    /// Returns whether the IDs came from a failed reservation, which `explained` reports instead.
    fn is_invalid(&self, ledger: &Ledger) -> bool {
        let Self::Give(Issued { reservation: Some(number), .. }) = *self else { return false };
        ledger.reservations[number as usize].outcome == Outcome::Fail
    }

    fn witness(&self, ledger: &Ledger) -> Witness {
        match *self {
            Self::Open(generator) => {
                let line = ledger.generators[generator as usize].at.line;
                ledger.witness(generator, line, "open".to_owned())
            }
            Self::Done(number) => ledger.reserve_witness(number),
            Self::Give(issued) => ledger.issue_witness(&issued),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{assert_clean, found};

    const RESTORED: &str = "
        process a
        open 1 handle 1
        reserve 1 #1 0 -> 500
        ok #1
        nemesis #2 restore
        ok #2
        open 2 handle 2 value 300
        reserve 2 #3 300 -> 600
        ok #3
        reserve 1 #4 600 -> 700
        ok #4
        give 1 601
    ";

    #[test]
    fn handle_not_ahead_of_the_row_may_resume_after_a_restore() {
        assert_clean(RESTORED);
    }

    #[test]
    fn s4_reserving_behind_the_watermark_is_detected() {
        let back = RESTORED.replace("300 -> 600", "300 -> 400").replace("600 -> 700", "400 -> 700");
        assert_eq!(
            found(Property::Marks, &back),
            ["marks: sequence `orders`: a reservation starts from 400, behind watermark 500: \
              reserve 0 -> 500 by a/1 at h:3; reserve 400 -> 700 by a/1 at h:10"]
        );
    }

    #[test]
    fn s4_watermark_is_shared_by_a_handle() {
        let shared = RESTORED.replace("handle 2", "handle 1");
        assert_eq!(found(Property::Marks, &shared).len(), 1);
        let opened = RESTORED.replace("value 300", "value 400");
        assert_eq!(
            found(Property::Marks, &opened),
            ["marks: sequence `orders`: a reservation starts from 300, behind watermark 400: \
              open by a/2 at h:7; reserve 300 -> 600 by a/2 at h:8"]
        );
    }

    #[test]
    fn s1_unclaimed_attempt_is_not_a_violation() {
        let back = RESTORED.replace("600 -> 700", "400 -> 700").replace("give 1 601", "");
        assert_eq!(found(Property::Marks, &back).len(), 1);
        for end in ["fail", "info"] {
            let tried = back.replace("ok #4", &format!("{end} #4"));
            assert_eq!(found(Property::Marks, &tried), [""; 0], "{end}");
        }
        let claimed = back.replace("ok #4", "info #4\ngive 1 601");
        assert_eq!(found(Property::Marks, &claimed).len(), 1);
    }

    const UNKNOWN: &str = "
        process a
        open 1 handle 1
        open 2 handle 1
        reserve 1 #1 0 -> 100
        info #1
        give 1 5
        nemesis #2 restore
        ok #2
        reserve 2 #3 0 -> 100
        ok #3
        give 2 5
    ";

    #[test]
    fn s4_issuing_from_an_unknown_reservation_raises_the_watermark() {
        let expected =
            ["marks: sequence `orders`: a reservation starts from 0, behind watermark 100: \
             give 5 by a/1 at h:6; reserve 0 -> 100 by a/2 at h:9"];
        assert_eq!(found(Property::Marks, UNKNOWN), expected);
        let open = UNKNOWN.replace("info #1", "observe 2 1");
        assert_eq!(found(Property::Marks, &open), expected);
        assert_clean(&UNKNOWN.replace("give 1 5", "observe 2 1"));
        assert_clean(&UNKNOWN.replace("open 2 handle 1", "open 2 handle 2"));
        assert_clean(
            &UNKNOWN
                .replace("0 -> 100\n        ok", "100 -> 200\n        ok")
                .replace("give 2 5", "give 2 105"),
        );
    }

    #[test]
    fn ambiguous_id_raises_the_watermark_only_to_itself() {
        let two = UNKNOWN.replace("info #1\n", "info #1\nreserve 1 #4 0 -> 50\ninfo #4\n");
        assert_eq!(
            found(Property::Marks, &two),
            ["marks: sequence `orders`: a reservation starts from 0, behind watermark 5: \
              give 5 by a/1 at h:8; reserve 0 -> 100 by a/2 at h:11"]
        );
        let further = two.replace("reserve 2 #3 0", "reserve 2 #3 50").replace("2 5", "2 55");
        assert_clean(&further);
    }

    #[test]
    fn id_from_a_failed_reservation_does_not_raise_the_watermark() {
        let failed = UNKNOWN.replace("info #1\n", "").replace("ok #3", "ok #3\nfail #1");
        assert_eq!(found(Property::Marks, &failed), [""; 0]);
        assert_eq!(found(Property::Explained, &failed).len(), 1);
    }
}
