//! Reads a CA's private key: PKCS #8, PKCS #1 or SEC 1, each as PEM or DER.

use rcgen::KeyPair;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;

use super::{AuthorityError, join};

const DER_ZERO: [u8; 3] = [2, 1, 0];

/// Parses the key of a certificate whose public key has `algorithm`, a DER `AlgorithmIdentifier`.
pub(super) fn parse(file: &[u8], algorithm: &[u8]) -> Result<KeyPair, AuthorityError> {
    let has = |text: &[u8]| file.windows(text.len()).any(|window| window == text);
    let Some(key) = PrivateKeyDer::from_pem_slice(file).ok().or_else(|| PrivateKeyDer::try_from(file).ok()) else {
        let is_encrypted = has(b"BEGIN ENCRYPTED PRIVATE KEY") || has(b"Proc-Type: 4,ENCRYPTED");
        return Err(if is_encrypted { AuthorityError::EncryptedKey } else { AuthorityError::NoKey });
    };
    if let PrivateKeyDer::Pkcs8(key) = &key {
        return KeyPair::try_from(key).or(Err(AuthorityError::NoKey));
    }
    // rcgen reads only PKCS #8, which is the same key with its algorithm in front (RFC 5208, section 5).
    let octets = yasna::construct_der(|writer| writer.write_bytes(key.secret_der()));
    KeyPair::try_from(join(&[DER_ZERO.to_vec(), algorithm.to_vec(), octets])).map_err(|_| {
        let is_valid = crate::credentials::provider().key_provider.load_private_key(key.clone_key()).is_ok();
        if is_valid { AuthorityError::KeyMismatch } else { AuthorityError::NoKey }
    })
}
