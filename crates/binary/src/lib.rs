//! bincode encoding and decoding, with memory use bounded by the input size.
//!
//! bincode trusts length prefixes: it allocates 60 MiB for a string that claims that size, even if only ten bytes
//! follow, and preallocates up to a megabyte for a list. This crate checks that the bytes are present before it
//! allocates, and lets lists grow as their elements are decoded.
//!
//! It is pure, and the only crate that uses bincode. Its callers define the encoded types and any headers.

mod bounded;

use serde::Serialize;
use serde::de::DeserializeOwned;

use bounded::Owned;

/// The initial size of an output buffer. Most messages fit, and so are never moved.
const INITIAL_BYTES: usize = 128;

/// The least that [`encode_in_pieces`] passes on at once, except at the end.
const PIECE_BYTES: usize = 8 << 10;

/// Encodes a value.
///
/// # Panics
/// If bincode cannot encode the type, such as a sequence of unknown length. All stored and sent types can be encoded.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut bytes = Output(Vec::with_capacity(INITIAL_BYTES));
    bincode::serde::encode_into_writer(value, &mut bytes, bincode::config::standard())
        .expect("stored and sent types hold only what bincode can say");
    bytes.0
}

struct Output(Vec<u8>);

impl bincode::enc::write::Writer for Output {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

/// Passes the bytes of [`encode`] to `write`, without holding them all.
///
/// # Panics
/// As [`encode`].
#[doc(hidden)]
pub fn encode_in_pieces<T: Serialize + ?Sized>(value: &T, write: &mut dyn FnMut(&[u8])) {
    let mut pieces = Pieces { pending: Vec::new(), write };
    bincode::serde::encode_into_writer(value, &mut pieces, bincode::config::standard())
        .expect("stored and sent types hold only what bincode can say");
    (pieces.write)(&pieces.pending);
}

struct Pieces<'a> {
    pending: Vec<u8>,
    write: &'a mut dyn FnMut(&[u8]),
}

impl bincode::enc::write::Writer for Pieces<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.pending.extend_from_slice(bytes);
        if self.pending.len() >= PIECE_BYTES {
            (self.write)(self.pending.drain(..).as_slice());
        }
        Ok(())
    }
}

/// Decodes a value. Returns `None` if the input is invalid or has trailing bytes.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (value, consumed) = decode_first(bytes)?;
    (consumed == bytes.len()).then_some(value)
}

/// Decodes the value at the start of `bytes`, and returns it with the number of bytes consumed.
pub fn decode_first<T: DeserializeOwned>(bytes: &[u8]) -> Option<(T, usize)> {
    let read = bincode::serde::borrow_decode_from_slice::<Owned<T>, _>(bytes, bincode::config::standard());
    read.ok().map(|(Owned(value), consumed)| (value, consumed))
}

#[cfg(test)]
mod tests;
