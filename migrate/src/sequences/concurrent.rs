//! Runs store requests with bounded concurrency.

use lamport_seq::Error;
use tokio::task::JoinSet;

use super::Sequences;
use crate::source::Progress;

/// Runs a call for each sequence, reports the progress and returns the results in order.
///
/// Once the store is unavailable, calls in flight still finish and the others yield `None`.
pub(super) async fn run_concurrently<T: Send + 'static>(
    sequences: &Sequences,
    calls: impl ExactSizeIterator<Item: Future<Output = Result<T, Error>> + Send + 'static>,
) -> Vec<Option<Result<T, Error>>> {
    // A cluster batches the disk syncs of concurrent requests, whereas SQLite runs one at a time
    // while the timeouts of the others pass.
    let max_in_flight = if sequences.store.location().starts_with("sqlite:") { 4 } else { 64 };

    let total = calls.len() as u64;
    let mut results: Vec<_> = (0..total).map(|_| None).collect();
    let mut calls = calls.enumerate();
    let mut done = 0;
    let mut tasks = JoinSet::new();
    let mut may_continue = true;

    loop {
        while may_continue && tasks.len() < max_in_flight {
            let Some((index, call)) = calls.next() else { break };
            tasks.spawn(async move { (index, call.await) });
        }

        match tasks.join_next().await {
            Some(Ok((index, result))) => {
                may_continue &= !matches!(result, Err(Error::Unavailable { .. }));
                results[index] = Some(result);
                done += 1;
                (sequences.options.progress)(Progress { unit: "sequences", done, total });
            }
            Some(Err(panic)) => std::panic::resume_unwind(panic.into_panic()),
            None => break,
        }
    }
    results
}
