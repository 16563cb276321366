//! Applies other clients' changes to the sequences of a store handle (S20).
//!
//! `inbox.rs` finds new notices, `audit.rs` finds losses that no client has reported, and
//! `check.rs` discards buffered IDs, stops or resumes. `recheck.rs` ends the stops that have
//! outlasted their cause.

mod audit;
mod check;
mod inbox;
mod recheck;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use tokio::sync::Mutex;
use tokio::time::sleep;

use self::audit::Audit;
use self::check::{Outcome, Reason, check};
use self::inbox::Inbox;
use self::recheck::Recheck;
use super::handle::StoreHandle;
use super::protection::CrashRecovery;
use crate::runtime::{Entropy, OsEntropy, Start, boxed};
use crate::values::SequenceName;

/// The timeout of a routine read. It is short, so that a stalled node delays only one round.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// How many sequences are read at a time.
const CONCURRENCY: usize = 32;

/// Makes the generators of a store handle follow changes that other processes make.
///
/// A [`Client`](crate::Client) runs a follower for you.
///
/// Without a follower, a generator notices a change only at its next reservation. With one:
///
/// - After an [advance](crate::Catalog::advance), it burns the buffered IDs that are excluded.
/// - After a [drop](crate::Catalog::drop) or a detected loss, it stops.
/// - After `lseq recover`, a stopped sequence [can be reopened](crate::Sequence::can_reopen) on the
///   same handle. So can one whose lost writes have returned, for example in a repair of the
///   cluster.
///
/// An idle follower sends at most three reads per round, regardless of the number of sequences.
/// Store failures are logged and retried; buffered IDs are still issued in the meantime. Use one
/// follower per handle.
#[must_use = "a follower does nothing unless it is run or polled"]
pub struct Follower {
    pub(crate) store: StoreHandle,
    pub(crate) entropy: Arc<dyn Entropy>,
    inbox: Inbox,
    audit: Audit,
    recheck: Recheck,
    /// The sequences to check. A notice stays until its check succeeds.
    pending: BTreeMap<SequenceName, Reason>,
    /// Dropping this ends the automatic recovery.
    pub(crate) recovery: Option<Arc<()>>,
}

impl Follower {
    /// The pause between the rounds of [`run`](Self::run).
    pub const INTERVAL: Duration = Duration::from_secs(1);

    /// Creates a follower and polls once.
    ///
    /// Call this before opening sequences. A follower cannot tell whether a generator is older than
    /// an existing notice, so it burns that generator's buffered IDs.
    pub async fn new(store: &StoreHandle) -> Self {
        Self::with_entropy(store, Arc::new(OsEntropy)).await
    }

    /// Like [`new`](Self::new), but draws retry delays from `entropy`.
    #[boxed]
    pub(crate) async fn with_entropy(store: &StoreHandle, entropy: Arc<dyn Entropy>) -> Self {
        let mut follower = Self {
            store: store.clone(),
            entropy,
            inbox: Inbox::default(),
            audit: Audit::default(),
            recheck: Recheck::new(),
            pending: BTreeMap::new(),
            recovery: None,
        };
        follower.poll().await;
        follower
    }

    /// Polls until the future is dropped, and continues after a round that panics.
    pub async fn run(self) {
        let store = self.store.clone();
        let tasks = store.tasks();
        let follower = &Mutex::new(self);
        let follow = |start| async move { follower.lock().await.follow(start).await };
        tasks.supervise("follower", follow).await;
    }

    async fn follow(&mut self, start: Start) {
        if start == Start::AfterPanic {
            // The interrupted round may have found a loss that it had yet to queue.
            self.audit.sweep();
        }

        loop {
            sleep(Self::INTERVAL).await;
            self.poll().await;
        }
    }

    /// Runs one round, and returns the sequences that an operator has changed.
    ///
    /// # Cancel safety
    ///
    /// The next round completes any unfinished checks, but does not report the finished ones.
    pub async fn poll(&mut self) -> Vec<SequenceName> {
        for (name, reason) in self.inbox.read(&self.store).await {
            if !reason.is_from_operator() {
                self.audit.sweep();
            }
            self.enqueue(name, reason);
        }
        let mut changed = self.check_pending().await;
        self.recheck.run(&self.store, &self.entropy).await;

        // S25: the skip repairs the rows that a crash has set back, so they need not stop.
        if self.store.protection().crash_recovery().is_some_and(CrashRecovery::may_be_due) {
            return changed;
        }

        let suspects = self.audit.suspects(&self.store).await;
        if !suspects.is_empty() {
            for name in suspects {
                self.enqueue(name, Reason::Suspicion);
            }
            changed.extend(self.check_pending().await);
            // Suspects that wait for a replica would pile up and delay the notices (S37). The audit
            // finds them again.
            self.pending.retain(|_, reason| *reason != Reason::Suspicion);
        }
        changed
    }

    fn enqueue(&mut self, name: SequenceName, reason: Reason) {
        let queued = self.pending.entry(name).or_insert(reason);
        *queued = reason.and(*queued);
    }

    async fn check_pending(&mut self) -> Vec<SequenceName> {
        let store = &self.store;
        let entropy = &self.entropy;
        let mut checks = stream::iter(self.pending.clone())
            .map(|(name, reason)| async move {
                (check(store, &name, reason, entropy.clone()).await, name)
            })
            .buffer_unordered(CONCURRENCY);

        let mut changed = Vec::new();
        while let Some((outcome, name)) = checks.next().await {
            if outcome == Outcome::Lost {
                self.audit.sweep();
            }
            if outcome != Outcome::Retry
                && self.pending.remove(&name).is_some_and(Reason::is_from_operator)
            {
                changed.push(name);
            }
        }
        changed
    }
}

/// Lets a sequence that has stopped on `store` be reopened, if its recovery covers everything that
/// the handle knows (S20).
#[boxed]
pub(crate) async fn resume_recovered(
    store: &StoreHandle,
    name: &SequenceName,
    entropy: Arc<dyn Entropy>,
) {
    if store.tracked(name).is_some_and(|state| state.check().is_err()) {
        check(store, name, Reason::Change, entropy).await;
    }
}

impl fmt::Debug for Follower {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Follower")
            .field("store", &self.store)
            .field("pending", &self.pending)
            .finish_non_exhaustive()
    }
}
