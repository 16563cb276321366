//! Runs the reconciliations that a client's heartbeats call for (S31).

mod election;
mod standing;

use std::sync::Mutex;

use futures_util::future::join;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use uuid::Uuid;

use self::election::{Comparison, Elected, elect};
use self::standing::{MAX_PAUSE, Standing};
use super::reconcile;
use crate::catalog::Catalog;
use crate::crashes::MIN_RESTART;
use crate::evidence::Entry;
use crate::runtime::{ClientRng, Start, boxed, lock};

/// A client reconciles by itself after this many elections have led to no complete reconciliation.
const MAX_ELECTIONS: u32 = 3;

/// The reconciliations of one store handle.
#[derive(Default)]
pub(crate) struct Comparisons {
    state: Mutex<State>,
    has_job: Notify,
}

#[derive(Default)]
struct State {
    standing: Standing,
    /// The job that has yet to begin.
    job: Option<Job>,
    /// Whether the store cannot keep the entry through which clients share a reconciliation.
    is_alone: bool,
}

enum Job {
    /// Writes may have been lost, which other clients have probably noticed too.
    Elect,
    /// Reconcile everything, but not before this time.
    Compare(Instant),
    /// Another client has reconciled the databases, but could not see this host's watermarks.
    ExamineHost,
}

impl Comparisons {
    pub(super) fn is_starting(&self) -> bool {
        lock(&self.state).standing == Standing::Starting
    }

    pub(super) fn set_alone(&self) {
        lock(&self.state).is_alone = true;
    }

    /// Calls for a reconciliation that begins after this call, because writes may have been lost.
    pub(super) fn require(&self) {
        self.queue(Job::Elect);
    }

    /// Like [`require`](Self::require), but does not make the other clients wait for this one.
    fn require_own(&self) {
        self.queue(Job::Compare(earliest_start()));
    }

    fn queue(&self, job: Job) {
        let mut state = lock(&self.state);
        state.job = Some(job);
        state.standing = Standing::Comparing;
        self.has_job.notify_one();
    }

    /// Updates the [standing](Standing::after_heartbeat), and returns the entry to write.
    pub(super) fn after_heartbeat(&self, client: Uuid, entry: Entry) -> Option<Entry> {
        let mut state = lock(&self.state);
        let now = Instant::now();

        let was_waiting = matches!(state.standing, Standing::Waiting(_));
        let (standing, write) = state.standing.after_heartbeat(client, entry, now);
        state.standing = standing;
        state.is_alone = false;

        let job = match standing {
            // The wait has lasted for `MIN_RESTART`, so the reconciliation need not wait again.
            Standing::Comparing if was_waiting => Job::Compare(now),
            Standing::Complete(_) if was_waiting => Job::ExamineHost,
            _ => return write,
        };
        state.job = Some(job);
        self.has_job.notify_one();
        write
    }

    /// Runs the jobs until the future is dropped.
    pub(super) async fn run(&self, catalog: &Catalog, start: Start) {
        if start == Start::AfterPanic {
            // The interrupted job is no longer queued.
            self.require_own();
        }

        loop {
            let is_idle = timeout(MAX_PAUSE, self.has_job.notified()).await.is_err();
            if is_idle && lock(&self.state).is_alone {
                self.require_own();
            }

            let job = lock(&self.state).job.take();
            match job {
                Some(Job::Elect) => self.share(catalog).await,
                Some(Job::Compare(at)) => self.compare(catalog, at, None).await,
                Some(Job::ExamineHost) if reconcile::examine_host(catalog).await.is_err() => {
                    self.require_own();
                }
                _ => {}
            }
        }
    }

    /// Reconciles for all clients that have noticed a possible loss, or waits for the one that
    /// does.
    async fn share(&self, catalog: &Catalog) {
        let mut abandoned = None;
        for _ in 0..MAX_ELECTIONS {
            let Some(id) = random_id(catalog) else { break };
            match elect(&catalog.store, id, abandoned).await {
                Ok(Elected::ThisClient(comparison)) => return self.lead(catalog, comparison).await,
                Ok(Elected::OtherClient(comparison)) => {
                    abandoned = Some(comparison.id());
                    if follow(catalog, comparison).await {
                        return self.set_compared();
                    }
                }
                Ok(Elected::Nobody) => {}
                Err(_) => break,
            }
        }
        self.compare(catalog, earliest_start(), None).await;
    }

    async fn lead(&self, catalog: &Catalog, comparison: Comparison<'_>) {
        let (on_success, completed) = oneshot::channel();
        let compare = self.compare(catalog, earliest_start(), Some(on_success));
        if let ((), Err(error)) = join(compare, comparison.publish(completed)).await {
            tracing::debug!(%error, "cannot share the comparison with the other clients");
        }
    }

    /// Waits until `at`, and then gives the store and its watermark store what only the other has.
    /// Signals `on_success` if that completes, and otherwise queues another reconciliation.
    #[boxed]
    async fn compare(
        &self,
        catalog: &Catalog,
        at: Instant,
        on_success: Option<oneshot::Sender<()>>,
    ) {
        sleep_until(at).await;
        let (result, resumed) = reconcile::reconcile_through_outages(catalog).await;
        if let Some(on_success) = on_success.filter(|_| result.is_ok()) {
            // This fails only if nobody waits for the signal any longer.
            let _ = on_success.send(());
        }

        match result {
            Ok(reconciled) => {
                self.set_compared();
                if !reconciled.is_empty() {
                    tracing::warn!(
                        sequences = reconciled.len(),
                        "the watermark store was behind, so the rows were copied to it"
                    );
                }
            }
            Err(error) => {
                tracing::warn!(%error, hint = error.hint(), "cannot compare the store with its watermark store; this will be retried");
                self.require_own();
            }
        }

        // Rest for as long as the reconciliation has run since its start or the latest outage. An
        // overloaded database misses heartbeats, and would otherwise get one reconciliation after
        // another.
        sleep(resumed.elapsed()).await;
    }

    fn set_compared(&self) {
        let mut state = lock(&self.state);
        // A loss during the reconciliation may have affected rows that it had already passed.
        if state.job.is_none() {
            state.standing = Standing::Compared;
        }
    }
}

/// Returns whether another client's reconciliation has completed. Meanwhile examines this host's
/// watermarks, which that client cannot see.
async fn follow(catalog: &Catalog, comparison: Comparison<'_>) -> bool {
    let examine = async {
        sleep_until(earliest_start()).await;
        reconcile::examine_host(catalog).await
    };
    let (is_complete, examined) = join(comparison.completes(), examine).await;
    is_complete && examined.is_ok()
}

/// Returns when a reconciliation may start for the losses so far. By then, a reservation that
/// overlaps one is claimed or checks its row again (S29), and no client claims in a former server
/// (S35).
fn earliest_start() -> Instant {
    Instant::now() + MIN_RESTART
}

fn random_id(catalog: &Catalog) -> Option<u64> {
    let uuid = ClientRng::draw(catalog.entropy.clone()).ok()?.attempt().ok()?;
    Some(uuid.as_u64_pair().1)
}
