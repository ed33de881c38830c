//! Enforces `max_concurrent`, `rate` and `max_parallel`, and counts attempts against them.

use std::sync::Arc;

use antfarm_model::{ToolLimits, ToolNo};

use super::Step;
use crate::command::Refusal;
use crate::machine::State;
use crate::state::{Instances, Limiter, Shape, ToolUsage};

impl Step<'_> {
    /// Replaces a tool's limits and returns the previous ones.
    pub(super) fn set_limits(&mut self, tool: ToolNo, limits: ToolLimits) -> ToolLimits {
        let State { core, index, .. } = &mut *self.state;
        let Some(record) = core.tools.get_mut(&tool) else { return ToolLimits::default() };
        let former = record.limits();
        if limits.is_empty() {
            record.limiter = None;
            index.throttle.usage.remove(&tool);
        } else {
            Arc::make_mut(record.limiter.get_or_insert_default()).set(limits, core.elapsed);
            if former.is_empty() {
                index.count_usage(core, [tool]);
            }
        }
        self.metered_tools.insert(tool);
        former
    }

    pub(super) fn check_limits(&self, shape: &Shape, instances: &Instances) -> Result<(), Refusal> {
        let (index, tool) = (&self.state.index, shape.tool(instances.node).tool);
        let of_tool =
            self.state.core.limiter(tool).map(|limiter| limiter.permits(index.throttle.usage(tool), self.elapsed()));
        let of_graph = shape.max_parallel().map(|most| most.saturating_sub(index.parallel(instances.graph)));
        let is_over = of_tool.into_iter().chain(of_graph).any(|permits| permits < instances.len);
        if is_over { Err(Refusal::AtLimit) } else { Ok(()) }
    }

    pub(super) fn meter_open(&mut self, shape: &Shape, instances: &Instances) {
        let now = self.elapsed();
        if let Some(shares) = &mut self.state.index.shares {
            let (class, is_for_worker) =
                (shape.tool(instances.node).class, shape.has_worker_with_request(instances.node));
            self.metered_graphs.extend(shares.serve(instances.graph, class, is_for_worker, now));
        }
        self.meter(shape, instances, |limiter, usage| {
            usage.open += instances.len;
            usage.unstarted += instances.len;
            limiter.note_assigned(instances.len, now);
        });
    }

    /// Removes attempts from the limiters' unstarted counts, because they started or were closed without a reported
    /// start.
    pub(super) fn meter_start(&mut self, shape: &Shape, instances: &Instances, may_have_run: bool) {
        let now = self.elapsed();
        self.meter(shape, instances, |limiter, usage| {
            usage.unstarted -= instances.len;
            if may_have_run {
                limiter.note_started(instances.len, now);
            }
        });
    }

    pub(super) fn meter_close(&mut self, shape: &Shape, instances: &Instances) {
        self.meter(shape, instances, |_, usage| usage.open -= instances.len);
    }

    /// Recounts which of these instances may still have a running program, and so count against limits. Call this when
    /// an instance enters or leaves `needs_decision`, or the end of its lost attempt is reported.
    pub(super) fn recount_unproven(&mut self, instances: &Instances) {
        let State { core, index, .. } = &mut *self.state;
        let Some(graph) = core.graphs.get(&instances.graph).filter(|_| core.counts_lingering()) else { return };
        index.throttle.unproven.recount(graph, instances);
        self.metered_tools.insert(graph.shape.tool(instances.node).tool);
        self.metered_graphs.insert(instances.graph);
    }

    /// After a feature level upgrade, starts counting earlier lost or cancelled programs against the limits. O(graphs).
    pub(super) fn count_lingering(&mut self) {
        let State { core, index, .. } = &mut *self.state;
        index.count_lingering(core);
        self.metered_tools.extend(core.limited_tools());
        self.metered_graphs.extend(core.graphs.keys());
    }

    fn meter(&mut self, shape: &Shape, instances: &Instances, change: impl FnOnce(&mut Limiter, &mut ToolUsage)) {
        let State { core, index, .. } = &mut *self.state;
        if shape.max_parallel().is_some() || index.shares.is_some() {
            self.metered_graphs.insert(instances.graph);
        }
        let tool = shape.tool(instances.node).tool;
        if let Some(limiter) = core.tools.get_mut(&tool).and_then(|record| record.limiter.as_mut()) {
            change(Arc::make_mut(limiter), index.throttle.usage.entry(tool).or_default());
            self.metered_tools.insert(tool);
        }
    }
}
