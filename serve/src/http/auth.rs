//! HTTP authentication and cross-origin request checks.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use hyper::StatusCode;
use hyper::header::{AUTHORIZATION, HOST, HeaderMap, ORIGIN};

use super::response::HttpError;
use crate::password::Password;

/// Refuses whoever does not know the password, if there is one.
pub(super) fn check(password: Option<&Password>, headers: &HeaderMap) -> Result<(), HttpError> {
    let Some(password) = password else { return Ok(()) };
    let Some(header) = headers.get(AUTHORIZATION) else {
        return Err(HttpError::unauthorized("this server wants a password").hint(
            "`Authorization: Bearer PASSWORD`, or Basic with any user: `curl -u :PASSWORD`",
        ));
    };
    match credentials(header.as_bytes()) {
        Some(credentials) if password.is(&credentials) => Ok(()),
        _ => Err(HttpError::unauthorized("the password is wrong")),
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

/// Refuses what a page of another site makes a browser send, with the password that the browser
/// keeps.
pub(super) fn check_origin(headers: &HeaderMap) -> Result<(), HttpError> {
    let Some(origin) = headers.get(ORIGIN) else { return Ok(()) };
    let origin = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    if origin.is_some_and(|(_, origin)| Some(origin) == host) {
        return Ok(());
    }
    Err(HttpError::new(StatusCode::FORBIDDEN, "a page of another site asks for ids")
        .hint("ask from a program, not from a browser: one click there could use up a sequence"))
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
