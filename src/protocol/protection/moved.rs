//! Keeps clients from creating sequences in a store that `lseq move` has replaced.
//!
//! The new store does not know such a sequence, so other clients could create it there as well.

use tokio::time::Instant;

use crate::error::Error;
use crate::protocol::Protocol;
use crate::protocol::retry::Retry;
use crate::store::{StoreError, StoreErrorKind};
use crate::values::SequenceName;

/// The scope of the journal whose only entry is open while the store is replaced.
pub(crate) const SCOPE: &str = "journal/store";

/// Returns the name of that entry.
pub(crate) fn entry_name() -> Result<SequenceName, Error> {
    Ok(SequenceName::new("moved")?)
}

impl Protocol {
    /// Fails if the sequences of this store were moved to another one.
    pub(in crate::protocol) async fn check_store_not_moved(
        &self,
        deadline: Instant,
    ) -> Result<(), Error> {
        let Some(table) = self.store.watermarks() else { return Ok(()) };
        let (table, name) = (&table, &entry_name()?);
        let read = async move |until| match table.read_watermarks(SCOPE, name, until).await {
            // A client that keeps no watermarks in the store needs neither the table nor a grant.
            Err(error) if error.kind() == StoreErrorKind::Refused => Ok(Vec::new()),
            result => result,
        };
        let mut retry = Retry::until(deadline);
        let entries = self.retry_read(&mut retry, |_, until| Box::pin(read(until))).await?;
        if entries.first().is_none_or(|entry| entry.row.timestamp.value % 2 == 0) {
            return Ok(());
        }
        let message = format!(
            "its sequences were moved to another store, so `{}` was not created",
            self.name()
        );
        let error = StoreError::new(StoreErrorKind::Refused, message);
        Err(self
            .state
            .refusal(error.with_hint("restart this client with the URL of the new store")))
    }
}
