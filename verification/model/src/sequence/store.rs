//! The effect of writes on the modeled store.

use super::rules::{Condition, Rules, UuidPer};
use super::setup::Setup;
use super::state::{
    Attempt, FIRST_IDENTITY, Node, Row, Shadow, Store, Watermark, Write, WriteTimes,
};

impl Store {
    pub(crate) fn absent() -> Self {
        Self {
            row: None,
            previous: None,
            record: None,
            identities: 0,
            reached: 0,
            skewed: false,
            local: None,
        }
    }

    /// Returns a store with an unused sequence.
    pub(crate) fn created() -> Self {
        Self {
            row: Some(Row::unused(0, FIRST_IDENTITY)),
            record: Some(FIRST_IDENTITY),
            identities: 1,
            ..Self::absent()
        }
    }

    /// Returns a store with a second creation record and no row.
    pub(crate) fn recreating() -> Self {
        let identities = FIRST_IDENTITY + 1;
        Self { record: Some(identities), identities, reached: 1, ..Self::absent() }
    }

    pub(crate) fn new_identity(&mut self) -> u8 {
        self.identities += 1;
        self.identities
    }

    /// Replaces the row, keeping the previous version.
    pub(crate) fn put(&mut self, row: Option<Row>) {
        self.previous = self.row.or(self.previous);
        self.row = row;
        self.reached = self.reached.max(row.map_or(0, |row| row.value));
    }

    /// Returns whether `write` would be applied if it arrived now.
    pub(crate) fn admits(&self, write: &Write, rules: &Rules, setup: &Setup) -> bool {
        match (write, self.row) {
            (Write::Reserve(attempt), Some(row)) => matches_condition(&row, attempt, rules, setup),
            (Write::Record(_), _) => self.record.is_none(),
            (Write::Insert { .. }, row) => row.is_none(),
            (Write::Recreate { old, .. }, Some(row)) => Watermark::from(row) == *old,
            // `UPDATE ... IF value = ?` never creates a row (S9).
            (Write::Reserve(_) | Write::Recreate { .. }, None) => false,
        }
    }

    /// Executes `write` and returns whether it was applied.
    pub(crate) fn execute(&mut self, write: &Write, rules: &Rules, setup: &Setup) -> bool {
        let applied = self.admits(write, rules, setup);
        if applied {
            self.apply(write);
        }
        applied
    }

    /// Applies `write` without checking its condition.
    pub(crate) fn apply(&mut self, write: &Write) {
        match (write, self.row) {
            (Write::Reserve(attempt), Some(row)) => {
                let node = attempt.node;
                let after = attempt.after;
                self.put(Some(row.overwritten(attempt.to, node, after, self.skewed)));
            }
            (Write::Recreate { to, created, .. }, Some(row)) => {
                let row = row.overwritten(*to, Node::EXTERNAL, None, self.skewed);
                self.put(Some(Row { created: *created, retired: false, ..row }));
            }
            (Write::Insert { value, created }, _) => {
                self.put(Some(Row::unused(*value, *created)));
            }
            (Write::Record(created), _) => self.record = Some(*created),
            (Write::Reserve(_) | Write::Recreate { .. }, None) => {}
        }
    }
}

fn matches_condition(row: &Row, attempt: &Attempt, rules: &Rules, setup: &Setup) -> bool {
    if !attempt.conditional {
        return true;
    }
    let value = row.value == attempt.old;
    let created = row.created == attempt.created;
    let same = |node| same_uuid(node, row.node, rules, setup);
    let node = attempt.old_node.is_none_or(same);
    match rules.condition {
        Condition::All => value && node && created,
        Condition::WithoutNode => value && created,
        Condition::WithoutCreated => value && node,
    }
}

impl Row {
    pub(crate) fn unused(value: u8, created: u8) -> Self {
        let node = Node::NIL;
        let written = WriteTimes::default();
        Self { value, node, after: None, created, retired: false, written }
    }

    /// Returns the row after a transaction. Cells with a future timestamp keep their contents.
    fn overwritten(self, value: u8, node: Node, after: Option<(u8, Node)>, skewed: bool) -> Self {
        let WriteTimes { shadow, brief, .. } = self.written;
        let written = WriteTimes {
            torn: shadow == Shadow::Value,
            ahead: skewed || shadow != Shadow::None,
            shadow,
            brief,
        };
        match shadow {
            Shadow::None => Self { value, node, after, written, ..self },
            Shadow::Value => Self { node, after, written, ..self },
            Shadow::Row => self,
        }
    }
}

/// Returns whether two attempts share a UUID under `rules` (S2).
pub(crate) fn same_uuid(a: Node, b: Node, rules: &Rules, setup: &Setup) -> bool {
    if !(a.is_client() && b.is_client()) {
        return a == b;
    }
    let handle = |node: Node| setup.handles[usize::from(node.client)];
    match rules.uuid {
        UuidPer::Attempt => a == b,
        UuidPer::Reservation => (a.client, a.reservation) == (b.client, b.reservation),
        UuidPer::Client => a.client == b.client,
        UuidPer::Process => handle(a) == handle(b),
    }
}

/// The result of comparing a row with a watermark (S4).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    Consistent,
    Behind,
    NodeChanged,
    Recreated,
}

/// Compares a row with a watermark, using `same` to compare nodes.
pub(crate) fn compare(
    watermark: Watermark,
    row: &Row,
    same: impl Fn(Node, Node) -> bool,
) -> Comparison {
    if row.created != watermark.created {
        Comparison::Recreated
    } else if row.value < watermark.value {
        Comparison::Behind
    } else if row.value == watermark.value && !same(watermark.node, row.node) {
        Comparison::NodeChanged
    } else {
        Comparison::Consistent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SETUP: Setup = Setup::processes(1, 1);
    const RULES: Rules = Rules::DESIGN;

    fn first_attempt() -> Write {
        let node = Node { client: 0, reservation: 0, attempt: 0 };
        let (old, old_node, created) = (0, Some(Node::NIL), FIRST_IDENTITY);
        Write::Reserve(Attempt {
            old,
            old_node,
            created,
            to: 1,
            node,
            after: None,
            conditional: true,
        })
    }

    #[test]
    fn a_write_is_applied_once_and_never_creates_a_row() {
        let mut store = Store::created();
        assert!(store.execute(&first_attempt(), &RULES, &SETUP));
        assert!(!store.execute(&first_attempt(), &RULES, &SETUP));
        assert_eq!(store.row.unwrap().value, 1);
        assert!(!Store::absent().execute(&first_attempt(), &RULES, &SETUP));
    }

    #[test]
    fn a_shadowed_write_is_applied_but_invisible() {
        for (shadow, shows_node) in [(Shadow::Value, true), (Shadow::Row, false)] {
            let mut store = Store::created();
            let created = Row::unused(0, FIRST_IDENTITY);
            let written = WriteTimes { shadow, ..created.written };
            store.row = Some(Row { written, ..created });
            assert!(store.execute(&first_attempt(), &RULES, &SETUP));
            let row = store.row.unwrap();
            assert_eq!((row.value, row.node.is_client()), (0, shows_node));
        }
    }
}
