//! The log directory: one file per attempt, bounded by size, number and age.
//!
//! A file holds only the retained bytes of a log. The metadata is in the file name, so that one directory listing
//! rebuilds the index: `GRAPH-NODE-INDEX-FENCE-SAVED_MS-LENGTH-HEAD_LENGTH-OMITTED.{running,failed,succeeded}`. Files
//! are not synced.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_model::{Fence, GraphNo, NodeNo};
use antfarm_protocol::AttemptRef;
use antfarm_storage::{Disk, DiskInodes, StorageError};
use antfarm_store::Space;

use super::unsaved::Entry;
use super::{Retention, Stage};
use crate::attempt::{Log, Slice};

/// File sizes are rounded up to blocks of this size, so the size limit also bounds the number of files.
pub(super) const BLOCK_BYTES: u64 = 4 << 10;

/// The disk space that the log store leaves free for the journal and for programs. On a small disk, it leaves a
/// sixteenth of the disk instead.
const MIN_FREE_BYTES: u64 = 256 << 20;

/// The inodes that the log store leaves free. On a file system with few inodes, it leaves a quarter of them instead.
const MIN_FREE_INODES: u64 = 65_536;

/// The start of the name of an empty file. The rest is a time, before which all saved logs are in the object store.
const UPLOAD_MARK: &str = "uploaded-before-";

pub(super) struct Files {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    retention: Retention,
    /// Whether the directory is known to exist and to be private.
    is_prepared: bool,
    is_loaded: bool,
    /// The time in the [`UPLOAD_MARK`]. `None` if this directory was never used with an object store.
    uploaded_before_ms: Option<u64>,
    index: BTreeMap<AttemptRef, FileName>,
    successes: Class,
    failures: Class,
}

/// The log files of either the successful or the failed attempts.
#[derive(Default)]
struct Class {
    by_age: BTreeSet<(u64, AttemptRef)>,
    bytes: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FileName {
    attempt: AttemptRef,
    saved_ms: u64,
    len: u32,
    head_len: u32,
    omitted: u64,
    stage: Stage,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error("logs.max_bytes, logs.max_files, or the free disk space or inodes leave no room for it")]
    NoRoom,
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl Files {
    pub(super) fn new(disk: Arc<dyn Disk>, dir: PathBuf, retention: Retention) -> Self {
        let (successes, failures) = Default::default();
        Self {
            disk,
            dir,
            retention,
            is_prepared: false,
            is_loaded: false,
            uploaded_before_ms: None,
            index: BTreeMap::new(),
            successes,
            failures,
        }
    }

    /// Indexes the log files that earlier forager processes wrote, once. Files with other names are ignored.
    pub(super) fn load(&mut self) -> Result<(), StorageError> {
        if !std::mem::replace(&mut self.is_loaded, true) && self.disk.exists(&self.dir)? {
            let listed = self.disk.list(&self.dir)?;
            self.uploaded_before_ms =
                listed.iter().filter_map(|name| name.strip_prefix(UPLOAD_MARK)?.parse().ok()).min();
            let mut names: Vec<_> = listed.iter().filter_map(|name| FileName::parse(name)).collect();
            names.sort_by_key(|name| name.saved_ms);
            for name in names {
                self.insert(name);
            }
        }
        Ok(())
    }

    /// Deletes the logs that exceed a limit. Returns the age cutoff: logs saved before that time have
    /// expired.
    pub(super) fn expire(&mut self, now_ms: u64) -> u64 {
        let oldest_ms = self.oldest_ms(now_ms);
        for is_failure in [false, true] {
            self.evict_while(is_failure, |_, saved_ms| saved_ms < oldest_ms);
        }
        self.trim();
        oldest_ms
    }

    /// Deletes the logs that exceed `logs.max_bytes` or `logs.max_files`, or that use inodes which should be free.
    pub(super) fn trim(&mut self) {
        let budget = Space { bytes: self.retention.max_bytes, files: self.file_budget() };
        for is_failure in [false, true] {
            self.evict_while(is_failure, |files, _| !files.used().is_within(budget));
        }
    }

    pub(super) fn is_short_of_inodes(&self) -> bool {
        self.disk.inodes(self.parent()).is_some_and(|inodes| inodes.free < reserved_inodes(inodes))
    }

    /// Reads a slice of a log that has not expired.
    pub(super) fn read(&self, attempt: &AttemptRef, offset: Option<u64>, now_ms: u64) -> Option<Slice> {
        self.entry(attempt)
            .filter(|entry| entry.saved_ms >= self.oldest_ms(now_ms))
            .map(|entry| entry.log.slice(offset))
    }

    /// Reads a log. An unreadable file is treated as missing, and a file that a crash truncated as a checkpoint with the
    /// bytes that remain.
    pub(super) fn entry(&self, attempt: &AttemptRef) -> Option<Entry> {
        let name = self.index.get(attempt)?;
        let read = self.disk.read(&self.path(name));
        let bytes = read.inspect_err(|error| tracing::warn!(%error, "cannot read an attempt log")).ok()?;
        let head_len = name.head_len as usize;
        let omitted = if bytes.len() > head_len { name.omitted } else { 0 };
        let stage = if bytes.len() < name.len as usize { Stage::Running } else { name.stage };
        let log = Arc::new(Log::from((bytes, head_len, omitted)));
        (log.kept_bytes() > 0).then_some(Entry { attempt: *attempt, log, stage, saved_ms: name.saved_ms })
    }

    /// The attempt, stage and save time of each log.
    pub(super) fn saved(&self) -> impl Iterator<Item = (AttemptRef, Stage, u64)> {
        self.index.values().map(|name| (name.attempt, name.stage, name.saved_ms))
    }

    /// The time before which all saved logs are in the object store.
    pub(super) fn uploaded_before_ms(&self) -> u64 {
        self.uploaded_before_ms.unwrap_or(0)
    }

    /// Records that time for the next forager process. If that fails, the next process only checks more logs.
    pub(super) fn mark_uploaded_before(&mut self, time_ms: u64) {
        let earlier = self.uploaded_before_ms.replace(time_ms);
        if earlier == Some(time_ms) || !self.retention.keeps_files() {
            return;
        }
        let path_at = |time_ms| self.dir.join(format!("{UPLOAD_MARK}{time_ms}"));
        let (path, earlier_path) = (path_at(time_ms), earlier.map(path_at));
        if earlier_path.is_none_or(|earlier| self.disk.rename(&earlier, &path).is_err())
            && let Err(error) = self.create(&path, &[])
        {
            tracing::debug!(%error, "cannot record which attempt logs are uploaded");
        }
    }

    pub(super) fn write(&mut self, entry: &Entry) -> Result<(), WriteError> {
        let (bytes, head_len, omitted) = entry.log.to_parts();
        let (Ok(len), Ok(head_len)) = (bytes.len().try_into(), head_len.try_into()) else {
            return Err(WriteError::NoRoom);
        };
        // After a rollback, 0.1.1 would neither read nor delete a `.running` file. A cluster with a store cannot roll back.
        let is_compatible = entry.stage == Stage::Running && self.uploaded_before_ms.is_none();
        let stage = if is_compatible { Stage::Failed } else { entry.stage };
        let name = FileName { attempt: entry.attempt, saved_ms: entry.saved_ms, len, head_len, omitted, stage };
        self.make_room(&name)?;
        let path = self.path(&name);
        // The second try recreates a directory that somebody has deleted.
        self.create(&path, &bytes).or_else(|_| self.create(&path, &bytes))?;
        self.insert(name);
        Ok(())
    }

    /// Evicts old logs to make room for a new log. A failed attempt's log is evicted only for another failed attempt's
    /// log. Such logs get at most three quarters of the disk budget, so that logs of successful attempts always have
    /// room.
    fn make_room(&mut self, name: &FileName) -> Result<(), WriteError> {
        let budget = Space { bytes: self.byte_budget(), files: self.file_budget() };
        let cost = Space { bytes: name.cost(), files: 1 };
        let kept = if name.is_failure() {
            Space { bytes: budget.bytes / 4, files: budget.files / 4 }
        } else {
            self.failures.used()
        };
        let limit = budget.minus(kept);
        if !cost.is_within(limit) {
            return Err(WriteError::NoRoom);
        }
        if name.is_failure() {
            self.evict_while(true, |files, _| !files.failures.used().is_within(limit.minus(cost)));
        }
        self.evict_while(false, |files, _| !files.used().is_within(budget.minus(cost)));
        Ok(())
    }

    fn byte_budget(&self) -> u64 {
        let available = self.disk.space(self.parent()).map_or(u64::MAX, |space| {
            space
                .free_bytes
                .saturating_add(self.used().bytes)
                .saturating_sub(MIN_FREE_BYTES.min(space.total_bytes / 16))
        });
        self.retention.max_bytes.min(available)
    }

    fn file_budget(&self) -> u64 {
        let available = self.disk.inodes(self.parent()).map_or(u64::MAX, |inodes| {
            inodes.free.saturating_add(self.used().files).saturating_sub(reserved_inodes(inodes))
        });
        self.retention.max_files.min(available)
    }

    fn create(&mut self, path: &Path, bytes: &[u8]) -> Result<(), StorageError> {
        if !std::mem::take(&mut self.is_prepared) {
            self.disk.create_folders(&self.dir)?;
            self.disk.make_private(&self.dir)?;
        }
        let mut file = self.disk.create(path)?;
        let written = self.disk.make_private(path).and_then(|()| file.write(bytes));
        self.is_prepared = written.is_ok();
        written.inspect_err(|_| drop(self.disk.remove(path)))
    }

    /// Adds a file to the index, and deletes the same attempt's earlier file.
    fn insert(&mut self, name: FileName) {
        if self.index.get(&name.attempt) == Some(&name) {
            return;
        }
        self.remove(&name.attempt);
        self.index.insert(name.attempt, name);
        let class = self.class(name.is_failure());
        class.by_age.insert((name.saved_ms, name.attempt));
        class.bytes += name.cost();
    }

    /// Deletes logs of failed or of successful attempts, oldest first, while `is_due` returns true for the oldest log's
    /// save time.
    fn evict_while(&mut self, is_failure: bool, is_due: impl Fn(&Self, u64) -> bool) {
        while let Some((saved_ms, attempt)) = self.class(is_failure).by_age.first().copied()
            && is_due(self, saved_ms)
        {
            self.remove(&attempt);
        }
    }

    fn remove(&mut self, attempt: &AttemptRef) {
        let Some(name) = self.index.remove(attempt) else { return };
        let class = self.class(name.is_failure());
        class.by_age.remove(&(name.saved_ms, name.attempt));
        class.bytes -= name.cost();
        if let Err(error) = self.disk.remove(&self.path(&name)) {
            tracing::debug!(%error, "cannot delete an attempt log; the next start tries again");
        }
    }

    fn class(&mut self, is_failure: bool) -> &mut Class {
        if is_failure { &mut self.failures } else { &mut self.successes }
    }

    fn used(&self) -> Space {
        Space { bytes: self.successes.bytes + self.failures.bytes, files: self.index.len() as u64 }
    }

    /// The data directory, which exists even if the log directory does not.
    fn parent(&self) -> &Path {
        self.dir.parent().unwrap_or(&self.dir)
    }

    fn oldest_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(u64::try_from(self.retention.max_age.as_millis()).unwrap_or(u64::MAX))
    }

    fn path(&self, name: &FileName) -> PathBuf {
        self.dir.join(name.text())
    }
}

fn reserved_inodes(inodes: DiskInodes) -> u64 {
    MIN_FREE_INODES.min(inodes.total / 4)
}

impl Class {
    fn used(&self) -> Space {
        Space { bytes: self.bytes, files: self.by_age.len() as u64 }
    }
}

impl FileName {
    fn parse(text: &str) -> Option<Self> {
        let (numbers, class) = text.split_once('.')?;
        let numbers: Vec<u64> = numbers.split('-').map(|number| number.parse().ok()).collect::<Option<_>>()?;
        let [graph, node, index, fence, saved_ms, len, head_len, omitted] = numbers.try_into().ok()?;
        let short = |number: u64| u32::try_from(number).ok();
        let attempt =
            AttemptRef { graph: GraphNo(graph), node: NodeNo(short(node)?), index: short(index)?, fence: Fence(fence) };
        let stage =
            [Stage::Running, Stage::Failed, Stage::Succeeded].into_iter().find(|stage| extension(*stage) == class)?;
        let name = Self { attempt, saved_ms, len: short(len)?, head_len: short(head_len)?, omitted, stage };
        (name.text() == text).then_some(name)
    }

    fn text(&self) -> String {
        let Self { attempt: AttemptRef { graph, node, index, fence }, saved_ms, len, head_len, omitted, .. } = self;
        let class = extension(self.stage);
        format!("{}-{}-{index}-{}-{saved_ms}-{len}-{head_len}-{omitted}.{class}", graph.0, node.0, fence.0)
    }

    /// Whether the file has the retention of a failed attempt's log.
    fn is_failure(&self) -> bool {
        self.stage != Stage::Succeeded
    }

    fn cost(&self) -> u64 {
        u64::from(self.len).next_multiple_of(BLOCK_BYTES)
    }
}

fn extension(stage: Stage) -> &'static str {
    match stage {
        Stage::Running => "running",
        Stage::Failed => "failed",
        Stage::Succeeded => "succeeded",
    }
}
