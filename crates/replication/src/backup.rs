//! The backup file: the replicated state at one log index, independent of storage engine and membership.
//!
//! ```text
//! "ANTFBACK"  version u16
//! frame       length u32, bytes     the header, then each record of the state
//! end         0 u32, SHA-256 of everything before it
//! ```
//!
//! Numbers are little endian. The header and the records carry format versions of their own.

mod compressed;
#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
mod unpacker;

use std::io::{self, Read, Seek};

use antfarm_model::{LogIndex, Name, WallTime};
use antfarm_scheduler::{LoadError, Snapshot, State};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::codec::{self, Kind};

#[doc(hidden)]
pub use compressed::{compress, unpack_and_load};
#[doc(hidden)]
pub use unpacker::Unpacker;

const MAGIC: [u8; 8] = *b"ANTFBACK";
const VERSION: u16 = 1;

/// Small records are gathered into chunks of at least this size.
const CHUNK_BYTES: usize = 256 << 10;

/// The metadata at the start of a backup file.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Header {
    /// The name of the cluster.
    pub cluster: Name,
    /// The last log entry that the backup contains.
    pub index: LogIndex,
    /// When the backup was taken, by the queen's clock.
    pub taken_at: WallTime,
}

#[derive(Serialize, Deserialize)]
struct HeaderV1 {
    cluster: Name,
    index: u64,
    taken_at: u64,
}

/// A backup whose checksum matches.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verified {
    /// The backup's header.
    pub header: Header,
    /// The size of the backup file.
    pub bytes: u64,
}

/// Why a file is not a usable backup.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The file does not start with the magic bytes.
    #[error("not an Antfarm backup; if it is compressed or encrypted, unpack it first")]
    NotABackup,
    /// The format version is unknown.
    #[error(
        "the backup has format version {0}, but this build reads version {VERSION}: it is damaged, or needs a newer build"
    )]
    UnknownVersion(u16),
    /// The file ends early, or a frame length is wrong.
    #[error("the backup is truncated or damaged: it ends before its checksum")]
    Truncated,
    /// The content does not match the checksum.
    #[error("the backup is damaged: its checksum does not match")]
    Checksum,
    /// The file has bytes after the checksum.
    #[error("the backup is damaged: there is data after its checksum")]
    TrailingData,
    /// The checksum matches, but the header cannot be decoded.
    #[error("cannot decode the backup's header; a newer version may have written it")]
    Header,
    /// The checksum matches, but the state cannot be decoded.
    #[error("cannot load the backup's state; a newer version may have written it: {0}")]
    State(#[from] LoadError),
    /// Reading the backup file failed.
    #[error(transparent)]
    Io(io::Error),
}

impl From<io::Error> for BackupError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::Truncated } else { Self::Io(error) }
    }
}

/// Encodes a backup lazily, in chunks of about 256 KiB to 1 MiB.
pub fn encode(cluster: Name, taken_at: WallTime, state: &Snapshot) -> impl Iterator<Item = Vec<u8>> + Send + '_ {
    let header = HeaderV1 { cluster, index: state.position().index.0, taken_at: taken_at.0 };
    let mut frames = std::iter::once(codec::encode(Kind::BackupHeader, &header)).chain(state.records());
    let mut start = Some([&MAGIC[..], &VERSION.to_le_bytes()].concat());
    let mut unfinished = Some(Sha256::new());
    std::iter::from_fn(move || {
        let mut hash = unfinished.take()?;
        let mut chunk = start.take().unwrap_or_default();
        while chunk.len() < CHUNK_BYTES {
            let frame = frames.next().unwrap_or_default();
            chunk.extend(u32::try_from(frame.len()).expect("records are far below 4 GiB").to_le_bytes());
            if frame.is_empty() {
                let checksum = hash.chain_update(&chunk).finalize();
                chunk.extend(checksum);
                return Some(chunk);
            }
            chunk.extend(frame);
        }
        hash.update(&chunk);
        unfinished = Some(hash);
        Some(chunk)
    })
}

/// Checks a whole backup against its checksum, in constant memory.
pub fn verify(file: impl Read) -> Result<Verified, BackupError> {
    let mut file = Hashing { file, hash: Sha256::new(), bytes: 0 };
    read_start(&mut file)?;
    let header = read_frame(&mut file, CHUNK_BYTES)?.ok_or(BackupError::Truncated)?;
    while let length @ 1.. = read_length(&mut file)? {
        io::copy(&mut file.by_ref().take(length), &mut io::sink())?;
    }
    let expected: [u8; 32] = file.hash.clone().finalize().into();
    if read_array(&mut file)? != expected {
        return Err(BackupError::Checksum);
    }
    if file.read(&mut [0])? > 0 {
        return Err(BackupError::TrailingData);
    }
    let HeaderV1 { cluster, index, taken_at } =
        codec::decode(Kind::BackupHeader, &header).map_err(|_| BackupError::Header)?;
    Ok(Verified { header: Header { cluster, index: LogIndex(index), taken_at: WallTime(taken_at) }, bytes: file.bytes })
}

/// Verifies a backup, and only then decodes its state.
pub fn load(mut file: impl Read + Seek) -> Result<(Verified, State), BackupError> {
    let verified = verify(&mut file)?;
    file.rewind()?;
    Ok((verified, read_state(file)?))
}

fn read_state(mut file: impl Read) -> Result<State, BackupError> {
    read_start(&mut file)?;
    let records = std::iter::from_fn(|| read_frame(&mut file, usize::MAX).transpose()).skip(1);
    State::load(records)
}

fn read_start(file: &mut impl Read) -> Result<(), BackupError> {
    match read_array(file) {
        Ok(MAGIC) => {}
        Ok(_) | Err(BackupError::Truncated) => return Err(BackupError::NotABackup),
        Err(error) => return Err(error),
    }
    match u16::from_le_bytes(read_array(file)?) {
        VERSION => Ok(()),
        other => Err(BackupError::UnknownVersion(other)),
    }
}

/// Reads one length-prefixed frame, or returns `None` at the end marker. Allocates memory only as bytes arrive.
fn read_frame(file: &mut impl Read, limit: usize) -> Result<Option<Vec<u8>>, BackupError> {
    let length = read_length(file)?;
    let mut frame = Vec::new();
    file.take(length.min(limit as u64)).read_to_end(&mut frame)?;
    if frame.len() as u64 != length {
        return Err(BackupError::Truncated);
    }
    Ok((length > 0).then_some(frame))
}

fn read_length(file: &mut impl Read) -> Result<u64, BackupError> {
    Ok(u32::from_le_bytes(read_array(file)?).into())
}

fn read_array<const N: usize>(file: &mut impl Read) -> Result<[u8; N], BackupError> {
    let mut bytes = [0; N];
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}

struct Hashing<R> {
    file: R,
    hash: Sha256,
    bytes: u64,
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read(buffer)?;
        self.hash.update(&buffer[..read]);
        self.bytes += read as u64;
        Ok(read)
    }
}
