//! HTTP responses and errors.

use http_body_util::Full;
use hyper::StatusCode;
use hyper::body::Bytes;
use hyper::header::{
    ALLOW, CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
};
use serde_json::{Value, json};

use crate::ids::{AllocError, ErrorKind};
use crate::memory::OutOfMemory;

pub(super) type Response = hyper::Response<Full<Bytes>>;

pub(super) const JSON: &str = "application/json";
pub(super) const TEXT: &str = "text/plain; charset=utf-8";
const PROBLEM: &str = "application/problem+json";

/// Builds a response with `Cache-Control: no-store`, since a cached response would duplicate IDs.
pub(super) fn response(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Bytes>,
) -> Response {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

pub(super) fn json(value: &Value) -> Response {
    response(StatusCode::OK, JSON, format!("{value}\n"))
}

/// Returns a body that keeps `guard`, such as a memory charge, alive until it has been sent.
pub(super) fn guarded(text: String, guard: impl Send + 'static) -> Bytes {
    struct Guarded<G> {
        text: Box<str>,
        _guard: G,
    }

    impl<G> AsRef<[u8]> for Guarded<G> {
        fn as_ref(&self) -> &[u8] {
            self.text.as_bytes()
        }
    }

    Bytes::from_owner(Guarded { text: text.into(), _guard: guard })
}

/// An error response. No ID was issued.
pub(super) struct HttpError {
    status: StatusCode,
    /// The stable name by which clients recognize the error, as listed in `openapi.json`.
    kind: &'static str,
    pub(super) detail: String,
    /// The suggested fix, if there is one.
    hint: Option<String>,
    header: Option<(HeaderName, &'static str)>,
}

impl HttpError {
    /// Returns an error for an invalid request.
    pub(super) fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        Self::of_kind("invalid", status, detail)
    }

    pub(super) fn bad_request(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, detail)
    }

    /// Returns a 409 error for a sequence that cannot be created as it was requested.
    pub(super) fn conflict(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::CONFLICT, detail)
    }

    fn of_kind(kind: &'static str, status: StatusCode, detail: impl Into<String>) -> Self {
        Self { status, kind, detail: detail.into(), hint: None, header: None }
    }

    /// Returns a 503 error that asks the client to retry.
    pub(super) fn unavailable(detail: impl Into<String>) -> Self {
        let header = Some((RETRY_AFTER, "1"));
        Self { header, ..Self::of_kind("unavailable", StatusCode::SERVICE_UNAVAILABLE, detail) }
    }

    /// Returns a 401 error for a missing or wrong password.
    pub(super) fn unauthorized(detail: &str) -> Self {
        let header = Some((WWW_AUTHENTICATE, r#"Basic realm="lseq", charset="UTF-8""#));
        Self { header, ..Self::of_kind("unauthorized", StatusCode::UNAUTHORIZED, detail) }
    }

    /// Returns a 405 error that lists the allowed methods.
    pub(super) fn method(allowed: &'static str, detail: &str) -> Self {
        let header = Some((ALLOW, allowed));
        Self { header, ..Self::new(StatusCode::METHOD_NOT_ALLOWED, detail) }
    }

    pub(super) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Renders the error as RFC 9457 problem details with the additional members `kind` and `hint`.
    pub(super) fn into_response(self) -> Response {
        let mut body = json!({
            "title": self.status.canonical_reason(),
            "status": self.status.as_u16(),
            "kind": self.kind,
            "detail": self.detail,
        });
        if let Some(hint) = self.hint {
            body["hint"] = hint.into();
        }
        let mut response = response(self.status, PROBLEM, format!("{body}\n"));
        if let Some((name, value)) = self.header {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }
}

impl From<OutOfMemory> for HttpError {
    fn from(error: OutOfMemory) -> Self {
        Self::unavailable(error.to_string())
    }
}

impl From<AllocError> for HttpError {
    fn from(error: AllocError) -> Self {
        let detail = error.with_causes();
        let problem = match error.kind() {
            ErrorKind::NotFound => Self::of_kind("not_found", StatusCode::NOT_FOUND, detail),
            ErrorKind::Count | ErrorKind::Key => Self::bad_request(detail),
            ErrorKind::Exhausted => Self::of_kind("exhausted", StatusCode::GONE, detail),
            ErrorKind::Unavailable => Self::unavailable(detail),
            ErrorKind::Stopped => {
                let kind = if error.is_stop() { "stopped" } else { "refused" };
                Self::of_kind(kind, StatusCode::INTERNAL_SERVER_ERROR, detail)
            }
        };
        Self { hint: error.hint(), ..problem }
    }
}
