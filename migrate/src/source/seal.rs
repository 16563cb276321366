//! Keeps a closed counter closed when it is reset.
//!
//! No bounds stop a restarted sequence from issuing its start value. A sequence is therefore
//! narrowed to values that it has never issued, and its tables reject those. Counters that were
//! closed before release 0.1.5 have no seal until `cutover` runs again.
//!
//! Once the counter is closed, a counter fence stops only the counter, whereas a table fence also
//! rejects rows beyond the existing IDs.

use lamport_seq::__private::boxed;

use super::{Batch, Catalog as _, Database, Driver, dispatch};
use crate::error::Error;
use crate::supply::{Fence, Supply};

/// Name prefix of the constraint or trigger that seals a column.
pub(super) const SEAL: &str = "lseq_sealed_";

/// The error of a trigger that seals a column.
pub(super) const MESSAGE: &str = "lseq migrate: this counter is closed; take IDs from its sequence";

/// What a sealed column rejects.
#[derive(Clone, Copy, Debug)]
pub(super) enum Seal {
    /// Every update, because the column is a counter.
    Updates,
    /// Rows that would take an ID from the table's own counter.
    MissingId,
    /// The lowest and highest ID that its sequence could issue after a reset, and those between.
    Ids([i64; 2]),
}

impl Seal {
    /// Returns the event and the condition of a trigger for the quoted `column`.
    pub(super) fn trigger(self, column: &str) -> (&'static str, String) {
        match self {
            Self::Updates => ("BEFORE UPDATE", format!("NEW.{column} IS NOT NULL")),
            Self::MissingId => ("BEFORE INSERT", format!("COALESCE(NEW.{column}, 0) < 1")),
            Self::Ids([low, high]) => {
                ("BEFORE INSERT", format!("NEW.{column} BETWEEN {low} AND {high}"))
            }
        }
    }
}

impl Database {
    /// Returns the statements that seal a closed supply, so that it stays closed even if its
    /// counter is reset. The list is empty if the seal is complete, and `None` if the supply needs
    /// no seal.
    #[boxed]
    pub(crate) async fn seal(
        &mut self,
        supply: &Supply,
        fence: Fence,
        boundary: i64,
    ) -> Result<Option<Vec<Batch>>, Error> {
        let mut batches = Vec::new();
        let mut seals = Vec::new();

        if let Some((column, _)) = self.counter_table(supply) {
            // The application takes IDs from a counter table by updating it.
            seals.push((column, Seal::Updates));
        } else if let Some(counter) = &supply.counter {
            // A restarted sequence always issues its start value. It is therefore narrowed to
            // `ids`, which its tables then reject.
            let (statements, ids) = match &mut self.driver {
                Driver::Postgres(postgres) => postgres.seal_sequence(counter, boundary).await?,
                Driver::MySql(mariadb) => mariadb.seal_sequence(counter, boundary).await?,
                // The other sources have no sequence objects.
                _ => return Ok(None),
            };
            batches.push(Batch::new(counter, statements));
            // A closed table fence rejects these IDs already.
            if fence == Fence::Counter {
                seals.extend(supply.columns.iter().map(|column| (column.clone(), Seal::Ids(ids))));
            }
        }

        // After a reset, an auto-increment column would generate IDs low enough to pass a table
        // fence. A closed counter fence needs no seal here, because it rejects rows without an ID.
        for column in supply.columns.iter().filter(|_| fence == Fence::Table) {
            if self.has_counters() && self.generates_ids(&Supply::of(column.clone())) {
                seals.push((column.clone(), Seal::MissingId));
            }
        }

        for (column, seal) in seals {
            let mut statements =
                dispatch!(self, database => database.seal(&column, seal, boundary).await)?;
            // PostgreSQL seals a column with a constraint, which would also reject every update of
            // a row that already has one of these IDs. Such a column is left unsealed.
            if let Seal::Ids(ids) = seal
                && self.is_postgres()
                && !statements.is_empty()
                && self.has_rows(&column, ids, 1).await?
            {
                statements.clear();
            }
            batches.push(Batch::new(&column, statements));
        }

        let is_needed = !batches.is_empty();
        batches.retain(|batch| !batch.statements.is_empty());
        Ok(is_needed.then_some(batches))
    }
}
