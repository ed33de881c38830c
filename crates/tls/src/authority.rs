//! A certificate authority that issues the certificates of queens and foragers.

mod key;
mod verify;

use std::time::Duration;

use antfarm_env::Identity;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod,
    KeyPair, KeyUsagePurpose, SanType, SigningKey,
};
use x509_parser::time::ASN1Time;

use crate::certificate::parse_all;
use crate::{Certificate, Subject, Validity};

/// A certificate's validity starts this long before it is issued, in case a host's clock is behind.
const BACKDATE_SECONDS: i64 = 3_600;

const CA_LIFETIME: Duration = Duration::from_hours(24 * 3_650);

/// The position of the issuer's name among the signed fields of a certificate (RFC 5280, section 4.1).
const ISSUER_FIELD: usize = 3;

/// A CA certificate with its key.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: Certificate,
    /// The PEM blocks from the signing certificate up to the root.
    chain: Vec<String>,
}

/// A certificate and its new key, both as PEM. It does not implement `Debug`, so that the key cannot be logged.
pub struct Issued {
    /// The certificate, followed by any intermediate certificates.
    pub cert: String,
    /// The private key.
    pub key: String,
    /// The certificate's validity period.
    pub validity: Validity,
}

/// Why a CA cannot issue a certificate.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AuthorityError {
    /// The certificate file is malformed.
    #[error("the CA certificate is not a PEM file of X.509 certificates, or one certificate as DER")]
    NoCertificate,
    /// The first certificate is not a CA certificate.
    #[error("the first certificate is not a CA certificate; put the signing CA first and the root last")]
    NotACa,
    /// The key file is malformed.
    #[error(
        "the CA key is not an RSA (2048 to 4096 bits), P-256, P-384 or Ed25519 key in PKCS #8, PKCS #1 or SEC 1 format; \
         for PKCS #12, pass `--ca-key <(openssl pkcs12 -in FILE -nocerts -nodes)`"
    )]
    NoKey,
    /// The key does not match the certificate.
    #[error("the CA key does not belong to the first CA certificate; the signing CA must come first")]
    KeyMismatch,
    /// The CA has expired.
    #[error("the CA certificate has expired; replace it with `antfarm pki rotate-ca`")]
    Expired,
    /// A name or time cannot be encoded in a certificate.
    #[error("cannot create the certificate: {0}")]
    Encode(#[from] rcgen::Error),
    /// The key file needs a passphrase.
    #[error("the CA key is encrypted; `--ca-key <(openssl pkey -in FILE)` decrypts it without writing it to disk")]
    EncryptedKey,
    /// The CA's name constraints exclude these DNS names or IP addresses.
    #[error("the CA's name constraints do not permit {}; use names that they permit, or another CA", .0.join(", "))]
    NamesNotPermitted(Vec<String>),
    /// Peers would refuse the CA's certificates, whatever their host names.
    #[error("peers would refuse the certificate: {cause}")]
    Unusable {
        /// A description of the verification error.
        cause: String,
    },
}

impl Authority {
    /// Creates a self-signed CA that is valid for ten years. `now` is in Unix seconds.
    pub fn generate(cluster: &str, now: i64) -> Result<Issued, AuthorityError> {
        let key = KeyPair::generate()?;
        // Two CAs of one cluster are trusted together during a rotation, so they need different names.
        let tag = key.public_key_raw().iter().rev().take(4).fold(0_u32, |tag, byte| tag << 8 | u32::from(*byte));
        let validity = validity(now, CA_LIFETIME);
        let mut params = params(&[], &format!("Antfarm CA {tag:08x}"), cluster, validity)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        Ok(Issued { cert: params.self_signed(&key)?.pem(), key: key.serialize_pem(), validity })
    }

    /// Loads a CA from PEM. `chain` starts with the signing certificate and ends with the root, which may be the same
    /// certificate.
    pub fn load(chain: &str, key: &str) -> Result<Self, AuthorityError> {
        Self::load_bytes(chain.as_bytes(), key.as_bytes())
    }

    /// Like [`Authority::load`], but also reads a key or a single certificate as DER.
    pub fn load_bytes(chain: &[u8], key: &[u8]) -> Result<Self, AuthorityError> {
        // Windows editors put a byte order mark in front of the first PEM line.
        let [chain, key] = [chain, key].map(|file| file.strip_prefix("\u{feff}".as_bytes()).unwrap_or(file));
        let certificates = parse_all(chain).or_else(|| parse_all(to_pem(chain).as_bytes()));
        let (encoded, mut parsed) = certificates.ok_or(AuthorityError::NoCertificate)?;
        let certificate = parsed.swap_remove(0);
        if !certificate.is_ca {
            return Err(AuthorityError::NotACa);
        }
        let key = key::parse(key, &certificate.key_algorithm)?;
        if certificate.public_key != key.public_key_raw() {
            return Err(AuthorityError::KeyMismatch);
        }
        let mut params = CertificateParams::default();
        params.key_identifier_method =
            KeyIdMethod::PreSpecified(certificate.key_identifier.clone().unwrap_or_default());
        Ok(Self {
            issuer: Issuer::new(params, key),
            certificate,
            chain: encoded.iter().map(|der| to_pem(der)).collect(),
        })
    }

    /// The signing certificate.
    pub fn certificate(&self) -> &Certificate {
        &self.certificate
    }

    /// The CA's certificate chain as PEM, in the form that [`Authority::load`] reads.
    pub fn chain(&self) -> String {
        self.chain.concat()
    }

    /// The signing certificate, as PEM.
    pub fn signer(&self) -> &str {
        self.chain.first().map_or("", String::as_str)
    }

    /// The last certificate of the chain, as PEM.
    pub fn root(&self) -> &str {
        self.chain.last().map_or("", String::as_str)
    }

    /// Issues a certificate for a new key. The certificate expires after `lifetime`, or with the CA if that is earlier.
    ///
    /// A queen's certificate is also valid for serving `hosts`, which are DNS names or IP addresses. The
    /// certificate is returned only if it verifies under the CA's root.
    pub fn issue(
        &self,
        subject: &Subject,
        hosts: &[String],
        now: i64,
        lifetime: Duration,
    ) -> Result<Issued, AuthorityError> {
        let serves = matches!(subject.identity, Identity::Queen(_));
        let try_with = |hosts: &[String]| {
            let issued = self.create(subject, hosts, now, lifetime)?;
            let unusable = |error| AuthorityError::Unusable { cause: verify::explain(&error, &self.chain()) };
            verify::verify(&issued.cert, self.root(), serves, now).map_err(unusable)?;
            Ok(issued)
        };
        let result = try_with(hosts);
        if let Err(AuthorityError::Unusable { .. }) = result {
            // The verifier does not say which name it rejected.
            try_with(&[])?;
            let rejected: Vec<String> =
                hosts.chunks(1).filter(|one| try_with(one).is_err()).flatten().cloned().collect();
            if !rejected.is_empty() {
                return Err(AuthorityError::NamesNotPermitted(rejected));
            }
        }
        result
    }

    fn create(
        &self,
        subject: &Subject,
        hosts: &[String],
        now: i64,
        lifetime: Duration,
    ) -> Result<Issued, AuthorityError> {
        let mut validity = validity(now, lifetime);
        validity.not_after = validity.not_after.min(self.certificate.validity.not_after);
        if validity.not_after < now {
            return Err(AuthorityError::Expired);
        }
        let mut params = params(hosts, &subject.identity.to_string(), &subject.cluster, validity)?;
        params.subject_alt_names.push(SanType::URI(subject.uri().try_into()?));
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if let Identity::Queen(_) = subject.identity {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        params.use_authority_key_identifier_extension = self.certificate.key_identifier.is_some();
        let key = KeyPair::generate()?;
        let intermediates = self.chain.split_last().map_or_default(|(_, rest)| rest.concat());
        let cert = to_pem(&self.sign(params.signed_by(&key, &self.issuer)?.der())?) + &intermediates;
        Ok(Issued { cert, key: key.serialize_pem(), validity })
    }

    /// Replaces a certificate's issuer with the CA's exact name, and signs the certificate again. rcgen cannot express
    /// a name that repeats an attribute, such as `DC=example,DC=com`, and verifiers compare names byte by byte.
    fn sign(&self, certificate: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        let parts = split(certificate);
        let mut fields = split(&parts[0]);
        fields[ISSUER_FIELD].clone_from(&self.certificate.subject_name);
        let signed = join(&fields);
        let signature = self.issuer.key().sign(&signed)?;
        let signature = yasna::construct_der(|writer| writer.write_bitvec_bytes(&signature, signature.len() * 8));
        Ok(join(&[signed, parts[1].clone(), signature]))
    }
}

/// Splits a DER sequence into its encoded fields.
#[expect(clippy::redundant_closure_for_method_calls, reason = "the method is not general enough in its lifetimes")]
fn split(der: &[u8]) -> Vec<Vec<u8>> {
    yasna::parse_der(der, |reader| reader.collect_sequence_of(|field| field.read_der())).expect("rcgen writes DER")
}

fn join(fields: &[Vec<u8>]) -> Vec<u8> {
    yasna::construct_der(|writer| writer.write_sequence(|sequence| sequence.next().write_der(&fields.concat())))
}

fn to_pem(der: &[u8]) -> String {
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    pem::encode_config(&pem::Pem::new("CERTIFICATE", der), config)
}

fn validity(now: i64, lifetime: Duration) -> Validity {
    Validity { not_before: now - BACKDATE_SECONDS, not_after: now.saturating_add_unsigned(lifetime.as_secs()) }
}

fn params(hosts: &[String], name: &str, cluster: &str, validity: Validity) -> Result<CertificateParams, rcgen::Error> {
    let time =
        |seconds| ASN1Time::from_timestamp(seconds).map(|time| time.to_datetime()).map_err(|_| rcgen::Error::Time);
    let mut params = CertificateParams::new(hosts)?;
    (params.not_before, params.not_after) = (time(validity.not_before)?, time(validity.not_after)?);
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, cluster);
    params.distinguished_name.push(DnType::CommonName, name);
    Ok(params)
}
