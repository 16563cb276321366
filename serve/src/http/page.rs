//! The status page, a self-contained HTML file.

use std::sync::LazyLock;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use hyper::StatusCode;
use hyper::header::{CONTENT_SECURITY_POLICY, HeaderValue};

use super::response::{Response, response};

const PAGE: &str = include_str!("page.html");

/// A content security policy that allows only the page's own script, so a sequence name can never
/// run as code.
static POLICY: LazyLock<String> = LazyLock::new(|| {
    let script = PAGE.split_once("<script>").and_then(|(_, rest)| rest.split_once("</script>"));
    let hash = digest(&SHA256, script.map_or("", |(script, _)| script).as_bytes());
    format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'unsafe-inline'; img-src data:; \
         connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        BASE64_STANDARD.encode(hash)
    )
});

pub(super) fn render() -> Response {
    let mut page = response(StatusCode::OK, "text/html; charset=utf-8", PAGE);
    if let Ok(policy) = HeaderValue::from_str(&POLICY) {
        page.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    }
    page
}
