//! The caller's part in a recovery.

use std::time::Duration;

use crate::error::Error;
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

    /// Returns the furthest ID in each source of an ordinary sequence's data.
    fn data(&mut self, name: &SequenceName, definition: Definition) -> Vec<Found> {
        Vec::new()
    }

    /// Adds the known keys of a per-key sequence to `values`, and returns the sources that could
    /// not be read. An error ends the run before it has changed anything.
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

/// A source, and its furthest ID or the reason why it could not be read.
type Found = (Source, Result<i64, StoreError>);

impl Evidence {
    /// Adds what an input has found.
    pub(super) fn add(&mut self, found: Vec<Found>) {
        for (source, result) in found {
            match result {
                Ok(value) => self.observations.push(Observation { source, value }),
                Err(error) => self.unreadable.push(Unreadable { source, error }),
            }
        }
    }
}
