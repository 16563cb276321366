//! HTTP authentication and cross-origin request checks.

use std::net::IpAddr;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use hyper::StatusCode;
use hyper::header::{AUTHORIZATION, HOST, HeaderMap, ORIGIN};
use hyper::http::uri::Authority;

use super::response::HttpError;
use crate::credentials::{Credentials, Password};
use crate::net::Context;

/// The password that a connection last authenticated with.
///
/// It stays valid on that connection after a reload, until the client presents the new one. Like
/// Redis and PostgreSQL sessions, keep-alive clients therefore survive a rotation.
#[derive(Default)]
pub(super) struct Login(ArcSwapOption<Password>);

impl Login {
    /// Authenticates a request, if the server has a password.
    ///
    /// The password that this connection last used stays valid on it, so that a keep-alive client
    /// survives a password rotation.
    pub(super) fn check(
        &self,
        server: &Credentials,
        headers: &HeaderMap,
        context: &Context,
    ) -> Result<(), HttpError> {
        let current = server.password.load();
        let previous = self.0.load();
        let Some(current) = &*current else { return Ok(()) };
        let Some(header) = headers.get(AUTHORIZATION) else {
            return Err(HttpError::unauthorized("authentication required")
                .hint("send `Authorization: Bearer PASSWORD`, or use `curl -u :PASSWORD`"));
        };

        // A malformed header counts as an empty password.
        let candidate = credentials(header.as_bytes()).unwrap_or_default();
        if previous.as_ref().is_some_and(|previous| previous.matches_trimmed(&candidate)) {
            return Ok(());
        }
        if !current.matches_trimmed(&candidate) {
            context.count_auth_failure();
            return Err(HttpError::unauthorized("wrong password"));
        }

        self.0.store(Some(Arc::clone(current)));
        context.set_authenticated();
        Ok(())
    }
}

/// Extracts the password from an `Authorization` header.
pub(super) fn credentials(header: &[u8]) -> Option<Vec<u8>> {
    let space = header.iter().position(|byte| *byte == b' ')?;
    let (scheme, rest) = header.split_at(space);
    let rest = rest.trim_ascii();
    if scheme.eq_ignore_ascii_case(b"Bearer") {
        return Some(rest.to_vec());
    }
    if !scheme.eq_ignore_ascii_case(b"Basic") {
        return None;
    }
    let decoded = BASE64_STANDARD.decode(rest).ok()?;
    let colon = decoded.iter().position(|byte| *byte == b':')?;
    Some(decoded[colon + 1..].to_vec())
}

/// Rejects a POST that another website made a browser send. Only browsers set `Origin`.
pub(super) fn check_origin(server: &Credentials, headers: &HeaderMap) -> Result<(), HttpError> {
    let Some(origin) = headers.get(ORIGIN) else { return Ok(()) };
    let origin = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    let forbidden = |detail| HttpError::new(StatusCode::FORBIDDEN, detail);
    let Some((_, host)) = origin.filter(|(_, origin)| Some(*origin) == host) else {
        return Err(forbidden("cross-origin requests cannot allocate IDs")
            .hint("send the request from a backend service instead of a browser"));
    };
    // DNS rebinding makes another site look same-origin. It needs a DNS name, and it cannot get
    // past a password or certificate verification.
    if server.password.load().is_none() && server.tls.load().is_none() && !is_ip_or_localhost(host)
    {
        return Err(forbidden("browsers cannot allocate IDs by host name without a password")
            .hint("use an IP address or localhost, or configure a password or TLS"));
    }
    Ok(())
}

fn is_ip_or_localhost(authority: &str) -> bool {
    authority.parse::<Authority>().is_ok_and(|authority| {
        let host = authority.host().trim_matches(['[', ']']);
        host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok()
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn parses_bearer_and_basic_credentials() {
        for header in ["Bearer a:b", "bearer  a:b ", "Basic OmE6Yg==", "basic eDphOmI="] {
            assert_eq!(credentials(header.as_bytes()).unwrap(), b"a:b", "{header}");
        }
        for header in ["", "Bearer", "Basic a:b", "Basic YQ==", "Digest a:b"] {
            assert_eq!(credentials(header.as_bytes()), None, "{header}");
        }
    }

    proptest! {
        #[test]
        fn basic_credentials_round_trip(user in "[^:]{0,9}", password in ".{0,40}") {
            let basic = format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")));
            prop_assert_eq!(credentials(basic.as_bytes()), Some(password.into_bytes()));
        }

        #[test]
        fn arbitrary_headers_do_not_panic(header in prop::collection::vec(any::<u8>(), 0..60)) {
            let _ = credentials(&header);
        }
    }
}
