//! A certificate, and a client that trusts it.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use lamport_seq_serve::TlsFiles;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

pub(crate) fn files() -> TlsFiles {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/serve/tls");
    let [certificate, key] = ["certificate.pem", "key.pem"].map(|file| directory.join(file));
    TlsFiles { certificate, key }
}

pub(crate) async fn connect(server: SocketAddr) -> TlsStream<TcpStream> {
    begin(TcpStream::connect(server).await.unwrap()).await
}

/// Upgrades an existing connection to TLS.
pub(crate) async fn begin(stream: TcpStream) -> TlsStream<TcpStream> {
    handshake(stream).await.unwrap()
}

pub(crate) async fn handshake(stream: TcpStream) -> std::io::Result<TlsStream<TcpStream>> {
    handshake_offering(stream, Vec::new()).await
}

/// Performs a handshake that offers `protocols` through ALPN.
pub(crate) async fn handshake_offering(
    stream: TcpStream,
    protocols: Vec<Vec<u8>>,
) -> std::io::Result<TlsStream<TcpStream>> {
    let mut trusted = RootCertStore::empty();
    trusted.add(CertificateDer::from_pem_file(files().certificate).unwrap()).unwrap();
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions();
    let mut config = config.unwrap().with_root_certificates(trusted).with_no_client_auth();
    config.alpn_protocols = protocols;
    let connector = TlsConnector::from(Arc::new(config));
    connector.connect("localhost".try_into().unwrap(), stream).await
}
