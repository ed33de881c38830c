//! The BLAKE3 digest at the end of an object.

pub(crate) fn seal(mut body: Vec<u8>) -> Vec<u8> {
    let digest = blake3::hash(&body);
    body.reserve_exact(blake3::OUT_LEN);
    body.extend_from_slice(digest.as_bytes());
    body
}

/// The object without its digest, if that matches.
pub(crate) fn unseal(object: &[u8]) -> Option<&[u8]> {
    let (body, digest) = object.split_last_chunk::<{ blake3::OUT_LEN }>()?;
    (blake3::hash(body) == *digest).then_some(body)
}
