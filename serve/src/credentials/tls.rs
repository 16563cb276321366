//! Certificate loading and TLS handshakes.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::text;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::client::verify_server_cert_signed_by_trust_anchor;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{self, CertificateError, RootCertStore, ServerConfig};

use crate::error::Error;
use crate::net::Stream;
use crate::options::TlsFiles;

/// The name of the PostgreSQL protocol in ALPN. With direct TLS, libpq requires the server to
/// select it.
const POSTGRES_PROTOCOL: &[u8] = b"postgresql";

/// The TLS acceptors for one certificate chain.
pub(crate) struct Tls {
    acceptor: TlsAcceptor,
    postgres_acceptor: TlsAcceptor,
    pub(super) chain: Vec<CertificateDer<'static>>,
}

impl Tls {
    /// Reads the certificate chain and checks that the key matches it. Blocks the thread.
    pub(crate) fn read(files: &TlsFiles) -> Result<Self, Error> {
        let TlsFiles { certificate, key } = files;
        let problem = |file: &Path, problem: String| Error::Tls { file: file.to_owned(), problem };
        let read = |file| text::read_pem(file).map_err(|error| problem(file, error.to_string()));

        let chain = CertificateDer::pem_slice_iter(&read(certificate)?)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| problem(certificate, error.to_string()))?;
        if chain.is_empty() {
            return Err(problem(certificate, "no certificate found".to_owned()));
        }
        let secret = PrivateKeyDer::from_pem_slice(&read(key)?)
            .map_err(|error| problem(key, error.to_string()))?;
        let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .and_then(|config| config.with_no_client_auth().with_single_cert(chain.clone(), secret))
            .map_err(|error| problem(key, error.to_string()))?;

        let mut postgres = config.clone();
        postgres.alpn_protocols = vec![POSTGRES_PROTOCOL.to_vec()];
        Ok(Self {
            acceptor: Arc::new(config).into(),
            postgres_acceptor: Arc::new(postgres).into(),
            chain,
        })
    }

    /// Returns the time at which the leaf certificate expires.
    pub(super) fn expiry(&self) -> Option<UnixTime> {
        // rustls exposes this date only in its error for an expired certificate. Verifying at a
        // time in the far future obtains it without a second X.509 parser.
        let leaf = ParsedCertificate::try_from(self.chain.first()?).ok()?;
        let roots = RootCertStore::empty();
        let far_future = UnixTime::since_unix_epoch(Duration::MAX);
        match verify_server_cert_signed_by_trust_anchor(&leaf, &roots, &[], far_future, &[]) {
            Err(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext {
                not_after,
                ..
            })) => Some(not_after),
            _ => None,
        }
    }

    /// Performs the server side of the handshake.
    pub(crate) async fn accept(&self, stream: Stream) -> io::Result<Stream> {
        Ok(Box::new(self.acceptor.accept(stream).await?))
    }

    /// Like [`accept`](Self::accept), but selects PostgreSQL if the client offers protocols.
    pub(crate) async fn accept_postgres(&self, stream: Stream) -> io::Result<Stream> {
        Ok(Box::new(self.postgres_acceptor.accept(stream).await?))
    }
}
