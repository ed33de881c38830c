//! Writes one batch: its blocks, at most one table, and its page.

use antfarm_model::{BatchId, Elapsed, Namespace, Series};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::table::Row;
use super::{Archive, ArchiveError, Entry, Page, keys};
use crate::StoreError;

const BLOCK_BYTES: usize = 8 << 20;

/// A batch that is being written. Readers see nothing of it until the cluster commits its id as the head.
pub struct Batch {
    pub(super) archive: Archive,
    id: BatchId,
    /// Oldest first.
    entries: Vec<Entry>,
    /// The number of bytes appended so far.
    size: u64,
    /// The last, incomplete block.
    block: Vec<u8>,
    written: Vec<String>,
}

/// A range of the concatenated blocks of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    pub(super) batch: BatchId,
    pub(super) offset: u64,
    /// The length in bytes.
    pub bytes: u64,
}

impl Extent {
    /// Splits the extent at the ends of blocks.
    pub(super) fn parts(self) -> impl Iterator<Item = Self> {
        let (block, end, mut offset) = (BLOCK_BYTES as u64, self.offset.saturating_add(self.bytes), self.offset);
        std::iter::from_fn(move || {
            let part = Self { offset, bytes: (end - offset).min(block - offset % block), ..self };
            offset += part.bytes;
            (part.bytes > 0).then_some(part)
        })
    }

    pub(super) fn first_block(self) -> String {
        keys::block(self.batch, self.offset / BLOCK_BYTES as u64)
    }
}

impl Archive {
    /// Begins a batch that extends this head.
    pub fn begin(&self, namespace: Namespace, now: Elapsed) -> Batch {
        let after_head = Elapsed(self.head.map_or(0, |head| head.at.0.saturating_add(1)));
        let id = BatchId { at: now.max(after_head).max(self.horizon), namespace, nonce: self.store.env.random() };
        let archive = Self { store: self.store.patient(), ..*self };
        Batch { archive, id, entries: Vec::new(), size: 0, block: Vec::new(), written: Vec::new() }
    }

    /// Reads an extent, and decodes it on a blocking thread.
    pub(super) async fn read_extent<T: Send + 'static>(
        &self,
        extent: Extent,
        decode: impl FnOnce(Bytes) -> Option<T> + Send + 'static,
    ) -> Result<T, ArchiveError> {
        let mut all = Vec::new();
        for part in extent.parts() {
            let start = part.offset % BLOCK_BYTES as u64;
            all.push(self.read(&part.first_block(), Some(start..start + part.bytes), part.bytes).await?);
        }
        let all = if all.len() == 1 { all.remove(0) } else { all.concat().into() };
        let decoded = self.store.env.blocking(move || decode(all)).await;
        decoded.ok_or_else(|| ArchiveError::Damaged(extent.first_block()))
    }
}

impl Batch {
    /// Adds an entry that consists only of its summary.
    pub fn add(&mut self, summary: &impl Serialize) {
        self.push(None, None, summary);
    }

    /// Writes the remaining objects, and returns the head to commit. `newest` is the page of the current head.
    pub async fn finish(&mut self, mut newest: Page) -> Result<Option<BatchId>, ArchiveError> {
        if self.entries.is_empty() {
            return Ok(self.archive.head);
        }
        self.write_block().await?;
        if let Some(head) = self.archive.head.filter(|_| newest.entries.len() >= Page::MIN_ENTRIES) {
            let keys = newest.entries.drain(..).filter_map(|entry| entry.key);
            let rows: Vec<_> = keys.map(|(name, number)| Row::new(&name, number, head)).collect();
            if !rows.is_empty() {
                let table = self.archive.merge(&mut newest.tables, rows, self.id).await?;
                self.put(keys::table(self.id), table).await?;
            }
            newest.previous = Some(head);
        }
        newest.entries.splice(..0, self.entries.iter().rev().cloned());
        let key = keys::page(self.id);
        self.written.push(key.clone());
        self.archive.store.put_at_most(&key, newest.encode().into(), Page::MAX_BYTES).await?;
        Ok(Some(self.id))
    }

    /// The number of entries that were added.
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// Stores the id of a committed batch, from which a restored cluster learns what was archived after its backup.
    pub async fn publish(self, series: Series) -> Result<(), StoreError> {
        if self.entries.is_empty() {
            return Ok(());
        }
        self.archive.store.publish_head(series, self.id).await
    }

    /// Deletes the objects of a batch that is certain never to be committed.
    pub async fn discard(self) -> Result<(), StoreError> {
        self.archive.store.delete(&self.written).await
    }

    pub(super) fn push(&mut self, key: Option<(String, u64)>, extent: Option<Extent>, summary: &impl Serialize) {
        let summary = serde_json::value::to_raw_value(summary).expect("a summary serializes to JSON");
        self.entries.push(Entry { at: self.id.at, key, extent, summary });
    }

    pub(super) fn last(&self, bytes: u64) -> Extent {
        Extent { batch: self.id, offset: self.size - bytes, bytes }
    }

    /// Appends bytes to the batch's blocks, and writes each block that becomes full.
    #[doc(hidden)]
    pub async fn append(&mut self, mut bytes: &[u8]) -> Result<Extent, StoreError> {
        let extent = Extent { batch: self.id, offset: self.size, bytes: bytes.len() as u64 };
        while !bytes.is_empty() {
            let (fitting, rest) = bytes.split_at(bytes.len().min(BLOCK_BYTES - self.block.len()));
            self.block.extend_from_slice(fitting);
            (self.size, bytes) = (self.size + fitting.len() as u64, rest);
            if self.block.len() == BLOCK_BYTES {
                self.write_block().await?;
            }
        }
        Ok(extent)
    }

    async fn write_block(&mut self) -> Result<(), StoreError> {
        let block = std::mem::take(&mut self.block);
        if block.is_empty() {
            return Ok(());
        }
        self.put(keys::block(self.id, (self.size - 1) / BLOCK_BYTES as u64), block).await
    }

    async fn put(&mut self, key: String, bytes: Vec<u8>) -> Result<(), StoreError> {
        self.written.push(key.clone());
        self.archive.store.put(&key, bytes.into()).await
    }
}
