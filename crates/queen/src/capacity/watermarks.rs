//! Pure functions that compare the size of the state with one queen's memory and disk.

use antfarm_api::views::Resources;
use antfarm_model::{GraphDefinition, Limits};
use antfarm_scheduler::GraphRecord;

use crate::config::EngineKind;

const MIB: u64 = 1 << 20;

/// Memory that a queen needs besides its state: stacks, log caches, the event ring and Raft's tables.
const BASE_BYTES: u64 = 128 * MIB;

/// The memory of sled's page table, cache, write buffers and thread stacks. Its configuration does not bound these.
const SLED_BYTES: u64 = 96 * MIB;

/// The memory that a queen assumes for its working memory if it cannot measure any.
const ASSUMED_BYTES: u64 = 4_096 * MIB;

/// Disk bytes per byte of log. sled rewrites a page several times before it reuses the space.
const LOG_AMPLIFICATION: u64 = 4;

/// The memory of a graph, besides its nodes.
const GRAPH_BYTES: u64 = 2_304;

/// The memory of a node, besides its encoded form.
const NODE_BYTES: u64 = 64;

/// The memory of the longest failure that a forager reports. The attempt and its instance each keep the message.
const FAILURE_BYTES: u64 = 10 << 10;

/// The memory of one value in a document that is being parsed.
const VALUE_BYTES: u64 = 40;

/// How scarce a resource is. Each level also has the effects of the lower levels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    Normal,
    Warn,
    RefuseSubmissions,
    HoldAssignments,
}

/// The memory and disk space that a submission or the whole state needs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Demand {
    pub(crate) state_bytes: u64,
    /// Log bytes written after the last measurement of the disk.
    pub(crate) log_bytes: u64,
}

impl Demand {
    pub(crate) const fn plus(self, other: Self) -> Self {
        Self { state_bytes: self.state_bytes + other.state_bytes, log_bytes: self.log_bytes + other.log_bytes }
    }

    /// The memory and disk that a graph needs to run to completion, excluding results.
    pub(crate) fn of_graph(graph: &GraphDefinition, encoded_bytes: usize) -> Self {
        let nodes: u64 =
            graph.nodes.iter().map(|node| NODE_BYTES + GraphRecord::INSTANCE_BYTES * u64::from(node.instances())).sum();
        Self { state_bytes: GRAPH_BYTES + encoded_bytes as u64 + nodes, log_bytes: encoded_bytes as u64 }
    }

    /// The memory and disk that a bundle's archive needs.
    pub(crate) fn of_bundle(bytes: usize) -> Self {
        Self { state_bytes: bytes as u64, log_bytes: bytes as u64 }
    }
}

/// The memory that is reserved for each open attempt.
pub(crate) fn attempt_bytes(limits: &Limits) -> u64 {
    u64::from(limits.result_bytes).max(FAILURE_BYTES) + 2 * GraphRecord::INSTANCE_BYTES
}

/// How many results fit into a disk's headroom, in the log and in two snapshots.
pub(super) fn attempts_on_disk(headroom: u64, attempt_bytes: u64) -> u64 {
    (headroom / ((LOG_AMPLIFICATION + 2) * attempt_bytes.max(1))).max(1)
}

/// The memory that a queen divides: its process's limit, less what its log engine takes.
pub(crate) fn usable_memory(limit: Option<u64>, engine: EngineKind) -> Option<u64> {
    limit.map(|bytes| match engine {
        EngineKind::Segments => bytes,
        EngineKind::Sled => bytes - SLED_BYTES.min(bytes / 2),
    })
}

/// The default limit is a quarter of the spare memory: a queen holds two states while it installs a snapshot, and the
/// allocator adds overhead.
pub(super) fn default_state_limit(memory_bytes: u64) -> u64 {
    spare(memory_bytes) / 4
}

pub(super) fn default_min_free(disk_bytes: u64) -> u64 {
    (disk_bytes / 8).min(256 * MIB)
}

fn spare(memory_bytes: u64) -> u64 {
    memory_bytes.saturating_sub(BASE_BYTES).max(memory_bytes / 4)
}

/// Large operations share as much as the state gets by default. One that runs alone may take twice that.
pub(super) fn operation_bytes(memory_bytes: Option<u64>) -> u64 {
    default_state_limit(memory_bytes.unwrap_or(ASSUMED_BYTES))
}

pub(super) fn response_bytes(memory_bytes: Option<u64>) -> u64 {
    memory_bytes.unwrap_or(ASSUMED_BYTES) / 16
}

/// The memory that parsing a document takes, unless that exceeds half the spare memory. The state's size is
/// deliberately ignored, so that an accepted document can always be resubmitted.
pub(super) fn parse_bytes(document: &[u8], memory_bytes: Option<u64>) -> Option<u64> {
    let values = document.iter().filter(|byte| matches!(byte, b',' | b':' | b'[' | b'{' | b'\n')).count();
    let bytes = 4 * document.len() as u64 + VALUE_BYTES * values as u64;
    memory_bytes.is_none_or(|memory| bytes <= spare(memory) / 2).then_some(bytes)
}

/// The memory of a graph that was read from the archive. The stored form is more compact, except for equal results.
pub(crate) fn archived_graph_bytes(instances: u32, stored_bytes: u64) -> u64 {
    GRAPH_BYTES + u64::from(instances) * (NODE_BYTES + GraphRecord::INSTANCE_BYTES) + 2 * stored_bytes
}

pub(crate) fn memory_pressure(resources: &Resources, demand: Demand) -> Pressure {
    let Some(limit) = resources.state_limit_bytes else { return Pressure::Normal };
    match demand.state_bytes {
        bytes if bytes > limit.saturating_add(limit / 4) => Pressure::HoldAssignments,
        bytes if bytes > limit => Pressure::RefuseSubmissions,
        bytes if bytes > limit - limit / 5 => Pressure::Warn,
        _ => Pressure::Normal,
    }
}

pub(crate) fn disk_pressure(resources: &Resources, demand: Demand) -> Pressure {
    match headroom(resources, demand) {
        Some(bytes) if bytes < resources.min_free_bytes / 2 => Pressure::HoldAssignments,
        Some(bytes) if bytes < resources.min_free_bytes => Pressure::RefuseSubmissions,
        Some(bytes) if bytes / 2 < resources.min_free_bytes => Pressure::Warn,
        Some(_) | None => Pressure::Normal,
    }
}

/// The free disk space that is not reserved for snapshots. The stored snapshot must be able to grow to the size of the
/// state, with room to write the next one beside it.
pub(crate) fn headroom(resources: &Resources, Demand { state_bytes, log_bytes }: Demand) -> Option<u64> {
    let snapshots = state_bytes + state_bytes.saturating_sub(resources.snapshot_bytes);
    Some(resources.disk_free_bytes?.saturating_sub(snapshots + LOG_AMPLIFICATION * log_bytes))
}

/// Whether taking a snapshot and purging the log would free significant space. The threshold is well below the
/// headroom, because sled is slow to return space to the file system.
pub(super) fn should_compact(resources: &Resources, state_bytes: u64, stored_log_bytes: u64) -> bool {
    let Some(headroom) = headroom(resources, Demand { state_bytes, log_bytes: 0 }) else { return false };
    let reclaimable = stored_log_bytes + resources.snapshot_bytes.saturating_sub(state_bytes);
    reclaimable > headroom.max(resources.min_free_bytes / 2) / (4 * LOG_AMPLIFICATION)
}

/// Formats a size for a message, rounded up to KiB or MiB.
pub(crate) fn format_size(bytes: u64) -> String {
    if bytes < 10 * MIB { format!("{} KiB", bytes.div_ceil(1 << 10)) } else { format!("{} MiB", bytes.div_ceil(MIB)) }
}

#[cfg(test)]
mod tests {
    use super::Pressure::{HoldAssignments, Normal, RefuseSubmissions, Warn};
    use super::*;

    fn state(mib: u64) -> Demand {
        Demand { state_bytes: mib * MIB, log_bytes: 0 }
    }

    fn disk(total_mib: u64, free_mib: u64, snapshot_mib: u64) -> Resources {
        Resources {
            state_limit_bytes: None,
            disk_free_bytes: Some(free_mib * MIB),
            min_free_bytes: default_min_free(total_mib * MIB),
            snapshot_bytes: snapshot_mib * MIB,
        }
    }

    #[test]
    fn state_growth_causes_a_warning_then_refusal_of_submissions_then_suspension_of_assignments() {
        let levels = [Normal, Warn, RefuseSubmissions, HoldAssignments];
        let memory = Resources { state_limit_bytes: Some(default_state_limit(528 * MIB)), ..Resources::default() };
        assert_eq!([80, 100, 125, 126].map(|mib| memory_pressure(&memory, state(mib))), levels);
        assert_eq!([22, 26, 28, 29].map(|mib| disk_pressure(&disk(64, 60, 0), state(mib))), levels);
    }

    #[test]
    fn a_large_disk_that_is_90_percent_full_causes_no_pressure_or_compaction() {
        let laptop = disk(1_000_000, 100_000, 1_000);
        assert_eq!(disk_pressure(&laptop, state(4_000)), Normal);
        assert!(!should_compact(&laptop, 4_000 * MIB, 1_000 * MIB));
    }

    #[test]
    fn writing_a_snapshot_does_not_reduce_the_disk_headroom() {
        assert_eq!(headroom(&disk(64, 55, 5), state(20)), headroom(&disk(64, 40, 20), state(20)));
    }

    #[test]
    fn a_small_disk_is_compacted_only_if_that_frees_space() {
        let small = disk(64, 30, 25);
        assert!(!should_compact(&small, 25 * MIB, 1_000));
        assert!(should_compact(&small, 25 * MIB, MIB));
        assert!(should_compact(&small, 20 * MIB, 1_000), "graphs were deleted");
    }

    #[test]
    fn many_small_values_need_more_parsing_memory_than_one_value_of_the_same_size() {
        assert_eq!(parse_bytes(&b"aa".repeat(10_000), Some(MIB)), Some(80_000));
        assert_eq!(parse_bytes(&b"0,".repeat(10_000), Some(MIB)), None);
    }
}
