//! Runs the comparisons that a client's heartbeats call for (S31).

use std::sync::Mutex;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use uuid::Uuid;

use super::reconcile;
use super::standing::{MAX_PAUSE, Standing};
use crate::catalog::Catalog;
use crate::evidence::{Entry, MIN_RESTART};
use crate::runtime::{Start, lock};

/// The comparisons of one store handle.
#[derive(Default)]
pub(super) struct Comparisons {
    state: Mutex<State>,
    has_job: Notify,
}

#[derive(Default)]
struct State {
    standing: Standing,
    /// The job that has yet to begin.
    job: Option<Job>,
    /// Whether the store cannot keep the entry through which clients share a comparison.
    is_alone: bool,
}

enum Job {
    /// Compare everything, but not before this time.
    Compare(Instant),
    /// Another client has compared the databases, but could not see this host's watermarks.
    ExamineHost,
}

impl Comparisons {
    pub(super) fn is_starting(&self) -> bool {
        lock(&self.state).standing == Standing::Starting
    }

    pub(super) fn set_alone(&self) {
        lock(&self.state).is_alone = true;
    }

    /// Calls for a comparison that begins after this call, because writes may have been lost.
    pub(super) fn require(&self) {
        let mut state = lock(&self.state);
        // S29: a reservation that overlaps a loss is claimed by then, or checks its row again.
        // S35: no client claims in a former server any longer.
        state.job = Some(Job::Compare(Instant::now() + MIN_RESTART));
        state.standing = Standing::Comparing;
        self.has_job.notify_one();
    }

    /// Takes a [step](Standing::step) after a heartbeat, and returns the entry to write.
    pub(super) fn step(&self, client: Uuid, entry: Entry) -> Option<Entry> {
        let (mut state, now) = (lock(&self.state), Instant::now());
        let (before, (after, write)) = (state.standing, state.standing.step(client, entry, now));
        (state.standing, state.is_alone) = (after, false);
        state.job = Some(match (before, after) {
            // The wait has lasted for `MIN_RESTART`.
            (Standing::Waiting(_), Standing::Comparing) => Job::Compare(now),
            (Standing::Waiting(_), Standing::Complete(_)) => Job::ExamineHost,
            _ => return write,
        });
        self.has_job.notify_one();
        write
    }

    /// Runs the jobs until the future is dropped.
    pub(super) async fn run(&self, catalog: &Catalog, start: Start) {
        if start == Start::AfterPanic {
            // The interrupted job is no longer queued.
            self.require();
        }

        loop {
            let is_idle = timeout(MAX_PAUSE, self.has_job.notified()).await.is_err();
            if is_idle && lock(&self.state).is_alone {
                self.require();
            }
            let job = lock(&self.state).job.take();
            match job {
                Some(Job::Compare(at)) => {
                    sleep_until(at).await;
                    self.compare(catalog).await;
                }
                Some(Job::ExamineHost) if reconcile::examine_host(catalog).await.is_err() => {
                    self.require();
                }
                _ => {}
            }
        }
    }

    async fn compare(&self, catalog: &Catalog) {
        let (result, resumed) = reconcile::reconcile_through_outages(catalog).await;
        match result {
            Ok(refilled) => {
                if !refilled.is_empty() {
                    tracing::warn!(
                        sequences = refilled.len(),
                        "the independent store was behind, and was refilled from the store"
                    );
                }
                // A loss during the comparison may have affected rows that it had already passed.
                let mut state = lock(&self.state);
                if state.job.is_none() {
                    state.standing = Standing::Compared;
                }
            }
            Err(error) => {
                tracing::warn!(%error, hint = error.hint(), "cannot compare the store with its independent store; this will be retried");
                self.require();
            }
        }
        // An overloaded database misses heartbeats, and must not get even more work.
        sleep(resumed.elapsed()).await;
    }
}
