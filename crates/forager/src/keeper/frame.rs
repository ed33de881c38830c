//! Frames between forager, keeper and sentry: `[length u32, little endian][version u8][message]`.

use std::io::{self, Read};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncReadExt};

/// The frame version, which is the same in all releases.
const VERSION: u8 = 1;

/// The maximum frame size, excluding the length prefix. It fits the largest arguments and environment.
const MAX_BYTES: usize = antfarm_protocol::LARGEST_ARGS_BYTES + (8 << 20);

const LENGTH_BYTES: usize = 4;

/// The initial buffer size, which is enough for most frames.
const INITIAL_BYTES: usize = 4 << 10;

/// The initial capacity of a frame that is being built. The start of an ordinary program fits.
const USUAL_BYTES: usize = 1 << 10;

/// Why a frame cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FrameError {
    /// The connection failed, or was closed in the middle of a frame.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The frame exceeds the size limit.
    #[error("a frame of {0} bytes exceeds the limit of {MAX_BYTES}")]
    TooLong(usize),
    /// The frame has another version, or does not hold a known message.
    #[error("a message that this version cannot decode")]
    Unknown,
}

/// Encodes a message in bincode as a frame.
pub(crate) fn encode(message: &impl Serialize) -> Result<Vec<u8>, FrameError> {
    build(|frame| frame.extend_from_slice(&antfarm_binary::encode(message)))
}

/// Returns a frame with the message that `write` appends.
pub(crate) fn build(write: impl FnOnce(&mut Vec<u8>)) -> Result<Vec<u8>, FrameError> {
    let mut frame = Vec::with_capacity(USUAL_BYTES);
    frame.extend_from_slice(&[0; LENGTH_BYTES]);
    frame.push(VERSION);
    write(&mut frame);
    let length = frame.len() - LENGTH_BYTES;
    let short = u32::try_from(length).ok().filter(|_| length <= MAX_BYTES).ok_or(FrameError::TooLong(length))?;
    frame[..LENGTH_BYTES].copy_from_slice(&short.to_le_bytes());
    Ok(frame)
}

/// Reads one frame, and passes its message to `decode`. Returns `None` if the peer closed the connection between frames.
pub(crate) async fn read<T>(
    stream: &mut (impl AsyncRead + Unpin),
    decode: impl FnOnce(&[u8]) -> Result<T, FrameError>,
) -> Result<Option<T>, FrameError> {
    let mut length = [0; LENGTH_BYTES];
    match stream.read_exact(&mut length).await {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        answer => answer?,
    };
    let length = length_of(length)?;
    // The buffer grows as data arrives, so a false length cannot force a large allocation.
    let mut body = Vec::with_capacity(length.min(INITIAL_BYTES));
    stream.take(length as u64).read_to_end(&mut body).await?;
    if body.len() < length {
        return Err(FrameError::Io(io::ErrorKind::UnexpectedEof.into()));
    }
    decode(message_of(&body)?).map(Some)
}

/// Buffers partial frames for a reader that must not block.
#[derive(Debug, Default)]
pub(crate) struct FrameBuffer(Vec<u8>);

impl FrameBuffer {
    /// Reads the available bytes. Returns `false` if the peer has closed. `WouldBlock` is passed on as an error.
    pub(crate) fn fill(&mut self, stream: &mut impl Read) -> io::Result<bool> {
        let mut chunk = [0; INITIAL_BYTES];
        let count = stream.read(&mut chunk)?;
        self.0.extend_from_slice(&chunk[..count]);
        Ok(count > 0)
    }

    /// Decodes the next message, or returns `None` if no complete frame is buffered.
    pub(crate) fn next<T: DeserializeOwned>(&mut self) -> Result<Option<T>, FrameError> {
        let Some((length, rest)) = self.0.split_first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
        let length = length_of(*length)?;
        let Some(body) = rest.get(..length) else { return Ok(None) };
        let message = decode(message_of(body)?)?;
        self.0.drain(..LENGTH_BYTES + length);
        self.0.shrink_to(2 * INITIAL_BYTES); // otherwise large arguments would stay allocated for the life of a sentry
        Ok(Some(message))
    }
}

fn length_of(length: [u8; LENGTH_BYTES]) -> Result<usize, FrameError> {
    let length = usize::try_from(u32::from_le_bytes(length)).unwrap_or(usize::MAX);
    if length > MAX_BYTES { Err(FrameError::TooLong(length)) } else { Ok(length) }
}

fn message_of(body: &[u8]) -> Result<&[u8], FrameError> {
    body.strip_prefix(&[VERSION]).ok_or(FrameError::Unknown)
}

/// Decodes a message in bincode.
pub(crate) fn decode<T: DeserializeOwned>(message: &[u8]) -> Result<T, FrameError> {
    antfarm_binary::decode(message).ok_or(FrameError::Unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_decoded_in_order_as_they_become_complete() {
        let (mut one, two) = (encode(&"one").expect("it is short"), encode(&"two").expect("it is short"));
        assert_eq!(one, [5, 0, 0, 0, 1, 3, b'o', b'n', b'e']);
        one.extend(&two);
        let mut frames = FrameBuffer::default();
        for (at, byte) in one.iter().enumerate() {
            assert!(frames.fill(&mut &[*byte][..]).expect("memory can be read"));
            let expected = [(8, "one"), (17, "two")].iter().find(|(whole, _)| *whole == at).map(|(_, text)| *text);
            assert_eq!(frames.next::<String>().expect("it is valid").as_deref(), expected);
        }
        assert!(!frames.fill(&mut &[][..]).expect("memory can be read"));
    }

    #[test]
    fn oversized_and_unknown_frames_are_refused_before_allocation() {
        let refused = |bytes: &[u8]| {
            let mut frames = FrameBuffer::default();
            frames.fill(&mut &bytes[..]).expect("memory can be read");
            frames.next::<String>().expect_err("it is refused")
        };
        assert!(matches!(refused(&[0xff; 4]), FrameError::TooLong(_)));
        assert!(matches!(refused(&[0, 0, 0, 0]), FrameError::Unknown), "no version");
        assert!(matches!(refused(&[2, 0, 0, 0, 2, 0]), FrameError::Unknown), "another version");
        assert!(matches!(refused(&[3, 0, 0, 0, 1, 0, 0]), FrameError::Unknown), "more than a message");
        assert!(
            matches!(refused(&[6, 0, 0, 0, 1, 0xfd, 0xff, 0xff, 0xff, 0xff]), FrameError::Unknown),
            "a false length"
        );
        assert!(matches!(encode(&"x".repeat(MAX_BYTES)), Err(FrameError::TooLong(_))));
    }
}
