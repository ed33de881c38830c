//! The released functions that hold a whole encoded graph in memory.

use antfarm_model::{ForagerNo, Name};
use serde::Serialize;

use super::{Archive, ArchiveError, ArchivedGraph, ArchivedLog, Batch, Extent};
use crate::StoreError;

impl ArchivedGraph {
    /// The bytes for [`Batch::add_graph`]. Takes time linear in the graph's size.
    pub fn encode(
        foragers: Vec<(ForagerNo, Name)>,
        logs: Vec<ArchivedLog>,
        records: impl Iterator<Item = Vec<u8>>,
    ) -> Vec<u8> {
        Self::new(foragers, logs).pieces(records).collect::<Vec<_>>().concat()
    }

    /// The records of a snapshot that holds only this graph, as [`Archive::graph`] has read them.
    pub fn records(&self) -> impl Iterator<Item = &[u8]> {
        self.records.iter().map(Vec::as_slice)
    }
}

impl Archive {
    /// Reads the graph of an entry.
    pub async fn graph(&self, extent: Extent) -> Result<ArchivedGraph, ArchiveError> {
        let (graph, records) = self.stream_graph(extent, Vec::new(), |all, one| all.push(one.to_vec())).await?;
        Ok(ArchivedGraph { records, ..graph })
    }
}

impl Batch {
    /// Adds a graph that [`ArchivedGraph::encode`] has encoded.
    pub async fn add_graph(
        &mut self,
        key: (&str, u64),
        summary: &impl Serialize,
        encoded: &[u8],
    ) -> Result<(), StoreError> {
        let extent = self.append(encoded).await?;
        self.end_graph(key, summary, extent.bytes);
        Ok(())
    }
}
