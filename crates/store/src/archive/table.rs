//! The index by name: tables of fixed-size rows, sorted by the name's hash.
//!
//! Hashes are spread evenly, so a hash predicts its row's position. A table records how far off that is at most, and a
//! search reads only that range. Tables of similar size are merged, so their number grows with the logarithm of the
//! rows until they reach [`MAX_ROWS`].

use antfarm_model::{BatchId, Elapsed, Namespace};
use serde::{Deserialize, Serialize};

use super::{Archive, ArchiveError, keys};

/// Six little-endian `u64` values and a checksum of them, because a search cannot verify the whole object.
const ROW_BYTES: usize = 56;

/// Bounds the memory of a merge.
const MAX_ROWS: u64 = 1 << 19;

/// A reference to a table.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Table {
    pub(super) batch: BatchId,
    rows: u32,
    /// The largest distance between a row and its predicted position.
    spread: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Row {
    hash: u64,
    pub(super) page: BatchId,
    pub(super) number: u64,
}

impl Archive {
    /// The rows whose hash is that of `name`, oldest first.
    pub(super) async fn search(&self, table: Table, name: &str) -> Result<Vec<Row>, ArchiveError> {
        let (hash, rows, spread) = (hash(name.as_bytes()), u64::from(table.rows), u64::from(table.spread));
        let middle = predict(hash, rows);
        let mut found = self.rows(table, middle.saturating_sub(spread), rows.min(middle + spread + 1)).await?;
        found.retain(|row| row.hash == hash);
        Ok(found)
    }

    /// Builds the table of `batch` from `rows` and the newest of `tables`, which it replaces. Returns its bytes.
    pub(super) async fn merge(
        &self,
        tables: &mut Vec<Table>,
        mut rows: Vec<Row>,
        batch: BatchId,
    ) -> Result<Vec<u8>, ArchiveError> {
        while let Some(&last) = tables.last() {
            let (older, newer) = (u64::from(last.rows), rows.len() as u64);
            if older >= 2 * newer || older + newer > MAX_ROWS {
                break;
            }
            match self.rows(last, 0, older).await {
                Ok(older) => rows.extend(older.into_iter().filter(|row| self.keeps(row.page))),
                // A lost table must not stop archiving. It stays listed, so that searches report it.
                Err(ArchiveError::Missing(_) | ArchiveError::Damaged(_)) => break,
                Err(error @ ArchiveError::Store(_)) => return Err(error),
            }
            tables.pop();
        }
        let (table, bytes) = self.store.env.blocking(move || encode(rows, batch)).await;
        tables.push(table);
        Ok(bytes)
    }

    async fn rows(&self, table: Table, start: u64, end: u64) -> Result<Vec<Row>, ArchiveError> {
        let (key, size) = (keys::table(table.batch), ROW_BYTES as u64);
        let bytes = self.read(&key, Some(start * size..end * size), MAX_ROWS * size).await?;
        let rows = self.store.env.blocking(move || decode(&bytes)).await;
        rows.filter(|rows| rows.len() as u64 == end - start).ok_or(ArchiveError::Damaged(key))
    }
}

impl Row {
    pub(super) fn new(name: &str, number: u64, page: BatchId) -> Self {
        Self { hash: hash(name.as_bytes()), page, number }
    }
}

pub(super) fn encode(mut rows: Vec<Row>, batch: BatchId) -> (Table, Vec<u8>) {
    rows.sort_unstable();
    let (count, mut spread, mut bytes) = (rows.len() as u64, 0, Vec::with_capacity(rows.len() * ROW_BYTES));
    for (position, row) in (0..).zip(rows) {
        spread = spread.max(predict(row.hash, count).abs_diff(position));
        let BatchId { at, namespace: Namespace([high, low]), nonce } = row.page;
        let values = [row.hash, at.0, high, low, nonce, row.number].map(u64::to_le_bytes);
        bytes.extend_from_slice(values.as_flattened());
        bytes.extend_from_slice(&hash(values.as_flattened()).to_le_bytes());
    }
    let [rows, spread] = [count, spread].map(|value| u32::try_from(value).expect("the rows are bounded"));
    (Table { batch, rows, spread }, bytes)
}

pub(super) fn decode(bytes: &[u8]) -> Option<Vec<Row>> {
    let row = |row: &[u8]| {
        let (values, checksum) = row.split_last_chunk()?;
        let is_intact = hash(values) == u64::from_le_bytes(*checksum);
        let values = <[[u8; 8]; 6]>::try_from(values.as_chunks().0).ok().filter(|_| is_intact)?;
        let [hash, at, high, low, nonce, number] = values.map(u64::from_le_bytes);
        Some(Row { hash, page: BatchId { at: Elapsed(at), namespace: Namespace([high, low]), nonce }, number })
    };
    bytes.chunks(ROW_BYTES).map(row).collect()
}

fn predict(hash: u64, rows: u64) -> u64 {
    ((hash >> 32) * rows) >> 32
}

fn hash(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(*blake3::hash(bytes).as_bytes().first_chunk().expect("a digest has 32 bytes"))
}
