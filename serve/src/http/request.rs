//! Parsing of request headers and query strings.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use http_body_util::BodyExt as _;
use hyper::body::{Body, Bytes};
use hyper::header::{ACCEPT, HeaderMap, HeaderName, HeaderValue};
use hyper::{Request, StatusCode};
use percent_encoding::percent_decode_str;
use tokio::time::timeout;

use super::response::HttpError;
use crate::net::LOGIN_TIMEOUT;
use crate::random::random;

/// The header that correlates a request across the logs of proxies and servers.
pub(super) const ID: HeaderName = HeaderName::from_static("x-request-id");

/// Returns the client's request ID, or generates one. Request IDs are unrelated to sequences.
pub(super) fn id(headers: &HeaderMap) -> HeaderValue {
    static PROCESS: LazyLock<u64> = LazyLock::new(|| u64::from_ne_bytes(random()));
    static NUMBER: AtomicU64 = AtomicU64::new(1);
    let given = headers.get(ID).filter(|id| (1..=128).contains(&id.len()));
    given.cloned().unwrap_or_else(|| {
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        HeaderValue::try_from(format!("{:016x}-{number}", *PROCESS))
            .unwrap_or(HeaderValue::from(number))
    })
}

/// The header that ties a response to its request, so that a client can detect a replayed one.
/// Proxies may rewrite [`ID`].
pub(super) const NONCE: HeaderName = HeaderName::from_static("lseq-nonce");
const MAX_NONCE_BYTES: usize = 64;

/// Returns the nonce to echo. An invalid one is an error, because the client would
/// otherwise reject the response only after its IDs have been used up.
pub(super) fn nonce(headers: &HeaderMap) -> Result<Option<HeaderValue>, HttpError> {
    let is_valid = |nonce: &[u8]| {
        nonce.len() <= MAX_NONCE_BYTES && nonce.iter().all(u8::is_ascii_alphanumeric)
    };
    match headers.get(NONCE) {
        Some(nonce) if !is_valid(nonce.as_bytes()) => {
            Err(HttpError::bad_request("the `Lseq-Nonce` header is invalid")
                .hint(format!("send at most {MAX_NONCE_BYTES} ASCII letters and digits")))
        }
        nonce => Ok(nonce.cloned()),
    }
}

/// The parameters of an allocation request.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct IdRequest {
    pub(super) count: u64,
    pub(super) key: Option<String>,
    pub(super) format: Format,
}

/// The form of an allocation response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// JSON that lists the IDs individually and as ranges.
    List,
    /// One ID per line.
    Text,
    /// JSON with only the ranges, and what a client must know before it buffers them.
    Ranges,
}

impl IdRequest {
    /// Parses a request. A body or unknown parameter is an error, because the client might assume
    /// that it received more IDs than it did.
    pub(super) async fn parse<B>(request: Request<B>) -> Result<Self, HttpError>
    where
        B: Body<Data = Bytes> + Unpin,
    {
        let query = request.uri().query().unwrap_or_default();
        let count = count(query)?;
        let key = key(query)?;
        let format = format(query, request.headers().get(ACCEPT))?;

        let hint = "send an empty body, and put the count in the URL: `/ids?count=5`";
        check_empty(request.into_body(), hint).await?;
        Ok(Self { count, key, format })
    }
}

/// Fails with `hint` if a request has a body.
pub(super) async fn check_empty(
    body: impl Body<Data = Bytes> + Unpin,
    hint: &str,
) -> Result<(), HttpError> {
    match timeout(LOGIN_TIMEOUT, is_empty(body)).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(HttpError::bad_request("the request has a body").hint(hint)),
        Err(_) => Err(HttpError::new(StatusCode::REQUEST_TIMEOUT, "timed out reading the body")),
    }
}

/// Returns whether the body is empty, reading only up to the first data.
async fn is_empty(mut body: impl Body<Data = Bytes> + Unpin) -> bool {
    while let Some(frame) = body.frame().await {
        match frame.map(|frame| frame.into_data().unwrap_or_default()) {
            Ok(data) if data.is_empty() => {}
            _ => return false,
        }
    }
    true
}

/// Parses the `count` query parameter, which defaults to 1.
pub(super) fn count(query: &str) -> Result<u64, HttpError> {
    let usage = "use `?count=5` for 5 IDs, or no query for one; `?key=acme` selects a key";
    let mut requested = None;
    let parameters = form_urlencoded::parse(query.as_bytes());
    for (name, count) in parameters.filter(|(name, _)| name != "key" && name != "format") {
        if name != "count" {
            let detail = format!("unknown query parameter `{name}`");
            return Err(HttpError::bad_request(detail).hint(usage));
        }
        if requested.replace(count).is_some() {
            let detail = "the query has more than one `count`";
            return Err(HttpError::bad_request(detail).hint(usage));
        }
    }
    let Some(count) = requested else { return Ok(1) };
    let is_number = !count.is_empty() && count.bytes().all(|byte| byte.is_ascii_digit());
    let number = count.parse().ok().filter(|_| is_number);
    number.ok_or_else(|| HttpError::bad_request(format!("`{count}` is not a number of IDs")))
}

/// Parses the `key` query parameter.
pub(super) fn key(query: &str) -> Result<Option<String>, HttpError> {
    let mut keys = form_urlencoded::parse(query.as_bytes()).filter(|(name, _)| name == "key");
    let Some((_, key)) = keys.next() else { return Ok(None) };
    if keys.next().is_some() {
        return Err(HttpError::bad_request("the query has more than one `key`"));
    }
    // The parser replaces invalid bytes, which would give different keys the same counter.
    if percent_decode_str(query).decode_utf8().is_err() {
        return Err(HttpError::bad_request("the query is not valid percent-encoded UTF-8"));
    }
    Ok(Some(key.into_owned()))
}

/// Selects the response format. The `format` query parameter overrides the `Accept` header.
pub(super) fn format(query: &str, accept: Option<&HeaderValue>) -> Result<Format, HttpError> {
    let mut formats = form_urlencoded::parse(query.as_bytes()).filter(|(name, _)| name == "format");
    let detail = match (formats.next(), formats.next()) {
        (None, _) if accept.is_some_and(wants_text) => return Ok(Format::Text),
        (None, _) => return Ok(Format::List),
        (Some((_, format)), None) if format == "ranges" => return Ok(Format::Ranges),
        (Some((_, format)), None) => format!("unknown format `{format}`"),
        (Some(_), Some(_)) => "the query has more than one `format`".to_owned(),
    };
    Err(HttpError::bad_request(detail)
        .hint("use `format=ranges`, or omit the parameter to get a list of IDs"))
}

/// Returns whether the `Accept` header lists plain text before JSON.
fn wants_text(accept: &HeaderValue) -> bool {
    let types = accept.to_str().unwrap_or_default().split(',');
    let mut types = types.map(|kind| kind.split(';').next().unwrap_or_default().trim());
    types.find(|kind| ["text/plain", "application/json", "*/*"].contains(kind))
        == Some("text/plain")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn count_must_be_an_unsigned_integer() {
        let counted = |query| count(query).ok();
        assert_eq!(counted(""), Some(1));
        assert_eq!(counted("count=5"), Some(5));
        assert_eq!(counted("count=0"), Some(0), "zero is rejected by the allocator");
        for query in [
            "count=",
            "count",
            "count=-1",
            "count=%2B5",
            "count=1.5",
            "count=1e3",
            "count=18446744073709551616",
            "cuont=5",
            "count=5&count=6",
            "count=5&x",
            "count[]=5",
            "count=5;",
            "count=٣",
        ] {
            assert_eq!(counted(query), None, "{query}");
        }
    }

    #[test]
    fn text_is_chosen_when_listed_before_json() {
        let wants = |accept| wants_text(&HeaderValue::from_static(accept));
        assert!(wants("text/plain") && wants("text/html, text/plain;q=0.9, */*"));
        assert!(!wants("*/*") && !wants("application/json, text/plain, */*") && !wants(""));
    }

    proptest! {
        #[test]
        fn only_empty_and_count_queries_are_accepted(
            query in ".{0,30}|(count|x)=[0-9&=+%]{0,30}",
        ) {
            if let Ok(count) = count(&query) {
                let says = query.trim_matches('&').strip_prefix("count=").map(str::to_owned);
                let is_none = query.bytes().all(|byte| byte == b'&');
                prop_assert!(is_none && count == 1 || says.is_some(), "{query}: {count}");
            }
        }

        #[test]
        fn key_round_trips(text in "([&=+% ]|.){0,20}") {
            let encoded: String = form_urlencoded::byte_serialize(text.as_bytes()).collect();
            let query = format!("key={encoded}&count=2");
            prop_assert_eq!((key(&query).ok(), count(&query).ok()), (Some(Some(text)), Some(2)));
        }

        #[test]
        fn only_the_ranges_format_is_accepted(text in "ranges|[a-zR ]{0,8}|.{0,8}") {
            let encoded: String = form_urlencoded::byte_serialize(text.as_bytes()).collect();
            let query = format!("count=2&format={encoded}");
            let expected = (text == "ranges").then_some(Format::Ranges);
            prop_assert_eq!((format(&query, None).ok(), count(&query).ok()), (expected, Some(2)));
        }

        #[test]
        fn count_round_trips(number: u64) {
            prop_assert_eq!(count(&format!("count={number}")).ok(), Some(number));
        }
    }
}
