//! Merges concurrent reads into one request, so that they need only one connection.
//!
//! A request is built after its reads were queued, so each read reflects every earlier raise.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout, timeout_at};

use super::connection::Row;
use super::dialect::Dialect;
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

/// Clones share their queue.
#[derive(Clone, Default)]
pub(super) struct Reads(Arc<Mutex<Queue>>);

#[derive(Default)]
struct Queue {
    reads: VecDeque<Read>,
    /// Whether a task is sending the reads.
    has_task: bool,
}

struct Read {
    scope: String,
    name: SequenceName,
    deadline: Instant,
    reply: oneshot::Sender<Result<Vec<Row>, StoreError>>,
}

impl Reads {
    /// Returns the state of the server, followed by the watermarks of `name`.
    #[boxed]
    pub(super) async fn read(
        &self,
        pool: &Pool,
        scope: &str,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Vec<Row>, StoreError> {
        let (reply, rows) = oneshot::channel();
        let read = Read { scope: scope.to_owned(), name: name.clone(), deadline, reply };
        lock(&self.0).reads.push_back(read);

        // This lets the other reads of the caller's task join the request.
        yield_now().await;
        let start = async {
            let mut queue = lock(&self.0);
            if !queue.reads.is_empty() && !queue.has_task {
                queue.has_task = true;
                runtime::spawn(self.clone().send_all(pool.clone()));
            }
        };
        runtime::in_background(Box::pin(start)).await;

        let rows = timeout_at(deadline, rows).await.map_err(|_| failure::timed_out())?;
        rows.map_err(failure::unavailable)?
    }

    async fn send_all(self, pool: Pool) {
        while let Some(reads) = self.take() {
            drop(timeout(MAX_DELAY, spawn(send(pool.clone(), reads))).await);
        }
    }

    /// Returns the reads of the next request, or `None` if the task must end.
    fn take(&self) -> Option<Vec<Read>> {
        let mut queue = lock(&self.0);
        queue.reads.retain(|read| !read.reply.is_closed());
        if queue.reads.is_empty() {
            queue.has_task = false;
            return None;
        }

        let count = queue.reads.len().min(MAX_READS);
        Some(queue.reads.drain(..count).collect())
    }
}

/// Sends one request, which lasts until the latest deadline of `reads`.
async fn send(pool: Pool, reads: Vec<Read>) {
    let Some(deadline) = reads.iter().map(|read| read.deadline).max() else { return };
    let select = pool.dialect.select_each(reads.iter().map(|read| (&*read.scope, &read.name)));
    let sql = pool.dialect.checked(&select, deadline.saturating_duration_since(Instant::now()));
    let result = pool.run(&sql, deadline).await;

    for (index, read) in reads.into_iter().enumerate() {
        let rows = match &result {
            Ok(rows) => Ok(rows_of_read(rows, index)),
            Err(error) => Err(error.clone()),
        };
        // The caller may have given up.
        drop(read.reply.send(rows));
    }
}

/// Returns the state of the server, followed by the rows that answer the read at `index`.
fn rows_of_read(response: &[Row], index: usize) -> Vec<Row> {
    let Some((state, watermarks)) = response.split_first() else { return Vec::new() };

    let mut rows = vec![state.clone()];
    rows.extend(watermarks.iter().filter(|row| row.label == Dialect::label(index)).cloned());
    rows
}
