//! Verifies a new certificate as its peers will, and explains why its CA cannot vouch for it.

use std::path::Path;
use std::time::Duration;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::UnixTime;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, Error};
use x509_parser::prelude::{FromDer, GeneralName, GeneralSubtree, X509Certificate};

use crate::certificate::parse_all;
use crate::credentials::{provider, roots};
use crate::error::describe;

/// Verifies a PEM chain at `now`, in Unix seconds, as a client certificate and also as a server's if `serves`.
pub(super) fn verify(chain: &str, root: &str, serves: bool, now: i64) -> Result<(), Error> {
    let (chain, _) = parse_all(chain.as_bytes()).ok_or(CertificateError::BadEncoding)?;
    let (roots, _) = roots(Path::new(""), root.as_bytes()).or(Err(CertificateError::BadEncoding))?;
    let now = UnixTime::since_unix_epoch(Duration::from_secs(now.max(0).cast_unsigned()));
    if serves {
        let (own, algorithms) = (ParsedCertificate::try_from(&chain[0])?, provider().signature_verification_algorithms);
        verify_server_cert_signed_by_trust_anchor(&own, &roots, &chain[1..], now, algorithms.all)?;
    }
    let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider()).build().expect("there is a root");
    verifier.verify_client_cert(&chain[0], &chain[1..], now).map(drop)
}

/// Why a certificate without host names failed verification under the CA with this PEM chain.
pub(super) fn explain(error: &Error, chain: &str) -> String {
    use CertificateError::{BadSignature, ExpiredContext, InvalidPurposeContext, UnknownIssuer};
    let (chain, _) = parse_all(chain.as_bytes()).unwrap_or_default();
    let cause = if chain.iter().any(|der| has_unsupported_constraint(der)) {
        "the CA has name constraints on URIs or directory names; only those on DNS names and IP addresses are supported"
    } else if let Error::InvalidCertificate(UnknownIssuer | BadSignature) = error {
        "the CA's certificates do not form a chain; list the signing CA first, and then each issuer up to the root"
    } else if let Error::InvalidCertificate(InvalidPurposeContext { .. }) = error {
        "the CA's extended key usage must allow both serverAuth and clientAuth"
    } else if let Error::InvalidCertificate(ExpiredContext { .. }) = error {
        "a certificate in the CA's chain has expired"
    } else {
        return format!("in the CA's chain, {}", describe(error));
    };
    cause.to_owned()
}

/// Whether a CA certificate has a kind of name constraint under which rustls rejects each of our certificates.
fn has_unsupported_constraint(der: &[u8]) -> bool {
    let Ok((_, parsed)) = X509Certificate::from_der(der) else { return false };
    let Ok(Some(constraints)) = parsed.name_constraints() else { return false };
    let is_unsupported =
        |tree: &GeneralSubtree| matches!(tree.base, GeneralName::URI(_) | GeneralName::DirectoryName(_));
    constraints
        .value
        .permitted_subtrees
        .iter()
        .chain(&constraints.value.excluded_subtrees)
        .flatten()
        .any(is_unsupported)
}
