//! Turns a daemon's PEM files into rustls configurations.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_env::Identity;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{ClientConfig, ConfigBuilder, RootCertStore, ServerConfig};

use crate::certificate::parse_all;
use crate::client_verifier::IdentityVerifier;
use crate::network::server_name;
use crate::{Certificate, Expiry, LoadError, Subject};

/// The size limit of a PEM file. It is large enough for a system's whole CA bundle.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// The PEM files of a queen or forager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The trusted CA certificates.
    pub ca: PathBuf,
    /// The daemon's certificate, followed by any intermediate certificates.
    pub cert: PathBuf,
    /// The daemon's private key.
    pub key: PathBuf,
}

/// The contents of the [`Files`]. It does not implement `Debug`, so that the key cannot be logged.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Contents {
    pub(crate) ca: Vec<u8>,
    pub(crate) cert: Vec<u8>,
    pub(crate) key: Vec<u8>,
}

pub(crate) struct Credentials {
    pub(crate) subject: Subject,
    pub(crate) certificate: CertificateDer<'static>,
    pub(crate) expiry: Expiry,
    pub(crate) server: Arc<ServerConfig>,
    pub(crate) client: Arc<ClientConfig>,
    client_verifier: Arc<dyn ClientCertVerifier>,
    server_verifier: Arc<WebPkiServerVerifier>,
}

impl Files {
    /// Checks that peers would accept these files from `identity`. If `cluster` is `None`, any cluster name is
    /// accepted.
    pub fn check(&self, cluster: Option<&str>, identity: &Identity) -> Result<(), LoadError> {
        Credentials::new(self, &self.read()?, cluster, identity).map(drop)
    }

    /// Whether the certificate is valid for the host of `address` (`host:port`).
    pub fn covers(&self, address: &str) -> bool {
        let covers = || {
            let certificate = CertificateDer::from_pem_slice(&read(&self.cert).ok()?).ok()?;
            verify_server_name(&ParsedCertificate::try_from(&certificate).ok()?, &server_name(address).ok()?).ok()
        };
        covers().is_some()
    }

    pub(crate) fn read(&self) -> Result<Contents, LoadError> {
        Ok(Contents { ca: read(&self.ca)?, cert: read(&self.cert)?, key: read(&self.key)? })
    }
}

impl Credentials {
    pub(crate) fn new(
        files: &Files,
        contents: &Contents,
        cluster: Option<&str>,
        identity: &Identity,
    ) -> Result<Self, LoadError> {
        let (roots, authorities) = roots(&files.ca, &contents.ca)?;
        let (chain, parsed) = parse_all(&contents.cert).ok_or_else(|| LoadError::NoCertificate(files.cert.clone()))?;
        let subject = parsed[0].subject.clone().ok_or_else(|| LoadError::NoSubject(files.cert.clone()))?;
        let cluster = cluster.unwrap_or(&subject.cluster).to_owned();
        if subject.identity != *identity || subject.cluster != cluster {
            let (cert, identity) = (files.cert.clone(), identity.clone());
            return Err(LoadError::OtherSubject { cert, found: subject, identity, cluster });
        }
        let key = PrivateKeyDer::from_pem_slice(&contents.key).ok();
        let key = key.and_then(|key| provider().key_provider.load_private_key(key).ok());
        let certified = CertifiedKey::new(chain.clone(), key.ok_or_else(|| LoadError::NoKey(files.key.clone()))?);
        if certified.keys_match().is_err() {
            return Err(LoadError::KeyMismatch { key: files.key.clone(), cert: files.cert.clone() });
        }
        let own = Arc::new(SingleCertAndKey::from(certified));

        let client_verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider());
        let client_verifier = client_verifier.build().expect("at least one root certificate is loaded");
        let server_verifier = WebPkiServerVerifier::builder_with_provider(roots, provider()).build();
        let server_verifier = server_verifier.expect("at least one root certificate is loaded");
        let server = ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS13]);
        let server = server
            .expect("ring supports TLS 1.3")
            .with_client_cert_verifier(Arc::new(IdentityVerifier(client_verifier.clone())));
        let mut server = server.with_cert_resolver(own.clone());
        let mut client = client_builder().with_webpki_verifier(server_verifier.clone()).with_client_cert_resolver(own);
        // Disable session resumption, because a resumed session would skip the certificate checks.
        (server.send_tls13_tickets, client.resumption) = (0, Resumption::disabled());

        let (server, client, expiry) = (Arc::new(server), Arc::new(client), expiry(&parsed, &authorities));
        let credentials =
            Self { subject, certificate: chain[0].clone(), expiry, server, client, client_verifier, server_verifier };
        credentials.verify(&chain, None).map_err(|error| LoadError::Invalid { cert: files.cert.clone(), error })?;
        Ok(credentials)
    }

    /// Verifies `chain` as the certificate of `server`, or as a client certificate if `server` is `None`.
    pub(crate) fn verify(&self, chain: &[CertificateDer], server: Option<&ServerName>) -> Result<(), rustls::Error> {
        let (own, intermediates) = chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        match server {
            Some(name) => {
                self.server_verifier.verify_server_cert(own, intermediates, name, &[], UnixTime::now()).map(drop)
            }
            None => self.client_verifier.verify_client_cert(own, intermediates, UnixTime::now()).map(drop),
        }
    }
}

/// When the chain and its CAs expire. Ignores trusted CAs that did not sign the chain, such as a second CA during a
/// rotation.
fn expiry(chain: &[Certificate], trusted: &[Certificate]) -> Expiry {
    let issuers = trusted.iter().filter(|ca| chain.iter().any(|certificate| certificate.names_issuer(ca)));
    let root = issuers.map(|ca| ca.validity).max_by_key(|validity| validity.not_after);
    let ca = chain[1..].iter().map(|ca| ca.validity).chain(root).min_by_key(|validity| validity.not_after);
    Expiry { own: chain[0].validity, ca: ca.unwrap_or(chain[0].validity), forager: None }
}

pub(crate) fn roots(path: &Path, pem: &[u8]) -> Result<(Arc<RootCertStore>, Vec<Certificate>), LoadError> {
    let invalid = || LoadError::NoCertificate(path.to_owned());
    let (encoded, parsed) = parse_all(pem).ok_or_else(invalid)?;
    let mut roots = RootCertStore::empty();
    encoded.into_iter().try_for_each(|root| roots.add(root)).map_err(|_| invalid())?;
    Ok((Arc::new(roots), parsed))
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, LoadError> {
    let read = || {
        let mut bytes = Vec::new();
        if File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
            return Err(io::Error::other(format!("it is larger than {} MiB", MAX_FILE_BYTES >> 20)));
        }
        Ok(bytes)
    };
    read().map_err(|error| LoadError::Read { path: path.to_owned(), error })
}

pub(crate) fn client_builder() -> ConfigBuilder<ClientConfig, rustls::WantsVerifier> {
    ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS13]).expect("ring supports TLS 1.3")
}

#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but aws-lc would add minutes to every clean build"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}
