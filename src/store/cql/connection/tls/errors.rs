//! Descriptions of TLS failures, each with a hint.

use std::fmt;

use rustls::{AlertDescription, CertificateError, Error, OtherError};

use crate::store::cql::connection::server_name::NamePattern;

const REISSUE_HINT: &str = "reissue it as X.509 v3 with basicConstraints=CA:FALSE and a \
    subjectAltName, for example with `openssl x509 -req -extfile FILE`; see docs/guides/tls.md";

/// A certificate has a valid chain but none of the accepted names.
#[derive(Debug, thiserror::Error)]
pub(super) struct NameMismatch {
    pub(super) expected: Vec<NamePattern>,
    /// The certificate's syntactically valid DNS names, which are safe to print.
    pub(super) dns_names: Vec<String>,
}

impl NameMismatch {
    fn hint(&self) -> &'static str {
        if self.dns_names.is_empty() {
            "reissue it with the node's name or address in subjectAltName; for a certificate with \
             only a common name (CN), `tls=verify-ca` checks the issuer but not the name"
        } else {
            "if the certificate belongs to this cluster, list the names of all nodes in the store \
             URL: `server_name=NAME,...` or `server_name=*.DOMAIN`"
        }
    }
}

impl fmt::Display for NameMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let expected: Vec<_> = self.expected.iter().map(ToString::to_string).collect();
        write!(f, "is not valid for {}: ", expected.join(" or "))?;
        match self.dns_names.as_slice() {
            [] => f.write_str("its subjectAltName has no DNS name"),
            names => write!(f, "it was issued for {}", names.join(", ")),
        }
    }
}

/// Returns whether a retry may succeed. RFC 8446 defines `internal_error` as unrelated to the peer.
pub(crate) fn is_transient(error: &Error) -> bool {
    matches!(error, Error::AlertReceived(AlertDescription::InternalError))
}

/// Returns a description of a failed handshake, and a hint.
pub(crate) fn describe(error: &Error) -> (String, &'static str) {
    match error {
        Error::InvalidCertificate(error) => {
            let (problem, hint) = certificate_problem(error);
            (format!("the node's certificate {problem}"), hint)
        }
        Error::InvalidMessage(_) => (
            "the server did not respond with TLS".to_owned(),
            "remove `tls=true` (or `tls=verify-ca`) and `ca` if the CQL port does not use TLS",
        ),
        error if is_transient(error) => (
            "the node reported an internal error in the TLS connection".to_owned(),
            "retry, and check the node's log if the error persists",
        ),
        Error::AlertReceived(alert) => {
            (format!("the node rejected the TLS handshake: {alert:?}"), alert_hint(*alert))
        }
        error => (
            format!("TLS failed: {error}"),
            "check `ca`, `cert` and `key`, and the node's own certificate",
        ),
    }
}

fn alert_hint(alert: AlertDescription) -> &'static str {
    match alert {
        AlertDescription::ProtocolVersion => "enable TLS 1.2 or 1.3 on the node",
        AlertDescription::HandshakeFailure => {
            "add `cert=FILE&key=FILE` if the cluster requires a client certificate; otherwise \
             enable an ECDHE cipher suite with AES-GCM on the node, and reissue a DSA certificate \
             with `keytool -keyalg RSA`"
        }
        _ => "add `cert=FILE&key=FILE` if the cluster requires a client certificate",
    }
}

/// Returns text that continues "the certificate ...", and a hint.
pub(super) fn certificate_problem(error: &CertificateError) -> (String, &'static str) {
    let (problem, hint) = match error {
        CertificateError::UnknownIssuer => (
            "is not signed by a trusted authority",
            "set `ca=FILE` to the cluster's CA certificate, or to a file with every node's \
             certificate if they are self-signed",
        ),
        CertificateError::BadSignature => (
            "is not signed by a trusted authority, or its key is unusable",
            "set `ca=FILE` to the cluster's CA certificate, and reissue any certificate whose RSA \
             key has fewer than 2048 bits",
        ),
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            ("has expired", "renew it and its intermediate certificates, or fix this host's clock")
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            ("is not valid yet", "check its start date and this host's clock")
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            ("does not allow server authentication", "reissue it with extendedKeyUsage=serverAuth")
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => (
            "uses an unsupported signature algorithm",
            "reissue it with SHA-256 and an ECDSA P-256 key or an RSA key of at least 2048 bits",
        ),
        CertificateError::Other(OtherError(error)) => {
            if let Some(mismatch) = error.downcast_ref::<NameMismatch>() {
                return (mismatch.to_string(), mismatch.hint());
            }
            match error.downcast_ref() {
                Some(webpki::Error::UnsupportedCertVersion) => ("is not X.509 v3", REISSUE_HINT),
                Some(webpki::Error::CaUsedAsEndEntity) => ("is a CA certificate", REISSUE_HINT),
                Some(webpki::Error::EndEntityUsedAsCa) => (
                    "is signed by a certificate that is not a CA",
                    "reissue the intermediate certificate with basicConstraints=CA:TRUE",
                ),
                _ => return (format!("is not supported: {error}"), REISSUE_HINT),
            }
        }
        error => return (format!("is not valid: {error}"), REISSUE_HINT),
    };
    (problem.to_owned(), hint)
}
