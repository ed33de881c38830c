//! Finds committed outputs that the store lacks, as an incomplete copy does.

use antfarm_model::{Elapsed, GraphNo, Namespace, ObjectKey, Outputs};
use antfarm_scheduler::InstanceState;
use antfarm_store::{Store, StoreError};

use crate::shared::Shared;

/// Maximum number of graphs that are read per acquisition of the state lock.
const GRAPHS_PER_LOCK: usize = 1_024;

/// One graph's attempts in one namespace of the store, compared with the state.
pub(crate) struct Comparison {
    /// The attempts that have objects, in order.
    pub(crate) listed: Vec<ObjectKey>,
    /// The latest outputs that were committed before the listing, are not in it, and are still needed.
    pub(crate) missing: Option<Outputs>,
}

impl Shared {
    /// The graphs that may have committed outputs, in order, each with the time of its end.
    pub(crate) fn graphs_with_outputs(&self) -> Vec<(GraphNo, Option<Elapsed>)> {
        let (mut found, mut next) = (Vec::new(), Some(GraphNo(0)));
        while let Some(first) = next {
            next = self.replica.read(|state| {
                let mut graphs = state.graphs_from(first);
                let stored = graphs.by_ref().take(GRAPHS_PER_LOCK).filter(|graph| {
                    graph.shape().has_outputs()
                        && graph.counts().of(InstanceState::Succeeded) > 0
                        && !state.has_expired_outputs(graph)
                });
                found.extend(stored.map(|graph| (graph.no, graph.finished_at.map(|(_, end)| end))));
                graphs.next().map(|graph| graph.no)
            });
        }
        found
    }

    /// Lists the attempts of a graph. It does not look into them, so an attempt with some of its objects is not missing.
    pub(crate) async fn compare_outputs(
        &self,
        store: &Store,
        namespace: Namespace,
        graph: GraphNo,
    ) -> Result<Comparison, StoreError> {
        let record = self.replica.read(|state| state.shared_graph(graph));
        let listed = store.attempts(namespace, graph).await?;
        let compare = move || {
            let committed = record.iter().flat_map(|record| record.committed_outputs());
            let absent = committed.filter(|it| it.key.namespace == namespace && listed.binary_search(&it.key).is_err());
            (absent.max_by_key(|it| it.key.fence).copied(), listed)
        };
        let (absent, listed) = self.env.blocking(compare).await;
        let missing = absent.filter(|outputs| self.replica.read(|state| state.may_need(&outputs.key)));
        Ok(Comparison { listed, missing })
    }
}
