//! Explains failures to log in to a SQL server, for sources and watermark stores.

use sqlx::error::DatabaseError;

/// Without TLS, the driver would need the `rsa` crate, which has an open security advisory.
pub(super) const NEEDS_TLS: &str = "this user's authentication method needs TLS, except while \
     the server has the password cached: enable TLS on the server, and use `ssl-mode=REQUIRED` or \
     a stricter mode in the URL";

const OLD_CERTIFICATE: &str =
    "the server's certificate is not X.509 v3: reissue it as described in docs/guides/tls.md";

/// Returns whether PostgreSQL or `PgBouncer`, which has no code for this, rejected the password.
pub fn is_wrong_password(error: &dyn DatabaseError) -> bool {
    let code = error.code().unwrap_or_default();
    code == "28P01" || (code == "08P01" && error.message().ends_with("authentication failed"))
}

/// Explains an error that means that the driver cannot work with the server's configuration.
pub fn unsupported(error: &sqlx::Error) -> Option<&'static str> {
    let text = error.to_string();
    let known = [("`mysql-rsa`", NEEDS_TLS), ("UnsupportedCertVersion", OLD_CERTIFICATE)];
    known.into_iter().find(|(part, _)| text.contains(part)).map(|(_, why)| why)
}
