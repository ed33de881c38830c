//! The two encodings, chosen by the WebSocket subprotocol.

use crate::bounds::{LARGEST_FRAME_BYTES, SMALL_FRAME_BYTES};
use crate::direction::Direction;
use crate::error::{DecodeError, EncodeError};
use crate::forager_message::ForagerMessage;
use crate::frame::{Frame, FrameBuilder};
use crate::queen_message::QueenMessage;
use crate::{json, wire};

/// A wire encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Codec {
    /// `antfarm.v1.json`: a message, or an array of messages, as a text frame.
    Json,
    /// `antfarm.v1.bin`: `[kind u8][version u16, little endian]`, then messages in bincode, as a binary frame.
    Binary,
}

/// A message of one direction: [`ForagerMessage`] or [`QueenMessage`].
pub trait Message: Direction {}

impl Message for ForagerMessage {}
impl Message for QueenMessage {}

impl Codec {
    /// Both codecs, the preferred one first.
    pub const ALL: [Self; 2] = [Self::Binary, Self::Json];

    /// The name of the WebSocket subprotocol.
    pub const fn subprotocol(self) -> &'static str {
        match self {
            Self::Json => "antfarm.v1.json",
            Self::Binary => "antfarm.v1.bin",
        }
    }

    /// The preferred codec among those that a `Sec-WebSocket-Protocol` header names, separated by commas.
    pub fn choose(offered: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|codec| offered.split(',').any(|name| name.trim() == codec.subprotocol()))
    }

    /// Encodes messages, in order, into as few frames of at most `max_bytes` as possible.
    pub fn encode<M: Message>(self, messages: &[M], max_bytes: usize) -> Result<Vec<Frame>, EncodeError> {
        self.pack(messages, max_bytes, max_bytes)?.collect()
    }

    /// Like [`encode`](Self::encode), but a frame exceeds 256 KiB only if a single message does.
    pub fn encode_small<M: Message>(self, messages: &[M], max_bytes: usize) -> Result<Vec<Frame>, EncodeError> {
        self.pack(messages, SMALL_FRAME_BYTES, max_bytes)?.collect()
    }

    /// Like [`Self::encode_small`], but encodes each frame only when it is needed.
    pub(crate) fn small_frames<M: Message>(
        self,
        messages: Vec<M>,
        max_bytes: usize,
    ) -> Result<impl Iterator<Item = Result<Frame, EncodeError>>, EncodeError> {
        self.pack(messages, SMALL_FRAME_BYTES, max_bytes)
    }

    fn pack<M: Message>(
        self,
        messages: impl AsRef<[M]>,
        target_bytes: usize,
        max_bytes: usize,
    ) -> Result<impl Iterator<Item = Result<Frame, EncodeError>>, EncodeError> {
        let limit = max_bytes.min(LARGEST_FRAME_BYTES);
        for message in messages.as_ref() {
            let kind = message.type_name();
            message.check().map_err(|bounded| EncodeError::Unbounded { kind, bounded })?;
        }
        let (mut done, mut next) = (0, Some(FrameBuilder::new::<M>(self)));
        Ok(std::iter::from_fn(move || {
            let (mut open, mut full) = (next.take()?, None);
            while full.is_none() {
                let rest = &messages.as_ref()[done..];
                let Some(message) = rest.first() else { return open.close().map(Ok) };
                let (bytes, count) = match self {
                    Self::Json => (json::encode(message), 1),
                    Self::Binary => M::to_binary(rest),
                };
                if !open.fits(&bytes, count, limit.min(target_bytes)) {
                    full = std::mem::replace(&mut open, FrameBuilder::new::<M>(self)).close();
                }
                if !open.fits(&bytes, count, limit) {
                    return Some(Err(EncodeError::TooLarge { kind: message.type_name(), bytes: bytes.len(), limit }));
                }
                open.push(&bytes, count);
                done += count;
            }
            next = Some(open);
            full.map(Ok)
        }))
    }

    /// Decodes a frame of at most `max_bytes`. One invalid message rejects the whole frame.
    pub fn decode<M: Message>(self, frame: &[u8], max_bytes: usize) -> Result<Vec<M>, DecodeError> {
        let limit = max_bytes.min(LARGEST_FRAME_BYTES);
        if frame.len() > limit {
            return Err(DecodeError::TooLarge { bytes: frame.len(), limit });
        }
        let messages: Vec<M> = match self {
            Self::Json => json::decode(frame)?,
            Self::Binary => wire::decode(frame)?,
        };
        messages.iter().try_for_each(M::check).map_err(DecodeError::Unbounded)?;
        Ok(messages)
    }
}
