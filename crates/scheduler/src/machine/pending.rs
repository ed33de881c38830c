//! Queries about the instances that wait for a person.

use antfarm_model::{GraphNo, NodeNo};

use super::State;
use crate::index::Wait;
use crate::state::InstanceId;

/// What a person must provide.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pending {
    /// The answer to an approval.
    Approval,
    /// A decision about an attempt with an unknown outcome.
    Decision,
}

impl State {
    /// The number of pending instances, in one graph or in all. O(log n).
    #[doc(hidden)]
    pub fn pending_count(&self, kind: Pending, graph: Option<GraphNo>) -> u64 {
        self.index.waits.count(kind.into(), graph)
    }

    /// The pending instances of one graph or of all, in order. Seeking to the one `after` a cursor costs O(log n).
    #[doc(hidden)]
    pub fn pending(
        &self,
        kind: Pending,
        graph: Option<GraphNo>,
        after: Option<InstanceId>,
    ) -> impl Iterator<Item = InstanceId> {
        let first = InstanceId { graph: graph.unwrap_or(GraphNo(0)), node: NodeNo(0), index: 0 };
        (self.index.waits.instances_from(kind.into(), after.map_or(first, |after| after.max(first))))
            .skip_while(move |id| Some(*id) == after)
            .take_while(move |id| graph.is_none_or(|graph| id.graph == graph))
    }
}

impl From<Pending> for Wait {
    fn from(kind: Pending) -> Self {
        match kind {
            Pending::Approval => Self::Answer,
            Pending::Decision => Self::Decision,
        }
    }
}
