//! A backup file inside gzip, as automatic backups are stored.

use std::future::poll_fn;
use std::io::{BufRead, BufReader, ErrorKind, Read as _, Seek, Write as _};
use std::sync::mpsc;
use std::task::Poll;
use std::{iter, mem};

use antfarm_model::{Name, WallTime};
use antfarm_scheduler::{Snapshot, State};
use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;
use futures_util::FutureExt as _;

use super::{BackupError, MAGIC, Verified, encode, load, read_state, verify};

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Encodes and compresses a backup lazily. Every part but the last has `part_bytes`.
#[doc(hidden)]
pub fn compress(
    cluster: Name,
    taken_at: WallTime,
    state: Snapshot,
    part_bytes: usize,
) -> impl Iterator<Item = Vec<u8>> + Send + 'static {
    let (mut chunks, mut gzip) =
        (encode_owned(cluster, taken_at, state), GzEncoder::new(Vec::new(), Compression::fast()));
    iter::from_fn(move || {
        while gzip.get_ref().len() < part_bytes {
            let Some(chunk) = chunks.next() else {
                gzip.try_finish().expect("writing to memory cannot fail");
                break;
            };
            gzip.write_all(&chunk).expect("writing to memory cannot fail");
        }
        let packed = gzip.get_mut();
        let rest = packed.split_off(part_bytes.min(packed.len()));
        let mut part = mem::replace(packed, rest);
        part.shrink_to_fit();
        (!part.is_empty()).then_some(part)
    })
}

/// Like [`encode`], but owns the snapshot, so that each step can run as blocking work of its own. Only a future can hold
/// both a value and an iterator that borrows it. This one never waits, and pauses after each chunk.
fn encode_owned(cluster: Name, taken_at: WallTime, state: Snapshot) -> impl Iterator<Item = Vec<u8>> + Send {
    let (sender, chunks) = mpsc::channel();
    let produce = async move {
        for chunk in encode(cluster, taken_at, &state) {
            sender.send(chunk).expect("the iterator holds the receiver");
            let mut has_paused = false;
            poll_fn(|_| if mem::replace(&mut has_paused, true) { Poll::Ready(()) } else { Poll::Pending }).await;
        }
    };
    let mut produce = Box::pin(produce.fuse());
    iter::from_fn(move || {
        produce.as_mut().now_or_never();
        chunks.try_recv().ok()
    })
}

/// Like [`load`], for a backup that may be compressed. The size in the result is the uncompressed one.
#[doc(hidden)]
pub fn unpack_and_load(mut file: impl BufRead + Seek) -> Result<(Verified, State), BackupError> {
    if !file.fill_buf()?.starts_with(&GZIP_MAGIC) {
        return load(file);
    }
    // Otherwise a stream that breaks off at its start would be reported as another kind of file.
    MultiGzDecoder::new(&mut file).read_exact(&mut [0; MAGIC.len()]).or(Err(BackupError::Checksum))?;
    file.rewind()?;
    let verified = verify(BufReader::new(MultiGzDecoder::new(&mut file))).map_err(|error| {
        let is_damage = matches!(&error, BackupError::Io(cause) if cause.kind() == ErrorKind::InvalidInput);
        if is_damage { BackupError::Checksum } else { error }
    })?;
    file.rewind()?;
    Ok((verified, read_state(BufReader::new(MultiGzDecoder::new(file)))?))
}
