//! Each generator, and each of its local handles, issues IDs in the sequence's direction.
//!
//! Strict sequences are left to `real_time`, since concurrent callers may be served in any order.

use std::collections::HashMap;

use crate::history::check::checker::{Checker, Issued, Table, Update};
use crate::history::check::findings::Findings;
use crate::history::check::ledger::Ledger;
use crate::history::check::report::Property;

#[derive(Debug, Default)]
pub(super) struct Order {
    latest: Table<Option<Issued>>,
    locally: HashMap<(u32, u32), Option<Issued>>,
}

impl Checker for Order {
    fn check(&mut self, ledger: &Ledger, update: &Update, findings: &mut Findings) {
        let Update::Give(issued) = update else { return };
        if ledger.is_strict(issued.generator) {
            return;
        }

        let latest = match issued.local {
            0 => self.latest.at(issued.generator),
            local => self.locally.entry((issued.generator, local)).or_default(),
        };
        if let Some(before) = latest.filter(|before| issued.first <= before.last) {
            findings.add(Property::Order, || {
                ledger.issued_after(issued, ledger.issue_witness(&before))
            });
        }

        // Compare later IDs with the high-water mark, not with a misplaced ID.
        if latest.is_none_or(|before| issued.last > before.last) {
            *latest = Some(*issued);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::history::check::Property;
    use crate::history::check::script::{ONE_BLOCK, assert_clean, found};

    #[test]
    fn gaps_pass() {
        assert_clean(&format!("{ONE_BLOCK}give 1 50\ngive 1 70 to 80"));
    }

    #[test]
    fn only_the_out_of_order_id_is_reported() {
        assert_eq!(
            found(Property::Order, &format!("{ONE_BLOCK}give 1 60\ngive 1 50\ngive 1 70 to 80")),
            ["order: sequence `orders`: give 50 came after give 60: \
              give 60 by a/1 at h:6; give 50 by a/1 at h:7"]
        );
        let inside = format!("{ONE_BLOCK}give 1 70 to 80\ngive 1 75");
        assert_eq!(found(Property::Order, &inside).len(), 1);
    }

    #[test]
    fn local_handles_are_ordered_independently() {
        let locally =
            "give 1 70 to 80\ngive 1 90 locally 1\ngive 1 20 locally 2\ngive 1 91 locally 1";
        assert_clean(&format!("{ONE_BLOCK}{locally}"));
        let back = format!("{ONE_BLOCK}{locally}\ngive 1 19 locally 2");
        assert_eq!(found(Property::Order, &back).len(), 1);
    }

    #[test]
    fn descending_sequence_must_decrease() {
        let descending = "
            process a
            open 1 by -1 from -1 min -100 max -1
            reserve 1 #1 0 -> -10
            ok #1
            give 1 -1
            give 1 -2
        ";
        assert_clean(descending);
        let up = descending.replace("give 1 -1", "give 1 -3");
        assert_eq!(found(Property::Order, &up).len(), 1);
    }

    #[test]
    fn generators_are_ordered_independently() {
        assert_clean(
            "
            process a
            open 1
            open 2
            reserve 1 #1 0 -> 10
            ok #1
            reserve 2 #2 10 -> 20
            ok #2
            give 2 11
            give 1 1
        ",
        );
    }
}
