//! Frames on a byte stream: `[length u32][crc32c u32][body]`, little endian. The length is checked against a limit
//! before any memory is allocated.

use std::io;

use antfarm_planted::{Bug, planted};
use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The longest frame accepted from a peer: the highest value that `limits.frame_bytes` may have. The local setting does
/// not apply, because the sender's setting may differ, and its log may hold entries from before a limit was lowered.
pub(super) const MAX_FRAME_BYTES: usize = 128 << 20;

const HEADER_BYTES: usize = 8;

/// The minimum size of the first read of a frame.
const FIRST_READ_BYTES: usize = 4 << 10;

/// The minimum step by which the buffer grows for an incomplete frame.
const READ_BYTES: usize = 16 << 10;

/// Reads frames from a stream. [`FrameReader::next`] is cancel safe.
pub(super) struct FrameReader<S> {
    stream: S,
    buffer: BytesMut,
    max_bytes: usize,
}

impl<S: AsyncRead + Unpin> FrameReader<S> {
    pub(super) fn new(stream: S, max_bytes: usize) -> Self {
        Self { stream, buffer: BytesMut::new(), max_bytes }
    }

    /// Sets the maximum frame length.
    pub(super) fn set_max_bytes(&mut self, max_bytes: usize) {
        self.max_bytes = max_bytes;
    }

    /// Reads the body of the next frame. The end of the stream is an error.
    pub(super) async fn next(&mut self) -> io::Result<Bytes> {
        loop {
            if let Some(body) = self.advance().await? {
                return Ok(body);
            }
        }
    }

    /// Like [`FrameReader::next`], but returns `None` when bytes arrive that do not complete the frame.
    pub(super) async fn advance(&mut self) -> io::Result<Option<Bytes>> {
        if let Some(body) = self.parse()? {
            return Ok(Some(body));
        }
        // Without spare capacity, `read_buf` asks for only 64 bytes, and most frames would take two reads.
        if self.buffer.is_empty() {
            self.buffer.reserve(FIRST_READ_BYTES);
        }
        if self.stream.read_buf(&mut self.buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.parse()
    }

    fn parse(&mut self) -> io::Result<Option<Bytes>> {
        let Some((length, rest)) = self.buffer.split_first_chunk::<4>() else { return Ok(None) };
        let length = u32::from_le_bytes(*length) as usize;
        if length > self.max_bytes && !planted(Bug::LengthBelieved) {
            let text = format!("a peer announced a frame of {length} bytes, the limit is {}", self.max_bytes);
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        let Some((crc, _)) = rest.split_first_chunk::<4>() else { return Ok(None) };
        let crc = u32::from_le_bytes(*crc);
        if self.buffer.len() < HEADER_BYTES + length {
            // Do not trust the announced length: at most double the buffer each time bytes arrive.
            let missing = HEADER_BYTES + length - self.buffer.len();
            let as_it_arrives = missing.min(self.buffer.len().max(READ_BYTES));
            self.buffer.reserve(if planted(Bug::LengthBelieved) { missing } else { as_it_arrives });
            return Ok(None);
        }
        self.buffer.advance(HEADER_BYTES);
        let body = self.buffer.split_to(length).freeze();
        if crc32c::crc32c(&body) != crc {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "a frame from a peer has a wrong checksum"));
        }
        Ok(Some(body))
    }
}

/// Writes and flushes one whole frame.
pub(super) async fn write_frame<S: AsyncWrite + Unpin>(stream: &mut S, body: &[u8]) -> io::Result<()> {
    write_rest(stream, &mut encode_frame(body)?).await
}

/// Writes the rest of an encoded frame. If the future is dropped, call this again to continue.
pub(super) async fn write_rest<S: AsyncWrite + Unpin>(stream: &mut S, frame: &mut Bytes) -> io::Result<()> {
    stream.write_all_buf(frame).await?;
    stream.flush().await
}

pub(super) fn encode_frame(body: &[u8]) -> io::Result<Bytes> {
    let length = u32::try_from(body.len()).map_err(|_| io::Error::from(io::ErrorKind::InvalidInput))?;
    let mut bytes = Vec::with_capacity(HEADER_BYTES + body.len());
    bytes.extend_from_slice(&length.to_le_bytes());
    bytes.extend_from_slice(&crc32c::crc32c(body).to_le_bytes());
    bytes.extend_from_slice(body);
    Ok(bytes.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read(bytes: &[u8], max_bytes: usize) -> io::Result<Bytes> {
        FrameReader::new(bytes, max_bytes).next().await
    }

    #[tokio::test]
    async fn a_frame_round_trips_and_matches_the_golden_bytes() {
        let mut bytes = Vec::new();
        write_frame(&mut bytes, b"ants").await.expect("a vector takes everything");
        assert_eq!(bytes, [4, 0, 0, 0, 0xae, 0x0b, 0x7b, 0xb5, b'a', b'n', b't', b's']);
        assert_eq!(read(&bytes, 4).await.expect("it was just written").as_ref(), b"ants");
    }

    #[tokio::test]
    async fn oversized_truncated_and_corrupted_frames_are_refused() {
        let mut bytes = Vec::new();
        write_frame(&mut bytes, b"ants").await.expect("a vector takes everything");
        let kind = |result: io::Result<Bytes>| result.expect_err("it must be refused").kind();
        assert_eq!(kind(read(&bytes, 3).await), io::ErrorKind::InvalidData);
        assert_eq!(kind(read(&bytes[..9], 4).await), io::ErrorKind::UnexpectedEof);
        bytes[9] ^= 1;
        assert_eq!(kind(read(&bytes, 4).await), io::ErrorKind::InvalidData);
    }
}
