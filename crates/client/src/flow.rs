//! Requests about approvals, sub-graphs and clean-up.

use antfarm_api::Operation;
use antfarm_api::requests::{ApproveRequest, Page, RejectRequest};
use antfarm_api::views::{DecidedNode, GraphView, ListedGraphPage, ListedNodePage, PendingPage};
use hyper::StatusCode;
use serde_json::json;

use crate::address::{path, with_query};
use crate::client::{Client, paged};
use crate::error::ClientError;

impl Client {
    /// Approves a node with `approval`. If the graph has not reached the node yet, the answer is kept until it does.
    pub async fn approve(&self, graph: &str, node: &str, request: &ApproveRequest) -> Result<DecidedNode, ClientError> {
        self.post(path(Operation::ApproveNode, &[graph, node]), request).await
    }

    /// Rejects a node with `approval`, which then fails.
    pub async fn reject(&self, graph: &str, node: &str, request: &RejectRequest) -> Result<DecidedNode, ClientError> {
        self.post(path(Operation::RejectNode, &[graph, node]), request).await
    }

    /// Lists the instances that wait for an approval or a decision. `page.state` selects one of the two kinds.
    pub async fn pending(&self, graph: Option<&str>, page: &Page) -> Result<PendingPage, ClientError> {
        let target = with_query(Operation::ListPending.path(), &[("graph", graph.map(str::to_owned))]);
        let listed = self.read(paged(page, &target)).await;
        listed.map_err(|error| if graph.is_none() { error.or_old_queen(StatusCode::NOT_FOUND.as_u16()) } else { error })
    }

    /// Like [`cancel`](Self::cancel). `cleanup` overrides the graph's `on_cancel`; an older queen refuses it, and
    /// cancels nothing.
    pub async fn cancel_with(&self, id: &str, cleanup: Option<bool>) -> Result<GraphView, ClientError> {
        let Some(cleanup) = cleanup else { return self.cancel(id).await };
        let target = with_query(&path(Operation::CancelGraph, &[id]), &[("cleanup", Some(cleanup.to_string()))]);
        self.post(target, &json!({})).await.map_err(|error| error.or_old_queen(StatusCode::BAD_REQUEST.as_u16()))
    }

    /// Like [`graphs`](Self::graphs), with each graph's numbers of tolerated failures and pending approvals.
    pub async fn graphs_with_flow(&self, page: &Page) -> Result<ListedGraphPage, ClientError> {
        self.read(paged(page, Operation::ListGraphs.path())).await
    }

    /// Like [`nodes`](Self::nodes), with each node's condition, approval and sub-graph. `parent` is described in
    /// [`ParentQuery`](antfarm_api::requests::ParentQuery).
    pub async fn nodes_with_flow(
        &self,
        graph: &str,
        parent: Option<&str>,
        page: &Page,
    ) -> Result<ListedNodePage, ClientError> {
        let target = with_query(&path(Operation::ListNodes, &[graph]), &[("parent", parent.map(str::to_owned))]);
        self.read(paged(page, &target)).await
    }
}
