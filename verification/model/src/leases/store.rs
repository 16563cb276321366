//! The store: what transactions do to a row.

use super::state::{Condition, Row, Sets, Shadow, State, Violation, Write};

impl Write {
    /// Whether it would be applied to this row.
    pub(crate) fn meets(&self, row: Option<Row>) -> bool {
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

    /// What it makes of this row.
    pub(crate) fn changes(&self, row: Option<Row>) -> Option<Row> {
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
    /// Carries out one write. Gives whether it was applied.
    pub(crate) fn carry(&mut self, write: &Write) -> bool {
        let applied = write.meets(self.row);
        // S7: what is written under a shadow is applied, and doesn't show.
        if applied && self.shadow == Shadow::None {
            let row = write.changes(self.row);
            let is_renewal = matches!(write.sets, Sets::Renewal { .. });
            if is_renewal
                && self.row.is_some_and(|row| row.free)
                && row.is_some_and(|row| !row.free)
            {
                self.violation = Some(Violation::HeldByNobody);
            }
            self.put(row);
        }
        applied
    }

    /// Puts another row in the place of this one.
    pub(crate) fn put(&mut self, row: Option<Row>) {
        self.previous = self.row;
        self.row = row;
    }
}
