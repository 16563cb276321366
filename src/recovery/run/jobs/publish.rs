//! Copies this host's evidence of lost writes to the store, and moves no row (S19).

use tokio::time::Instant;

use crate::catalog::disk;
use crate::error::Error;
use crate::recovery::Concern;
use crate::recovery::run::steps::Step;
use crate::recovery::run::{Input, RecoveryRun};

impl<I: Input> RecoveryRun<I> {
    pub(in crate::recovery::run) async fn publish_evidence(&mut self) -> Result<(), Error> {
        let began = Instant::now();
        let published = self.take_step(Step::Publish).await;
        for plan in self.decision.sequences.iter_mut().flat_map(|it| it.plan.as_mut()) {
            plan.blockers.retain(hides_evidence);
        }
        published?;

        self.check_plans()?;
        self.announce_host().await?;
        disk::await_sync(&self.catalog, began).await
    }
}

/// Returns whether a blocker means that some of this host's watermarks were not published.
fn hides_evidence(blocker: &Concern) -> bool {
    !matches!(
        blocker,
        Concern::NoDefinition
            | Concern::NoEvidence
            | Concern::NoKeyEvidence
            | Concern::UnnamedKeys
            | Concern::OutOfBounds(_)
            | Concern::LargeJump(_)
    )
}
