//! Requests about nodes and their attempts.

use antfarm_api::Operation;
use antfarm_api::requests::{ApproveRequest, Page, RejectRequest};
use antfarm_api::views::{AttemptList, ExplanationView, LogChunkView, Node, NodeDecision, NodeList, PendingPage};
use hyper::StatusCode;
use serde_json::Value;

use crate::address::{path, with_query};
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::transport::Ask;

impl Client {
    /// Lists nodes in submission order. With a state filter, lists individual instances. `parent` is described in
    /// [`ParentQuery`](antfarm_api::requests::ParentQuery).
    pub async fn list_nodes(&self, graph: &str, parent: Option<&str>, page: &Page) -> Result<NodeList, ClientError> {
        let target = with_query(&path(Operation::ListNodes, &[graph]), &[("parent", parent.map(str::to_owned))]);
        self.read(paged(page, &target)).await
    }

    /// Returns a node, or one instance of an array node (`fan[3]`).
    pub async fn show_node(&self, graph: &str, node: &str) -> Result<Node, ClientError> {
        self.read(path(Operation::ShowNode, &[graph, node])).await
    }

    /// Returns a node's result as JSON text, preserving key order and numeric precision. An array node yields a list.
    pub async fn result_text(&self, graph: &str, node: &str) -> Result<String, ClientError> {
        Ok(self.ask(&Ask::read(path(Operation::ShowResult, &[graph, node]))).await?.text())
    }

    /// Explains why an instance is in its current state.
    pub async fn explain(&self, graph: &str, node: &str) -> Result<ExplanationView, ClientError> {
        self.read(path(Operation::ExplainNode, &[graph, node])).await
    }

    /// Lists the retained attempts of an instance.
    pub async fn list_attempts(&self, graph: &str, node: &str) -> Result<AttemptList, ClientError> {
        self.read(path(Operation::ListAttempts, &[graph, node])).await
    }

    /// Returns the part of an attempt's log that its forager has retained.
    pub async fn log(&self, graph: &str, node: &str, fence: u64) -> Result<String, ClientError> {
        Ok(self.ask(&Ask::read(path(Operation::ShowLog, &[graph, node, &fence.to_string()]))).await?.text())
    }

    /// The chunk of an attempt's log at `offset`, which is 0 or the `next_offset` of the previous chunk.
    pub async fn log_chunk(
        &self,
        graph: &str,
        node: &str,
        fence: u64,
        offset: u64,
    ) -> Result<LogChunkView, ClientError> {
        self.read(format!("{}?offset={offset}", path(Operation::ReadLog, &[graph, node, &fence.to_string()]))).await
    }

    /// Resolves an instance in `needs_decision`; `ruling` is a serialized
    /// [`DecideRequest`](antfarm_api::requests::DecideRequest).
    pub async fn decide_node(&self, graph: &str, node: &str, ruling: &Value) -> Result<NodeDecision, ClientError> {
        self.post(path(Operation::DecideNode, &[graph, node]), ruling).await
    }

    /// Approves a node with `approval`. If the graph has not reached the node yet, the answer is kept until it does.
    pub async fn approve_node(
        &self,
        graph: &str,
        node: &str,
        request: &ApproveRequest,
    ) -> Result<NodeDecision, ClientError> {
        self.post(path(Operation::ApproveNode, &[graph, node]), request).await
    }

    /// Rejects a node with `approval`, which then fails.
    pub async fn reject_node(
        &self,
        graph: &str,
        node: &str,
        request: &RejectRequest,
    ) -> Result<NodeDecision, ClientError> {
        self.post(path(Operation::RejectNode, &[graph, node]), request).await
    }

    /// Lists the instances that wait for an approval or a decision. `page.state` selects one of the two kinds.
    pub async fn pending(&self, graph: Option<&str>, page: &Page) -> Result<PendingPage, ClientError> {
        let target = with_query(Operation::ListPending.path(), &[("graph", graph.map(str::to_owned))]);
        let listed = self.read(paged(page, &target)).await;
        listed.map_err(|error| if graph.is_none() { error.or_old_queen(StatusCode::NOT_FOUND.as_u16()) } else { error })
    }
}
