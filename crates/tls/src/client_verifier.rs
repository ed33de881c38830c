//! Verifies the client certificates of queens and foragers, and ignores all others.
//!
//! A browser, proxy or monitoring agent may present a company certificate to any server that asks. Such a client counts
//! as one without a certificate, so it does not matter whether that certificate is valid.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::Certificate;

/// Applies the inner verifier to each certificate that [`claims_identity`].
#[derive(Debug)]
pub(crate) struct IdentityVerifier(pub(crate) Arc<dyn ClientCertVerifier>);

/// Whether a certificate names a queen or forager. No other client certificate is verified, so none may be used.
pub(crate) fn claims_identity(certificate: &CertificateDer) -> bool {
    Certificate::from_der(certificate).is_some_and(|parsed| parsed.subject.is_some())
}

impl ClientCertVerifier for IdentityVerifier {
    /// API clients have no certificate. The Raft port and the forager route check the peer's identity themselves.
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer,
        intermediates: &[CertificateDer],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if !claims_identity(own) {
            return Ok(ClientCertVerified::assertion());
        }
        self.0.verify_client_cert(own, intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, own, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if !claims_identity(own) {
            return Ok(HandshakeSignatureValid::assertion()); // rustls cannot parse all of them, such as X.509 v1
        }
        self.0.verify_tls13_signature(message, own, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
