//! The effect of writes on the lease row.

use super::state::{Condition, Row, Sets, Shadow, State, Violation, Write};

impl Write {
    /// Returns whether `row` satisfies the write's condition.
    pub(crate) fn matches(&self, row: Option<Row>) -> bool {
        match (self.condition, row) {
            (Condition::NoRow, row) => row.is_none(),
            (Condition::Row { token, node, renewal }, Some(row)) => {
                let renewed = renewal.is_some_and(|renewal| renewal != row.renewal);
                row.token == token && row.node == node && !renewed
            }
            (Condition::Row { .. }, None) => false,
            (Condition::Always, _) => true,
        }
    }

    /// Returns `row` after the write.
    pub(crate) fn apply_to(&self, row: Option<Row>) -> Option<Row> {
        match self.sets {
            Sets::All(row) => Some(row),
            Sets::Renewal { renewal, token, ttl } => row.map(|row| {
                let token = token.unwrap_or(row.token);
                Row { token, renewal, free: row.free && !ttl, ..row }
            }),
        }
    }
}

impl State {
    /// Executes `write` and returns whether it was applied.
    pub(crate) fn execute(&mut self, write: &Write) -> bool {
        let applied = write.matches(self.row);
        // S7: a shadowed write is reported as applied but stays invisible.
        if applied && self.shadow == Shadow::None {
            let row = write.apply_to(self.row);
            let is_renewal = matches!(write.sets, Sets::Renewal { .. });
            if is_renewal
                && self.row.is_some_and(|row| row.free)
                && row.is_some_and(|row| !row.free)
            {
                self.violation = Some(Violation::Resurrected);
            }
            self.put(row);
        }
        applied
    }

    /// Replaces the row, keeping the previous version.
    pub(crate) fn put(&mut self, row: Option<Row>) {
        self.previous = self.row;
        self.row = row;
    }
}
