//! The caller's part in a recovery.

use std::time::Duration;

use crate::error::Error;
use crate::recovery::source::ScannedColumn;
use crate::recovery::{Evidence, KeyValues, Observation, RecoveryOptions, Source, Unreadable};
use crate::store::StoreError;
use crate::values::{Definition, SequenceName};

/// Supplies evidence from outside the store, and shows progress. Methods may block.
#[expect(unused_variables, reason = "the names document the default methods")]
pub trait Input {
    /// Returns the sequences that this input has evidence of.
    fn names(&self) -> Vec<SequenceName> {
        Vec::new()
    }

    /// Adds the saved states of a sequence to its options.
    fn saved(&self, name: &SequenceName, options: RecoveryOptions) -> RecoveryOptions {
        options
    }

    /// Asks for all known columns of a sequence, because its other evidence may be incomplete.
    /// Otherwise, [`data`](Self::data) and [`keys`](Self::keys) scan only those that the operator
    /// has requested.
    fn request_data(&mut self, name: &SequenceName) {}

    /// Returns whether the operator has requested the scan of a column of this sequence.
    fn is_data_requested(&self, name: &SequenceName) -> bool {
        false
    }

    /// Scans the columns of an ordinary sequence that no earlier call has scanned.
    fn data(&mut self, name: &SequenceName, definition: Option<Definition>) -> Vec<Found> {
        Vec::new()
    }

    /// Adds the known keys of a per-key sequence to `values`, and returns the result of each
    /// scan. An error ends the run before it has changed anything.
    fn keys(&mut self, name: &SequenceName, values: &mut KeyValues) -> Result<Vec<Found>, Error> {
        Ok(Vec::new())
    }

    /// Returns a callback that receives the number of keys done and their total.
    fn progress(&self) -> Box<dyn FnMut(u64, u64) + Send> {
        Box::new(|_, _| ())
    }

    /// Announces a wait for running servers.
    fn waiting(&self, time: Duration) {}
}

impl Input for () {}

/// The result of scanning a column.
type Found = Result<ScannedColumn, (Source, StoreError)>;

impl Evidence {
    /// Adds what an input has found.
    pub(super) fn add(&mut self, found: Vec<Found>) {
        for result in found {
            match result {
                Ok(column) => {
                    if let Some(value) = column.furthest.filter(|_| !self.is_per_key) {
                        let source = Source::Data(column.name.clone());
                        self.observations.push(Observation { source, value });
                    }
                    self.columns.push(column);
                }
                Err((source, error)) => self.unreadable.push(Unreadable { source, error }),
            }
        }
    }
}
