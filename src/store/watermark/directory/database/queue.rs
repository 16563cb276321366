//! A queue of jobs that one blocking thread at a time runs in batches.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use crate::runtime::concurrent::spawn_blocking;
use crate::runtime::lock;

const MAX_BATCH: usize = 1000;

pub(super) struct Queue<J>(Mutex<State<J>>);

struct State<J> {
    /// The waiting jobs and their deadlines.
    jobs: VecDeque<(J, Instant)>,
    is_running: bool,
}

impl<J> Default for Queue<J> {
    fn default() -> Self {
        Self(Mutex::new(State { jobs: VecDeque::new(), is_running: false }))
    }
}

impl<J: Send + 'static> Queue<J> {
    /// Adds a job. Unless a thread is running, starts one that calls `run` with each batch and its
    /// earliest deadline, until the queue is empty.
    pub(super) fn push(
        self: &Arc<Self>,
        job: J,
        until: Instant,
        run: impl Fn(Vec<J>, Instant) + Send + 'static,
    ) {
        let mut state = lock(&self.0);
        // Before the queue allocates more memory, discard the jobs whose deadlines have passed. It
        // would otherwise grow without limit while the disk hangs.
        if state.jobs.len() == state.jobs.capacity() {
            let now = Instant::now();
            state.jobs.retain(|(_, until)| *until > now);
        }
        state.jobs.push_back((job, until));

        if state.is_running {
            return;
        }
        state.is_running = true;
        drop(state);

        let mut worker = Worker(Some(self.clone()));
        spawn_blocking(move || {
            while let Some((batch, until)) = worker.next_batch() {
                run(batch, until);
            }
        });
    }
}

/// The right to run the jobs of a queue, until it is empty.
struct Worker<J>(Option<Arc<Queue<J>>>);

impl<J> Worker<J> {
    /// Returns the next jobs whose callers still wait, and their earliest deadline. If there are
    /// none, gives up the right to run jobs.
    fn next_batch(&mut self) -> Option<(Vec<J>, Instant)> {
        let queue = self.0.take()?;
        let mut state = lock(&queue.0);
        let now = Instant::now();

        let mut batch = Vec::new();
        let mut deadlines = Vec::new();
        while batch.len() < MAX_BATCH
            && let Some((job, until)) = state.jobs.pop_front()
        {
            if until > now {
                batch.push(job);
                deadlines.push(until);
            }
        }
        state.is_running = !batch.is_empty();
        drop(state);

        let until = deadlines.into_iter().min()?;
        self.0 = Some(queue);
        Some((batch, until))
    }
}

impl<J> Drop for Worker<J> {
    /// Fails the waiting jobs if the thread panicked, or its runtime shut down before it started.
    fn drop(&mut self) {
        if let Some(queue) = &self.0 {
            *lock(&queue.0) = State { jobs: VecDeque::new(), is_running: false };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn jobs_that_arrive_during_a_batch_share_the_next_one() {
        let queue = Arc::new(Queue::default());
        let later = Instant::now() + Duration::from_secs(600);
        let ((started, batches), (resume, resumed)) = (mpsc::channel(), mpsc::channel::<()>());
        queue.push(0, later, move |batch, _| {
            started.send(batch).unwrap();
            _ = resumed.recv();
        });
        assert_eq!(batches.recv().unwrap(), [0]);
        for job in 1..=10_000 {
            let until = if job % 5000 == 0 { later } else { Instant::now() };
            queue.push(job, until, |_, _| unreachable!());
        }
        assert!(lock(&queue.0).jobs.len() < 100, "expired jobs are kept");
        drop(resume);
        assert_eq!(batches.iter().collect::<Vec<_>>(), [[5000, 10_000]]);
    }

    #[test]
    fn the_queue_outlives_a_runtime() {
        let queue = Arc::new(Queue::default());
        let later = Instant::now() + Duration::from_secs(600);
        let runtime = || tokio::runtime::Builder::new_current_thread().build().unwrap();
        let stopped = runtime().handle().clone();
        stopped.block_on(async { queue.push(1, later, |_, _| unreachable!()) });
        let ((sender, batches), running) = (mpsc::channel(), runtime());
        running.block_on(async { queue.push(2, later, move |all, _| sender.send(all).unwrap()) });
        assert_eq!(batches.recv().unwrap(), [2]);
    }
}
