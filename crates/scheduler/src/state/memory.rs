//! Estimates the state's memory use from its contents.

use std::collections::BTreeSet;

use antfarm_model::{ToolNo, label_bytes};

use super::Core;
use super::forager::{Attempt, ForagerRecord};
use super::gate::Gate;
use super::graph::GraphRecord;
use super::ids::AttemptId;
use super::instance::Instance;
use super::shape::Shape;
use super::tombstone::GraphSummary;
use crate::collections::{COUNTERS, allocated, of_entries, of_map, of_set, of_shared, of_text};

/// Memory use of the stored state in bytes. O(chunks + tombstones), plus the chunks changed since the last call.
pub(crate) fn of_core(core: &Core) -> usize {
    let graphs = core.graphs.bytes(|graph| graph.bytes());
    let foragers: usize = core.foragers.values().map(|forager| of_forager(forager)).sum();
    let parts = core.uploads.values().flat_map(|upload| upload.parts.values());
    let uploads: usize = parts.map(|part| allocated(COUNTERS + part.len())).sum();
    let names: usize = core.tombstones.iter().map(|(name, _)| of_text(name.as_str())).sum();
    let summaries =
        core.tombstones.iter().filter(|(_, kept)| kept.summary.is_some()).count() * of_shared::<GraphSummary>();
    let limiters = core.tools.values().filter_map(|tool| tool.limiter.as_deref());
    let maps = core.access.bytes()
        + core.schedules.bytes()
        + core.requests.bytes()
        + core.files.bytes()
        + core.tombstones.bytes()
        + of_map(&core.foragers)
        + limiters.map(|limiter| size_of_val(limiter) + size_of_val(&*limiter.starts)).sum::<usize>()
        + of_map(&core.tools);
    graphs + foragers + uploads + names + summaries + maps + core.backlog.bytes()
}

fn of_forager(forager: &ForagerRecord) -> usize {
    let sets = forager.prefetch_tools.iter().chain([&forager.tools]);
    let tools: usize = sets.map(|tools| of_shared::<BTreeSet<ToolNo>>() + of_set(tools)).sum();
    of_shared::<ForagerRecord>()
        + forager.labels.as_deref().map_or(0, label_bytes)
        + forager.capacity.as_deref().map_or(0, |capacity| COUNTERS + capacity.resources.bytes())
        + of_text(forager.name.as_str())
        + forager.files.as_deref().map_or(0, |files| allocated(size_of_val(files)) + of_set(&files.uploading))
        + tools
        + of_entries::<(AttemptId, Attempt)>(forager.open_count() as usize)
}

fn of_answer(answer: &super::ApprovalAnswer) -> usize {
    let texts = answer.value.iter().chain([&answer.by, &answer.why]);
    allocated(COUNTERS + size_of_val(answer)) + texts.map(|text| of_text(text)).sum::<usize>()
}

impl GraphRecord {
    /// Memory use in bytes. O(chunks), plus the changes since the last call.
    #[doc(hidden)]
    pub fn bytes(&self) -> usize {
        let all = self.expanded.iter().map(|(_, instances)| instances).chain([&self.instances]);
        let instances = all.map(|instances| instances.bytes(Instance::histories_bytes)).sum::<usize>()
            + self.expanded.bytes()
            + self.large_arguments.bytes()
            + self.children.bytes(|_| 0)
            + self.answers.bytes()
            + self.answers.iter().map(|(_, answer)| of_answer(answer)).sum::<usize>()
            + self.gates.bytes(Gate::heap_bytes)
            + self.restored.as_ref().map_or(0, |restored| restored.bytes())
            + self.results.bytes();
        of_shared::<Self>() + of_shared::<Shape>() + self.shape.bytes() + self.progress.bytes(|_| 0) + instances
    }
}
