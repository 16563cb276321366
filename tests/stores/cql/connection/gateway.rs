//! A TCP gateway in front of one node.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{RootCertStore, ServerConfig, SupportedProtocolVersion};
use test_support::certificate;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

const BACKLOG: u32 = 8;

/// Behaves like a paused process until [`serve`](Self::serve) is called.
pub(super) struct Gateway {
    pub(super) node: SocketAddr,
    pub(super) address: SocketAddr,
    listener: Arc<TcpListener>,
}

impl Gateway {
    pub(super) fn new(node: SocketAddr) -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let listener = Arc::new(socket.listen(BACKLOG).unwrap());
        Self { node, address: listener.local_addr().unwrap(), listener }
    }

    /// Fills the accept queue, so that Linux drops connection attempts like a firewall would.
    pub(super) async fn drop_packets(&self) {
        for _ in 0..=BACKLOG {
            TcpStream::connect(self.address).await.unwrap();
        }
        let attempt = timeout(Duration::from_millis(20), TcpStream::connect(self.address)).await;
        assert!(attempt.is_err(), "the kernel did not drop the connection attempt");
    }

    /// Forwards each connection after `delay`, until the test's runtime ends.
    pub(super) fn serve(&self, tls: Option<TlsAcceptor>, delay: Duration) {
        let (listener, node) = (self.listener.clone(), self.node);
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let tls = tls.clone();
                tokio::spawn(async move {
                    sleep(delay).await;
                    let mut node = TcpStream::connect(node).await?;
                    client.set_nodelay(true)?;
                    node.set_nodelay(true)?;
                    let Some(tls) = tls else {
                        return copy_bidirectional(&mut client, &mut node).await;
                    };
                    copy_bidirectional(&mut tls.accept(client).await?, &mut node).await
                });
            }
        });
    }
}

/// Returns a TLS server that presents a test certificate, however invalid it is.
pub(super) fn acceptor(name: &str, version: &'static SupportedProtocolVersion) -> TlsAcceptor {
    verifying_acceptor(name, version, Arc::new(NoClientAuth))
}

/// Returns a TLS 1.3 server that requires a client certificate from the test authority.
pub(super) fn mutual_acceptor(name: &str) -> TlsAcceptor {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(certificate("ca")).unwrap()).unwrap();
    let verifier =
        WebPkiClientVerifier::builder_with_provider(roots.into(), default_provider().into());
    verifying_acceptor(name, &TLS13, verifier.build().unwrap())
}

fn verifying_acceptor(
    name: &str,
    version: &'static SupportedProtocolVersion,
    clients: Arc<dyn ClientCertVerifier>,
) -> TlsAcceptor {
    let provider = Arc::new(default_provider());
    let chain = CertificateDer::pem_file_iter(certificate(name)).unwrap().map(Result::unwrap);
    let key = PrivateKeyDer::from_pem_file(certificate("key")).unwrap();
    let key = provider.key_provider.load_private_key(key).unwrap();
    let identity = SingleCertAndKey::from(CertifiedKey::new(chain.collect(), key));
    let config = ServerConfig::builder_with_provider(provider).with_protocol_versions(&[version]);
    let config = config.unwrap().with_client_cert_verifier(clients);
    Arc::new(config.with_cert_resolver(Arc::new(identity))).into()
}
