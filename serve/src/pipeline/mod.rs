//! The requests of one connection that wait for the store together.
//!
//! Each request runs in its own task. A [`Turn`] orders the requests for one sequence or key, and
//! the [`Wire`] holds later output back until each request's response is inserted.

mod turn;

use std::collections::VecDeque;
use std::future::pending;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use tokio::task::{JoinError, JoinHandle};

use self::turn::Progress;
pub(crate) use self::turn::Turn;
use crate::memory::{Budget, Charge};
use crate::net::{FLUSH_THRESHOLD, Wire};

/// The most requests of one connection that wait at the same time. Each may need its own write,
/// and a slow store must complete all of them before they time out.
const MAX_REQUESTS: usize = 128;
/// An estimate of the memory that a waiting request needs in addition to its own text.
const TASK_BYTES: usize = 4 * 1024;

/// The requests that have no response yet, oldest first. Dropping this cancels them.
pub(crate) struct Pipeline<T> {
    requests: VecDeque<Request<T>>,
    bytes: usize,
    memory: Charge,
}

struct Request<T> {
    /// The name of a sequence, or the combined name of a key.
    name: Box<[u8]>,
    bytes: usize,
    progress: Arc<Progress>,
    task: JoinHandle<T>,
}

impl<T: Send + 'static> Pipeline<T> {
    pub(crate) fn new(budget: &Budget) -> Self {
        Self { requests: VecDeque::new(), bytes: 0, memory: budget.account(0) }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Reserves memory for one more request of `bytes` bytes. If this returns `false`, the waiting
    /// requests must complete first. A single request needs no reservation.
    pub(crate) fn reserve(&mut self, wire: &Wire, bytes: usize) -> bool {
        self.is_empty()
            || self.requests.len() < MAX_REQUESTS
                && wire.unsent() < FLUSH_THRESHOLD
                && self.memory.resize(self.bytes + TASK_BYTES + bytes).is_ok()
    }

    /// Starts a request for the sequence or key `name`, and [defers](Wire::defer) its response.
    /// Returns the result if it is ready, and otherwise leaves it for [`next`](Self::next).
    ///
    /// `request` receives a [`Turn`], with which it can wait for the previous request for the same
    /// name, so that IDs follow the order of the requests. `bytes` is the memory that it holds.
    pub(crate) fn start<F: Future<Output = T> + Send + 'static>(
        &mut self,
        wire: &mut Wire,
        name: &[u8],
        bytes: usize,
        request: impl FnOnce(Turn) -> F,
    ) -> Option<T> {
        wire.defer();

        let previous = self.requests.iter().rfind(|request| *request.name == *name);
        let turn = Turn::after(previous.map(|request| request.progress.clone()));
        let progress = turn.progress();
        let response = request(turn.clone());
        let mut response = Box::pin(async move {
            let response = response.await;
            turn.finish().await;
            response
        });

        // With no earlier request to wait for, a response that is ready at once needs no task.
        if self.is_empty()
            && let Poll::Ready(response) =
                response.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        {
            return Some(response);
        }

        let context = wire.context.clone();
        let task = tokio::spawn(async move { context.timed(response).await });
        let bytes = TASK_BYTES + bytes;
        self.bytes += bytes;
        self.requests.push_back(Request { name: name.into(), bytes, progress, task });
        None
    }

    /// Waits for the result of the oldest request, or forever if there is none. Cancel safe.
    pub(crate) async fn next(&mut self) -> Result<T, JoinError> {
        let Some(oldest) = self.requests.front_mut() else { return pending().await };
        let result = (&mut oldest.task).await;
        // A canceled request has not finished its turn.
        oldest.progress.finish();
        self.bytes -= oldest.bytes;
        self.memory.shrink_to(self.bytes);
        self.requests.pop_front();
        result
    }

    /// Cancels the oldest request, unless it has completed.
    pub(crate) fn cancel_oldest(&self) {
        if let Some(oldest) = self.requests.front() {
            oldest.task.abort();
        }
    }
}

impl<T> Drop for Pipeline<T> {
    fn drop(&mut self) {
        self.requests.iter().for_each(|request| request.task.abort());
    }
}
