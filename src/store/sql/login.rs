//! Explains failures to log in to a SQL server, for sources and watermark stores.

use sqlx::error::DatabaseError;

/// On its own socket, MySQL expects the password in plain text, but the driver encrypts it.
pub(super) const SOCKET_NEEDS_TLS: &str = "on the server's Unix socket, this user's authentication \
     method needs TLS, except while the server has the password cached: connect through TCP, or \
     use `ssl-mode=REQUIRED` in the URL";

const OLD_CERTIFICATE: &str =
    "the server's certificate is not X.509 v3: reissue it as described in docs/guides/tls.md";

/// What to do about a [TLS failure](is_tls_failure).
pub const TLS_HINT: &str = "check that the server has TLS enabled, and that the URL names the host \
    in its certificate and, for a private CA, has `sslrootcert=FILE` (MySQL: `ssl-ca=FILE`). If you \
    trust the network, use `sslmode=prefer` (MySQL: `ssl-mode=PREFERRED`) instead, which does not \
    verify the server";

/// Returns whether the server offers no TLS, or the handshake has failed.
pub fn is_tls_failure(error: &sqlx::Error) -> bool {
    match error {
        sqlx::Error::Tls(_) => true,
        // rustls reports a failed handshake as invalid data.
        sqlx::Error::Io(error) => error.kind() == std::io::ErrorKind::InvalidData,
        _ => false,
    }
}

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
