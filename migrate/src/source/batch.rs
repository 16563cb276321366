//! Runs the statements of a step without holding up or aborting the application's transactions.
//!
//! Applications lock a table and its counter in either order, so a step that held one lock while it
//! waited for the other could deadlock with them. Each batch therefore locks a single object.
//! Queries queue behind a waiting lock request, so an attempt waits only briefly, and is repeated.

use std::time::Duration;

use lamport_seq::__private::boxed;
use tokio::time::{Instant, sleep};

use super::options::bounded;
use super::{Catalog as _, Database, Driver, dispatch};
use crate::error::Error;
use crate::supply::dotted;

/// How long the first attempt waits for its lock. Each further attempt waits twice as long.
const FIRST_WAIT: Duration = Duration::from_millis(50);
/// The longest wait of one attempt, unless a hundredth of the lock timeout is longer.
const LONGEST_WAIT: Duration = Duration::from_millis(500);

/// Whether batches change the source, or only show that they could.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunMode {
    Apply,
    Rehearse,
}

/// Statements that run under the lock of one table or sequence.
#[derive(Clone, Debug)]
pub(crate) struct Batch {
    /// The schema and name of the table or sequence.
    pub(super) object: [String; 2],
    pub(super) statements: Vec<String>,
}

impl Batch {
    /// Returns a batch for the table or sequence at the start of `path`.
    pub(super) fn new(path: &[String], statements: Vec<String>) -> Self {
        Self { object: [path[0].clone(), path[1].clone()], statements }
    }
}

/// Returns the statements of all batches, in order.
pub(crate) fn flatten(batches: Vec<Batch>) -> Vec<String> {
    batches.into_iter().flat_map(|batch| batch.statements).collect()
}

impl Database {
    /// Runs the batches in order, and gives up if one has not got its lock within `timeout`. A
    /// rehearsal only checks that they can run.
    #[boxed]
    pub(crate) async fn run(
        &mut self,
        batches: &[Batch],
        timeout: Duration,
        mode: RunMode,
    ) -> Result<(), Error> {
        for (done, batch) in batches.iter().enumerate() {
            let Err(error) = self.retry(batch, bounded(timeout), mode).await else {
                continue;
            };
            if done == 0 || mode == RunMode::Rehearse {
                return Err(error);
            }

            let total = batches.len();
            return Err(error.after(&format!("{done} of {total} tables and counters were changed")));
        }
        Ok(())
    }

    /// Runs or rehearses one batch, and tries again while its lock is busy, for up to `timeout`.
    async fn retry(
        &mut self,
        batch: &Batch,
        timeout: Duration,
        mode: RunMode,
    ) -> Result<(), Error> {
        // On a server, the application's queries queue behind a waiting lock request, so each
        // attempt waits only briefly. Nothing queues in SQLite, so one attempt can use the whole
        // timeout.
        let is_server = matches!(self.driver, Driver::Postgres(_) | Driver::MySql(_));
        let first = if is_server { FIRST_WAIT } else { timeout };
        let mut wait = first.min(timeout);
        let since = Instant::now();

        loop {
            let result = match mode {
                RunMode::Apply => dispatch!(self, database => database.run(batch, wait).await),
                RunMode::Rehearse => {
                    dispatch!(self, database => database.rehearse(batch, wait).await)
                }
            };
            if !result.as_ref().is_err_and(Error::is_busy) {
                return result;
            }

            let Some(remaining) = timeout.checked_sub(since.elapsed()) else {
                return Err(Error::refused(format!(
                    "timed out after {timeout:?} waiting for a lock on {}: end the transactions \
                     that keep it in use, pause its writers for a moment, or keep trying for longer with \
                     --lock-timeout",
                    dotted(&batch.object)
                )));
            };
            // The pause lets the queries that queued behind this attempt run.
            sleep(remaining.min(wait * 2)).await;
            wait = (wait * 2).min(LONGEST_WAIT.max(timeout / 100)).min(timeout);
        }
    }
}
