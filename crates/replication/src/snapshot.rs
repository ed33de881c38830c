//! Writes the state to snapshot files and loads it from them.
//!
//! The content is the state's records, each preceded by `[length u32, little endian]`. The snapshot file splits the
//! content into checksummed chunks.

use std::io;

use antfarm_env::Env;
use antfarm_scheduler::{Loader, Snapshot, State};
use antfarm_storage::{SnapshotFile, SnapshotFiles, SnapshotReader, SnapshotWriter, StorageError};
use openraft::RaftSnapshotBuilder;
use serde::{Deserialize, Serialize};

use crate::blocking::SlowDrop;
use crate::codec::{self, Kind};
use crate::compaction::Compaction;
use crate::durations::Durations;
use crate::memory_watch::MemoryWatch;
use crate::record::{LogIdV1, RepairsV3, StoredMembershipV1, decode_with_repairs, invalid};
use crate::types::{LogId, SnapshotMeta, StoredMembership, Types};

/// The snapshot data type that openraft passes around.
pub(crate) enum SnapshotContent {
    /// A complete snapshot file on disk.
    File(SnapshotFile),
    /// A snapshot received from a peer. It is complete and verified, but stays a temporary file until it is installed.
    Received(SlowDrop<SnapshotWriter>),
    /// No snapshot was written, for lack of disk space.
    Skipped,
}

/// openraft's snapshot type: the content and its metadata.
pub(crate) type RaftSnapshot = openraft::type_config::alias::SnapshotOf<Types, SnapshotContent>;

/// The snapshot metadata, as stored in a file's header and sent at the start of a transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotHead {
    last: Option<LogIdV1>,
    membership: StoredMembershipV1,
}

impl From<&SnapshotMeta> for SnapshotHead {
    fn from(meta: &SnapshotMeta) -> Self {
        Self { last: meta.last_log_id.map(LogIdV1::from), membership: (&meta.last_membership).into() }
    }
}

impl SnapshotHead {
    pub(crate) fn into_meta(self, repairs: RepairsV3) -> io::Result<SnapshotMeta> {
        let last_membership = self.membership.into_stored(repairs)?;
        Ok(SnapshotMeta { last_log_id: self.last.map(LogId::from), last_membership })
    }
}

pub(crate) fn encode_meta(meta: &SnapshotMeta) -> Vec<u8> {
    match RepairsV3::of(meta.last_membership.membership()) {
        None => codec::encode(Kind::SnapshotHead, &SnapshotHead::from(meta)),
        Some(repairs) => codec::encode(Kind::SnapshotHeadV3, &(SnapshotHead::from(meta), repairs)),
    }
}

pub(crate) fn decode_meta(bytes: &[u8]) -> io::Result<SnapshotMeta> {
    let (head, repairs) = decode_with_repairs::<SnapshotHead>([Kind::SnapshotHead, Kind::SnapshotHeadV3], bytes)?;
    head.into_meta(repairs)
}

/// Starts writing a snapshot file with this metadata.
pub(crate) fn begin(files: &SnapshotFiles, meta: &SnapshotMeta) -> io::Result<SnapshotWriter> {
    let index = meta.last_log_id.map_or(0, |last| last.index);
    files.begin(index, &encode_meta(meta)).map_err(io::Error::other)
}

/// Opens a snapshot file and reads its metadata. If a newer snapshot has just replaced the file, opens the newer one.
pub(crate) fn open(files: &SnapshotFiles, file: &SnapshotFile) -> io::Result<(SnapshotMeta, SnapshotReader)> {
    let reader = match files.load(file) {
        Err(error) if error.is_not_found() => {
            files.latest().and_then(|latest| files.load(&latest.filter(|it| it.index > file.index).ok_or(error)?))
        }
        other => other,
    };
    let reader = reader.map_err(io::Error::other)?;
    Ok((decode_meta(reader.meta())?, reader))
}

/// Loads the state from a file. Also returns the size of its encoded records.
pub(crate) fn read_state(
    files: &SnapshotFiles,
    file: &SnapshotFile,
    mut memory: Option<MemoryWatch>,
) -> io::Result<(State, u64)> {
    let reader = files.load(file).map_err(io::Error::other)?;
    let mut records = Records { reader, rest: Vec::new(), position: 0, bytes: 0 };
    let mut loader = Loader::default();
    while let Some(record) = records.next()? {
        if let Some(memory) = memory.take_if(MemoryWatch::is_exhausted) {
            drop(loader);
            let bytes = records.bytes;
            while records.next()?.is_some() {}
            return Err(memory.error("snapshot", bytes, records.bytes));
        }
        loader.add(&record).map_err(invalid)?;
    }
    Ok((loader.finish().map_err(invalid)?, records.bytes))
}

/// Reassembles records from a file's chunks.
struct Records {
    reader: SnapshotReader,
    /// The read buffer. The bytes from `position` on are not consumed yet.
    rest: Vec<u8>,
    position: usize,
    bytes: u64,
}

impl Records {
    fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        if !self.fill(LENGTH_BYTES)? {
            return if self.unread().is_empty() { Ok(None) } else { Err(self.truncated()) };
        }
        let (length, _) = self.unread().split_first_chunk::<LENGTH_BYTES>().expect("fill was asked for that much");
        let end = LENGTH_BYTES + u32::from_le_bytes(*length) as usize;
        if !self.fill(end)? {
            return Err(self.truncated());
        }
        let record = self.unread()[LENGTH_BYTES..end].to_vec();
        self.position += end;
        Ok(Some(record))
    }

    fn unread(&self) -> &[u8] {
        &self.rest[self.position..]
    }

    /// Reads chunks until at least `bytes` are buffered. Returns false if the file ends first.
    fn fill(&mut self, bytes: usize) -> io::Result<bool> {
        while self.unread().len() < bytes {
            let Some(chunk) = self.reader.next_chunk().map_err(io::Error::other)? else { return Ok(false) };
            self.rest.drain(..self.position);
            self.position = 0;
            self.rest.extend_from_slice(&chunk);
            self.bytes += chunk.len() as u64;
        }
        Ok(true)
    }

    fn truncated(&self) -> io::Error {
        invalid(format!("the snapshot is truncated inside a record, after {} bytes", self.bytes))
    }
}

const LENGTH_BYTES: usize = 4;

/// Disk space is considered scarce if the free space is below `AMPLE_BYTES` plus four times the state's size.
const AMPLE_BYTES: u64 = 1 << 30;

/// The disk space that a snapshot must leave free for the log.
const SPARE_BYTES: u64 = 512 << 10;

/// Writes a copy of the state to a file while entries are applied to the original.
pub(crate) struct SnapshotBuilder {
    pub(crate) files: SnapshotFiles,
    /// The copy of the state to write. `None` once `build_snapshot` has taken it.
    pub(crate) state: Option<Snapshot>,
    pub(crate) last: Option<LogId>,
    pub(crate) membership: StoredMembership,
    pub(crate) compaction: Compaction,
    pub(crate) env: Env,
    pub(crate) times: Durations,
}

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    type SnapshotData = SnapshotContent;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        let meta = SnapshotMeta { last_log_id: self.last, last_membership: self.membership.clone() };
        let state = self.state.take().ok_or_else(|| io::Error::other("a builder writes one snapshot"))?;
        let began = self.env.monotonic();
        let (files, compaction, head) = (self.files.clone(), self.compaction.clone(), meta.clone());
        // The blocking thread also drops the copy of the state, which frees the data that `apply` has replaced
        // meanwhile.
        let write = move || match write_if_room(&files, &head, &state, &compaction) {
            Err(error) if error.get_ref().and_then(|it| it.downcast_ref()).is_some_and(StorageError::is_not_found) => {
                tracing::warn!(%error, "skipping a snapshot, because its directory was deleted");
                let _ = files.create_folder(); // otherwise the next snapshot is skipped too
                Ok(None)
            }
            written => written,
        };
        let written = self.env.blocking(write).await?;
        let took = self.env.monotonic().saturating_sub(began);
        self.compaction.on_snapshot_ended(written.as_ref().map(|(_, bytes)| *bytes), took);
        let Some((file, bytes)) = written else {
            // Return an empty snapshot, because an error would stop the replica. openraft ignores a snapshot that is
            // not newer than its current snapshot.
            return Ok(RaftSnapshot { meta: SnapshotMeta::default(), snapshot: SnapshotContent::Skipped });
        };
        self.times.add(took);
        self.compaction.set_snapshot(&meta, &file);
        tracing::info!(index = file.index, bytes, ms = took.as_millis(), "snapshot written");
        Ok(RaftSnapshot { meta, snapshot: SnapshotContent::File(file) })
    }
}

/// Writes a snapshot and returns its size, unless it would fill the disk. Deletes older snapshots if space is scarce.
fn write_if_room(
    files: &SnapshotFiles,
    meta: &SnapshotMeta,
    state: &Snapshot,
    compaction: &Compaction,
) -> io::Result<Option<(SnapshotFile, u64)>> {
    let is_scarce = files.space().is_some_and(|space| space.free_bytes < 4 * state.bytes() as u64 + AMPLE_BYTES);
    if is_scarce {
        files.remove_older().map_err(io::Error::other)?;
        let bytes: u64 = state.records().map(|record| (LENGTH_BYTES + record.len()) as u64).sum();
        if files.space().is_some_and(|space| space.free_bytes < bytes + bytes / 64 + SPARE_BYTES) {
            compaction.record_room(false);
            return Ok(None);
        }
    }
    compaction.record_room(true);
    let written = write(files, meta, state, |bytes| compaction.record(|usage| usage.partial_bytes = bytes))?;
    if is_scarce {
        files.remove_older().map_err(io::Error::other)?;
    }
    Ok(Some(written))
}

/// Writes a snapshot and returns its size. `progress` receives the bytes written so far.
pub(crate) fn write(
    files: &SnapshotFiles,
    meta: &SnapshotMeta,
    state: &Snapshot,
    progress: impl Fn(u64),
) -> io::Result<(SnapshotFile, u64)> {
    let (mut writer, mut written) = (begin(files, meta)?, 0);
    for record in state.records() {
        let length = u32::try_from(record.len()).map_err(invalid)?;
        writer.write(&length.to_le_bytes()).map_err(io::Error::other)?;
        writer.write(&record).map_err(io::Error::other)?;
        written += (LENGTH_BYTES + record.len()) as u64;
        progress(written);
    }
    Ok((writer.finish().map_err(io::Error::other)?, written))
}
