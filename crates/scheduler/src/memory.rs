//! Estimates the state's memory use from its contents.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::size_of;

use antfarm_model::{ToolNo, label_bytes};

use crate::forager::{Attempt, ForagerRecord};
use crate::gate::Gate;
use crate::graph_record::GraphRecord;
use crate::instance::Instance;
use crate::instances::AttemptId;
use crate::shape::Shape;
use crate::state::Core;
use crate::tombstone::GraphSummary;

/// The bytes that an allocation of this size occupies. jemalloc has four size classes per doubling, at least 16 bytes
/// apart. For a large allocation, only the used pages count.
pub(crate) fn allocated(bytes: usize) -> usize {
    bytes.next_multiple_of((bytes.next_power_of_two() / 8).clamp(16, 4_096))
}

/// The heap bytes of an `Arc<T>`, excluding allocations that `T` owns.
pub(crate) fn of_shared<T>() -> usize {
    allocated(COUNTERS + size_of::<T>())
}

/// The size of the strong and weak counts at the start of an `Arc` allocation.
pub(crate) const COUNTERS: usize = 2 * size_of::<usize>();

/// The heap bytes of an `Arc<str>`.
pub(crate) fn of_text(text: &str) -> usize {
    allocated(COUNTERS + text.len())
}

/// The heap bytes of a `BTreeMap`.
pub(crate) fn of_map<K, V>(map: &BTreeMap<K, V>) -> usize {
    of_entries::<(K, V)>(map.len())
}

/// The heap bytes of a `BTreeSet`.
pub(crate) fn of_set<T>(set: &BTreeSet<T>) -> usize {
    of_entries::<T>(set.len())
}

/// The heap bytes of `number` B-tree entries. A tree node has room for eleven, and holds six if keys are inserted in
/// ascending order, as most are here.
fn of_entries<T>(number: usize) -> usize {
    number.div_ceil(6) * allocated(16 + 11 * size_of::<T>())
}

/// Memory use of the stored state in bytes. O(chunks + reserved ids), plus the changes since the last call.
pub(crate) fn of_core(core: &Core) -> usize {
    let graphs: usize = core.graphs.values().map(|graph| graph.bytes()).sum();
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
        + core.tombstones.bytes()
        + of_map(&core.graphs)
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
        + of_text(forager.name.as_str())
        + tools
        + of_entries::<(AttemptId, Attempt)>(forager.open_count() as usize)
}

impl GraphRecord {
    /// Memory use in bytes. O(chunks), plus the changes since the last call.
    fn bytes(&self) -> usize {
        let all = self.expanded.iter().map(|(_, instances)| instances).chain([&self.instances]);
        let instances = all.map(|instances| instances.bytes(Instance::stories_bytes)).sum::<usize>()
            + self.expanded.bytes()
            + self.large_arguments.bytes()
            + self.gates.bytes(Gate::heap_bytes)
            + self.restored.as_ref().map_or(0, |restored| restored.bytes())
            + self.results.bytes();
        of_shared::<Self>() + of_shared::<Shape>() + self.shape.bytes() + self.progress.bytes(|_| 0) + instances
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocation_sizes_are_rounded_up_to_size_classes() {
        assert_eq!([0, 1, 17, 128, 129, 1_025, 100_000].map(allocated), [0, 16, 32, 128, 160, 1_280, 102_400]);
    }
}
