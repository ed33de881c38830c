//! Loads a compressed backup from parts as they arrive, for a caller that cannot offer a reader.

use std::io::{self, Write};

use antfarm_scheduler::{Loader, State};
use flate2::write::GzDecoder;
use sha2::{Digest as _, Sha256};

use super::{BackupError, MAGIC, VERSION, read_length, read_start};

const START_BYTES: usize = MAGIC.len() + size_of_val(&VERSION);

/// Holds one record beside the state. It decodes records before it sees the checksum, so give it only trusted parts.
pub struct Unpacker(GzDecoder<Frames>);

#[derive(Default)]
struct Frames {
    /// The beginning of the next piece.
    pending: Vec<u8>,
    next: Piece,
    hash: Sha256,
    loader: Loader,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Piece {
    #[default]
    Start,
    Length {
        of_header: bool,
    },
    Header(usize),
    Record(usize),
    Checksum,
    Nothing,
}

impl Default for Unpacker {
    fn default() -> Self {
        Self(GzDecoder::new(Frames::default()))
    }
}

impl Unpacker {
    /// Adds the next bytes of the compressed backup.
    pub fn add(&mut self, part: &[u8]) -> Result<(), BackupError> {
        self.0.write_all(part).map_err(cause)
    }

    /// The state, if the backup was complete and intact.
    pub fn finish(self) -> Result<State, BackupError> {
        let frames = self.0.finish().map_err(cause)?;
        if frames.next == Piece::Nothing { Ok(frames.loader.finish()?) } else { Err(BackupError::Truncated) }
    }
}

/// The error of [`Frames`], or else that of gzip.
fn cause(error: io::Error) -> BackupError {
    error.downcast().unwrap_or(BackupError::Checksum)
}

impl Write for Frames {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let (mut pending, mut taken) = (std::mem::take(&mut self.pending), 0);
        pending.extend_from_slice(bytes);
        while let Some(piece) = pending[taken..].get(..self.next.bytes()) {
            self.next = self.take(piece).map_err(io::Error::other)?;
            self.hash.update(piece);
            taken += piece.len();
        }
        pending.drain(..taken);
        self.pending = pending;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Frames {
    /// Returns what follows the piece.
    fn take(&mut self, mut piece: &[u8]) -> Result<Piece, BackupError> {
        Ok(match self.next {
            Piece::Start => read_start(&mut piece).map(|()| Piece::Length { of_header: true })?,
            Piece::Length { of_header } => match usize::try_from(read_length(&mut piece)?).unwrap_or(usize::MAX) {
                0 => Piece::Checksum,
                length if of_header => Piece::Header(length),
                length => Piece::Record(length),
            },
            Piece::Header(_) => Piece::Length { of_header: false },
            Piece::Record(_) => self.loader.add(piece).map(|()| Piece::Length { of_header: false })?,
            Piece::Checksum if self.hash.clone().finalize()[..] == *piece => Piece::Nothing,
            Piece::Checksum => return Err(BackupError::Checksum),
            Piece::Nothing => return Err(BackupError::TrailingData),
        })
    }
}

impl Piece {
    fn bytes(self) -> usize {
        match self {
            Self::Start => START_BYTES,
            Self::Length { .. } => size_of::<u32>(),
            Self::Header(length) | Self::Record(length) => length,
            Self::Checksum => Sha256::output_size(),
            Self::Nothing => 1,
        }
    }
}
