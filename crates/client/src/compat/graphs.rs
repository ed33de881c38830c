//! Released requests about graphs and nodes.

use antfarm_api::requests::{ApproveRequest, Page, RejectRequest, RetryRequest};
use antfarm_api::views::{
    AttemptPage, DecidedNode, GraphDetails, GraphPage, GraphReport, GraphView, ListedGraphPage, ListedNodePage,
    NodeDetails, NodeFlow, NodePage, NodeReport, NodeView, RetriedGraph,
};
use antfarm_api::{Deadlines, Operation, headers};
use antfarm_model::ContentDigest;
use bytes::Bytes;
use hyper::StatusCode;
use serde_json::{Value, json};

use crate::address::{path, with_query};
use crate::archive::searched;
use crate::bundles::naming;
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::transport::Ask;

/// The response to a graph submission.
#[derive(Debug, Clone, PartialEq)]
#[deprecated(since = "0.3.0", note = "use `SubmittedGraph`")]
pub struct Submitted {
    /// Whether this submission created the graph. False for a resubmission.
    pub new: bool,
    /// The graph.
    pub graph: GraphView,
    /// The log index that the response reflects.
    pub index: u64,
}

impl Client {
    /// Submits a graph; `kind` is the media type of the document: `application/json`, `application/yaml` or
    /// `application/x-ndjson`.
    #[deprecated(since = "0.3.0", note = "use `submit_graph`")]
    pub async fn submit(&self, document: impl Into<Bytes>, kind: &'static str) -> Result<Submitted, ClientError> {
        self.send_graph(&Ask::post(Operation::SubmitGraph.path(), document, kind)).await
    }

    /// Like [`submit`](Self::submit), for a graph whose files are in a bundle that the cluster has.
    #[deprecated(since = "0.3.0", note = "use `submit_graph_with`")]
    pub async fn submit_with_bundle(
        &self,
        document: impl Into<Bytes>,
        kind: &'static str,
        digest: ContentDigest,
    ) -> Result<Submitted, ClientError> {
        self.send_graph(&Ask::post(naming(Operation::SubmitGraph.path(), Some(digest)), document, kind)).await
    }

    /// Like [`Client::submit`], but the queen delays its response by up to 200 ms while the graph runs. A graph that
    /// finishes by then needs no second request. Queens before 0.2.0 respond at once.
    #[deprecated(since = "0.3.0", note = "use `submit_graph_with`")]
    pub async fn submit_and_wait_briefly(
        &self,
        document: impl Into<Bytes>,
        kind: &'static str,
    ) -> Result<Submitted, ClientError> {
        let mut ask = Ask::post(Operation::SubmitGraph.path(), document, kind);
        ask.headers.push((headers::WAIT, "200ms".to_owned()));
        self.send_graph(&ask).await
    }

    /// Lists graphs in submission order.
    #[deprecated(since = "0.3.0", note = "use `list_graphs`")]
    pub async fn graphs(&self, page: &Page) -> Result<GraphPage, ClientError> {
        self.read(paged(page, Operation::ListGraphs.path())).await
    }

    /// Like [`graphs`](Self::graphs), with each graph's numbers of tolerated failures and pending approvals.
    #[deprecated(since = "0.3.0", note = "use `list_graphs`")]
    pub async fn graphs_with_flow(&self, page: &Page) -> Result<ListedGraphPage, ClientError> {
        self.read(paged(page, Operation::ListGraphs.path())).await
    }

    /// Lists archived graphs, most recently archived first. `search` selects those whose id contains it. A page can be
    /// short or empty before the list ends.
    #[deprecated(since = "0.3.0", note = "use `list_archived_graphs`")]
    pub async fn archived_graphs(&self, page: &Page, search: Option<&str>) -> Result<GraphPage, ClientError> {
        self.read(searched(Operation::ListArchivedGraphs, page, search)).await.map_err(ClientError::or_unknown_route)
    }

    /// Returns the current state of a graph.
    #[deprecated(since = "0.3.0", note = "use `show_graph`")]
    pub async fn graph(&self, id: &str) -> Result<GraphView, ClientError> {
        self.read(path(Operation::ShowGraph, &[id])).await
    }

    /// Like [`graph`](Self::graph), with the name of the token that submitted it.
    #[deprecated(since = "0.3.0", note = "use `show_graph`")]
    pub async fn graph_details(&self, id: &str) -> Result<GraphDetails, ClientError> {
        self.read(path(Operation::ShowGraph, &[id])).await
    }

    /// Like [`graph_details`](Self::graph_details), and also lists the results in which a secret was masked.
    #[deprecated(since = "0.3.0", note = "use `show_graph`")]
    pub async fn graph_report(&self, id: &str) -> Result<GraphReport, ClientError> {
        self.read(path(Operation::ShowGraph, &[id])).await
    }

    /// Cancels a graph.
    #[deprecated(since = "0.3.0", note = "use `cancel_graph`")]
    pub async fn cancel(&self, id: &str) -> Result<GraphView, ClientError> {
        self.post(path(Operation::CancelGraph, &[id]), &json!({})).await
    }

    /// Like [`cancel`](Self::cancel). `cleanup` overrides the graph's `on_cancel`; an older queen refuses it, and
    /// cancels nothing.
    #[deprecated(since = "0.3.0", note = "use `cancel_graph`")]
    pub async fn cancel_with(&self, id: &str, cleanup: Option<bool>) -> Result<GraphView, ClientError> {
        let Some(cleanup) = cleanup else { return self.cancel(id).await };
        let target = with_query(&path(Operation::CancelGraph, &[id]), &[("cleanup", Some(cleanup.to_string()))]);
        self.post(target, &json!({})).await.map_err(|error| error.or_old_queen(StatusCode::BAD_REQUEST.as_u16()))
    }

    /// Pauses a graph. The leader assigns none of its nodes until it is resumed.
    #[deprecated(since = "0.3.0", note = "use `pause_graph`")]
    pub async fn pause(&self, id: &str) -> Result<GraphView, ClientError> {
        self.post(path(Operation::PauseGraph, &[id]), &json!({})).await
    }

    /// Resumes a paused graph.
    #[deprecated(since = "0.3.0", note = "use `resume_graph`")]
    pub async fn resume(&self, id: &str) -> Result<GraphView, ClientError> {
        self.post(path(Operation::ResumeGraph, &[id]), &json!({})).await
    }

    /// Like [`Client::resume`], for a graph that a restore paused. `deadlines` selects whether deadlines that passed
    /// during the pause are waived or expire their nodes.
    #[deprecated(since = "0.3.0", note = "use `resume_graph`")]
    pub async fn resume_restored(&self, id: &str, deadlines: Option<Deadlines>) -> Result<GraphView, ClientError> {
        let pairs = [("deadlines", deadlines.map(String::from))];
        self.post(with_query(&path(Operation::ResumeGraph, &[id]), &pairs), &json!({})).await
    }

    /// Reruns a finished graph's unsuccessful nodes. Set `request.run`, so that a resent request cannot start two runs.
    #[deprecated(since = "0.3.0", note = "use `retry_graph`")]
    pub async fn retry(&self, id: &str, request: &RetryRequest) -> Result<RetriedGraph, ClientError> {
        self.post(path(Operation::RetryGraph, &[id]), request).await
    }

    /// Lists nodes in submission order. With a state filter, lists individual instances.
    #[deprecated(since = "0.3.0", note = "use `list_nodes`")]
    pub async fn nodes(&self, graph: &str, page: &Page) -> Result<NodePage, ClientError> {
        self.read(paged(page, &path(Operation::ListNodes, &[graph]))).await
    }

    /// Like [`nodes`](Self::nodes), with each node's condition, approval and sub-graph. `parent` is described in
    /// [`ParentQuery`](antfarm_api::requests::ParentQuery).
    #[deprecated(since = "0.3.0", note = "use `list_nodes`")]
    pub async fn nodes_with_flow(
        &self,
        graph: &str,
        parent: Option<&str>,
        page: &Page,
    ) -> Result<ListedNodePage, ClientError> {
        let target = with_query(&path(Operation::ListNodes, &[graph]), &[("parent", parent.map(str::to_owned))]);
        self.read(paged(page, &target)).await
    }

    /// Returns a node, or one instance of an array node (`fan[3]`).
    #[deprecated(since = "0.3.0", note = "use `show_node`")]
    pub async fn node(&self, graph: &str, node: &str) -> Result<NodeView, ClientError> {
        self.read(path(Operation::ShowNode, &[graph, node])).await
    }

    /// Like [`node`](Self::node), with the labels that it requires.
    #[deprecated(since = "0.3.0", note = "use `show_node`")]
    pub async fn node_details(&self, graph: &str, node: &str) -> Result<NodeDetails, ClientError> {
        self.node_report(graph, node).await.map(|report| report.details)
    }

    /// Like [`node_details`](Self::node_details), with the number and size of its outputs.
    #[deprecated(since = "0.3.0", note = "use `show_node`")]
    pub async fn node_report(&self, graph: &str, node: &str) -> Result<NodeReport, ClientError> {
        #[derive(serde::Deserialize)]
        struct Rest {
            #[serde(default)]
            flow: NodeFlow,
            #[serde(default)]
            resources: crate::views::NodeResources,
        }
        let answer = self.ask(&Ask::read(path(Operation::ShowNode, &[graph, node]))).await?;
        let details = NodeDetails { node: answer.json()?, requirements: answer.json()? };
        let Rest { flow, resources } = answer.json()?;
        Ok(NodeReport { details, stored: answer.json()?, flow, resources })
    }

    /// Lists the retained attempts of an instance.
    #[deprecated(since = "0.3.0", note = "use `list_attempts`")]
    pub async fn attempts(&self, graph: &str, node: &str) -> Result<AttemptPage, ClientError> {
        self.read(path(Operation::ListAttempts, &[graph, node])).await
    }

    /// Resolves an instance in `needs_decision`; `ruling` is a serialized
    /// [`DecideRequest`](antfarm_api::requests::DecideRequest).
    #[deprecated(since = "0.3.0", note = "use `decide_node`")]
    pub async fn decide(&self, graph: &str, node: &str, ruling: &Value) -> Result<DecidedNode, ClientError> {
        self.post(path(Operation::DecideNode, &[graph, node]), ruling).await
    }

    /// Approves a node with `approval`. If the graph has not reached the node yet, the answer is kept until it does.
    #[deprecated(since = "0.3.0", note = "use `approve_node`")]
    pub async fn approve(&self, graph: &str, node: &str, request: &ApproveRequest) -> Result<DecidedNode, ClientError> {
        self.post(path(Operation::ApproveNode, &[graph, node]), request).await
    }

    /// Rejects a node with `approval`, which then fails.
    #[deprecated(since = "0.3.0", note = "use `reject_node`")]
    pub async fn reject(&self, graph: &str, node: &str, request: &RejectRequest) -> Result<DecidedNode, ClientError> {
        self.post(path(Operation::RejectNode, &[graph, node]), request).await
    }

    async fn send_graph(&self, ask: &Ask) -> Result<Submitted, ClientError> {
        let answer = self.ask(ask).await?;
        Ok(Submitted {
            new: answer.status == StatusCode::CREATED,
            graph: answer.json()?,
            index: answer.require_index()?,
        })
    }
}
