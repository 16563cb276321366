//! Reports contention as the cause of a failure, where the store's own error suggests an outage.

use super::Protocol;
use super::turns::Contention;
use crate::error::{CONTENTION_HINT, Error};
use crate::store::StoreError;

impl Protocol {
    /// Returns the error for a reservation that other clients are holding up, if they are.
    pub(crate) fn contended(&self) -> Option<Error> {
        let Contention { conflicts, waited } = self.turns.contention()?;
        Some(Error::Contended { sequence: self.name().clone(), conflicts, waited })
    }

    /// Names contention in `error` if that has caused it. An unknown outcome stays unknown (S3).
    pub(crate) fn explain_contention(&self, error: Error) -> Error {
        let Some(contended) = self.contended() else { return error };
        match error {
            Error::Unavailable { source, .. } if source.as_ref().is_none_or(is_unexplained) => {
                contended
            }
            Error::Unknown { location, source } if is_unexplained(&source) => {
                let kind = source.kind();
                let source = source.context(kind, "other clients were competing for the sequence");
                Error::Unknown { location, source: source.with_hint(CONTENTION_HINT) }
            }
            error => error,
        }
    }
}

/// Returns whether `error` comes from the store, and has no known remedy.
fn is_unexplained(error: &StoreError) -> bool {
    error.place().is_none() && error.hint().is_none()
}
