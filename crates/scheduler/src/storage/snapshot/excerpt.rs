//! A snapshot of a single finished graph. The archive stores graphs in this form, so every later version can load them.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{ForagerNo, GraphNo};

use super::Snapshot;
use crate::machine::State;
use crate::state::{BundleRecord, Core, StoredBundle, ToolRecord};

impl State {
    /// A snapshot that holds only this graph, the names of its tools and the digest of its bundle. It loads only if the
    /// graph has no open attempt. O(tools of the graph).
    #[doc(hidden)]
    pub fn excerpt(&self, graph: GraphNo) -> Option<Snapshot> {
        let record = self.core.graphs.get(&graph)?;
        let Core { generation, feature_level, settings, applied, wall, elapsed, next_graph, next_tool, .. } = self.core;
        let mut core =
            Core { feature_level, settings, applied, wall, elapsed, next_graph, next_tool, ..Core::empty(generation) };
        for used in record.shape.tools() {
            let name = self.tool_name(used.tool)?.clone();
            core.tools.entry(used.tool).or_insert_with(|| ToolRecord::new(name, None)).users += 1;
        }
        if let Some(digest) = record.shape.bundle() {
            let empty = BundleRecord {
                archive: StoredBundle::default(),
                datasets: Arc::default(),
                kept_until: elapsed,
                users: 1,
            };
            core.files.bundles.insert(digest, empty);
        }
        core.graphs.insert(graph, Arc::clone(record));
        Some(Snapshot::new(core))
    }
}

impl Snapshot {
    /// The foragers that the closed attempts refer to. O(instances).
    #[doc(hidden)]
    pub fn past_foragers(&self) -> BTreeSet<ForagerNo> {
        let mut foragers = BTreeSet::new();
        for (_, instance) in self.0.graphs.values().flat_map(|graph| graph.each_instance()) {
            foragers.extend(instance.closed.iter().map(|attempt| attempt.forager));
        }
        foragers
    }
}
