//! The log directory: one file per attempt, bounded by size and age.
//!
//! A file holds only the retained bytes of a log. The metadata is in the file name, so that one directory listing
//! rebuilds the index: `GRAPH-NODE-INDEX-FENCE-SAVED_MS-LENGTH-HEAD_LENGTH-OMITTED.{failed,succeeded}`. Files are not
//! synced.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use antfarm_model::{Fence, GraphNo, NodeNo};
use antfarm_protocol::AttemptRef;
use antfarm_storage::{Disk, StorageError};

use super::unsaved::Entry;
use super::{Retention, Stage};
use crate::attempt::{Log, Slice};

/// File sizes are rounded up to blocks of this size, so the size limit also bounds the number of files.
pub(super) const BLOCK_BYTES: u64 = 4 << 10;

/// The disk space that the log store leaves free for the journal and for programs. On a small disk, it leaves a
/// sixteenth of the disk instead.
const MIN_FREE_BYTES: u64 = 256 << 20;

pub(super) struct Files {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    retention: Retention,
    /// Whether the directory is known to exist and to be private.
    is_prepared: bool,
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
    is_failure: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error("logs.max_bytes or the free disk space leaves no room for it")]
    NoRoom,
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl Files {
    pub(super) fn new(disk: Arc<dyn Disk>, dir: PathBuf, retention: Retention) -> Self {
        let (successes, failures) = Default::default();
        Self { disk, dir, retention, is_prepared: false, index: BTreeMap::new(), successes, failures }
    }

    /// Indexes the log files that earlier forager processes wrote. Files with other names are ignored.
    pub(super) fn load(&mut self) -> Result<(), StorageError> {
        if self.disk.exists(&self.dir)? {
            let mut names: Vec<_> =
                self.disk.list(&self.dir)?.iter().filter_map(|name| FileName::parse(name)).collect();
            names.sort_by_key(|name| name.saved_ms);
            for name in names {
                self.insert(name);
            }
        }
        Ok(())
    }

    /// Deletes the logs that exceed the size or age limit. Returns the age cutoff: logs saved before that time have
    /// expired.
    pub(super) fn expire(&mut self, now_ms: u64) -> u64 {
        let oldest_ms = self.oldest_ms(now_ms);
        for is_failure in [false, true] {
            self.evict_while(is_failure, |_, saved_ms| saved_ms < oldest_ms);
        }
        for is_failure in [false, true] {
            self.evict_while(is_failure, |files, _| files.bytes() > files.retention.max_bytes);
        }
        oldest_ms
    }

    /// Reads a slice of a log. An unreadable file is treated as missing, and a file that a crash truncated yields the
    /// bytes that remain.
    pub(super) fn read(&self, attempt: &AttemptRef, offset: Option<u64>, now_ms: u64) -> Option<Slice> {
        let name = self.index.get(attempt).filter(|name| name.saved_ms >= self.oldest_ms(now_ms))?;
        let read = self.disk.read(&self.path(name));
        let bytes = read.inspect_err(|error| tracing::warn!(%error, "cannot read an attempt log")).ok()?;
        let head_len = name.head_len as usize;
        let omitted = if bytes.len() > head_len { name.omitted } else { 0 };
        (!bytes.is_empty()).then(|| Log::from((bytes, head_len, omitted)).slice(offset))
    }

    pub(super) fn write(&mut self, entry: &Entry) -> Result<(), WriteError> {
        let (bytes, head_len, omitted) = entry.log.to_parts();
        let (Ok(len), Ok(head_len)) = (bytes.len().try_into(), head_len.try_into()) else {
            return Err(WriteError::NoRoom);
        };
        let is_failure = entry.stage != Stage::Succeeded;
        let name = FileName { attempt: entry.attempt, saved_ms: entry.saved_ms, len, head_len, omitted, is_failure };
        self.make_room(&name)?;
        // The second try recreates a directory that somebody has deleted.
        self.create(&name, &bytes).or_else(|_| self.create(&name, &bytes))?;
        self.insert(name);
        Ok(())
    }

    /// Evicts old logs to make room for a new log. A failed attempt's log is evicted only for another failed attempt's
    /// log. Such logs get at most three quarters of the disk budget, so that logs of successful attempts always have
    /// room.
    fn make_room(&mut self, name: &FileName) -> Result<(), WriteError> {
        let space = self.disk.space(self.dir.parent().unwrap_or(&self.dir));
        let available = space.map_or(u64::MAX, |space| {
            space.free_bytes.saturating_add(self.bytes()).saturating_sub(MIN_FREE_BYTES.min(space.total_bytes / 16))
        });
        let budget = self.retention.max_bytes.min(available);
        let limit = if name.is_failure { budget - budget / 4 } else { budget.saturating_sub(self.failures.bytes) };
        if name.cost() > limit {
            return Err(WriteError::NoRoom);
        }
        if name.is_failure {
            self.evict_while(true, |files, _| files.failures.bytes + name.cost() > limit);
        }
        self.evict_while(false, |files, _| files.bytes() + name.cost() > budget);
        Ok(())
    }

    fn create(&mut self, name: &FileName, bytes: &[u8]) -> Result<(), StorageError> {
        if !std::mem::take(&mut self.is_prepared) {
            self.disk.create_folders(&self.dir)?;
            self.disk.make_private(&self.dir)?;
        }
        let path = self.path(name);
        let mut file = self.disk.create(&path)?;
        let written = self.disk.make_private(&path).and_then(|()| file.write(bytes));
        self.is_prepared = written.is_ok();
        written.inspect_err(|_| drop(self.disk.remove(&path)))
    }

    /// Adds a file to the index, and deletes the same attempt's earlier file.
    fn insert(&mut self, name: FileName) {
        if self.index.get(&name.attempt) == Some(&name) {
            return;
        }
        self.remove(&name.attempt);
        self.index.insert(name.attempt, name);
        let class = self.class(name.is_failure);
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
        let class = self.class(name.is_failure);
        class.by_age.remove(&(name.saved_ms, name.attempt));
        class.bytes -= name.cost();
        if let Err(error) = self.disk.remove(&self.path(&name)) {
            tracing::debug!(%error, "cannot delete an attempt log; the next start tries again");
        }
    }

    fn class(&mut self, is_failure: bool) -> &mut Class {
        if is_failure { &mut self.failures } else { &mut self.successes }
    }

    fn bytes(&self) -> u64 {
        self.successes.bytes + self.failures.bytes
    }

    fn oldest_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(u64::try_from(self.retention.max_age.as_millis()).unwrap_or(u64::MAX))
    }

    fn path(&self, name: &FileName) -> PathBuf {
        self.dir.join(name.text())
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
        let is_failure = class == "failed";
        let name = Self { attempt, saved_ms, len: short(len)?, head_len: short(head_len)?, omitted, is_failure };
        (name.text() == text).then_some(name)
    }

    fn text(&self) -> String {
        let Self { attempt: AttemptRef { graph, node, index, fence }, saved_ms, len, head_len, omitted, .. } = self;
        let class = if self.is_failure { "failed" } else { "succeeded" };
        format!("{}-{}-{index}-{}-{saved_ms}-{len}-{head_len}-{omitted}.{class}", graph.0, node.0, fence.0)
    }

    fn cost(&self) -> u64 {
        u64::from(self.len).next_multiple_of(BLOCK_BYTES)
    }
}
