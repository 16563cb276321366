//! Verifies node certificates.
//!
//! The driver identifies every node by its IP address, and clusters do not advertise host names.
//! A certificate is therefore checked against the names configured for the cluster as a whole.
//! Reverse DNS is never used, since whoever controls an address also controls its name.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
};
use webpki::EndEntityCert;

use super::errors::{self, NameMismatch};
use crate::runtime::lock;
use crate::store::cql::connection::host::Host;
use crate::store::cql::connection::options::TlsOptions;
use crate::store::cql::connection::server_name::NamePattern;

/// Bounds the memory used to avoid repeating a warning.
const MAX_REMEMBERED_REJECTIONS: usize = 1024;

/// The names that a certificate with a valid chain is accepted for.
#[derive(Debug)]
pub(super) enum AcceptedNames {
    /// The address connected to, or the DNS name of any contact point.
    AddressOr(Vec<NamePattern>),
    /// `server_name`.
    Only(Vec<NamePattern>),
    /// `tls=verify-ca`.
    Any,
}

impl AcceptedNames {
    pub(super) fn new(options: &TlsOptions, hosts: &[Host]) -> Self {
        if !options.server_names.is_empty() {
            return Self::Only(options.server_names.clone());
        }
        if options.chain_only {
            return Self::Any;
        }

        let names = hosts.iter().filter_map(|host| host.name.parse().ok());
        Self::AddressOr(names.filter(|name| matches!(name, NamePattern::Dns(_))).collect())
    }

    fn check(&self, certificate: &CertificateDer<'_>, node: &ServerName<'_>) -> Result<(), Error> {
        let expected = match (self, node) {
            (Self::Any, _) => return Ok(()),
            (Self::AddressOr(names), ServerName::IpAddress(address)) => {
                [names.as_slice(), &[NamePattern::Ip((*address).into())]].concat()
            }
            (Self::AddressOr(names) | Self::Only(names), _) => names.clone(),
        };

        let certificate =
            EndEntityCert::try_from(certificate).map_err(|_| CertificateError::BadEncoding)?;
        if expected.iter().any(|pattern| is_issued_for(&certificate, pattern)) {
            return Ok(());
        }

        let dns_names = certificate.valid_dns_names().map(str::to_owned).collect();
        let mismatch = NameMismatch { expected, dns_names };
        Err(CertificateError::Other(OtherError(Arc::new(mismatch))).into())
    }
}

fn is_issued_for(certificate: &EndEntityCert<'_>, pattern: &NamePattern) -> bool {
    let is_valid_for = |name| certificate.verify_is_valid_for_subject_name(&name).is_ok();
    match pattern {
        NamePattern::Ip(address) => is_valid_for(ServerName::from(*address)),
        NamePattern::Dns(name) => ServerName::try_from(name.as_str()).is_ok_and(is_valid_for),
        NamePattern::Wildcard(domain) => certificate
            .valid_dns_names()
            .filter_map(|name| name.split_once('.'))
            .any(|(_, parent)| parent.eq_ignore_ascii_case(domain)),
    }
}

/// Checks a certificate's chain, validity period, purpose and names.
#[derive(Debug)]
pub(super) struct Verifier {
    pub(super) roots: RootCertStore,
    pub(super) names: AcceptedNames,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
    pub(super) rejections: Arc<Mutex<RejectionLog>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        node: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verify = || {
            verify_server_cert_signed_by_trust_anchor(
                &ParsedCertificate::try_from(end_entity)?,
                &self.roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
            self.names.check(end_entity, node)?;
            Ok(ServerCertVerified::assertion())
        };
        verify().inspect_err(|error| lock(&self.rejections).remember(node, error))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Warns once per node and reason about a rejected certificate. The driver would silently use the
/// remaining nodes.
#[derive(Debug, Default)]
pub(super) struct RejectionLog {
    /// Warnings are held back while connecting, because they would repeat a connect error.
    is_enabled: bool,
    warnings: BTreeSet<(String, &'static str)>,
}

impl RejectionLog {
    /// Logs the rejections so far, and later ones as they occur.
    pub(super) fn enable(&mut self) {
        self.is_enabled = true;
        self.warnings.iter().for_each(warn);
    }

    fn remember(&mut self, node: &ServerName<'_>, error: &Error) {
        if self.warnings.len() == MAX_REMEMBERED_REJECTIONS {
            self.warnings.clear();
        }

        let (reason, hint) = errors::describe(error);
        let warning = (format!("cannot use node {}: {reason}", node.to_str()), hint);
        let is_new = self.warnings.insert(warning.clone());
        if is_new && self.is_enabled {
            warn(&warning);
        }
    }
}

fn warn((message, hint): &(String, &str)) {
    tracing::warn!(target: "lamport_seq::tls", hint, "{message}");
}
