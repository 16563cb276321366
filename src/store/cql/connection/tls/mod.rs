//! TLS configuration. The aws-lc-rs provider is selected explicitly, so other crates cannot change
//! it.

mod errors;
mod verifier;

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::{fmt, io};

use rustls::client::ResolvesClientCert;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, SignatureScheme};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub(super) use self::errors::{describe, is_transient};
use self::verifier::{AcceptedNames, RejectionLog, Verifier};
use super::host::Host;
use super::options::TlsOptions;
use super::reload::Reloading;
use crate::error::{Error, invalid};
use crate::runtime::lock;
use crate::text;

/// The TLS state of one session.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    pub(super) config: Arc<ClientConfig>,
    rejections: Arc<Mutex<RejectionLog>>,
}

impl Connector {
    /// Loads the trusted certificate authorities and the optional client certificate.
    pub(super) fn new(options: &TlsOptions, hosts: &[Host]) -> Result<Self, Error> {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let rejections = Arc::default();
        let verifier = Verifier {
            roots: roots(options)?,
            names: AcceptedNames::new(options, hosts),
            algorithms: provider.signature_verification_algorithms,
            rejections: Arc::clone(&rejections),
        };

        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| invalid(format!("cannot initialize TLS: {error}")))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = match &options.identity {
            None => builder.with_no_client_auth(),
            Some((certificate, key)) => builder
                .with_client_cert_resolver(Arc::new(ClientCertificate::load(certificate, key)?)),
        };

        Ok(Self { config: Arc::new(config), rejections })
    }

    /// Performs the same handshake as the driver.
    pub(super) async fn handshake(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        stream.set_nodelay(true)?;
        let node = stream.peer_addr()?.ip().into();
        TlsConnector::from(self.config.clone()).connect(node, stream).await
    }

    pub(super) fn log_rejections(&self) {
        lock(&self.rejections).enable();
    }
}

fn roots(options: &TlsOptions) -> Result<RootCertStore, Error> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates("ca", &options.ca)? {
        if options.chain_only && is_public_authority(&certificate) {
            return Err(invalid(format!(
                "ca: `{}` contains a public certificate authority, so `tls=verify-ca` would accept \
                 anyone's certificate; use a file with only the cluster's own CA, or `tls=true` \
                 with `server_name=NAME`",
                options.ca.display()
            )));
        }
        roots.add(certificate).map_err(|error| unusable("ca", &options.ca, &error))?;
    }
    Ok(roots)
}

/// Returns whether `certificate` has the key of one of Mozilla's roots, or names one as its issuer.
fn is_public_authority(certificate: &CertificateDer<'_>) -> bool {
    let key =
        webpki::anchor_from_trusted_cert(certificate).map(|anchor| anchor.subject_public_key_info);
    let parsed = webpki::EndEntityCert::try_from(certificate);

    webpki_roots::TLS_SERVER_ROOTS.iter().any(|root| {
        let has_root_key = key.as_ref().is_ok_and(|key| *key == root.subject_public_key_info);
        let is_issued_by_root =
            parsed.as_ref().is_ok_and(|parsed| parsed.issuer() == root.subject.as_ref());
        has_root_key || is_issued_by_root
    })
}

/// A client certificate and key that are reloaded for every full handshake.
struct ClientCertificate(Reloading<Arc<CertifiedKey>>);

impl ClientCertificate {
    fn load(certificate: &Path, key: &Path) -> Result<Self, Error> {
        let certificate = certificate.to_owned();
        let key = key.to_owned();
        let files = vec![certificate.clone(), key.clone()];

        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let load = move || {
            let chain = certificates("cert", &certificate)?;
            // This also rejects a mismatched pair, as seen halfway through a rotation.
            CertifiedKey::from_der(chain, private_key(&key)?, &provider)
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
    let contents = read(parameter, path)?;
    match CertificateDer::pem_slice_iter(&contents).collect::<Result<Vec<_>, _>>() {
        Ok(found) if !found.is_empty() => Ok(found),
        Ok(_) | Err(pem::Error::NoItemsFound) => Err(invalid(format!(
            "{parameter}: no certificate in `{}`; expected PEM with a BEGIN CERTIFICATE line",
            path.display()
        ))),
        Err(error) => Err(malformed(parameter, path, &error)),
    }
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    match PrivateKeyDer::from_pem_slice(&read("key", path)?) {
        Ok(key) => Ok(key),
        Err(pem::Error::NoItemsFound) => Err(invalid(format!(
            "key: no private key in `{}`; expected an unencrypted PEM key",
            path.display()
        ))),
        Err(error) => Err(malformed("key", path, &error)),
    }
}

fn read(parameter: &str, path: &Path) -> Result<Vec<u8>, Error> {
    text::read_pem(path)
        .map_err(|error| invalid(format!("{parameter}: cannot read `{}`: {error}", path.display())))
}

fn malformed(parameter: &str, path: &Path, error: &pem::Error) -> Error {
    invalid(format!("{parameter}: `{}` is not valid PEM: {error}", path.display()))
}

fn unusable(parameter: &str, path: &Path, error: &rustls::Error) -> Error {
    let path = path.display();
    if let rustls::Error::InvalidCertificate(error) = error {
        let (problem, hint) = errors::certificate_problem(error);
        return invalid(format!("{parameter}: the certificate in `{path}` {problem}; {hint}"));
    }
    invalid(format!("{parameter}: `{path}` cannot be used: {error}"))
}

/// Returns the TLS failure behind `error`, if there is one.
pub(super) fn cause(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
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
        let options = TlsOptions { ca: path("current"), identity, ..TlsOptions::default() };
        let config = Connector::new(&options, &[]).unwrap().config;
        let presented = || config.client_auth_cert_resolver.resolve(&[], &[]).unwrap().cert.clone();
        std::fs::rename(path("next"), path("current")).unwrap();
        assert_eq!(presented(), old);
        std::fs::rename(path("next.key"), path("current.key")).unwrap();
        assert_eq!(presented(), new);
    }

    fn error_for(ca: &Path) -> String {
        let options = TlsOptions { ca: ca.to_owned(), ..TlsOptions::default() };
        Connector::new(&options, &[]).unwrap_err().to_string()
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
    fn oversized_files_are_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(5 << 20).unwrap();

        for error in [error_for(file.path()), private_key(file.path()).unwrap_err().to_string()] {
            assert!(error.ends_with("it is larger than 4 MiB"), "{error}");
        }
    }

    #[test]
    fn handshake_failures_have_distinct_errors() {
        let message = |error: rustls::Error| describe(cause(&io::Error::other(error)).unwrap()).0;
        let unknown = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
        assert!(message(unknown).contains("authority"));
        let plain = rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType);
        assert!(message(plain).contains("did not respond with TLS"));
        assert!(cause(&io::Error::from(io::ErrorKind::ConnectionRefused)).is_none());
    }
}
