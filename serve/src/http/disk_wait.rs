//! Tells a client that its request waits for the cluster's disks, before the client gives up.
//!
//! Such a wait outlasts the timeout of most clients, to which the server would seem to hang.

use std::pin::pin;
use std::time::Duration;

use hyper::header::{HeaderMap, HeaderName};
use tokio::time::timeout;

use super::response::HttpError;

/// The header in which a client says how long it waits for the response.
const TIMEOUT: HeaderName = HeaderName::from_static("lseq-timeout-ms");
/// The most time that is left for the response to reach the client.
const MAX_TRANSIT: Duration = Duration::from_millis(500);

/// Returns the client's timeout, if it has sent one.
pub(super) fn client_timeout(headers: &HeaderMap) -> Result<Option<Duration>, HttpError> {
    let Some(value) = headers.get(TIMEOUT) else { return Ok(None) };
    match value.to_str().ok().and_then(|text| text.parse().ok()) {
        Some(millis) => Ok(Some(Duration::from_millis(millis))),
        None => Err(HttpError::bad_request("the `Lseq-Timeout-Ms` header is invalid")
            .hint("send a whole number of milliseconds")),
    }
}

/// Runs `allocation`, but fails shortly before the client's timeout if it `is_waiting` then.
pub(super) async fn explain<T>(
    name: &str,
    allocation: impl Future<Output = Result<T, HttpError>>,
    client_timeout: Option<Duration>,
    is_waiting: impl FnOnce() -> bool,
) -> Result<T, HttpError> {
    let mut allocation = pin!(allocation);
    let Some(limit) = client_timeout else { return allocation.await };

    let transit = MAX_TRANSIT.min(limit / 5);
    match timeout(limit.saturating_sub(transit), &mut allocation).await {
        Ok(result) => result,
        Err(_) if is_waiting() => Err(HttpError::unavailable(format!(
            "the next IDs of `{name}` are waiting for the cluster's disks, which takes about 15 \
             seconds with Cassandra's default settings; a longer timeout covers this wait"
        ))),
        Err(_) => allocation.await,
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    async fn slow_allocation() -> Result<(), HttpError> {
        sleep(Duration::from_secs(15)).await;
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_wait_that_outlasts_the_client_ends_a_request() {
        let short = Duration::from_secs(2);
        let began = Instant::now();
        let error = explain("orders", slow_allocation(), Some(short), || true).await.unwrap_err();
        assert!(error.detail.contains("`orders` are waiting for the cluster's disks"));
        assert!(began.elapsed() < short);

        assert!(explain("orders", slow_allocation(), Some(short), || false).await.is_ok());
        for patient in [None, Some(8 * short), Some(Duration::from_millis(u64::MAX))] {
            assert!(explain("orders", slow_allocation(), patient, || true).await.is_ok());
        }
    }

    #[test]
    fn the_timeout_is_a_whole_number_of_milliseconds() {
        let parse = |text: &str| {
            client_timeout(&HeaderMap::from_iter([(TIMEOUT, text.parse().unwrap())])).ok()
        };

        assert_eq!(parse("1500"), Some(Some(Duration::from_millis(1500))));
        for invalid in ["", "-1", "1.5", "2s", "18446744073709551616"] {
            assert_eq!(parse(invalid), None, "{invalid}");
        }
    }
}
