//! The errors of loading TLS credentials and of handshakes.

use std::io;
use std::path::PathBuf;

use antfarm_env::Identity;
use rustls::{AlertDescription, CertificateError};
use x509_parser::time::ASN1Time;

use crate::Subject;

/// Why TLS files cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LoadError {
    /// A file cannot be read.
    #[error("cannot read {}: {error}", path.display())]
    Read {
        /// The file that cannot be read.
        path: PathBuf,
        /// The I/O error.
        error: io::Error,
    },
    /// A file does not hold valid PEM certificates.
    #[error("{} is not a PEM file of X.509 certificates", .0.display())]
    NoCertificate(PathBuf),
    /// A file does not hold a supported private key.
    #[error("{} is not a PEM file with an unencrypted RSA, ECDSA or Ed25519 private key", .0.display())]
    NoKey(PathBuf),
    /// The key does not match the certificate.
    #[error("the key in {} does not belong to the certificate in {}", key.display(), cert.display())]
    KeyMismatch {
        /// The key file.
        key: PathBuf,
        /// The certificate file.
        cert: PathBuf,
    },
    /// Peers would refuse the certificate.
    #[error("{} is not valid: {}; `antfarm pki issue` renews it", cert.display(), describe(error))]
    Invalid {
        /// The certificate file.
        cert: PathBuf,
        /// The verification error.
        error: rustls::Error,
    },
    /// The certificate has no `antfarm://` URI that names a queen or forager.
    #[error(
        "{} needs one subject alternative name of the form antfarm://CLUSTER/queen/ID or antfarm://CLUSTER/forager/NAME",
        .0.display()
    )]
    NoSubject(PathBuf),
    /// The certificate belongs to another daemon.
    #[error("{} belongs to {found}, but the configuration is for {identity} of cluster {cluster}", cert.display())]
    OtherSubject {
        /// The certificate file.
        cert: PathBuf,
        /// The subject in the certificate.
        found: Subject,
        /// The expected role and name.
        identity: Identity,
        /// The expected cluster.
        cluster: String,
    },
    /// No CA file was given, and the system has no CAs.
    #[error("this system has no trusted CA certificates; pass the cluster's CA with --ca or ANTFARM_CA")]
    NoSystemRoots,
}

impl LoadError {
    /// Whether the error can disappear without a change to the files, once the clock is set.
    #[doc(hidden)]
    pub fn is_transient(&self) -> bool {
        use CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
        let Self::Invalid { error: rustls::Error::InvalidCertificate(error), .. } = self else { return false };
        matches!(error, Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. })
    }
}

/// One end of a TLS handshake rejected the other. A retry does not help until a file or a configuration changes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("TLS: {}", describe(.0))]
    Protocol(rustls::Error),
    #[error("TLS: the certificate has no antfarm:// name")]
    NoSubject,
    #[error("TLS: the certificate belongs to {0}, which is another cluster")]
    OtherCluster(Subject),
    #[error("TLS: the certificate belongs to {0}, not to a queen")]
    NotAQueen(Identity),
    #[error("the connection is not encrypted, and this queen requires TLS")]
    Plaintext,
}

impl From<Refusal> for io::Error {
    fn from(refusal: Refusal) -> Self {
        Self::new(io::ErrorKind::PermissionDenied, refusal)
    }
}

/// Whether a connection failed because of a certificate or because only one end uses TLS. If so, the peer is running.
pub fn is_refusal(error: &io::Error) -> bool {
    refusal(error).is_some()
}

pub(crate) fn refusal(error: &io::Error) -> Option<&Refusal> {
    error.get_ref()?.downcast_ref()
}

/// Converts a rustls error inside an I/O error to a [`Refusal`]. Returns other errors unchanged.
pub(crate) fn map_rustls_error(error: io::Error) -> io::Error {
    error.downcast::<rustls::Error>().map_or_else(|other| other, |error| Refusal::Protocol(error).into())
}

/// Formats a time in Unix seconds as a date.
pub(crate) fn date(seconds: i64) -> String {
    ASN1Time::from_timestamp(seconds).map_or_default(|time| time.to_string())
}

#[expect(clippy::wildcard_enum_match_arm, reason = "rustls describes the rare cases well enough")]
pub(crate) fn describe(error: &rustls::Error) -> String {
    use AlertDescription as Alert;
    let time = |time: &rustls::pki_types::UnixTime| date(time.as_secs().cast_signed());
    match error {
        rustls::Error::InvalidCertificate(error) => match error {
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                "the certificate is not signed by a trusted CA".to_owned()
            }
            CertificateError::ExpiredContext { not_after, .. } => {
                format!("the certificate expired at {}", time(not_after))
            }
            CertificateError::NotValidYetContext { not_before, .. } => {
                format!("the certificate is not valid before {}; check the clock", time(not_before))
            }
            other => other.to_string(),
        },
        rustls::Error::AlertReceived(Alert::UnknownCA | Alert::DecryptError) => {
            "the peer does not trust the CA of our certificate".to_owned()
        }
        rustls::Error::AlertReceived(Alert::CertificateExpired) => {
            "the peer refused our certificate as expired or not yet valid".to_owned()
        }
        rustls::Error::InvalidMessage(_) => "the peer does not use TLS; its address may need http://".to_owned(),
        other => other.to_string(),
    }
}
