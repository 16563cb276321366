//! Runs one job for each of many sequences, with a limit on the requests in flight.
//!
//! A job needs one of a few slots to start. It gives the slot up when it ends, or when it begins to
//! wait for the cluster's disks. The waits of all jobs therefore overlap, and take about as long as
//! one. The steps of each job keep their order, so a safety rule that orders the steps of different
//! sequences needs a batch for each step.

use std::any::Any;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::Catalog;
use crate::error::Error;
use crate::runtime::concurrent::join_all;
use crate::runtime::{BoxFuture, Erased, lock};

/// The slots for a cluster, which overlaps the round trips and disk syncs of concurrent requests.
const SLOTS: usize = 32;
/// The slots for SQLite, which runs one request at a time while the timeouts of the others pass.
const SQLITE_SLOTS: usize = 4;
/// How often a long batch logs its progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A job's right to send requests, which the clones of its catalog share.
#[derive(Clone, Debug, Default)]
pub(crate) struct Slot(Option<Arc<Mutex<Option<OwnedSemaphorePermit>>>>);

impl Slot {
    /// Lets the next job start. Does nothing outside a batch.
    pub(super) fn release(&self) {
        self.set(None);
    }

    fn set(&self, permit: Option<OwnedSemaphorePermit>) {
        if let Some(held) = &self.0 {
            *lock(held) = permit;
        }
    }
}

/// The settings for running jobs on the sequences of a catalog.
#[derive(Clone, Copy, Debug)]
pub struct Batch<'c> {
    catalog: &'c Catalog,
    slots: usize,
}

/// The results of a [`Batch`].
#[derive(Debug)]
pub struct Outcomes<T> {
    /// The result of each job, in order, or `None` if the batch ended before it began.
    pub results: Vec<Option<Result<T, Error>>>,
    /// The error that has ended the batch, if one has.
    pub end: Option<Error>,
}

/// When a batch starts no further job. Those that have begun always finish.
#[derive(Clone, Copy)]
enum Until {
    Failure,
    /// So many jobs in a row have timed out that each of the others would only wait as long.
    Outage,
}

impl<'c> Batch<'c> {
    /// Allows as many jobs at a time as suit the catalog's store.
    pub fn new(catalog: &'c Catalog) -> Self {
        let is_sqlite = catalog.store.location().starts_with("sqlite:");
        Self { catalog, slots: if is_sqlite { SQLITE_SLOTS } else { SLOTS } }
    }

    /// Allows one job at a time, for jobs that send many requests at once themselves.
    pub(crate) fn one_at_a_time(catalog: &'c Catalog) -> Self {
        Self { catalog, slots: 1 }
    }

    /// Runs `job` for each item, and continues after failures unless the store is unavailable.
    ///
    /// A job that may wait for the disks must use the catalog that it is given.
    pub fn run<'a, I, T: Any + Send, F: Future<Output = Result<T, Error>> + Send + 'a>(
        self,
        items: impl IntoIterator<Item = I>,
        job: impl FnMut(Catalog, I) -> F,
    ) -> BoxFuture<'a, Outcomes<T>> {
        self.start(Until::Outage, items, job)
    }

    /// Like [`run`](Self::run), but starts no job after one has failed.
    pub fn run_until_failure<'a, I, T: Any + Send, F>(
        self,
        items: impl IntoIterator<Item = I>,
        job: impl FnMut(Catalog, I) -> F,
    ) -> BoxFuture<'a, Outcomes<T>>
    where
        F: Future<Output = Result<T, Error>> + Send + 'a,
    {
        self.start(Until::Failure, items, job)
    }

    /// Like [`run_until_failure`](Self::run_until_failure), but returns either all outputs, or the
    /// error of the first item that has one.
    pub fn try_run<'a, I, T: Any + Send, F: Future<Output = Result<T, Error>> + Send + 'a>(
        self,
        items: impl IntoIterator<Item = I>,
        job: impl FnMut(Catalog, I) -> F,
    ) -> BoxFuture<'a, Result<Vec<T>, Error>> {
        let outcomes = self.run_until_failure(items, job);
        Box::pin(async { outcomes.await.results.into_iter().flatten().collect() })
    }

    fn start<'a, I, T: Any + Send, F: Future<Output = Result<T, Error>> + Send + 'a>(
        self,
        until: Until,
        items: impl IntoIterator<Item = I>,
        mut job: impl FnMut(Catalog, I) -> F,
    ) -> BoxFuture<'a, Outcomes<T>> {
        let jobs = items.into_iter().map(|item| -> (Slot, Job<'a>) {
            let slot = Slot(Some(Arc::default()));
            let future = job(Catalog { slot: slot.clone(), ..self.catalog.clone() }, item);
            (slot, Box::pin(async { future.await.map(Erased::new) }))
        });
        let outcomes = run_jobs(self.slots, until, jobs.collect());

        Box::pin(async {
            let Outcomes { results, end } = outcomes.await;
            let restore = |result: Result<Erased, Error>| result.map(Erased::restore);
            Outcomes { results: results.into_iter().map(|it| it.map(restore)).collect(), end }
        })
    }
}

impl<T> Outcomes<T> {
    /// Returns the result of every job, unless the batch has ended early.
    pub fn all(self) -> Result<Vec<Result<T, Error>>, Error> {
        self.end.map_or_else(|| Ok(self.results.into_iter().flatten().collect()), Err)
    }

    /// Returns the outputs of the jobs that have succeeded, and the first error among the others.
    pub fn split(self) -> (Vec<T>, Option<Error>) {
        let mut failure = None;
        let mut outputs = Vec::new();
        for result in self.results.into_iter().flatten() {
            match result {
                Ok(output) => outputs.push(output),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        (outputs, failure)
    }
}

/// A job whose output type is erased, so that the code below is compiled once.
type Job<'a> = BoxFuture<'a, Result<Erased, Error>>;

fn run_jobs(
    slots: usize,
    until: Until,
    jobs: Vec<(Slot, Job<'_>)>,
) -> BoxFuture<'_, Outcomes<Erased>> {
    Box::pin(async move {
        let free = &Arc::new(Semaphore::new(slots));
        let tally = &Mutex::new(Tally::new(until, slots, jobs.len()));

        let results = join_all(jobs.into_iter().map(|(slot, job)| async move {
            let permit = free.clone().acquire_owned().await.ok();
            if !lock(tally).begin() {
                return None;
            }
            slot.set(permit);
            let result = job.await;
            lock(tally).finish(result.as_ref().err());
            slot.release();
            Some(result)
        }));
        Outcomes { results: results.await, end: lock(tally).end.take() }
    })
}

/// Counts the jobs of a batch, and decides when it ends.
struct Tally {
    until: Until,
    total: usize,
    begun: usize,
    /// The number of jobs in a row that have timed out, and the number that shows an outage.
    timeouts: usize,
    max_timeouts: usize,
    logged: Instant,
    end: Option<Error>,
}

impl Tally {
    fn new(until: Until, slots: usize, total: usize) -> Self {
        // Sequences that lack their replicas time out together, although the others work.
        let max_timeouts = slots.min(total).max(2);
        let logged = Instant::now();
        Self { until, total, begun: 0, timeouts: 0, max_timeouts, logged, end: None }
    }

    /// Returns whether another job may begin.
    fn begin(&mut self) -> bool {
        if self.end.is_some() {
            return false;
        }
        self.begun += 1;
        if self.logged.elapsed() >= PROGRESS_INTERVAL {
            self.logged = Instant::now();
            let Self { begun, total, .. } = self;
            tracing::info!(target: "lamport_seq::progress", "at sequence {begun} of {total}");
        }
        true
    }

    fn finish(&mut self, error: Option<&Error>) {
        let has_timed_out = error.is_some_and(Error::is_transient);
        self.timeouts = if has_timed_out { self.timeouts + 1 } else { 0 };

        let ends = match self.until {
            Until::Failure => error.is_some(),
            Until::Outage => self.timeouts >= self.max_timeouts,
        };
        if ends && self.end.is_none() {
            self.end = error.cloned();
        }
    }
}
