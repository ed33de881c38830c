//! Binary frames: `[kind u8][version u16, little endian]`, then messages, one after the other, to the end of the frame.
//!
//! One encoded message can stand for a range: consecutive instances of a node whose messages are otherwise identical.
//! The types in the submodules are frozen: variants are appended, and a changed field needs a new version.

pub(crate) mod forager;
pub(crate) mod queen;
mod values;

use serde::de::DeserializeOwned;

use crate::bounds::MAX_MESSAGES;
use crate::direction::Direction;
use crate::error::{Bounded, DecodeError};

const VERSION: u16 = 1;
const HEADER_BYTES: usize = 3;

pub(crate) fn header<D: Direction>() -> [u8; HEADER_BYTES] {
    let [low, high] = VERSION.to_le_bytes();
    [D::KIND, low, high]
}

/// Decodes a wire message from the start of `bytes`, and returns it with the number of bytes consumed.
pub(crate) fn decode_message<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, usize), DecodeError> {
    antfarm_binary::decode_first(bytes).ok_or(DecodeError::Malformed)
}

pub(crate) fn decode<D: Direction>(frame: &[u8]) -> Result<Vec<D>, DecodeError> {
    let expected = D::KIND;
    let found = frame.first().copied().unwrap_or(0);
    if found != expected {
        return Err(DecodeError::WrongKind { expected, found, from: D::FROM });
    }
    let Some(([_, low, high], mut rest)) = frame.split_first_chunk::<HEADER_BYTES>() else {
        return Err(DecodeError::Malformed);
    };
    let version = u16::from_le_bytes([*low, *high]);
    if version != VERSION {
        return Err(DecodeError::Version { found: version, known: VERSION });
    }
    let mut messages = Vec::new();
    while !rest.is_empty() {
        Bounded::check("messages in a frame", messages.len() + 1, MAX_MESSAGES).map_err(DecodeError::Unbounded)?;
        if messages.capacity() > MAX_MESSAGES / 2 {
            // Doubling the capacity would take more memory than a frame can fill.
            messages.reserve_exact(MAX_MESSAGES - messages.len());
        }
        let consumed = D::of_binary(rest, MAX_MESSAGES - messages.len(), &mut messages)?;
        rest = &rest[consumed..];
    }
    Ok(messages)
}
