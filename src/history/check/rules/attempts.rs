//! No two attempts share a UUID (S2). Otherwise, finding one in a row would not prove ownership.

use uuid::Uuid;

use crate::history::check::checker::{Checker, Update};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::Ledger;
use crate::history::check::report::Property;

#[derive(Debug, Default)]
pub(super) struct Attempts {
    sent: Vec<(Uuid, u32)>,
}

impl Checker for Attempts {
    fn check(&mut self, _: &Ledger, update: &Update, _: &mut Findings) {
        if let Update::Sent { reservation, attempt } = *update {
            self.sent.push((attempt, reservation));
        }
    }

    fn finish(&mut self, ledger: &Ledger, findings: &mut Findings) {
        self.sent.sort_unstable();
        for pair in self.sent.windows(2) {
            let [(attempt, one), (next, other)] = *pair else { continue };
            if attempt != next {
                continue;
            }
            findings.add(Property::Attempts, || {
                let problem = format!("two attempts share the UUID {attempt}");
                (problem, [ledger.reserve_witness(one), ledger.reserve_witness(other)])
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{assert_clean, found};

    #[test]
    fn s2_shared_uuid_is_detected_regardless_of_outcome() {
        let two = "
            process a
            open 1
            open 2
            reserve 1 #1 0 -> 100 attempt 7
            reserve 2 #2 0 -> 100 attempt 8
            ok #1
            fail #2
        ";
        assert_clean(two);
        assert_eq!(
            found(Property::Attempts, &two.replace("attempt 8", "attempt 7")),
            ["attempts: sequence `orders`: two attempts share the UUID \
              00000000-0000-0000-0000-000000000007: \
              reserve 0 -> 100 by a/1 at h:4; reserve 0 -> 100 by a/2 at h:5"]
        );
    }
}
