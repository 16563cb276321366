//! Repeats the idempotent steps of schema creation.

use std::time::Duration;

use tokio::time::Instant;

use crate::store::{StoreError, StoreErrorKind};

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Runs `step` until it succeeds or fails permanently, or `deadline` is near.
///
/// At the deadline, returns the first failure, because the last attempt may only have run out of
/// time. An unknown outcome takes precedence, since that write may still be applied (S3).
pub(super) async fn retry<T, F>(deadline: Instant, step: impl Fn() -> F) -> Result<T, StoreError>
where
    F: Future<Output = Result<T, StoreError>>,
{
    let is_unknown = |error: &StoreError| error.kind() == StoreErrorKind::Unknown;
    let mut earlier = None;

    loop {
        let error = match step().await {
            Err(error) if error.is_transient() => error,
            result => return result,
        };
        tracing::debug!(%error, "a schema step failed");

        let failure = match earlier {
            Some(earlier) if is_unknown(&earlier) || !is_unknown(&error) => earlier,
            _ => error,
        };
        if Instant::now() + RETRY_DELAY >= deadline {
            return Err(failure);
        }
        earlier = Some(failure);
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::store::StoreErrorKind::{NotApplied, Refused, Unknown};

    /// Retries a step that fails with `kinds` in turn, and then succeeds. There is time for three
    /// attempts. Returns the number of the attempt whose result was returned.
    async fn attempts(kinds: &[StoreErrorKind]) -> Result<usize, String> {
        let count = Cell::new(0);
        let step = || async {
            let number = count.replace(count.get() + 1);
            let fail = |kind: &StoreErrorKind| Err(StoreError::new(*kind, number.to_string()));
            kinds.get(number).map_or(Ok(number), fail)
        };
        retry(Instant::now() + RETRY_DELAY * 5 / 2, step).await.map_err(|error| error.to_string())
    }

    #[tokio::test(start_paused = true)]
    async fn only_transient_failures_are_retried() {
        assert_eq!(attempts(&[Unknown, NotApplied]).await, Ok(2));
        assert_eq!(attempts(&[NotApplied, Refused]).await.unwrap_err(), "1");
    }

    #[tokio::test(start_paused = true)]
    async fn s3_unknown_outcome_is_reported_at_the_deadline() {
        assert_eq!(attempts(&[NotApplied, Unknown, NotApplied]).await.unwrap_err(), "1");
        assert_eq!(attempts(&[NotApplied; 3]).await.unwrap_err(), "0");
    }
}
