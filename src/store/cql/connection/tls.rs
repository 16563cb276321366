//! TLS configuration. The aws-lc-rs provider is selected explicitly, so other crates cannot change
//! it.

use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use rustls::client::ResolvesClientCert;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, ClientConfig, RootCertStore, SignatureScheme};

use super::options::TlsFiles;
use super::reload::Reloading;
use crate::error::{Error, invalid};

/// Loads the trusted certificate authorities and the optional client certificate.
pub(super) fn config(files: &TlsFiles) -> Result<Arc<ClientConfig>, Error> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates("ca", &files.ca)? {
        roots.add(certificate).map_err(|error| unusable("ca", &files.ca, &error))?;
    }
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| invalid(format!("cannot initialize TLS: {error}")))?
        .with_root_certificates(roots);
    let config = match &files.identity {
        None => builder.with_no_client_auth(),
        Some((certificate, key)) => {
            builder.with_client_cert_resolver(Arc::new(ClientCertificate::load(certificate, key)?))
        }
    };
    Ok(Arc::new(config))
}

/// A client certificate and key that are reloaded for every full handshake.
struct ClientCertificate(Reloading<Arc<CertifiedKey>>);

impl ClientCertificate {
    fn load(certificate: &Path, key: &Path) -> Result<Self, Error> {
        let (certificate, key) = (certificate.to_owned(), key.to_owned());
        let files = vec![certificate.clone(), key.clone()];
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let load = move || {
            // This also rejects a mismatched pair, as seen halfway through a rotation.
            CertifiedKey::from_der(
                certificates("cert", &certificate)?,
                private_key(&key)?,
                &provider,
            )
            .map(Arc::new)
            .map_err(|error| unusable("cert", &certificate, &error))
        };
        Reloading::new("store client certificate", load()?, files, load).map(Self)
    }
}

impl ResolvesClientCert for ClientCertificate {
    // rustls has no asynchronous hook here, so this blocks for a bounded time.
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.0.current())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl fmt::Debug for ClientCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientCertificate").finish_non_exhaustive()
    }
}

fn certificates(parameter: &str, path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let read = CertificateDer::pem_file_iter(path)
        .and_then(Iterator::collect::<Result<Vec<_>, pem::Error>>);
    match read {
        Ok(found) if !found.is_empty() => Ok(found),
        Ok(_) | Err(pem::Error::NoItemsFound) => Err(invalid(format!(
            "{parameter}: no certificate in `{}`; expected PEM with a BEGIN CERTIFICATE line",
            path.display()
        ))),
        Err(error) => Err(unreadable(parameter, path, &error)),
    }
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    match PrivateKeyDer::from_pem_file(path) {
        Ok(key) => Ok(key),
        Err(pem::Error::NoItemsFound) => Err(invalid(format!(
            "key: no private key in `{}`; expected an unencrypted PEM key",
            path.display()
        ))),
        Err(error) => Err(unreadable("key", path, &error)),
    }
}

fn unreadable(parameter: &str, path: &Path, error: &pem::Error) -> Error {
    let path = path.display();
    match error {
        pem::Error::Io(error) => invalid(format!("{parameter}: cannot read `{path}`: {error}")),
        error => invalid(format!("{parameter}: `{path}` is not valid PEM: {error}")),
    }
}

fn unusable(parameter: &str, path: &Path, error: &rustls::Error) -> Error {
    let path = path.display();
    invalid(format!("{parameter}: `{path}` cannot be used: {error}"))
}

/// Returns a description and a hint if `error` is a TLS failure.
pub(super) fn reason(error: &io::Error) -> Option<(String, &'static str)> {
    let error = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    Some(match error {
        rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => (
            "the node's certificate is not signed by a trusted authority".to_owned(),
            "set `ca=FILE` to the cluster's CA certificate",
        ),
        rustls::Error::InvalidCertificate(
            error @ (CertificateError::NotValidForName
            | CertificateError::NotValidForNameContext { .. }),
        ) => (
            format!("the node's certificate is for another host: {error}"),
            "the certificate must list the node's IP address in subjectAltName",
        ),
        rustls::Error::InvalidCertificate(error) => (
            format!("the node's certificate is not valid: {error}"),
            "check the dates and names of the node's certificate",
        ),
        rustls::Error::InvalidMessage(_) => (
            "the server did not respond with TLS".to_owned(),
            "remove `tls=true` if the CQL port does not use TLS",
        ),
        rustls::Error::AlertReceived(alert) => (
            format!("the node rejected the TLS handshake: {alert:?}"),
            "add `cert=FILE&key=FILE` if the cluster requires a client certificate",
        ),
        error => (
            format!("TLS failed: {error}"),
            "check `ca`, `cert` and `key`, and the node's own certificate",
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs openssl"]
    fn tools_client_certificate_is_reloaded_once_its_key_matches() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let [old, new] = ["current", "next"].map(|name| {
            let args = format!(
                "req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}"
            );
            let output = std::process::Command::new("openssl")
                .args(args.split(' '))
                .current_dir(&directory)
                .output()
                .unwrap();
            assert!(output.status.success(), "{output:?}");
            certificates("cert", &path(name)).unwrap()
        });
        let identity = Some((path("current"), path("current.key")));
        let config = config(&TlsFiles { ca: path("current"), identity }).unwrap();
        let presented = || config.client_auth_cert_resolver.resolve(&[], &[]).unwrap().cert.clone();
        std::fs::rename(path("next"), path("current")).unwrap();
        assert_eq!(presented(), old);
        std::fs::rename(path("next.key"), path("current.key")).unwrap();
        assert_eq!(presented(), new);
    }

    fn error_for(ca: &Path) -> String {
        let files = TlsFiles { ca: ca.to_owned(), identity: None };
        config(&files).unwrap_err().to_string()
    }

    #[test]
    fn invalid_files_have_distinct_errors() {
        let directory = tempfile::tempdir().unwrap();
        let missing = directory.path().join("missing.pem");
        let error = error_for(&missing);
        assert!(error.contains("cannot read") && error.contains("missing.pem"), "{error}");
        let empty = directory.path().join("empty.pem");
        std::fs::write(&empty, "nothing here").unwrap();
        let error = error_for(&empty);
        assert!(error.contains("no certificate in"), "{error}");
        let malformed = directory.path().join("torn.pem");
        std::fs::write(&malformed, "-----BEGIN CERTIFICATE-----\n!!\n-----END CERTIFICATE-----\n")
            .unwrap();
        let error = error_for(&malformed);
        assert!(error.contains("not valid PEM"), "{error}");
    }

    #[test]
    fn handshake_failures_have_distinct_errors() {
        let message = |error: rustls::Error| reason(&io::Error::other(error)).unwrap().0;
        let unknown = rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
        assert!(message(unknown).contains("authority"));
        let plain = rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType);
        assert!(message(plain).contains("did not respond with TLS"));
        assert!(reason(&io::Error::from(io::ErrorKind::ConnectionRefused)).is_none());
    }
}
