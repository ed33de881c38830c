//! An archived graph: `[version u8][frames][BLAKE3 of both]`, where a frame is `[length u64, little endian][bytes]`.
//!
//! The first frame is JSON with the foragers' names and the places of the logs. The others are snapshot records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_model::{Fence, ForagerNo, GraphNo, Name, Namespace, NodeNo, ObjectKey};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};

use super::{Archive, ArchiveError, Batch, Extent};
use crate::log::object;
use crate::seal::{seal, unseal};
use crate::{Store, StoreError, StoredLog, keys};

const VERSION: u8 = 1;

/// Maximum number of logs, of up to 1 MiB each, that a batch reads at once.
const CONCURRENT_LOGS: usize = 32;

/// The delays before a log is requested again, so that one failed request does not repeat a copy of many logs.
const LOG_RETRIES: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(1)];

/// A graph as the archive returns it.
#[derive(Debug, Serialize, Deserialize)]
pub struct ArchivedGraph {
    /// The names of the foragers that ran its attempts.
    pub foragers: Vec<(ForagerNo, Name)>,
    /// The logs of its attempts.
    pub logs: Vec<ArchivedLog>,
    #[serde(skip)]
    frames: Bytes,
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
    /// The bytes for [`Batch::add_graph`]. Takes time linear in the graph's size.
    pub fn encode(
        foragers: Vec<(ForagerNo, Name)>,
        logs: Vec<ArchivedLog>,
        records: impl Iterator<Item = Vec<u8>>,
    ) -> Vec<u8> {
        let header = serde_json::to_vec(&Self { foragers, logs, frames: Bytes::new() });
        let mut bytes = vec![VERSION];
        for frame in std::iter::once(header.expect("strings and numbers serialize to JSON")).chain(records) {
            bytes.extend_from_slice(&(frame.len() as u64).to_le_bytes());
            bytes.extend_from_slice(&frame);
        }
        seal(bytes)
    }

    /// The records of a snapshot that holds only this graph.
    pub fn records(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = &*self.frames;
        std::iter::from_fn(move || take_frame(&mut rest))
    }

    pub(super) fn decode(object: Vec<u8>) -> Option<Self> {
        let object = Bytes::from(object);
        let mut frames = unseal(&object)?.strip_prefix(&[VERSION])?;
        let header: Self = serde_json::from_slice(take_frame(&mut frames)?).ok()?;
        Some(Self { frames: object.slice_ref(frames), ..header })
    }
}

fn take_frame<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (frame, rest) = rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)?;
    *bytes = rest;
    Some(frame)
}

impl Archive {
    /// Reads the graph of an entry.
    pub async fn graph(&self, extent: Extent) -> Result<ArchivedGraph, ArchiveError> {
        self.read_extent(extent, ArchivedGraph::decode).await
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
        let mut lists =
            stream::iter(graphs).map(|(at, graph)| source.logged_attempts(at, graph)).buffered(CONCURRENT_LOGS);
        let mut attempts = Vec::new();
        while let Some(listed) = lists.next().await {
            attempts.extend(listed?);
        }
        let mut logs = stream::iter(attempts).map(|key| source.read_log_with_retries(key)).buffered(CONCURRENT_LOGS);
        let mut copied = BTreeMap::<_, Vec<_>>::new();
        while let Some(found) = logs.next().await {
            let (key, Some(StoredLog { log, is_final })) = found? else { continue };
            let Extent { offset, bytes, .. } = self.append(&object::encode(&log)).await?;
            let attempt = (key.node, key.index, key.fence);
            copied.entry(key.graph).or_default().push(ArchivedLog { attempt, is_final, offset, bytes });
        }
        Ok(copied)
    }

    /// Adds a graph that [`ArchivedGraph::encode`] has encoded.
    pub async fn add_graph(
        &mut self,
        (id, number): (&str, u64),
        summary: &impl Serialize,
        encoded: &[u8],
    ) -> Result<(), StoreError> {
        let extent = self.append(encoded).await?;
        self.push(Some((id.to_owned(), number)), Some(extent), summary);
        Ok(())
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

    async fn read_log_with_retries(&self, key: ObjectKey) -> Result<(ObjectKey, Option<StoredLog>), StoreError> {
        for delay in LOG_RETRIES {
            if let Ok(found) = self.read_log(key).await {
                return Ok((key, found));
            }
            tokio::time::sleep(delay).await;
        }
        Ok((key, self.read_log(key).await?))
    }
}
