//! The Tokio runtime on which a command blocks.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use tokio::runtime::{Builder, Runtime};

use crate::countdown;
use crate::failure::Failure;

const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// A Tokio runtime with a deadline. Only commands that need a connection start one.
pub(crate) struct Runner {
    /// The timeout for one operation.
    pub(crate) timeout: Duration,
    deadline: Instant,
    /// `None` only during `drop`.
    runtime: Option<Runtime>,
}

impl Runner {
    pub(crate) fn new(timeout: Duration, threads: usize) -> Result<Self, Failure> {
        let runtime = Builder::new_multi_thread().worker_threads(threads).enable_all().build();
        let runtime = runtime.map_err(|error| {
            Failure::refused("cannot start a thread")
                .source(error)
                .hint("check the process limit with `ulimit -u`")
        })?;
        let deadline = Instant::now() + timeout;
        Ok(Self { timeout, deadline, runtime: Some(runtime) })
    }

    /// Blocks on `future`. Adds no timeout, because every library call has its own.
    pub(crate) fn wait<F: IntoFuture>(&self, future: F) -> F::Output {
        self.wait_boxed(Box::pin(future.into_future()))
    }

    /// Compiled once for each type of output, rather than for each future.
    fn wait_boxed<T>(&self, mut future: Pin<Box<dyn Future<Output = T> + '_>>) -> T {
        let mut output = None;
        self.block_on(&mut |context| {
            future.as_mut().poll(context).map(|value| output = Some(value))
        });
        output.unwrap_or_else(|| unreachable!("the future has completed"))
    }

    /// Not generic, because Tokio's `block_on` is slow to compile.
    fn block_on(&self, poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<()>) {
        match &self.runtime {
            Some(runtime) => runtime.block_on(poll_fn(poll)),
            None => unreachable!("the runtime is taken only on drop"),
        }
        countdown::clear();
    }

    /// Starts the timeout again.
    pub(crate) fn restart(&mut self) {
        self.deadline = Instant::now() + self.timeout;
    }

    /// Returns the time left until the deadline, which connecting and the first request share.
    pub(crate) fn remaining(&self) -> Duration {
        let left = self.deadline.saturating_duration_since(Instant::now());
        left.max(Duration::from_millis(1))
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        // The command has finished. Background tasks only need to close the store.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
        }
    }
}
