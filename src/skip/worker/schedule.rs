//! Orders the recoveries, so that no caller waits for a sequence that it does not use.
//!
//! A *sweep* recovers a whole set of sequences in the background. Sweeps and callers have separate
//! permits, which limit their concurrent recoveries. Only one of them recovers a sequence at a
//! time.

use std::collections::BTreeSet;
use std::sync::Mutex;

use futures_util::{StreamExt as _, stream};
use tokio::sync::Semaphore;

use super::Worker;
use crate::crashes::Losses;
use crate::error::Error;
use crate::runtime::{ClientRng, lock};
use crate::values::SequenceName;

/// How many sequences a sweep examines at a time. Callers get as many again.
const CONCURRENCY: u32 = 8;

impl Worker {
    /// Recovers the sequences that callers wait for, until the future is dropped.
    pub(super) async fn serve_callers(&self) {
        let permits = &Semaphore::new(CONCURRENCY as usize);
        let requests = stream::repeat(()).then(|()| async {
            let permit = permits.acquire().await.ok();
            loop {
                while let Some((name, losses)) = self.guard.take_wanted() {
                    let is_due = self.must_skip(&name, &losses) || self.queue().is_due(&name);
                    if is_due && lock(&self.active).insert(name.clone()) {
                        return (name, losses, permit);
                    }
                }
                self.guard.changed().await;
            }
        });

        let recoveries = requests.for_each_concurrent(None, |(name, losses, permit)| async move {
            // A sweep tries again, and reports the failure.
            drop(self.recover(&name, &losses, permit).await);
            lock(&self.active).remove(&name);
        });
        recoveries.await;
    }

    /// Recovers `names`, several at a time. If any of them fail, returns the latest error.
    pub(super) async fn sweep(
        &self,
        names: BTreeSet<SequenceName>,
        losses: &Losses,
    ) -> Result<(), Error> {
        let permits = &Semaphore::new(CONCURRENCY as usize);
        let failures = &Mutex::new(Vec::new());

        let mut names = Vec::from_iter(names);
        // Clients that work in the same order would contend for every row, so start at a random
        // name. Any order is correct, so a failure to get a random number is ignored.
        let start = ClientRng::draw(self.entropy.clone()).map_or(0, |rng| rng.below(names.len()));
        names.rotate_left(start);

        let recoveries = stream::iter(names)
            .then(|name| async { (name, permits.acquire().await.ok()) })
            .for_each_concurrent(None, |(name, mut permit)| async move {
                // After this many failures, the store is probably unavailable. Leave out the
                // remaining sequences, which would each wait for their timeout too.
                if lock(failures).len() >= 2 * CONCURRENCY as usize {
                    return;
                }

                // If the sequence is already being recovered for a caller, wait for that to end.
                // Give up the permit, so that the wait does not hold up other sequences.
                while !lock(&self.active).insert(name.clone()) {
                    permit = None;
                    self.guard.changed().await;
                }

                let result = self.recover(&name, losses, permit).await;
                lock(&self.active).remove(&name);
                lock(failures).extend(result.err());
            });
        recoveries.await;

        lock(failures).pop().map_or(Ok(()), Err)
    }
}
