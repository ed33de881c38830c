//! Reads certificates, and the role and name in them.

use std::fmt;
use std::net::IpAddr;

use antfarm_env::Identity;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use x509_parser::prelude::{FromDer, GeneralName, ParsedExtension, X509Certificate};

const SCHEME: &str = "antfarm://";

/// The owner of a certificate. It is stored as a URI among the subject alternative names:
/// `antfarm://CLUSTER/queen/ID` or `antfarm://CLUSTER/forager/NAME`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    /// The name of the cluster.
    pub cluster: String,
    /// The owner's role and name within the cluster.
    pub identity: Identity,
}

/// The period in which a certificate is valid, in Unix seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    /// The first valid second.
    pub not_before: i64,
    /// The last valid second.
    pub not_after: i64,
}

/// The parts of an X.509 certificate that Antfarm uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// The certificate's owner. `None` unless the certificate has exactly one well-formed `antfarm://` URI.
    pub subject: Option<Subject>,
    /// The certificate's DNS names and IP addresses.
    pub hosts: Vec<String>,
    /// The certificate's validity period.
    pub validity: Validity,
    pub(crate) is_ca: bool,
    pub(crate) public_key: Vec<u8>,
    /// The algorithm of the public key, as DER.
    pub(crate) key_algorithm: Vec<u8>,
    pub(crate) key_identifier: Option<Vec<u8>>,
    issuer_key_identifier: Option<Vec<u8>>,
    /// The subject's distinguished name, as DER.
    pub(crate) subject_name: Vec<u8>,
    issuer_name: Vec<u8>,
}

impl Certificate {
    /// Reads the first certificate of a PEM file, without verifying it.
    pub fn from_pem(pem: &[u8]) -> Option<Self> {
        Self::from_der(&CertificateDer::from_pem_slice(pem).ok()?)
    }

    pub(crate) fn from_der(der: &[u8]) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(der).ok()?;
        let names = parsed.subject_alternative_name().ok()?.map_or(&[][..], |names| &names.value.general_names);
        let (mut uris, mut hosts) = (Vec::new(), Vec::new());
        for name in names {
            if let GeneralName::URI(uri) = name {
                uris.extend(uri.strip_prefix(SCHEME));
            } else if let GeneralName::DNSName(host) = name {
                hosts.push((*host).to_owned());
            } else if let GeneralName::IPAddress(bytes) = name {
                let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
                hosts.extend(v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from)).map(|ip| ip.to_string()));
            }
        }
        let key_identifier = parsed.iter_extensions().find_map(|extension| {
            let ParsedExtension::SubjectKeyIdentifier(identifier) = extension.parsed_extension() else { return None };
            Some(identifier.0.to_vec())
        });
        let issuer_key_identifier = parsed.iter_extensions().find_map(|extension| {
            let ParsedExtension::AuthorityKeyIdentifier(issuer) = extension.parsed_extension() else { return None };
            Some(issuer.key_identifier.as_ref()?.0.to_vec())
        });
        let key_algorithm = yasna::parse_der(parsed.public_key().raw, |reader| {
            reader.read_sequence(|fields| Ok((fields.next().read_der()?, fields.next().read_der()?).0))
        });
        let validity = parsed.validity();
        Some(Self {
            subject: if let [uri] = uris[..] { Subject::from_path(uri) } else { None },
            hosts,
            validity: Validity {
                not_before: validity.not_before.timestamp(),
                not_after: validity.not_after.timestamp(),
            },
            is_ca: parsed.is_ca(),
            public_key: parsed.public_key().subject_public_key.data.to_vec(),
            key_algorithm: key_algorithm.unwrap_or_default(),
            key_identifier,
            issuer_key_identifier,
            subject_name: parsed.subject().as_raw().to_vec(),
            issuer_name: parsed.issuer().as_raw().to_vec(),
        })
    }

    /// Whether this certificate names `issuer` as its issuer. This does not check the signature.
    pub fn names_issuer(&self, issuer: &Self) -> bool {
        // A renewed CA may keep its name and change its key.
        let keys = self.issuer_key_identifier.as_ref().zip(issuer.key_identifier.as_ref());
        self.issuer_name == issuer.subject_name && keys.is_none_or(|(named, actual)| named == actual)
    }
}

impl Subject {
    fn from_path(path: &str) -> Option<Self> {
        let [cluster, role, name] = path.split('/').collect::<Vec<_>>()[..] else { return None };
        if [cluster, name].iter().any(|part| part.is_empty() || !part.bytes().all(|byte| byte.is_ascii_graphic())) {
            return None;
        }
        let identity = match role {
            "queen" => Identity::Queen(name.parse().ok()?),
            "forager" => Identity::Forager(name.to_owned()),
            _ => return None,
        };
        Some(Self { cluster: cluster.to_owned(), identity })
    }

    pub(crate) fn uri(&self) -> String {
        match &self.identity {
            Identity::Queen(id) => format!("{SCHEME}{}/queen/{id}", self.cluster),
            Identity::Forager(name) => format!("{SCHEME}{}/forager/{name}", self.cluster),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of cluster {}", self.identity, self.cluster)
    }
}

/// Parses all certificates of a PEM file. Returns `None` if the file has no certificate or a malformed certificate.
pub(crate) fn parse_all(pem: &[u8]) -> Option<(Vec<CertificateDer<'static>>, Vec<Certificate>)> {
    let encoded: Vec<_> = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>().ok()?;
    let parsed: Vec<_> = encoded.iter().map(|der| Certificate::from_der(der)).collect::<Option<_>>()?;
    (!parsed.is_empty()).then_some((encoded, parsed))
}
