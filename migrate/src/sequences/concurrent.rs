//! A call to the store for every sequence of a plan, several at a time.

use lamport_seq::Error;
use tokio::task::JoinSet;

/// How many calls are on their way at once. Each waits for disks, and what arrives together is written together: four times
/// as many take half as long.
const IN_FLIGHT: usize = 64;

/// Whether the store has ceased to answer.
pub(super) fn is_away(error: &Error) -> bool {
    matches!(error, Error::Unavailable { .. })
}

/// Runs `call` for every item, and tells `step` how many are done. The answers come in the order of the items; `None`
/// stands where it was not tried, since an error before it `ends` all.
pub(super) async fn each<T, A, E, F>(
    items: impl ExactSizeIterator<Item = T>,
    call: impl Fn(T) -> F,
    ends: impl Fn(&E) -> bool,
    step: impl Fn(usize),
) -> Vec<Option<Result<A, E>>>
where
    A: Send + 'static,
    E: Send + 'static,
    F: Future<Output = Result<A, E>> + Send + 'static,
{
    let mut answers: Vec<Option<Result<A, E>>> = (0..items.len()).map(|_| None).collect();
    let (mut items, mut done) = (items.enumerate(), 0);
    let (mut calls, mut is_up) = (JoinSet::new(), true);
    loop {
        while is_up && calls.len() < IN_FLIGHT {
            let Some((index, item)) = items.next() else { break };
            let call = call(item);
            calls.spawn(async move { (index, call.await) });
        }
        match calls.join_next().await {
            Some(Ok((index, answer))) => {
                is_up &= !answer.as_ref().is_err_and(&ends);
                answers[index] = Some(answer);
                done += 1;
                step(done);
            }
            Some(Err(panic)) => std::panic::resume_unwind(panic.into_panic()),
            None => break,
        }
    }
    answers
}
