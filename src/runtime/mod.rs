//! Runtime support: detached and background tasks, deadlines, backoff, clocks and randomness.

pub(crate) mod atomic;
mod backoff;
pub(crate) mod clock;
pub mod concurrent;
mod deadline;
mod erased;
mod fork;
mod lock;
pub(crate) mod process;
pub(crate) mod rng;
mod tasks;

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::{Arc, OnceLock, mpsc};
use std::thread;

// Makes an `async fn` return a `BoxFuture`. See "Generated code" in CONTRIBUTING.md.
pub use async_recursion::async_recursion as boxed;
use tokio::runtime::{Builder, Handle};
use tokio::time::{Instant, timeout_at};

pub(crate) use self::backoff::Backoff;
pub(crate) use self::clock::{Clock, OsClock, sleep_interval};
pub(crate) use self::deadline::{GRACE, TIMEOUT, deadline, end_of, halfway_to};
pub(crate) use self::erased::Erased;
pub(crate) use self::fork::Creator;
pub use self::lock::lock;
pub(crate) use self::rng::{ClientRng, Entropy, OsEntropy, Tag};
pub use self::tasks::{Start, TaskFailure, Tasks};
use crate::error::{Error, StoreError, StoreErrorKind};

/// A boxed, type-erased future.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Runs `future` on the library's background thread and blocks until it completes.
///
/// The first call starts the thread, and later calls share it.
///
/// # Panics
///
/// Panics if the thread cannot be started or `future` panics.
pub(crate) fn block_on<F>(future: F) -> F::Output
where
    F: Future<Output: Send> + Send + 'static,
{
    block_on_erased(Erased::future(future)).restore()
}

fn block_on_erased(future: BoxFuture<'static, Erased>) -> Erased {
    let (sender, receiver) = mpsc::sync_channel(1);
    let future: BoxFuture<'static, ()> = Box::pin(async move {
        // Sending fails only if the waiting thread panicked.
        drop(sender.send(future.await));
    });
    background().spawn(future);
    let Ok(output) = receiver.recv() else { panic!("the call panicked on the runtime's thread") };
    output
}

/// Spawns a task on the current runtime, or on the library's background thread if there is none.
///
/// # Panics
///
/// Panics if the background thread cannot be started.
pub(crate) fn spawn(future: impl Future<Output = ()> + Send + 'static) {
    spawn_boxed(Box::pin(future));
}

fn spawn_boxed(future: BoxFuture<'static, ()>) {
    match Handle::try_current() {
        Ok(own) => own.spawn(future),
        Err(_) => background().spawn(future),
    };
}

/// Runs `call` in its own task, so that canceling the caller does not interrupt it (S11). `call`
/// must finish by `deadline`.
///
/// # Panics
///
/// Propagates a panic from `call`.
pub(crate) fn detached<T: Send + 'static>(
    location: &Arc<str>,
    deadline: Instant,
    call: impl Future<Output = Result<T, Error>> + Send + 'static,
) -> BoxFuture<'_, Result<T, Error>> {
    let output = detached_erased(location, deadline, Erased::future(call));
    Box::pin(async { output.await?.restore() })
}

#[boxed]
async fn detached_erased(
    location: &Arc<str>,
    deadline: Instant,
    call: BoxFuture<'static, Erased>,
) -> Result<Erased, Error> {
    match timeout_at(deadline + GRACE, tokio::spawn(call)).await {
        Ok(Ok(output)) => Ok(output),
        Ok(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        _ => Err(abandoned(location)),
    }
}

/// Returns the error for a call that overran its deadline (S13) or lost its runtime. Its outcome is
/// unknown (S3).
pub(crate) fn abandoned(location: &Arc<str>) -> Error {
    let why = "the call overran its deadline, or its runtime shut down";
    let source = StoreError::new(StoreErrorKind::Unknown, why);
    Error::Unknown { location: location.clone(), source }
}

/// Polls `future` so that its tasks, timers and sockets belong to the library's background thread.
///
/// # Panics
///
/// Panics if the background thread cannot be started.
pub(crate) async fn in_background<T>(mut future: BoxFuture<'_, T>) -> T {
    poll_fn(|context| {
        let _entered = background().enter();
        future.as_mut().poll(context)
    })
    .await
}

/// Returns the runtime of this process's background thread, and starts the thread if necessary.
fn background() -> &'static Handle {
    static FIRST: OnceLock<Background> = OnceLock::new();

    let mut background = FIRST.get_or_init(Background::start);
    while background.creator.is_ancestor() {
        background = background.in_child.get_or_init(|| Box::new(Background::start()));
    }
    &background.runtime
}

/// The library's background thread.
struct Background {
    runtime: Handle,
    creator: Creator,
    /// The thread of a forked process, in which this one does not exist. Replacing this value
    /// instead would need a lock, which another thread could be holding during the fork.
    in_child: OnceLock<Box<Self>>,
}

impl Background {
    fn start() -> Self {
        let (sender, receiver) = mpsc::sync_channel(1);
        let run = move || {
            let runtime = Builder::new_current_thread().enable_all().build();
            match runtime {
                Ok(runtime) => {
                    drop(sender.send(Ok(runtime.handle().clone())));
                    runtime.block_on(std::future::pending::<()>());
                }
                Err(error) => drop(sender.send(Err(error))),
            }
        };

        let thread = thread::Builder::new().name("lamport-seq".to_owned()).spawn(run);
        let runtime = match thread.map(|_| receiver.recv()) {
            Ok(Ok(Ok(handle))) => handle,
            failure => panic!("failed to start the background runtime: {failure:?}"),
        };
        Self { runtime, creator: Creator::this_process(), in_child: OnceLock::new() }
    }
}
