//! Maps request paths to endpoints.

use hyper::{Method, StatusCode};
use percent_encoding::percent_decode_str;

use super::response::HttpError;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// Allocates IDs from the named sequence.
    Ids(String),
    /// Describes or creates the named sequence.
    Sequence(String),
    /// The status of all sequences, as JSON.
    Sequences,
    /// The liveness probe.
    Alive,
    /// The readiness probe.
    Ready,
    Metrics,
    OpenApi,
    /// The HTML status page.
    Page,
}

impl Route {
    /// Parses a raw request path, percent-decoding the sequence name.
    pub(super) fn parse(path: &str) -> Result<Self, HttpError> {
        match path {
            "/" => return Ok(Self::Page),
            "/healthz" => return Ok(Self::Alive),
            "/metrics" => return Ok(Self::Metrics),
            "/openapi.json" => return Ok(Self::OpenApi),
            "/readyz" => return Ok(Self::Ready),
            "/v1/sequences" => return Ok(Self::Sequences),
            _ => {}
        }

        let name = path.strip_prefix("/v1/sequences/").filter(|name| !name.is_empty());
        let Some(name) = name else {
            return Err(HttpError::new(StatusCode::NOT_FOUND, "unknown path")
                .hint("POST /v1/sequences/{name}/ids allocates an ID; see /openapi.json"));
        };
        match name.strip_suffix("/ids") {
            Some(name) => decoded(name).map(Self::Ids),
            None => decoded(name).map(Self::Sequence),
        }
    }

    pub(super) fn allows(&self, method: &Method) -> bool {
        match self {
            Self::Ids(_) => method == Method::POST,
            Self::Sequence(_) if method == Method::PUT => true,
            // HAProxy's `option httpchk /readyz` sends OPTIONS.
            Self::Alive | Self::Ready if method == Method::OPTIONS => true,
            _ => matches!(*method, Method::GET | Method::HEAD),
        }
    }

    /// Returns whether the route stays available at the connection limit.
    pub(super) fn is_monitoring(&self) -> bool {
        matches!(self, Self::Alive | Self::Ready | Self::Metrics)
    }

    /// Returns whether the route needs no password. The status page, and by default the metrics,
    /// need one because they reveal business volume.
    pub(super) fn is_public(&self, public_metrics: bool) -> bool {
        match self {
            Self::Alive | Self::Ready | Self::OpenApi => true,
            Self::Metrics => public_metrics,
            Self::Ids(_) | Self::Sequence(_) | Self::Sequences | Self::Page => false,
        }
    }

    /// Returns the error for a request with the wrong method.
    pub(super) fn wrong_method(&self) -> HttpError {
        match self {
            Self::Ids(_) => HttpError::method("POST", "IDs can only be allocated with POST")
                .hint("use `curl -X POST`; a cached GET response would duplicate IDs"),
            Self::Sequence(_) => {
                HttpError::method("GET, HEAD, PUT", "this path only supports GET, HEAD and PUT")
                    .hint("POST /v1/sequences/{name}/ids allocates an ID")
            }
            _ => HttpError::method("GET, HEAD", "this path only supports GET and HEAD"),
        }
    }

    /// Returns whether the response concerns one sequence, and so names its store.
    pub(super) fn is_of_sequence(&self) -> bool {
        matches!(self, Self::Ids(_) | Self::Sequence(_))
    }
}

fn decoded(name: &str) -> Result<String, HttpError> {
    let decoded = percent_decode_str(name).decode_utf8().map_err(|_| {
        HttpError::bad_request("the sequence name is not valid percent-encoded UTF-8")
    })?;
    Ok(decoded.into_owned())
}

#[cfg(test)]
mod tests {
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
    use proptest::prelude::*;

    use super::*;

    fn parse(path: &str) -> Option<Route> {
        Route::parse(path).ok()
    }

    #[test]
    fn each_path_has_its_route() {
        assert_eq!(parse("/v1/sequences/orders/ids"), Some(Route::Ids("orders".to_owned())));
        assert_eq!(parse("/v1/sequences/orders"), Some(Route::Sequence("orders".to_owned())));
        assert_eq!(parse("/v1/sequences/a%2Fids"), Some(Route::Sequence("a/ids".to_owned())));
        assert_eq!(parse("/v1/sequences/a+b/ids"), Some(Route::Ids("a+b".to_owned())));
        for path in ["", "*", "/v1", "/v1/sequences/", "/healthz/", "/v1/sequences/%ff"] {
            assert_eq!(parse(path), None, "{path}");
        }
    }

    proptest! {
        #[test]
        fn encoded_names_round_trip(name in "\\PC{1,40}|.{1,40}") {
            let path = format!("/v1/sequences/{}", utf8_percent_encode(&name, NON_ALPHANUMERIC));
            prop_assert_eq!(parse(&format!("{path}/ids")), Some(Route::Ids(name.clone())));
            prop_assert_eq!(parse(&path), Some(Route::Sequence(name)));
        }

        #[test]
        fn arbitrary_paths_do_not_panic(path in ".{0,60}|/v1/sequences/[%/a-f0-9]{0,20}") {
            let _ = parse(&path);
        }
    }
}
