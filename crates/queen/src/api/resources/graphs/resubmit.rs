//! Builds the response to a submission, including the resubmission of a graph that has been removed.

use antfarm_api::views::{GraphView, WarningView};
use antfarm_model::{GraphDefinition, Name};
use antfarm_replication::Replica;

use crate::api::Api;
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::Problem;
use crate::convert::summary_view;

pub(super) const REMOVED: &str =
    "this graph has already ended and been removed; unless it was archived, its results are gone";

/// Whether an identical graph was submitted and has been removed. Such a graph will not run again, so its tools need no
/// manifests.
pub(crate) fn was_removed(replica: &Replica, graph: &GraphDefinition) -> bool {
    let removed = replica.read(|state| state.removed_graph(&graph.id).map(|summary| summary.digest));
    removed.is_some_and(|digest| digest == graph.digest())
}

impl Api {
    /// The response to an accepted submission: the graph with these warnings, or its final state if it has been removed.
    pub(crate) async fn submitted_view(
        &self,
        id: &str,
        warnings: Vec<WarningView>,
    ) -> Result<Indexed<GraphView>, Problem> {
        match self.graph_view(id).await {
            Ok(Indexed { at, view }) => Ok(Indexed { at, view: GraphView { warnings, ..view } }),
            Err(not_found) => self.removed_view(id).ok_or(not_found),
        }
    }

    fn removed_view(&self, id: &str) -> Option<Indexed<GraphView>> {
        let id = Name::new(id).ok()?;
        let warnings = vec![WarningView { path: "id".to_owned(), message: REMOVED.to_owned() }];
        self.shared.replica.read(|state| {
            let view = GraphView { warnings, ..summary_view(&id, state.removed_graph(&id)?) };
            Some(Indexed { at: state.applied().index, view })
        })
    }
}
