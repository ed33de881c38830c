//! Prepares sled's file before it is opened, so that a crash during or after sled's recovery loses nothing.
//!
//! Each segment header names a stable log position. The segment at the highest of these positions is the anchor: sled
//! searches for the end of its log from there, and stops at the first gap. But on opening, sled erases every segment
//! without live pages, even the anchor. The next recovery would then drop the rest of the log, or all of it.
//!
//! This module first finds the end of the log, starting from the [`Checkpoint`], and makes that segment the anchor by
//! rewriting its header. A power loss can tear the header, so the segment's position is recorded beforehand in the name
//! of an empty file. That file is named like sled's snapshots, whose names also hold a recovered position.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::Path;

use sled::MAX_MSG_HEADER_LEN;

use crate::disk::{Disk, SystemDisk};
use crate::error::{Damage, StorageError};
use crate::sled_engine::checkpoint::Checkpoint;
use crate::sled_engine::data_file::{HEADER_BYTES, Header, Kind, Message, SEGMENT_BYTES, segment_start};

/// The header of the segment at `offset`, and whether its checksum matches.
#[derive(Clone, Copy)]
struct Segment {
    offset: u64,
    header: Header,
    is_valid: bool,
}

/// The end of the last complete batch.
struct End {
    segment_lsn: i64,
    /// The file offset of the incomplete batch that follows, if any.
    torn_batch: Option<u64>,
}

struct Log<'a> {
    folder: &'a Path,
    file: File,
    segments: Vec<Segment>,
    checkpoint: Option<i64>,
}

/// Durably moves the anchor to the end of the log, and discards an incomplete batch after it. Fails if the anchor is
/// missing, because sled would then erase the whole file.
pub(super) fn advance(folder: &Path) -> Result<(), StorageError> {
    let path = folder.join("db");
    let failed = |error| StorageError::io(&path, "updating", error);
    let names = SystemDisk.list(folder)?;
    let checkpoint = names.iter().filter_map(|name| Checkpoint::parse(name)).max();
    let mut log = match File::options().read(true).write(true).open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        file => file.and_then(|file| Log::read(folder, file, checkpoint)).map_err(failed)?,
    };
    // A killed process may have left unsynced writes, which the new anchor declares stable.
    log.file.sync_data().map_err(failed)?;
    let position = |name: &String| i64::from_str_radix(name.strip_prefix("snap.")?, 16).ok();
    if let Some(recovered) = names.iter().filter_map(position).max() {
        log.move_anchor(recovered).map_err(failed)?;
    }
    let Some(anchor) = log.anchor() else { return Ok(()) };
    let anchor = log.segment(anchor).ok_or_else(|| StorageError::damaged(folder, Damage::Engine))?;
    let end = log.find_end(anchor).map_err(failed)?;
    log.move_anchor(end.segment_lsn).and_then(|()| log.discard_after(&end)).map_err(failed)
}

impl<'a> Log<'a> {
    fn read(folder: &'a Path, file: File, checkpoint: Option<i64>) -> io::Result<Self> {
        let end = (file.metadata()?.len() + 1).saturating_sub(HEADER_BYTES.into());
        let mut segments = Vec::new();
        for offset in (0..end).step_by(SEGMENT_BYTES as usize) {
            let mut bytes = [0; HEADER_BYTES as usize];
            file.read_exact_at(&mut bytes, offset)?;
            let header = Header::decode(bytes).filter(|header| header.lsn == segment_start(header.lsn));
            segments.extend(header.map(|header| Segment { offset, header, is_valid: header.encode() == bytes }));
        }
        Ok(Self { folder, file, segments, checkpoint })
    }

    fn valid_segments(&self) -> impl Iterator<Item = Segment> {
        self.segments.iter().copied().filter(|segment| segment.is_valid)
    }

    fn segment(&self, lsn: i64) -> Option<Segment> {
        self.valid_segments().find(|segment| segment.header.lsn == lsn)
    }

    /// The position of the last segment before which the log is known to be complete. `None` for a new file.
    ///
    /// The headers that sled wrote count only without a checkpoint. Those that this module wrote name their own segment.
    fn anchor(&self) -> Option<i64> {
        let trusted = self.valid_segments().filter_map(|Segment { header, .. }| {
            Some(segment_start(header.stable_lsn)).filter(|stable| self.checkpoint.is_none() || *stable == header.lsn)
        });
        trusted.chain(self.checkpoint).max()
    }

    /// Makes the last segment at or before `position` name itself as the anchor, unless the anchor is already beyond it.
    fn move_anchor(&mut self, position: i64) -> io::Result<()> {
        let anchor = self.anchor();
        let earlier = self.segments.iter_mut().filter(|segment| segment.header.lsn <= position);
        let Some(segment) = earlier.max_by_key(|segment| (segment.header.lsn, segment.is_valid)) else { return Ok(()) };
        let Header { lsn, stable_lsn } = segment.header;
        if anchor > Some(lsn) || (segment.is_valid && segment_start(stable_lsn) == lsn) {
            return Ok(());
        }
        File::create(self.folder.join(format!("snap.{lsn:016X}")))?;
        File::open(self.folder)?.sync_all()?;
        (segment.header.stable_lsn, segment.is_valid) = (lsn, true);
        self.file.write_all_at(&segment.header.encode(), segment.offset)?;
        self.file.sync_data()
    }

    /// Reads the log from `segment` up to the first missing segment or invalid message.
    fn find_end(&self, mut segment: Segment) -> io::Result<End> {
        // The last position of the batch being read, and the end of the log if that batch is incomplete.
        let mut batch: Option<(i64, End)> = None;
        'segments: loop {
            let (bytes, segment_lsn) = (self.content(segment)?, segment.header.lsn);
            let mut at = HEADER_BYTES;
            // No message starts in a segment's last bytes.
            while (SEGMENT_BYTES - at) as usize >= MAX_MSG_HEADER_LEN {
                let Some(message) = Message::decode(&bytes[at as usize..], segment_lsn) else { break 'segments };
                match message.kind {
                    Kind::Padding => break,
                    Kind::Batch { last_lsn } => {
                        batch = Some((last_lsn, End { segment_lsn, torn_batch: Some(segment.offset + u64::from(at)) }));
                    }
                    Kind::Other => {}
                }
                at += message.bytes;
                batch.take_if(|(last_lsn, _)| *last_lsn <= segment_lsn + i64::from(at - 1));
            }
            let Some(next) = self.segment(segment_lsn.saturating_add(SEGMENT_BYTES.into())) else { break };
            segment = next;
        }
        Ok(batch.map_or(End { segment_lsn: segment.header.lsn, torn_batch: None }, |(_, end)| end))
    }

    /// The segment's bytes, including its header. The file's last segment can be short.
    fn content(&self, segment: Segment) -> io::Result<Vec<u8>> {
        let (mut file, mut bytes) = (&self.file, Vec::with_capacity(SEGMENT_BYTES as usize));
        file.seek(SeekFrom::Start(segment.offset))?;
        file.take(SEGMENT_BYTES.into()).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Invalidates the incomplete batch and all later segments, so that sled finds the same end.
    fn discard_after(&self, end: &End) -> io::Result<()> {
        let later = self.valid_segments().filter(|segment| segment.header.lsn > end.segment_lsn);
        for offset in later.map(|segment| segment.offset).chain(end.torn_batch) {
            self.file.write_all_at(&[0; HEADER_BYTES as usize], offset)?;
        }
        self.file.sync_data()
    }
}
