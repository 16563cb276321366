//! Runs work concurrently, like the functions of Tokio and `futures` with the same names.
//!
//! Those are compiled again for every type of future and of output. These erase both types, at the
//! cost of two allocations for each future, and so do not belong on the hot path.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::{StreamExt as _, future, stream};
use tokio::task::{JoinError, JoinHandle};

use super::{BoxFuture, Erased};

type Fallible<'a> = BoxFuture<'a, Result<Erased, Erased>>;

/// The output of a task, which keeps running if this is dropped.
pub struct Task<T>(JoinHandle<Erased>, PhantomData<fn() -> T>);

impl<T: Any> Task<T> {
    /// Returns the output, or `None` if the runtime is shutting down.
    ///
    /// # Panics
    ///
    /// Propagates a panic of the task.
    pub async fn output(self) -> Option<T> {
        match self.await {
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            result => result.ok(),
        }
    }
}

impl<T: Any> Future for Task<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map_ok(Erased::restore)
    }
}

/// Runs `future` in a task of the current runtime.
pub fn spawn<T: Any + Send>(future: impl Future<Output = T> + Send + 'static) -> Task<T> {
    fn inner(future: BoxFuture<'static, Erased>) -> JoinHandle<Erased> {
        tokio::spawn(future)
    }
    Task(inner(Erased::future(future)), PhantomData)
}

/// Runs `work` on a thread that may block.
pub fn spawn_blocking<T: Any + Send>(work: impl FnOnce() -> T + Send + 'static) -> Task<T> {
    fn inner(work: Box<dyn FnOnce() -> Erased + Send>) -> JoinHandle<Erased> {
        tokio::task::spawn_blocking(work)
    }
    Task(inner(Box::new(|| Erased::new(work()))), PhantomData)
}

/// Runs all `futures` at once, and returns their outputs in order.
pub fn join_all<'a, T: Any + Send>(
    futures: impl IntoIterator<Item: Future<Output = T> + Send + 'a>,
) -> BoxFuture<'a, Vec<T>> {
    fn inner(futures: Vec<BoxFuture<'_, Erased>>) -> BoxFuture<'_, Vec<Erased>> {
        Box::pin(future::join_all(futures))
    }
    let outputs = inner(futures.into_iter().map(Erased::future).collect());
    Box::pin(async { outputs.await.into_iter().map(Erased::restore).collect() })
}

/// Like [`join_all`], but cancels the other futures after a failure.
pub fn try_join_all<'a, T: Any + Send, E: Any + Send>(
    futures: impl IntoIterator<Item: Future<Output = Result<T, E>> + Send + 'a, IntoIter: Send + 'a>,
) -> BoxFuture<'a, Result<Vec<T>, E>> {
    try_join_limited(usize::MAX, futures)
}

/// Like [`try_join_all`], but runs at most `limit` futures at a time.
pub fn try_join_limited<'a, T: Any + Send, E: Any + Send>(
    limit: usize,
    futures: impl IntoIterator<Item: Future<Output = Result<T, E>> + Send + 'a, IntoIter: Send + 'a>,
) -> BoxFuture<'a, Result<Vec<T>, E>> {
    let erased = futures.into_iter().map(|future| -> Fallible<'a> {
        Box::pin(async { future.await.map(Erased::new).map_err(Erased::new) })
    });
    let outputs = run_limited(limit, Box::new(erased));
    Box::pin(async {
        let outputs = outputs.await.map_err(Erased::restore::<E>)?;
        Ok(outputs.into_iter().map(Erased::restore).collect())
    })
}

fn run_limited<'a>(
    limit: usize,
    futures: Box<dyn Iterator<Item = Fallible<'a>> + Send + 'a>,
) -> BoxFuture<'a, Result<Vec<Erased>, Erased>> {
    let numbered = futures.enumerate().map(|(index, future)| async move { (index, future.await) });
    // Unordered, so that a slow future delays neither the others nor a failure.
    let mut finished = stream::iter(numbered).buffer_unordered(limit).boxed();
    Box::pin(async move {
        let mut outputs = Vec::new();
        while let Some((index, output)) = finished.next().await {
            outputs.resize_with(outputs.len().max(index + 1), || None);
            outputs[index] = Some(output?);
        }
        Ok(outputs.into_iter().flatten().collect())
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::{Instant, sleep};

    use super::*;

    /// Returns `seconds` after that time, as an error if the number is odd.
    async fn after(seconds: u64) -> Result<u64, String> {
        sleep(Duration::from_secs(seconds)).await;
        if seconds.is_multiple_of(2) { Ok(seconds) } else { Err(seconds.to_string()) }
    }

    #[tokio::test(start_paused = true)]
    async fn outputs_keep_the_order_of_their_futures() {
        assert_eq!(join_all([4, 1, 2].map(after)).await, [Ok(4), Err("1".to_owned()), Ok(2)]);
        assert_eq!(try_join_all([6, 2, 4].map(after)).await, Ok(vec![6, 2, 4]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_does_not_wait_for_earlier_futures() {
        let start = Instant::now();
        assert_eq!(try_join_all([60, 5, 3].map(after)).await, Err("3".to_owned()));
        assert_eq!(start.elapsed().as_secs(), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn a_future_starts_as_soon_as_the_limit_allows() {
        let start = Instant::now();
        assert_eq!(try_join_limited(2, [6, 2, 2, 4].map(after)).await, Ok(vec![6, 2, 2, 4]));
        assert_eq!(start.elapsed().as_secs(), 8);
    }

    #[tokio::test]
    async fn a_task_returns_its_output_or_its_panic() {
        assert_eq!(spawn(after(0)).await.unwrap(), Ok(0));
        assert!(spawn_blocking::<u8>(|| panic!("expected")).await.unwrap_err().is_panic());
    }
}
