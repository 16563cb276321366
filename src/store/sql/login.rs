//! Explains failures to log in to a SQL server, for sources and watermark stores.

use sqlx::error::DatabaseError;

/// On its own socket, MySQL expects the password in plain text, but the driver encrypts it.
pub(super) const SOCKET_NEEDS_TLS: &str = "on the server's Unix socket, this user's authentication \
     method needs TLS, except while the server has the password cached: connect through TCP, or \
     use `ssl-mode=REQUIRED` in the URL";

const OLD_CERTIFICATE: &str =
    "the server's certificate is not X.509 v3: reissue it as described in docs/guides/tls.md";

/// Returns whether PostgreSQL or `PgBouncer`, which has no code for this, rejected the password.
pub fn is_wrong_password(error: &dyn DatabaseError) -> bool {
    const INVALID_PASSWORD: &str = "28P01";
    const PROTOCOL_VIOLATION: &str = "08P01";

    match error.code().as_deref() {
        Some(INVALID_PASSWORD) => true,
        Some(PROTOCOL_VIOLATION) => error.message().ends_with("authentication failed"),
        _ => false,
    }
}

/// Explains an error that means that the driver cannot work with the server's configuration.
pub fn unsupported(error: &sqlx::Error) -> Option<&'static str> {
    error.to_string().contains("UnsupportedCertVersion").then_some(OLD_CERTIFICATE)
}
