//! Tells a client that its request is held back deliberately, before the client gives up.
//!
//! Such a wait outlasts the timeout of most clients, to which the server would seem to hang.

use std::pin::pin;
use std::time::Duration;

use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use lamport_seq::__private::WaitingFor;
use tokio::time::timeout;

use super::response::{HttpError, Response};

/// The header in which a client says how long it waits for the response.
const TIMEOUT: HeaderName = HeaderName::from_static("lseq-timeout-ms");
/// The header by which a client recognizes that the same request will succeed if it waits longer.
const WAITING_FOR: HeaderName = HeaderName::from_static("lseq-waiting-for");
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

/// Runs `work`, but responds with status 503 shortly before the client's timeout if there is a
/// `reason` for the wait then.
pub(super) async fn explain(
    work: impl Future<Output = Result<Response, HttpError>>,
    client_timeout: Option<Duration>,
    reason: impl FnOnce() -> Option<Response>,
) -> Result<Response, HttpError> {
    let mut work = pin!(work);
    let Some(limit) = client_timeout else { return work.await };

    let transit = MAX_TRANSIT.min(limit / 5);
    if let Ok(result) = timeout(limit.saturating_sub(transit), &mut work).await {
        return result;
    }
    match reason() {
        Some(response) => Ok(response),
        None => work.await,
    }
}

/// Returns the reason why the IDs of a sequence are held back.
pub(super) fn for_ids(name: &str, cause: WaitingFor) -> Response {
    let (value, awaited, seconds) = match cause {
        WaitingFor::Disks => ("disks", "for the cluster's disks", 15),
        WaitingFor::Replica => ("replica", "until a replica responds, or is known to be down", 20),
    };
    let detail = format!(
        "the next IDs of `{name}` are waiting {awaited}, which takes about {seconds} seconds with \
         Cassandra's default settings; a longer timeout covers this wait"
    );
    waiting(value, detail)
}

/// Returns the reason why a creation has not finished yet.
pub(super) fn for_creation(name: &str) -> Response {
    let detail = format!(
        "the server is still creating `{name}`, which waits about 15 seconds for the cluster's \
         disks, and may scan a table of that name; repeat the request to get the result"
    );
    waiting("creation", detail)
}

fn waiting(value: &'static str, detail: String) -> Response {
    let mut response = HttpError::unavailable(detail).into_response();
    response.headers_mut().insert(WAITING_FOR, HeaderValue::from_static(value));
    response
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    async fn respond(limit: Option<Duration>, cause: Option<WaitingFor>) -> Response {
        let allocation = async {
            sleep(Duration::from_secs(15)).await;
            Ok(Response::default())
        };
        let result =
            explain(allocation, limit, || cause.map(|cause| for_ids("orders", cause))).await;
        result.unwrap_or_else(HttpError::into_response)
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_wait_that_outlasts_the_client_ends_a_request() {
        let short = Duration::from_secs(2);
        for (cause, header, text) in [
            (WaitingFor::Disks, "disks", "`orders` are waiting for the cluster's disks"),
            (WaitingFor::Replica, "replica", "`orders` are waiting until a replica responds"),
        ] {
            let began = Instant::now();
            let response = respond(Some(short), Some(cause)).await;
            assert!(began.elapsed() < short);
            assert_eq!(response.status().as_u16(), 503);
            assert_eq!(response.headers()["Lseq-Waiting-For"], header);
            let body = format!("{:?}", response.body());
            assert!(body.contains(text), "{body}");
        }

        assert!(respond(Some(short), None).await.status().is_success());
        for patient in [None, Some(8 * short), Some(Duration::from_millis(u64::MAX))] {
            assert!(respond(patient, Some(WaitingFor::Disks)).await.status().is_success());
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
