//! Builds the response to a submission, including the resubmission of a graph that has been removed.

use antfarm_api::views::{Graph, WarningView};
use antfarm_model::{GraphDefinition, Name};
use antfarm_replication::Replica;

use super::snapshot::no_such_graph;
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
    pub(crate) async fn submitted_view(&self, id: &str, warnings: Vec<WarningView>) -> Result<Indexed<Graph>, Problem> {
        let Ok(mut found) = self.graph_view(id).await else {
            return self.removed_view(id).ok_or_else(|| no_such_graph(id));
        };
        found.view.warnings = warnings;
        Ok(found)
    }

    fn removed_view(&self, id: &str) -> Option<Indexed<Graph>> {
        let id = Name::new(id).ok()?;
        let warnings = vec![WarningView { path: "id".to_owned(), message: REMOVED.to_owned() }];
        self.shared.replica.read(|state| {
            let mut view = summary_view(&id, state.removed_graph(&id)?);
            view.warnings = warnings;
            Some(Indexed { at: state.applied().index, view })
        })
    }
}
