//! Runs store requests with bounded concurrency.

use lamport_seq::Error;
use tokio::task::JoinSet;

pub(super) fn is_unavailable(error: &Error) -> bool {
    matches!(error, Error::Unavailable { .. })
}

/// Runs `call` for every item and returns the results in item order.
///
/// After a fatal error, requests in flight still finish and the remaining items yield `None`.
pub(super) async fn run_concurrently<T, A, E, F>(
    items: impl ExactSizeIterator<Item = T>,
    max_in_flight: usize,
    call: impl Fn(T) -> F,
    is_fatal: impl Fn(&E) -> bool,
    on_progress: impl Fn(usize),
) -> Vec<Option<Result<A, E>>>
where
    A: Send + 'static,
    E: Send + 'static,
    F: Future<Output = Result<A, E>> + Send + 'static,
{
    let mut results: Vec<Option<Result<A, E>>> = (0..items.len()).map(|_| None).collect();
    let (mut items, mut done) = (items.enumerate(), 0);
    let (mut calls, mut may_continue) = (JoinSet::new(), true);
    loop {
        while may_continue && calls.len() < max_in_flight {
            let Some((index, item)) = items.next() else { break };
            let call = call(item);
            calls.spawn(async move { (index, call.await) });
        }
        match calls.join_next().await {
            Some(Ok((index, result))) => {
                may_continue &= !result.as_ref().is_err_and(&is_fatal);
                results[index] = Some(result);
                done += 1;
                on_progress(done);
            }
            Some(Err(panic)) => std::panic::resume_unwind(panic.into_panic()),
            None => break,
        }
    }
    results
}
