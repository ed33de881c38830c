//! A node's request beside what its programs used.

use antfarm_api::views::{AttemptUsage, ExplanationView, NodeResources};
use antfarm_model::ResourceUsage;
use antfarm_scheduler::{InstanceId, UsageTotals};

use crate::api::Api;
use crate::api::resources::graphs::snapshot::{GraphSnapshot, NodeRef};
use crate::convert;

impl GraphSnapshot {
    /// O(instances) for a whole array.
    pub(crate) fn node_resources(&self, node_ref: NodeRef) -> NodeResources {
        let request = self.graph.shape().request(node_ref.node).unwrap_or_default();
        let (mut totals, mut attempts) = (UsageTotals::default(), Vec::new());
        for instance in self.indexes(node_ref).filter_map(|index| self.graph.instance(node_ref.node, index)) {
            for (fence, usage) in instance.closed.iter().filter_map(|it| Some((it.fence.0, instance.usage(it.fence)?)))
            {
                totals.add(&usage, &request);
                let ResourceUsage { cpu_ms, run_ms, peak_memory_bytes, out_of_memory } = usage;
                attempts.extend(node_ref.index.map(|_| AttemptUsage {
                    fence,
                    cpu_ms,
                    run_ms,
                    peak_memory_bytes,
                    out_of_memory,
                }));
            }
        }
        let used = (totals.attempts > 0).then(|| convert::usage_summary(&totals));
        NodeResources { request: (!request.is_empty()).then(|| (&request).into()), used, attempts }
    }
}

impl Api {
    /// Replaces the advice to retry an instance that has failed at its memory limit.
    pub(super) fn explain_memory_kill(&self, id: InstanceId, view: &mut ExplanationView) {
        if self.shared.replica.read(|state| state.instance(id).is_some_and(|(_, it)| it.failed_at_memory_limit())) {
            view.change = Some(
                "a retry has the same limit; raise `resources.memory`, then run `antfarm graph retry --with`".into(),
            );
        }
    }
}
