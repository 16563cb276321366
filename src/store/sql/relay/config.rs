//! The TLS configurations of the two connections of a relay.

use std::error::Error;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, ServerConfig, SignatureScheme};
use tokio_rustls::{TlsAcceptor, TlsConnector};

type Invalid = Box<dyn Error + Send + Sync>;

/// A certificate chain and its private key, as PEM.
pub(crate) struct Identity {
    pub(crate) certificate: Vec<u8>,
    pub(crate) key: Vec<u8>,
}

impl Identity {
    /// Creates a self-signed certificate.
    pub(super) fn generate() -> Result<Self, rcgen::Error> {
        let generated = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
        let key = generated.signing_key.serialize_pem();
        Ok(Self { certificate: generated.cert.pem().into(), key: key.into() })
    }

    /// Returns a server that presents this certificate, and requires the same of its client.
    pub(super) fn acceptor(&self) -> Result<TlsAcceptor, Invalid> {
        let provider = Arc::new(default_provider());
        let roots = roots(&self.certificate)?.into();
        let clients = WebPkiClientVerifier::builder_with_provider(roots, provider.clone());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(clients.build()?)
            .with_single_cert(self.chain()?, self.private_key()?)?;
        Ok(Arc::new(config).into())
    }

    fn chain(&self) -> Result<Vec<CertificateDer<'static>>, Invalid> {
        Ok(CertificateDer::pem_slice_iter(&self.certificate).collect::<Result<_, _>>()?)
    }

    fn private_key(&self) -> Result<PrivateKeyDer<'static>, Invalid> {
        Ok(PrivateKeyDer::from_pem_slice(&self.key)?)
    }
}

/// How the relay and the server authenticate each other.
pub(crate) struct Trust {
    /// The only trusted certificate authorities, as PEM.
    pub(crate) ca: Vec<u8>,
    pub(crate) verifies_name: bool,
    pub(crate) client: Option<Identity>,
}

impl Trust {
    pub(super) fn connector(&self) -> Result<TlsConnector, Invalid> {
        let provider = Arc::new(default_provider());
        let verifier = Verifier {
            roots: roots(&self.ca)?,
            verifies_name: self.verifies_name,
            algorithms: provider.signature_verification_algorithms,
        };

        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = match &self.client {
            Some(client) => {
                builder.with_client_auth_cert(client.chain()?, client.private_key()?)?
            }
            None => builder.with_no_client_auth(),
        };
        Ok(Arc::new(config).into())
    }
}

fn roots(pem: &[u8]) -> Result<RootCertStore, Invalid> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(pem) {
        roots.add(certificate?)?;
    }
    if roots.is_empty() {
        return Err("the CA file contains no PEM certificate".into());
    }
    Ok(roots)
}

/// The standard checks of a certificate, except that the one of its name is optional.
#[derive(Debug)]
struct Verifier {
    roots: RootCertStore,
    verifies_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(
            &certificate,
            &self.roots,
            intermediates,
            now,
            self.algorithms.all,
        )?;
        if self.verifies_name {
            verify_server_name(&certificate, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
