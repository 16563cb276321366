//! Runs a call for each of many sequences, and reports the progress.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lamport_seq::__private::BoxFuture;
use lamport_seq::__private::admin::Batch;
use lamport_seq::{Catalog, Error, SequenceName};

use super::{STORE_UNAVAILABLE, Sequences};
use crate::error::Problem;
use crate::source::Progress;

/// Returns the results in order. The calls share one wait for a cluster's disks.
///
/// Once the store is unavailable, calls in flight still finish and the others yield `None`.
pub(super) fn run_concurrently<'a, I, T: Send + 'static, F>(
    sequences: &'a Sequences,
    items: impl ExactSizeIterator<Item = I>,
    call: impl Fn(Catalog, I) -> F,
) -> BoxFuture<'a, Vec<Option<Result<T, Error>>>>
where
    F: Future<Output = Result<T, Error>> + Send + 'a,
{
    let total = items.len() as u64;
    let done = Arc::new(AtomicU64::new(0));
    let outcomes = Batch::new(&sequences.catalog()).run(items, |catalog, item| {
        let call = call(catalog, item);
        let done = done.clone();
        async move {
            let result = call.await;
            let done = done.fetch_add(1, Ordering::Relaxed) + 1;
            (sequences.options.progress)(Progress { unit: "sequences", done, total });
            result
        }
    });
    Box::pin(async { outcomes.await.results })
}

/// Turns each failed or skipped call into a problem of its sequence.
pub(super) fn with_names<T>(
    names: &[SequenceName],
    results: Vec<Option<Result<T, Error>>>,
) -> Vec<Result<T, Problem>> {
    let located = names.iter().zip(results).map(|(name, result)| {
        let result = result.ok_or_else(|| Problem::new(name, STORE_UNAVAILABLE))?;
        result.map_err(|error| Problem::from_store(name, &error))
    });
    located.collect()
}
