//! Returns a store to service that has lost its declaration, as in a `TRUNCATE` (S32).
//!
//! Such a store may have forgotten any number of sequences, so clients refuse to create or reserve
//! from all of them. Only a recovery ends that, by writing the declaration again.

use tokio::time::Instant;

use super::{Input, RecoveryRun};
use crate::error::Error;
use crate::evidence::{Declaration, Journal, refused};

impl<I: Input> RecoveryRun<I> {
    /// Finds out whether the store has lost its declaration, which proves lost writes.
    pub(super) async fn find_lost_protection(&mut self) -> Result<(), Error> {
        let lost = self.catalog.with_journal(|journal: Journal<'_>| async move {
            journal.lost_protection(&journal.read_declarations().await?).await
        });
        let lost = match lost.await {
            // The operator has been told which locations are unreadable.
            Err(_) if !self.unlisted.is_empty() => None,
            lost => lost?,
        };

        // `lseq init` declares a watermark store again, because that needs its own checks.
        self.lost_protection = lost.filter(|protection| *protection != Declaration::Independent);
        self.has_new_loss |= self.lost_protection.is_some();
        Ok(())
    }

    /// Fails if no source names any sequence of an emptied store. If that returned to service, a
    /// client could create each of them from its start.
    pub(super) fn check_emptied_store(&self) -> Result<(), Error> {
        if self.lost_protection.is_none() || !self.candidates.is_empty() {
            return Ok(());
        }
        Err(self.catalog.store.refused(refused(
            "the store has lost its contents, and no evidence names its sequences; nothing was \
             changed",
            "pass --from with its latest backup, or --config with a file that lists its tables \
             under [columns]. If its IDs no longer matter, drop the keyspace and start again",
        )))
    }

    /// Declares the lost protection again. The recovered rows must already be on disk, or a crash
    /// could leave the store in service without them.
    pub(super) async fn restore_protection(&mut self) -> Result<(), Error> {
        let Some(protection) = self.lost_protection.filter(|_| !self.is_unanswered) else {
            return Ok(());
        };
        let began = Instant::now();
        let catalog = self.catalog.for_recovery();
        let restored = catalog.with_journal(|journal| journal.restore_declaration(protection));
        restored.await.map_err(Error::after_change)?;

        // With `skip-ahead`, this also records the nodes' start times again, without which a crash
        // would go unnoticed.
        self.await_disks(began).await
    }
}
