//! Converts between a session's messages and the frames of its protocol level.
//!
//! Level 4 sends an assignment or an end in one piece. Below it, the encoder splits the record into the messages that
//! the releases know, and the decoder joins them again. A record with only the fields of level 1 always has that
//! level's compact form.

mod announced;
mod arguments;
#[cfg(test)]
mod fuzz;
mod latest;
mod lists;
#[cfg(test)]
mod tests;
mod to_forager;
mod to_queen;

use antfarm_model::ProtocolLevel;

use crate::bounds::LARGEST_FRAME_BYTES;
use crate::json::Typed;
use crate::{ArgsPart, Codec, DecodeError, EncodeError, Extension, Frame, Message};

pub use arguments::TransferError;
pub use to_forager::ForagerDecoder;
pub use to_queen::{QueenDecoder, released_end, released_ends};

/// How the frames of one session are encoded.
#[derive(Debug, Clone, Copy)]
pub struct Format {
    pub codec: Codec,
    pub level: ProtocolLevel,
    /// The maximum frame size.
    pub frame_bytes: usize,
}

/// Why a session must be closed after a frame.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Transfer(#[from] TransferError),
}

/// Frames that are encoded only when they are needed, because assignments share their arguments in memory, but not
/// always in their frames.
pub type Frames<'a> = Box<dyn Iterator<Item = Result<Frame, EncodeError>> + Send + 'a>;

/// The kind of frame that carries a message.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Carrier {
    /// A frame of level 1, after the extensions that complete its messages.
    FirstLevel,
    /// A list of whole records.
    List,
    /// A frame of its own, or none if the level lacks the message.
    Single,
}

/// The contents of a frame.
enum Incoming<M, R> {
    FirstLevel(Vec<M>),
    Extension(Extension),
    List(Vec<R>),
}

impl Format {
    /// The frame with a part of large arguments.
    pub fn args_part(part: ArgsPart) -> Frame {
        Frame::Text(Extension::ArgsPart(part).encode())
    }

    fn has_lists(self) -> bool {
        self.level >= ProtocolLevel::V4
    }

    fn extensions<'a>(self, extensions: impl IntoIterator<Item = Extension, IntoIter: Send + 'a>) -> Frames<'a> {
        let known = extensions.into_iter().filter(move |extension| extension.since() <= self.level);
        Box::new(known.map(|extension| Ok(Frame::Text(extension.encode()))))
    }

    fn first_level<'a, M: Message + Send + 'a>(self, before: Vec<Extension>, messages: Vec<M>) -> Frames<'a> {
        match self.codec.small_frames(messages, self.frame_bytes) {
            Ok(frames) => Box::new(self.extensions(before).chain(frames)),
            Err(error) => Box::new(std::iter::once(Err(error))),
        }
    }

    fn read<M: Message, R: lists::Record>(self, frame: &[u8]) -> Result<Incoming<M, R>, DecodeError> {
        let is_json = frame.trim_ascii_start().starts_with(b"{");
        if is_json
            && frame.len() <= self.frame_bytes.min(LARGEST_FRAME_BYTES)
            && let Ok(Typed { name }) = serde_json::from_slice(frame)
        {
            if self.has_lists() && name == R::TYPE {
                return lists::decode(frame).map(Incoming::List);
            } else if let Some(extension) = Extension::of_json(&name, frame).filter(|it| it.since() <= self.level) {
                return Ok(Incoming::Extension(extension));
            }
        }
        self.codec.decode(frame, self.frame_bytes).map(Incoming::FirstLevel)
    }
}

/// The error for a message of the other direction.
fn misdirected(frame: &[u8]) -> DecodeError {
    DecodeError::UnknownType(serde_json::from_slice(frame).map_or_default(|Typed { name }| name))
}
