//! Queries about which sequences stored code uses for which columns.

use super::{Analysis, Origin, Writer};
use crate::supply::{ColumnPath, CounterPath};

impl Writer {
    /// Returns the sequence whose value this writer stores unchanged.
    fn sequence(&self) -> Option<&CounterPath> {
        match &self.origin {
            Origin::Sequence(sequence) => Some(sequence),
            _ => None,
        }
    }
}

impl Analysis {
    /// Returns the sequences whose values code stores in `column` unchanged.
    pub(crate) fn stored_sequences(
        &self,
        column: &ColumnPath,
    ) -> impl Iterator<Item = &CounterPath> + use<'_> {
        self.writers(column).iter().filter_map(Writer::sequence)
    }

    /// Returns the sequences from which code may derive the values of `column`.
    pub(crate) fn related_sequences(
        &self,
        column: &ColumnPath,
    ) -> impl Iterator<Item = &CounterPath> + use<'_> {
        self.writers(column).iter().flat_map(|writer| &writer.sequences)
    }

    /// Returns the sequence of `column`, if code generates its values in no other way.
    pub(crate) fn only_sequence(&self, column: &ColumnPath) -> Option<&CounterPath> {
        let mut generators = self.writers(column).iter().filter(|writer| writer.generates_ids());
        let first = generators.next()?.sequence()?;
        generators.all(|writer| writer.sequence() == Some(first)).then_some(first)
    }

    /// Returns the lowercase path of each column that code may fill from a sequence, and whether
    /// it certainly does.
    pub(crate) fn fed_columns(&self) -> impl Iterator<Item = (&ColumnPath, bool)> {
        self.writers.iter().filter_map(|(column, writers)| {
            let is_fed = |writer: &Writer| writer.generates_ids() && !writer.sequences.is_empty();
            let is_certain = writers.iter().any(|writer| writer.sequence().is_some());
            writers.iter().any(is_fed).then_some((column, is_certain))
        })
    }

    /// Returns a trigger that stores new IDs in `column`, or also explicit ones if `explicit`.
    pub(crate) fn trigger_writing(&self, column: &ColumnPath, explicit: bool) -> Option<&str> {
        let counts = |writer: &&Writer| {
            explicit || matches!(writer.origin, Origin::Default | Origin::Sequence(_))
        };
        self.writers(column).iter().filter(counts).find_map(|writer| writer.trigger.as_deref())
    }

    /// Returns a trigger that stores values derived from `sequence` in any column.
    pub(crate) fn trigger_using(&self, sequence: &CounterPath) -> Option<&str> {
        let users = self.writers.values().flatten().filter(|own| own.sequences.contains(sequence));
        users.into_iter().find_map(|writer| writer.trigger.as_deref())
    }
}
