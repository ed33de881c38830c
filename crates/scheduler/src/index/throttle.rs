//! The tools and graphs that are at a limit, so that decisions need not look at their ready instances.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{Elapsed, GraphNo, ToolNo};

use super::subqueues::SubqueueId;
use super::unproven::Unproven;
use crate::state::{Limiter, ToolUsage};

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Throttle {
    /// The attempt counts of every limited tool.
    pub(crate) usage: BTreeMap<ToolNo, ToolUsage>,
    pub(crate) unproven: Unproven,
    /// The tools that are at a limit, each with the time of its next permit; `None` if an attempt must start or end
    /// first.
    tools: BTreeMap<ToolNo, Option<Elapsed>>,
    by_time: BTreeSet<(Elapsed, ToolNo)>,
    graphs: BTreeSet<GraphNo>,
}

impl Throttle {
    pub(crate) fn holds_tool(&self, tool: ToolNo) -> bool {
        self.tools.contains_key(&tool)
    }

    pub(crate) fn holds_graph(&self, graph: GraphNo) -> bool {
        self.graphs.contains(&graph)
    }

    /// The attempts that count against a tool's limits: open attempts, and closed attempts whose programs may still
    /// run.
    pub(crate) fn usage(&self, tool: ToolNo) -> ToolUsage {
        let usage = self.usage.get(&tool).copied().unwrap_or_default();
        ToolUsage { open: usage.open + self.unproven.of_tool(tool), ..usage }
    }

    /// Whether the subqueue's tool or graph was at its limit when the last entry was applied.
    pub(crate) fn is_throttled(&self, subqueue: &SubqueueId) -> bool {
        self.tools.contains_key(&subqueue.tool) || subqueue.capped.is_some_and(|graph| self.graphs.contains(&graph))
    }

    /// Recomputes whether a tool is throttled. Returns whether that changed.
    pub(super) fn refresh_tool(&mut self, tool: ToolNo, limiter: Option<&Limiter>, now: Elapsed) -> bool {
        let before = self.tools.remove(&tool);
        if let Some(Some(at)) = before {
            self.by_time.remove(&(at, tool));
        }
        let next = limiter.map_or(Some(now), |limiter| limiter.next_permit(self.usage(tool)));
        let is_throttled = next.is_none_or(|at| at > now);
        if is_throttled {
            self.tools.insert(tool, next);
            self.by_time.extend(next.map(|at| (at, tool)));
        }
        is_throttled != before.is_some()
    }

    /// Records whether a graph is throttled. Returns whether that changed.
    pub(super) fn refresh_graph(&mut self, graph: GraphNo, is_throttled: bool) -> bool {
        if is_throttled { self.graphs.insert(graph) } else { self.graphs.remove(&graph) }
    }

    /// The throttled tools that have a permit again at `now`.
    pub(crate) fn due(&self, now: Elapsed) -> impl Iterator<Item = ToolNo> {
        self.by_time.iter().take_while(move |(at, _)| *at <= now).map(|(_, tool)| *tool)
    }

    pub(crate) fn next_after(&self, now: Elapsed) -> Option<Elapsed> {
        self.by_time.range((Elapsed(now.0.saturating_add(1)), ToolNo(0))..).next().map(|(at, _)| *at)
    }
}
