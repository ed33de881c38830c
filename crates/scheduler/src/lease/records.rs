//! The replicated state behind [`LeaseCommand`](super::LeaseCommand). It is empty at feature level 1.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{Elapsed, FeatureLevel, ForagerNo, GraphNo, Labels, NodeNo, Span, ToolNo, label_bytes};

use crate::forager::{Forager, ForagerState};
use crate::instances::InstanceId;
use crate::memory::{allocated, of_map};
use crate::shape::Shape;
use crate::state::State;

/// Lease state per tool, graph and forager. Default values are left out of all maps.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Leases {
    /// The disconnect grace in each manifest.
    pub(crate) tool_graces: BTreeMap<ToolNo, Span>,
    /// The graces as they were when each graph was submitted.
    pub(crate) graph_graces: BTreeMap<GraphNo, BTreeMap<ToolNo, Span>>,
    pub(crate) levels: BTreeMap<ForagerNo, FeatureLevel>,
    pub(crate) labels: BTreeMap<ForagerNo, Arc<Labels>>,
    /// For each forager that prefetches automatically, the tools that it prefetches.
    pub(crate) short_tools: BTreeMap<ForagerNo, BTreeSet<ToolNo>>,
    pub(crate) absences: BTreeMap<ForagerNo, Absence>,
    /// The nodes whose arguments were found too large for a forager of level 1.
    pub(crate) large_arguments: BTreeMap<GraphNo, BTreeSet<NodeNo>>,
}

/// Why a forager gets no lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absence {
    Silent {
        since: Elapsed,
    },
    /// It was lost, and still has attempts within their disconnect grace.
    InGrace {
        lost_at: Elapsed,
    },
    Stopped,
}

/// One entry of [`Leases`] in a snapshot.
#[derive(Debug)]
pub(crate) enum LeaseRecord {
    ToolGrace { tool: ToolNo, grace: Span },
    GraphGraces { graph: GraphNo, graces: BTreeMap<ToolNo, Span> },
    Level { forager: ForagerNo, level: FeatureLevel },
    Absence { forager: ForagerNo, absence: Absence },
    LargeArguments { graph: GraphNo, nodes: Vec<NodeNo> },
    Labels { forager: ForagerNo, labels: Arc<Labels> },
    ShortTools { forager: ForagerNo, tools: Vec<ToolNo> },
}

impl Leases {
    /// Copies the current disconnect graces of a new graph's tools.
    pub(crate) fn add_graph(&mut self, graph: GraphNo, shape: &Shape) {
        for used in shape.tools() {
            if let Some(grace) = self.tool_graces.get(&used.tool) {
                self.graph_graces.entry(graph).or_default().insert(used.tool, *grace);
            }
        }
    }

    pub(crate) fn end_registration(&mut self, forager: ForagerNo) {
        self.levels.remove(&forager);
        self.labels.remove(&forager);
        self.short_tools.remove(&forager);
        self.absences.remove(&forager);
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = LeaseRecord> + Send + '_ {
        let tools = self.tool_graces.iter().map(|(&tool, &grace)| LeaseRecord::ToolGrace { tool, grace });
        let graphs =
            self.graph_graces.iter().map(|(&graph, graces)| LeaseRecord::GraphGraces { graph, graces: graces.clone() });
        let levels = self.levels.iter().map(|(&forager, &level)| LeaseRecord::Level { forager, level });
        let absences = self.absences.iter().map(|(&forager, &absence)| LeaseRecord::Absence { forager, absence });
        let large = (self.large_arguments.iter())
            .map(|(&graph, nodes)| LeaseRecord::LargeArguments { graph, nodes: nodes.iter().copied().collect() });
        let labels = self.labels.iter().map(|(&forager, all)| LeaseRecord::Labels { forager, labels: Arc::clone(all) });
        let short = (self.short_tools.iter())
            .map(|(&forager, tools)| LeaseRecord::ShortTools { forager, tools: tools.iter().copied().collect() });
        tools.chain(graphs).chain(levels).chain(absences).chain(large).chain(labels).chain(short)
    }

    pub(crate) fn load(&mut self, record: LeaseRecord) {
        match record {
            LeaseRecord::ToolGrace { tool, grace } => drop(self.tool_graces.insert(tool, grace)),
            LeaseRecord::GraphGraces { graph, graces } => drop(self.graph_graces.insert(graph, graces)),
            LeaseRecord::Level { forager, level } => drop(self.levels.insert(forager, level)),
            LeaseRecord::Labels { forager, labels } => drop(self.labels.insert(forager, labels)),
            LeaseRecord::ShortTools { forager, tools } => self.short_tools.entry(forager).or_default().extend(tools),
            LeaseRecord::Absence { forager, absence } => drop(self.absences.insert(forager, absence)),
            LeaseRecord::LargeArguments { graph, nodes } => {
                self.large_arguments.entry(graph).or_default().extend(nodes);
            }
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        let graphs = of_map(&self.graph_graces) + self.graph_graces.values().map(of_map).sum::<usize>();
        let nodes = self.large_arguments.values().map(|nodes| allocated(2 * nodes.len() * size_of::<NodeNo>()));
        let large = of_map(&self.large_arguments) + nodes.sum::<usize>();
        let labels = of_map(&self.labels) + self.labels.values().map(|labels| label_bytes(labels)).sum::<usize>();
        let tools = self.short_tools.values().map(|tools| allocated(2 * tools.len() * size_of::<ToolNo>()));
        let short = of_map(&self.short_tools) + tools.sum::<usize>();
        graphs + large + labels + short + of_map(&self.tool_graces) + of_map(&self.levels) + of_map(&self.absences)
    }
}

impl State {
    /// The disconnect grace in a tool's manifest.
    pub fn tool_grace(&self, name: &str) -> Option<Span> {
        self.core.leases.tool_graces.get(self.index.tools.get(name)?).copied()
    }

    /// How long attempts at an instance may outlive their lease.
    pub fn disconnect_grace(&self, id: InstanceId) -> Option<Span> {
        let graces = self.core.leases.graph_graces.get(&id.graph)?;
        graces.get(&self.graph(id.graph)?.shape().tool(id.node).tool).copied()
    }

    /// The recorded protocol level of a forager.
    pub fn forager_level(&self, forager: ForagerNo) -> FeatureLevel {
        self.recorded_forager_level(forager).unwrap_or(FeatureLevel::V1)
    }

    /// `None` between a forager's registration and the entry with its level. Below level 3, level 1 is never recorded.
    pub fn recorded_forager_level(&self, forager: ForagerNo) -> Option<FeatureLevel> {
        self.core.leases.levels.get(&forager).copied()
    }

    /// The recorded labels of a forager, if it has any.
    pub fn forager_labels(&self, forager: ForagerNo) -> Option<&Labels> {
        self.core.leases.labels.get(&forager).map(Arc::as_ref)
    }

    /// Whether a forager's current prefetch was sized by the forager, and not configured.
    pub fn prefetches_automatically(&self, forager: ForagerNo) -> bool {
        self.core.leases.short_tools.contains_key(&forager)
    }

    /// Whether a forager's prefetch, if it has any, applies to a tool.
    pub(crate) fn prefetch_covers(&self, forager: ForagerNo, tool: ToolNo) -> bool {
        self.core.leases.short_tools.get(&forager).is_none_or(|tools| tools.contains(&tool))
    }

    /// Whether a forager has all of the required labels.
    pub(crate) fn meets(&self, forager: ForagerNo, requires: Option<&Arc<Labels>>) -> bool {
        requires.is_none_or(|requires| {
            let labels = self.forager_labels(forager);
            labels.is_some_and(|labels| requires.iter().all(|(name, value)| labels.get(name) == Some(value)))
        })
    }

    /// Whether an instance needs a higher protocol level than the forager has.
    pub(crate) fn is_too_old_for(&self, forager: ForagerNo, id: InstanceId) -> bool {
        match self.forager_level(forager) {
            level if level >= FeatureLevel::V3 => false,
            _ if self.graph(id.graph).is_some_and(|graph| graph.needs_item_keys(id.node)) => true,
            level => level < FeatureLevel::V2 && (self.disconnect_grace(id).is_some() || self.has_large_arguments(id)),
        }
    }

    /// Whether the arguments of an instance exceeded [`MAX_ARGS_BYTES`](crate::GraphRecord::MAX_ARGS_BYTES) when it
    /// became ready.
    pub fn has_large_arguments(&self, id: InstanceId) -> bool {
        self.core.leases.large_arguments.get(&id.graph).is_some_and(|nodes| nodes.contains(&id.node))
    }

    /// Since when a forager is marked silent. It must get no lease while it is.
    pub fn silent_since(&self, forager: ForagerNo) -> Option<Elapsed> {
        if let Absence::Silent { since } = self.core.leases.absences.get(&forager)? { Some(*since) } else { None }
    }

    /// When a forager was lost, if it still has attempts within their disconnect grace.
    pub fn in_grace_since(&self, forager: ForagerNo) -> Option<Elapsed> {
        if let Absence::InGrace { lost_at } = self.core.leases.absences.get(&forager)? { Some(*lost_at) } else { None }
    }

    /// Whether a silence mark or disconnect grace is pending, whose wait the next leader would continue. O(foragers).
    pub fn awaits_lease_end(&self) -> bool {
        self.core.leases.absences.values().any(|absence| *absence != Absence::Stopped)
    }

    /// Like [`Forager::state`], but distinguishes a clean stop from a loss.
    pub fn forager_state(&self, forager: &Forager) -> ForagerState {
        let stopped = self.core.leases.absences.get(&forager.no) == Some(&Absence::Stopped);
        if stopped { ForagerState::Stopped } else { forager.state() }
    }

    pub(crate) fn check_leases(&self) {
        let Leases { tool_graces, graph_graces, levels, labels, short_tools, absences, large_arguments } =
            &self.core.leases;
        for (no, tools) in short_tools {
            let is_offered = |forager: &Forager| forager.prefetch > 0 && tools.is_subset(&forager.tools);
            assert!(self.forager(*no).is_some_and(is_offered), "short tools without a prefetch");
        }
        assert!(large_arguments.keys().all(|graph| self.graph(*graph).is_some()), "arguments of an unknown graph");
        assert!(tool_graces.keys().all(|tool| self.core.tools.contains_key(tool)), "a grace of an unknown tool");
        assert!(graph_graces.keys().all(|graph| self.graph(*graph).is_some()), "a grace of an unknown graph");
        assert!(
            levels.keys().chain(labels.keys()).chain(absences.keys()).all(|no| self.forager(*no).is_some()),
            "a record of an unknown forager"
        );
        for forager in self.foragers().filter(|forager| forager.lost) {
            for (id, _) in forager.attempts() {
                let in_grace = self.in_grace_since(forager.no).and(self.disconnect_grace(id.instance));
                assert!(in_grace.is_some(), "forager {}: lost, but {id} is open without a grace", forager.name);
            }
        }
    }
}
