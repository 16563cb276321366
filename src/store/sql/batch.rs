//! Merges concurrent reads, or concurrent claims, into one request. They then share a connection,
//! the check of the server's state and the sync of the commit.
//!
//! A request is built after its operations were queued, so each read reflects every earlier raise.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout, timeout_at};

use super::connection::Row;
use super::dialect::{ClaimWrite, Dialect, STORED};
use super::failure;
use super::pool::Pool;
use crate::runtime::concurrent::spawn;
use crate::runtime::{self, boxed, lock};
use crate::store::StoreError;
use crate::values::SequenceName;

/// The most reads in one request. The server parses a `UNION` recursively.
const MAX_READS: usize = 100;
/// The longest that a request holds up the next one.
const MAX_DELAY: Duration = Duration::from_secs(1);

/// A scope and a name whose watermarks are read.
pub(super) type Subject = (String, SequenceName);

/// What one caller asks for.
pub(super) struct Operation {
    pub(super) claim: Option<ClaimWrite>,
    /// These follow the commit of the claim.
    pub(super) reads: Vec<Subject>,
}

/// The part of a response that answers one operation.
pub(super) struct Answer {
    /// The state of the server, which determines whether the rest can be trusted.
    pub(super) state: String,
    pub(super) is_stored: bool,
    /// The watermarks for each read.
    pub(super) found: Vec<Vec<String>>,
}

/// Sends queued operations, one request at a time. Clones share their queue.
#[derive(Clone, Default)]
pub(super) struct Batcher(Arc<Mutex<Queue>>);

#[derive(Default)]
struct Queue {
    callers: VecDeque<Caller>,
    /// Whether a task is sending the requests.
    has_task: bool,
}

struct Caller {
    operation: Operation,
    deadline: Instant,
    reply: oneshot::Sender<Result<Answer, StoreError>>,
}

impl Batcher {
    /// Runs `operation` in the next request.
    #[boxed]
    pub(super) async fn run(
        &self,
        pool: &Pool,
        operation: Operation,
        deadline: Instant,
    ) -> Result<Answer, StoreError> {
        let (reply, answer) = oneshot::channel();
        lock(&self.0).callers.push_back(Caller { operation, deadline, reply });

        // This lets the other operations of the caller's task join the request.
        yield_now().await;
        let start = async {
            let mut queue = lock(&self.0);
            if !queue.callers.is_empty() && !queue.has_task {
                queue.has_task = true;
                runtime::spawn(self.clone().send_all(pool.clone()));
            }
        };
        runtime::in_background(Box::pin(start)).await;

        let answer = timeout_at(deadline, answer).await.map_err(|_| failure::timed_out())?;
        answer.map_err(failure::unavailable)?
    }

    async fn send_all(self, pool: Pool) {
        while let Some(callers) = self.take() {
            drop(timeout(MAX_DELAY, spawn(send(pool.clone(), callers))).await);
        }
    }

    /// Returns the callers of the next request, or `None` if the task must end.
    fn take(&self) -> Option<Vec<Caller>> {
        let mut queue = lock(&self.0);
        queue.callers.retain(|caller| !caller.reply.is_closed());
        queue.has_task = !queue.callers.is_empty();

        let mut batch = Vec::new();
        let mut reads = 0;
        while reads < MAX_READS
            && let Some(caller) = queue.callers.pop_front()
        {
            reads += caller.operation.reads.len().max(1);
            batch.push(caller);
        }
        queue.has_task.then_some(batch)
    }
}

/// Sends one request, which lasts until the latest deadline of `callers`.
async fn send(pool: Pool, mut callers: Vec<Caller>) {
    let Some(deadline) = callers.iter().map(|caller| caller.deadline).max() else { return };
    // Two requests that lock their rows in the same order do not deadlock.
    callers.sort_by(|a, b| a.operation.claim.cmp(&b.operation.claim));

    // The label of a claim is the index of its caller. The reads have the following ones, and the
    // keys of one sequence share theirs.
    let mut labels = BTreeMap::new();
    for subject in callers.iter().flat_map(|caller| &caller.operation.reads) {
        let next = callers.len() + labels.len();
        labels.entry(subject.clone()).or_insert(next);
    }
    let claims = callers
        .iter()
        .enumerate()
        .filter_map(|(label, caller)| caller.operation.claim.as_ref().map(|claim| (label, claim)));
    let reads = labels.iter().map(|((scope, name), label)| (*label, scope.as_str(), name));

    let time_left = deadline.saturating_duration_since(Instant::now());
    let sql = pool.dialect.claim_and_read(claims, reads, time_left);
    let result = pool.run(&sql, deadline).await;

    for (label, Caller { operation, reply, .. }) in callers.into_iter().enumerate() {
        let reads = operation.reads.iter().map(|subject| labels[subject]);
        let answer = result.as_ref().map(|rows| answer(rows, label, reads));
        // The caller may have given up.
        drop(reply.send(answer.map_err(StoreError::clone)));
    }
}

/// Selects the rows of a `response` that have the labels of one `claim` and its `reads`.
fn answer(response: &[Row], claim: usize, reads: impl Iterator<Item = usize>) -> Answer {
    let texts = |label| {
        let rows = response.iter().skip(1).filter(move |row| row.label == Dialect::label(label));
        rows.map(|row| row.text.clone())
    };
    Answer {
        state: response.first().map_or_default(|row| row.text.clone()),
        is_stored: texts(claim).any(|text| text == STORED),
        found: reads.map(|label| texts(label).collect()).collect(),
    }
}
