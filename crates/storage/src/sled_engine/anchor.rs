//! Keeps sled's file recoverable without sled's snapshot files.
//!
//! Each segment header names a log position (LSN) that was stable when the segment was started. The highest of these
//! positions is the anchor: without a snapshot, sled searches for the end of its log from there. But on opening, sled
//! erases every segment without live pages, even the one that contains the anchor. The next recovery would then find no
//! log and erase the whole file.
//!
//! Before it erases anything, sled writes a snapshot whose file name contains the position that it recovered. This
//! module moves the anchor to the segment at that position, which holds the latest writes, by rewriting the segment's
//! header. A power loss can tear the header, but the segment's own position is the same in the old and the new header,
//! so the next start finds the segment and writes its header again.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use crate::disk::{Disk, SystemDisk};
use crate::error::StorageError;

/// sled's default segment size.
const SEGMENT_BYTES: u32 = 512 << 10;

const HEADER_BYTES: usize = 20;

/// A segment header of sled 0.34: an inverted CRC-32, then `lsn` and `stable_lsn` with their low 63 bits inverted.
#[derive(Debug, Clone, Copy)]
struct Header {
    lsn: i64,
    stable_lsn: i64,
}

/// The header of the segment at `offset`, and whether its checksum matches.
struct StoredHeader {
    offset: u64,
    header: Header,
    is_valid: bool,
}

/// Durably moves the anchor, from which sled's recovery starts, forward to the segment in which the last recovery
/// ended. Does nothing if the anchor is already there or beyond.
pub(super) fn advance(folder: &Path) -> Result<(), StorageError> {
    let position = |name: &String| i64::from_str_radix(name.strip_prefix("snap.")?, 16).ok();
    let Some(recovered) = SystemDisk.list(folder)?.iter().filter_map(position).max() else { return Ok(()) };
    SystemDisk.sync_folder(folder)?; // repairing a torn header needs the position in the snapshot's file name
    let path = folder.join("db");
    match File::options().read(true).write(true).open(&path).and_then(|file| advance_to(&file, recovered)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(StorageError::io(&path, "updating", error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

fn advance_to(file: &File, recovered: i64) -> io::Result<()> {
    let headers = headers(file)?;
    let is_recovered = |lsn: i64| (0..=recovered).contains(&lsn) && lsn % i64::from(SEGMENT_BYTES) == 0;
    let last = headers.iter().filter(|found| is_recovered(found.header.lsn));
    if let Some(&StoredHeader { offset, header: Header { lsn, .. }, .. }) =
        last.max_by_key(|found| (found.header.lsn, found.is_valid))
        && headers.iter().filter(|found| found.is_valid).all(|found| found.header.stable_lsn.max(0) < lsn)
    {
        file.sync_data()?; // sync first, because the new header declares the earlier data stable
        file.write_all_at(&Header { lsn, stable_lsn: lsn }.encode(), offset)?;
        file.sync_data()?;
    }
    Ok(())
}

fn headers(file: &File) -> io::Result<Vec<StoredHeader>> {
    let end = (file.metadata()?.len() + 1).saturating_sub(HEADER_BYTES as u64);
    let mut headers = Vec::new();
    for offset in (0..end).step_by(SEGMENT_BYTES as usize) {
        let mut bytes = [0; HEADER_BYTES];
        file.read_exact_at(&mut bytes, offset)?;
        headers.extend(Header::decode(bytes).map(|header| StoredHeader {
            offset,
            header,
            is_valid: header.encode() == bytes,
        }));
    }
    Ok(headers)
}

impl Header {
    fn decode(bytes: [u8; HEADER_BYTES]) -> Option<Self> {
        let position = |at: usize| Some(i64::from_le_bytes(*bytes[at..].first_chunk()?) ^ i64::MAX);
        Some(Self { lsn: position(4)?, stable_lsn: position(12)? })
    }

    fn encode(self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[4..12].copy_from_slice(&(self.lsn ^ i64::MAX).to_le_bytes());
        bytes[12..].copy_from_slice(&(self.stable_lsn ^ i64::MAX).to_le_bytes());
        let checksum = !crc32fast::hash(&bytes[4..]);
        bytes[..4].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }
}
