//! Estimates the state's memory use from its contents.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{ToolNo, label_bytes};

use super::forager::{Attempt, ForagerRecord};
use super::gate::Gate;
use super::graph::GraphRecord;
use super::ids::{AttemptId, InstanceId};
use super::instance::{Instance, InstanceState};
use super::shape::Shape;
use super::tombstone::GraphSummary;
use super::{Core, Stage, Template};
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
        + core.outbox.bytes()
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
        + forager.secrets.bytes()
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
    /// The memory of an instance that has finished, besides its result.
    #[doc(hidden)]
    pub const INSTANCE_BYTES: u64 = 272;

    /// Estimates the bytes that the unfinished instances will add. Each is taken to be like the finished ones of its
    /// node, or of the same node in other children. O(instances), plus the lists that are known but not expanded.
    pub(crate) fn expected_growth(&self) -> u64 {
        #[derive(Default)]
        struct Sample {
            finished: u64,
            bytes: u64,
            unfinished: u64,
        }
        let mut samples: BTreeMap<_, Sample> = BTreeMap::new();
        for (node, _) in self.shape.nodes() {
            let parent = self.shape.owner(node).map(|child| self.shape.local_name(child.origin.node));
            let sample = samples.entry((parent, self.shape.local_name(node))).or_default();
            for equal in self.equal_ranges(&self.all_of(node)) {
                let Some(first) = self.instance(node, equal.start) else { continue };
                if first.state.is_final() {
                    sample.finished += u64::from(equal.len);
                    sample.bytes += first.history_bytes() as u64;
                } else if !self.forbids_start(node) {
                    let items = || Template::new(self, node, self)?.item_count().ok()?;
                    let items = if self.array_len(node).is_none() { items() } else { None };
                    sample.unfinished += items.map_or(equal.len.into(), |items| items as u64);
                }
            }
        }
        samples.values().map(|it| it.unfinished * (it.bytes / it.finished.max(1)).max(Self::INSTANCE_BYTES)).sum()
    }

    /// The instance that best stands for the work that a held graph cannot do. O(instances).
    pub(crate) fn held_instance(&self) -> Option<InstanceId> {
        let rank = |(id, one): &(InstanceId, &Instance)| {
            let is_minor = (self.shape.is_handler(id.node), self.shape.options(id.node).optional);
            (is_minor, !one.is_unstarted(), one.state != InstanceState::Ready)
        };
        self.each_instance().filter(|(id, one)| self.can_be_outgrown(*id, one)).min_by_key(rank).map(|(id, _)| id)
    }

    /// Whether an instance can fail in its graph's name. A graph that is ending already copies no more results.
    pub(crate) fn can_be_outgrown(&self, id: InstanceId, instance: &Instance) -> bool {
        instance.is_unstarted()
            || (instance.stage == Stage::InChild && self.shape.owner(id.node).is_none() && !self.is_ending())
    }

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
            + self.continuation.as_ref().map_or(0, |restored| restored.bytes())
            + self.revisions.iter().map(|revision| revision.bytes()).sum::<usize>()
            + self.results.bytes();
        of_shared::<Self>() + of_shared::<Shape>() + self.shape.bytes() + self.progress.bytes(|_| 0) + instances
    }
}
