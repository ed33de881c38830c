//! Verifies the data file of an open sled database. It reads the file itself, because sled would respond from its cache.
//!
//! A segment that this process started must be valid as far as sled has written it. An older one may end in a torn
//! write, so it only must stay as valid as it was when the database was opened.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use sled::MAX_MSG_HEADER_LEN;

use crate::disk::{Disk, DiskFile, SystemDisk, read_range};
use crate::error::{Damage, Item, StorageError};
use crate::sled_engine::data_file::{HEADER_BYTES, Header, Kind, Message, SEGMENT_BYTES, segment_start};
use crate::sled_engine::store::SledStore;

/// How often a finding must repeat, each time after a flush, because sled can reuse a segment while it is being read.
const CONFIRMATIONS: usize = 3;

pub(super) struct Scrub {
    path: PathBuf,
    file: Box<dyn DiskFile>,
    settings: Box<dyn DiskFile>,
    /// The position of the segment in which this process began to write.
    first_own: i64,
    /// What each file offset held when the database was opened.
    at_open: BTreeMap<u64, Content>,
    /// The file offset at which the last check found the newest segment.
    newest_at: AtomicU64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    Unused,
    /// The header's checksum is wrong.
    Invalid,
    Segment {
        lsn: i64,
        valid_bytes: u32,
    },
}

impl Scrub {
    pub(super) fn open(store: &SledStore) -> Result<Self, StorageError> {
        let path = store.folder().join("db");
        let (file, settings) = (SystemDisk.open_file(&path)?, SystemDisk.open_file(&store.folder().join("conf"))?);
        let first_own = segment_start(store.written_to());
        let mut scrub =
            Self { path, file, settings, first_own, at_open: BTreeMap::new(), newest_at: AtomicU64::new(0) };
        for offset in offsets() {
            let Some(content) = scrub.read(offset, SEGMENT_BYTES)? else { break };
            scrub.at_open.insert(offset, content);
        }
        Ok(scrub)
    }

    /// An older copy that overwrites the file keeps its inode. It is recognized because it lacks the newest writes.
    pub(super) fn check_files(&self, store: &SledStore) -> Result<(), StorageError> {
        self.file.check_linked().and_then(|()| self.settings.check_linked())?;
        let has_newest = passes(store, |written_to| {
            let Some(offset) = self.find(segment_start(written_to - 1))? else { return Ok(false) };
            self.is_intact(offset, written_to)
        });
        if has_newest? {
            return Ok(());
        }
        let offset = self.newest_at.load(Ordering::Relaxed);
        if let Some(Content::Segment { valid_bytes: valid @ ..SEGMENT_BYTES, .. }) = self.read(offset, SEGMENT_BYTES)?
            && read_range(&*self.file, offset + u64::from(valid), MAX_MSG_HEADER_LEN)?.iter().any(|byte| *byte != 0)
        {
            return Err(self.damaged(offset));
        }
        Err(StorageError::replaced(&self.path))
    }

    /// Verifies one segment. The cursor is its file offset.
    pub(super) fn step(&self, store: &SledStore, offset: u64) -> Result<Option<u64>, StorageError> {
        if offset == 0 {
            SystemDisk.evict(&self.path);
        }
        if !passes(store, |written_to| self.is_intact(offset, written_to))? {
            return Err(self.damaged(offset));
        }
        let next = offset + u64::from(SEGMENT_BYTES);
        Ok(self.read(next, HEADER_BYTES)?.map(|_| next))
    }

    fn damaged(&self, offset: u64) -> StorageError {
        StorageError::damaged(&self.path, Damage::Checksum { item: Item::Group(offset) })
    }

    fn is_intact(&self, offset: u64, written_to: i64) -> Result<bool, StorageError> {
        let before = self.at_open.get(&offset).copied();
        Ok(match self.read(offset, SEGMENT_BYTES)? {
            None | Some(Content::Unused) => true,
            Some(Content::Segment { lsn, valid_bytes }) if lsn >= self.first_own => {
                i64::from(valid_bytes) >= (written_to - lsn).min(SEGMENT_BYTES.into())
            }
            now @ Some(Content::Invalid | Content::Segment { .. }) => now == before,
        })
    }

    /// The file offset of the segment at log position `wanted`.
    fn find(&self, wanted: i64) -> Result<Option<u64>, StorageError> {
        let is_wanted = |content| matches!(content, Content::Segment { lsn, .. } if lsn == wanted);
        let likely = self.newest_at.load(Ordering::Relaxed);
        if self.read(likely, HEADER_BYTES)?.is_some_and(is_wanted) {
            return Ok(Some(likely));
        }
        for offset in offsets() {
            let Some(content) = self.read(offset, HEADER_BYTES)? else { break };
            if is_wanted(content) {
                self.newest_at.store(offset, Ordering::Relaxed);
                return Ok(Some(offset));
            }
        }
        Ok(None)
    }

    /// Examines the first `length` bytes of a segment. `None` at the end of the file.
    fn read(&self, offset: u64, length: u32) -> Result<Option<Content>, StorageError> {
        let bytes = read_range(&*self.file, offset, length as usize)?;
        let Some(stored) = bytes.first_chunk() else { return Ok(None) };
        Ok(Some(match Header::decode(*stored).filter(|header| header.encode() == *stored) {
            Some(Header { lsn, .. }) => Content::Segment { lsn, valid_bytes: valid_bytes(&bytes, lsn) },
            None if *stored == [0; HEADER_BYTES as usize] => Content::Unused,
            None => Content::Invalid,
        }))
    }
}

fn offsets() -> impl Iterator<Item = u64> {
    (0..).step_by(SEGMENT_BYTES as usize)
}

/// Runs `check` with the position up to which the file is written, until it passes or its failure is confirmed.
fn passes(store: &SledStore, check: impl Fn(i64) -> Result<bool, StorageError>) -> Result<bool, StorageError> {
    for _ in 0..CONFIRMATIONS {
        if check(store.written_to())? {
            return Ok(true);
        }
        store.guarded(|| Ok(()))?;
    }
    check(store.written_to())
}

/// The length of a segment up to its first invalid message.
fn valid_bytes(segment: &[u8], lsn: i64) -> u32 {
    let mut at = HEADER_BYTES;
    // No message starts in a segment's last bytes.
    while (SEGMENT_BYTES - at) as usize >= MAX_MSG_HEADER_LEN {
        match Message::decode(&segment[at as usize..], lsn) {
            None => return at,
            Some(Message { kind: Kind::Padding, .. }) => break,
            Some(message) => at += message.bytes,
        }
    }
    SEGMENT_BYTES
}
