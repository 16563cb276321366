//! Restarts background tasks that panic, and remembers their failures for health checks.
//!
//! Nobody awaits a background task, so nothing else would notice its end. A panic can come from
//! any code that the task calls, including an application's store or `tracing` subscriber.

use std::any::Any;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use futures_util::future::select;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::{BoxFuture, lock};
use crate::error::{StoreError, StoreErrorKind};

/// Keeps a task that always panics from occupying a processor.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// How long a panic is reported. This exceeds the pause between the rounds of any periodic task, so
/// one that panics in every round never appears healthy.
const REPORT_FOR: Duration = Duration::from_secs(60);

/// The background tasks of one store handle. Clones share their failures.
#[derive(Clone, Debug, Default)]
pub struct Tasks {
    failures: Arc<Mutex<BTreeMap<&'static str, TaskFailure>>>,
}

/// Why a task is being started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// It has not run before.
    First,
    /// Its previous run was interrupted, possibly halfway through a step.
    AfterPanic,
}

/// The failure of a background task.
#[derive(Clone, Debug)]
pub struct TaskFailure {
    /// When the task began to fail.
    pub since: Instant,
    /// Names the task, and says what happened to it.
    pub cause: StoreError,
    /// When the failure is no longer reported. `None` if the task is not running.
    expires: Option<Instant>,
}

impl TaskFailure {
    fn is_current(&self) -> bool {
        self.expires.is_none_or(|expires| Instant::now() < expires)
    }
}

impl Tasks {
    /// Runs the future that `task` returns, and replaces it after each panic until one completes.
    ///
    /// Whatever the task must remember after a panic has to live outside of that future.
    pub fn supervise<'a, F: Future<Output = ()> + Send + 'a>(
        &'a self,
        name: &'static str,
        task: impl Fn(Start) -> F + Send + 'a,
    ) -> BoxFuture<'a, ()> {
        self.supervise_boxed(name, Box::new(move |start| Box::pin(task(start))))
    }

    fn supervise_boxed<'a>(
        &'a self,
        name: &'static str,
        task: Box<dyn Fn(Start) -> BoxFuture<'a, ()> + Send + 'a>,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let mut run = task(Start::First);
            while let Err(message) = catch_panic(run).await {
                self.report_panic(name, &message);
                sleep(RESTART_DELAY).await;
                run = task(Start::AfterPanic);
            }
        })
    }

    /// Runs a task that need not be repeated, and reports its panic.
    pub async fn run_once(&self, name: &'static str, task: BoxFuture<'_, ()>) {
        if let Err(message) = catch_panic(task).await {
            self.report_panic(name, &message);
        }
    }

    /// Spawns `task`, and cancels it when the sender of `stop` is dropped. If the task is lost
    /// before then, as with its runtime, that is reported until `name` is spawned again.
    pub(crate) fn spawn_until(
        &self,
        name: &'static str,
        stop: oneshot::Receiver<()>,
        task: BoxFuture<'static, ()>,
    ) {
        lock(&self.failures).remove(name);

        let running = Running { tasks: self.clone(), name, stop, has_finished: false };
        super::spawn(running.run(task));
    }

    /// Returns the failure that began last, unless all tasks are healthy.
    pub fn failure(&self) -> Option<TaskFailure> {
        let failures = lock(&self.failures);
        let current = failures.values().filter(|failure| failure.is_current());
        current.max_by_key(|failure| failure.since).cloned()
    }

    fn report_panic(&self, name: &'static str, message: &str) {
        let hint = "if this repeats, restart the process and report the panic as a bug";
        let cause = describe(name, &format!("panicked: {message}"), hint);
        self.record(name, cause.clone(), Some(Instant::now() + REPORT_FOR));

        // The subscriber may be the very code that panics.
        drop(catch_unwind(AssertUnwindSafe(|| tracing::error!(hint, "{cause}"))));
    }

    fn record(&self, name: &'static str, cause: StoreError, expires: Option<Instant>) {
        let mut failures = lock(&self.failures);
        let earlier = failures.get(name).filter(|failure| failure.is_current());
        let since = earlier.map_or_else(Instant::now, |failure| failure.since);
        failures.insert(name, TaskFailure { since, cause, expires });
    }
}

/// A spawned task, which records a failure if it is dropped while it is still needed.
struct Running {
    tasks: Tasks,
    name: &'static str,
    stop: oneshot::Receiver<()>,
    has_finished: bool,
}

impl Running {
    async fn run(mut self, task: BoxFuture<'static, ()>) {
        select(&mut self.stop, task).await;
        self.has_finished = true;
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if !self.has_finished && self.stop.try_recv() == Err(oneshot::error::TryRecvError::Empty) {
            let hint = "keep that runtime running while you need IDs; `Client::connect` uses a \
                        thread of its own instead";
            let cause = describe(self.name, "ended with its runtime", hint);
            self.tasks.record(self.name, cause, None);
        }
    }
}

fn describe(name: &str, event: &str, hint: &'static str) -> StoreError {
    let message = format!("the background task `{name}` {event}");
    StoreError::new(StoreErrorKind::NotApplied, message).with_hint(hint)
}

/// Awaits `future`, and fails with the message of its panic.
async fn catch_panic(mut future: BoxFuture<'_, ()>) -> Result<(), String> {
    poll_fn(|context| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(message_of(&*panic).to_owned())),
    })
    .await
}

fn message_of(panic: &dyn Any) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    formatted.or(panic.downcast_ref::<&str>().copied()).unwrap_or("no message")
}
