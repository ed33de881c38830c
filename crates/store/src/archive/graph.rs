//! An archived graph: `[version u8][frames][BLAKE3 of both]`, where a frame is `[length u64, little endian][bytes]`.
//!
//! The first frame is JSON with the foragers' names and the places of the logs. The others are snapshot records.
//! Equal results share memory in the state but not here, so a graph is never held in this form as a whole.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;

use antfarm_model::{Fence, ForagerNo, GraphNo, Name, Namespace, NodeNo, ObjectKey};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryFutureExt as _, stream};
use serde::{Deserialize, Serialize};

use super::{Archive, ArchiveError, Batch, Extent};
use crate::log::object;
use crate::{Store, StoreError, StoredLog, keys};

const VERSION: u8 = 1;

/// The format does not limit a frame. If one lacks more than this at the end of a block, the graph's digest is verified
/// first, so that a damaged length cannot fill the memory.
const MAX_UNVERIFIED_BYTES: usize = 4 << 20;

/// Maximum number of logs, of up to 1 MiB each, that a batch reads at once.
const CONCURRENT_LOGS: usize = 32;

/// What the archive holds of a graph besides its snapshot records.
#[derive(Debug, Serialize, Deserialize)]
pub struct ArchivedGraph {
    /// The names of the foragers that ran its attempts.
    pub foragers: Vec<(ForagerNo, Name)>,
    /// The logs of its attempts.
    pub logs: Vec<ArchivedLog>,
    /// Only the released `Archive::graph` keeps them here.
    #[serde(skip)]
    pub(super) records: Vec<Vec<u8>>,
}

/// The place of an attempt's log in the batch of its graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedLog {
    /// The node, the instance's index and the fence.
    pub attempt: (NodeNo, u32, Fence),
    is_final: bool,
    offset: u64,
    bytes: u64,
}

impl ArchivedGraph {
    /// A graph to encode.
    #[doc(hidden)]
    pub fn new(foragers: Vec<(ForagerNo, Name)>, logs: Vec<ArchivedLog>) -> Self {
        Self { foragers, logs, records: Vec::new() }
    }

    /// The stored bytes, in one piece per record.
    #[doc(hidden)]
    pub fn pieces<R: Iterator<Item = Vec<u8>>>(&self, records: R) -> impl Iterator<Item = Vec<u8>> + use<R> {
        let header = serde_json::to_vec(self).expect("strings and numbers serialize to JSON");
        let frames = once(header).chain(records).map(|it| [&(it.len() as u64).to_le_bytes()[..], &it].concat());
        let mut hasher = blake3::Hasher::new();
        once(vec![VERSION]).chain(frames).map(Some).chain([None]).map(move |piece| {
            hasher.update(piece.as_deref().unwrap_or_default());
            piece.unwrap_or_else(|| hasher.finalize().as_bytes().to_vec())
        })
    }

    /// Decodes a graph with its records from pieces of the given size.
    #[cfg(test)]
    pub(super) fn decode(object: &[u8], piece_bytes: usize) -> Option<(Self, Vec<Vec<u8>>)> {
        let (mut decoder, mut records) = (Decoder::new(object.len() as u64), Vec::new());
        object.chunks(piece_bytes).try_for_each(|piece| decoder.add(piece, |it| records.push(it.to_vec())))?;
        Some((decoder.finish()?, records))
    }
}

/// Verifies the pieces of a stored graph against the digest at its end.
struct Checksum {
    hasher: blake3::Hasher,
    /// The number of bytes that are still to come before the digest.
    left: usize,
    digest: Vec<u8>,
}

impl Checksum {
    fn new(bytes: u64) -> Self {
        let left = usize::try_from(bytes).unwrap_or(usize::MAX).saturating_sub(blake3::OUT_LEN);
        Self { hasher: blake3::Hasher::new(), left, digest: Vec::new() }
    }

    /// Returns the part of `piece` that precedes the digest.
    fn add<'a>(&mut self, piece: &'a [u8]) -> &'a [u8] {
        let (body, digest) = piece.split_at(piece.len().min(self.left));
        self.left -= body.len();
        self.hasher.update(body);
        self.digest.extend_from_slice(digest);
        body
    }

    fn matches(&self) -> bool {
        self.hasher.finalize() == *self.digest
    }
}

/// Splits the pieces of a stored graph into frames. It copies only those that span pieces.
struct Decoder {
    checksum: Checksum,
    /// The start of an incomplete frame.
    partial: Vec<u8>,
    header: Option<ArchivedGraph>,
}

impl Decoder {
    fn new(bytes: u64) -> Self {
        Self { checksum: Checksum::new(bytes), partial: Vec::new(), header: None }
    }

    fn add(&mut self, piece: &[u8], mut on_record: impl FnMut(&[u8])) -> Option<()> {
        let is_start = self.checksum.hasher.count() == 0;
        let body = self.checksum.add(piece);
        let mut rest = if is_start { body.strip_prefix(&[VERSION])? } else { body };
        while !rest.is_empty() {
            let whole = if self.partial.is_empty() { take_frame(&mut rest) } else { None };
            if whole.is_none() {
                self.partial.extend_from_slice(rest.split_off(..self.missing().min(rest.len()))?);
            }
            let Some(frame) = whole.or_else(|| take_frame(&mut self.partial.as_slice())) else { continue };
            match self.header {
                Some(_) => on_record(frame),
                None => self.header = Some(serde_json::from_slice(frame).ok()?),
            }
            self.partial = Vec::new();
        }
        (self.partial.is_empty() || self.missing() <= self.checksum.left).then_some(())
    }

    /// The number of bytes that complete the next frame, or its length if that is still unknown.
    fn missing(&self) -> usize {
        let length = self.partial.first_chunk().map_or(0, |length| u64::from_le_bytes(*length));
        usize::try_from(length).unwrap_or(usize::MAX).saturating_add(size_of::<u64>()) - self.partial.len()
    }

    fn finish(self) -> Option<ArchivedGraph> {
        self.header.filter(|_| self.checksum.matches())
    }
}

fn take_frame<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (frame, rest) = rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)?;
    *bytes = rest;
    Some(frame)
}

impl Archive {
    /// Reads the graph of an entry block by block, and adds each snapshot record to `sink` on a blocking thread. The
    /// records are verified only when this returns.
    #[doc(hidden)]
    pub async fn stream_graph<S: Send + 'static>(
        &self,
        extent: Extent,
        mut sink: S,
        add: fn(&mut S, &[u8]),
    ) -> Result<(ArchivedGraph, S), ArchiveError> {
        let (mut decoder, mut is_verified) = (Box::new(Decoder::new(extent.bytes)), false);
        for part in extent.parts() {
            if !is_verified && decoder.missing() > MAX_UNVERIFIED_BYTES {
                self.verify_graph(extent).await?;
                is_verified = true;
            }
            let decode = move |bytes: Bytes| decoder.add(&bytes, |it| add(&mut sink, it)).map(|()| (decoder, sink));
            (decoder, sink) = self.read_extent(part, decode).await?;
        }
        Ok((decoder.finish().ok_or_else(|| ArchiveError::Damaged(extent.first_block()))?, sink))
    }

    async fn verify_graph(&self, extent: Extent) -> Result<(), ArchiveError> {
        let mut checksum = Box::new(Checksum::new(extent.bytes));
        for part in extent.parts() {
            let add = move |bytes: Bytes| {
                checksum.add(&bytes);
                Some(checksum)
            };
            checksum = self.read_extent(part, add).await?;
        }
        if checksum.matches() { Ok(()) } else { Err(ArchiveError::Damaged(extent.first_block())) }
    }

    /// Reads a log of the graph at `graph`.
    pub async fn log(&self, graph: Extent, place: ArchivedLog) -> Result<StoredLog, ArchiveError> {
        let ArchivedLog { is_final, offset, bytes, .. } = place;
        let log = self.read_extent(Extent { offset, bytes, ..graph }, |bytes| object::decode(&bytes)).await?;
        Ok(StoredLog { log, is_final })
    }
}

impl Batch {
    /// Copies all logs that `source` has of these graphs into the batch.
    pub async fn copy_logs(
        &mut self,
        source: &Store,
        graphs: Vec<(Namespace, GraphNo)>,
    ) -> Result<BTreeMap<GraphNo, Vec<ArchivedLog>>, StoreError> {
        let source = &source.patient();
        let mut lists =
            stream::iter(graphs).map(|(at, graph)| source.logged_attempts(at, graph)).buffered(CONCURRENT_LOGS);
        let mut attempts = Vec::new();
        while let Some(listed) = lists.next().await {
            attempts.extend(listed?);
        }
        let mut logs = stream::iter(attempts)
            .map(|key| source.read_log(key).map_ok(move |log| (key, log)))
            .buffered(CONCURRENT_LOGS);
        let mut copied = BTreeMap::<_, Vec<_>>::new();
        while let Some(found) = logs.next().await {
            let (key, Some(StoredLog { log, is_final })) = found? else { continue };
            let Extent { offset, bytes, .. } = self.append(&object::encode(&log)).await?;
            let attempt = (key.node, key.index, key.fence);
            copied.entry(key.graph).or_default().push(ArchivedLog { attempt, is_final, offset, bytes });
        }
        Ok(copied)
    }

    /// Adds the graph whose pieces are the last `bytes` that were appended.
    #[doc(hidden)]
    pub fn end_graph(&mut self, (id, number): (&str, u64), summary: &impl Serialize, bytes: u64) {
        self.push(Some((id.to_owned(), number)), Some(self.last(bytes)), summary);
    }
}

impl Store {
    async fn logged_attempts(&self, namespace: Namespace, graph: GraphNo) -> Result<BTreeSet<ObjectKey>, StoreError> {
        let objects = self.list(&keys::logs(namespace, graph)).await?.objects;
        Ok(objects
            .iter()
            .filter_map(|(name, _)| keys::parse_attempt(namespace, graph, name.split('.').next()?))
            .collect())
    }
}
