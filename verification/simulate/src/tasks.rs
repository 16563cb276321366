//! Runs the tasks of a simulation in virtual time.

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

/// Runs a future on a paused clock that advances whenever all tasks are idle.
///
/// # Panics
///
/// Panics if a Tokio runtime cannot be created.
pub fn in_virtual_time<T>(sim: impl Future<Output = T>) -> T {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("failed to create a Tokio runtime").block_on(sim)
}

/// Waits for all tasks until `end`, and reports panics and hangs.
pub async fn finish(mut tasks: JoinSet<()>, end: Instant, report: impl Fn(String)) {
    let all = async {
        while let Some(ended) = tasks.join_next().await {
            if let Err(error) = ended {
                report(format!("a task panicked: {error}"));
            }
        }
    };
    if timeout_at(end, all).await.is_err() {
        report("the simulation did not terminate".to_owned());
    }
}
