//! The record file of a key: four lines of text, the last of which is a checksum of the others.

use antfarm_model::Fence;
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::fence::Key;

/// The first line, with the format version.
const HEAD: &str = "antfarm fence 1";

/// The maximum size of a record: a fully percent-encoded key, plus the other lines.
pub(super) const MAX_BYTES: usize = 3 * Key::MAX_BYTES + 256;

/// The record of a key whose highest fence is `fence`.
pub(super) fn encode(key: &Key, fence: Fence) -> String {
    let checksummed = format!("{HEAD}\nkey {key}\nfence {fence}\n");
    let digest = HEXLOWER.encode(&Sha256::digest(&checksummed));
    format!("{checksummed}sha256 {digest}\n")
}

/// Returns the fence in a record of `key`, or the reason why the record is invalid.
pub(super) fn decode(key: &Key, bytes: &[u8]) -> Result<Fence, &'static str> {
    let text = std::str::from_utf8(bytes).map_err(|_| "it is not text")?;
    let mut lines = text.lines();
    match lines.next() {
        Some(HEAD) => {}
        Some(head) if head.starts_with("antfarm fence ") => {
            return Err("its format is not supported by this version");
        }
        Some(_) | None => return Err("it does not begin with a fence record header"),
    }
    let shown = lines.next().and_then(|line| line.strip_prefix("key "));
    let fence = lines.next().and_then(|line| line.strip_prefix("fence ")?.parse().ok());
    let (Some(shown), Some(fence)) = (shown, fence) else { return Err("it lacks its key or its fence") };
    if shown != key.to_string() {
        return Err("it is the record of another key");
    }
    // Comparing the whole text rejects any addition, omission or alternative spelling.
    if encode(key, Fence(fence)) == text { Ok(Fence(fence)) } else { Err("its checksum is wrong") }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn key() -> Key {
        Key::new(b"nightly/clean").expect("a key")
    }

    #[test]
    fn a_fence_record_is_plain_text_with_a_sha256_checksum() {
        let expected = expect![[r#"
            antfarm fence 1
            key nightly/clean
            fence 4711
            sha256 0fc2250a911650ac187eeda061df90e0ba1fa9ca2158d828dc42c73437047476
        "#]];
        expected.assert_eq(&encode(&key(), Fence(4711)));
        assert_eq!(decode(&key(), encode(&key(), Fence(u64::MAX)).as_bytes()), Ok(Fence(u64::MAX)));
    }

    #[test]
    fn every_changed_byte_or_truncation_of_a_fence_record_is_detected() {
        let whole = encode(&key(), Fence(4711)).into_bytes();
        for at in 0..whole.len() {
            for bit in 0..8 {
                let mut changed = whole.clone();
                changed[at] ^= 1 << bit;
                assert!(decode(&key(), &changed).is_err(), "bit {bit} of byte {at}");
            }
            assert!(decode(&key(), &whole[..at]).is_err(), "cut at {at}");
        }
        assert!(decode(&key(), &[&whole[..], b"\n"].concat()).is_err());
        assert_eq!(decode(&Key::new(b"other").expect("a key"), &whole), Err("it is the record of another key"));
    }

    #[test]
    fn the_record_of_the_longest_key_fits_the_size_limit() {
        let key = Key::new(&[0xff; Key::MAX_BYTES]).expect("a key");
        assert!(encode(&key, Fence(u64::MAX)).len() <= MAX_BYTES);
    }
}
