//! Requests about graphs.

use antfarm_api::requests::{Page, RetryRequest, RunOptions};
use antfarm_api::views::{Graph, GraphList, GraphRetry, ResultPage};
use antfarm_api::{Deadlines, Operation, headers};
use antfarm_model::ContentDigest;
use bytes::Bytes;
use hyper::StatusCode;
use serde_json::json;

use crate::address::{path, with_query};
use crate::bundles::naming;
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::transport::Ask;

/// The response to a graph submission.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct SubmittedGraph {
    /// Whether this submission created the graph. False for a resubmission.
    pub new: bool,
    /// The graph.
    pub graph: Graph,
    /// The log index that the response reflects.
    pub index: u64,
}

/// The options of a graph submission.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SubmitOptions {
    /// The bundle with the graph's files, which the cluster must have. Needs feature level 3.
    pub bundle: Option<ContentDigest>,
    /// Lets the queen delay its response by up to 200 ms while the graph runs. A graph that finishes by then needs no
    /// second request. Queens before 0.2.0 respond at once.
    pub wait_briefly: bool,
}

impl Client {
    /// Submits a graph; `kind` is the media type of the document: `application/json`, `application/yaml` or
    /// `application/x-ndjson`.
    pub async fn submit_graph(
        &self,
        document: impl Into<Bytes>,
        kind: &'static str,
    ) -> Result<SubmittedGraph, ClientError> {
        self.submit_graph_with(document, kind, SubmitOptions::default()).await
    }

    /// Like [`submit_graph`](Self::submit_graph), with options.
    pub async fn submit_graph_with(
        &self,
        document: impl Into<Bytes>,
        kind: &'static str,
        options: SubmitOptions,
    ) -> Result<SubmittedGraph, ClientError> {
        let mut ask = Ask::post(naming(Operation::SubmitGraph.path(), options.bundle), document, kind);
        ask.headers.extend(options.wait_briefly.then(|| (headers::WAIT, "200ms".to_owned())));
        let answer = self.ask(&ask).await?;
        let new = answer.status == StatusCode::CREATED;
        Ok(SubmittedGraph { new, graph: answer.json()?, index: answer.require_index()? })
    }

    /// Lists graphs in submission order.
    pub async fn list_graphs(&self, page: &Page) -> Result<GraphList, ClientError> {
        self.read(paged(page, Operation::ListGraphs.path())).await
    }

    /// Like [`Client::list_graphs`], for the graphs whose id contains `search`. A page can be empty and not the last.
    pub async fn search_graphs(&self, page: &Page, search: &str) -> Result<GraphList, ClientError> {
        self.read(crate::archive::searched(Operation::ListGraphs, page, Some(search))).await
    }

    /// Returns a current or archived graph.
    pub async fn show_graph(&self, id: &str) -> Result<Graph, ClientError> {
        self.read(path(Operation::ShowGraph, &[id])).await
    }

    /// Returns the current state of a graph, and the log index that it reflects.
    pub(crate) async fn graph_with_index(&self, id: &str) -> Result<(Graph, u64), ClientError> {
        let answer = self.ask(&Ask::read(path(Operation::ShowGraph, &[id]))).await?;
        Ok((answer.json()?, answer.require_index()?))
    }

    /// Cancels a graph. `cleanup` overrides the graph's `on_cancel`; an older queen refuses it, and cancels nothing.
    pub async fn cancel_graph(&self, id: &str, cleanup: Option<bool>) -> Result<Graph, ClientError> {
        let pairs = [("cleanup", cleanup.map(|cleanup| cleanup.to_string()))];
        match self.post(with_query(&path(Operation::CancelGraph, &[id]), &pairs), &json!({})).await {
            Err(error) if cleanup.is_some() => Err(error.or_old_queen(StatusCode::BAD_REQUEST.as_u16())),
            answer => answer,
        }
    }

    /// Pauses a graph. The leader assigns none of its nodes until it is resumed.
    pub async fn pause_graph(&self, id: &str) -> Result<Graph, ClientError> {
        self.post(path(Operation::PauseGraph, &[id]), &json!({})).await
    }

    /// Resumes a paused graph. After a restore, `deadlines` selects whether deadlines that passed during the pause are
    /// waived or expire their nodes.
    pub async fn resume_graph(&self, id: &str, deadlines: Option<Deadlines>) -> Result<Graph, ClientError> {
        let pairs = [("deadlines", deadlines.map(String::from))];
        self.post(with_query(&path(Operation::ResumeGraph, &[id]), &pairs), &json!({})).await
    }

    /// Reruns a finished graph's unsuccessful nodes. Set `request.run`, so that a resent request cannot start two runs.
    pub async fn retry_graph(&self, id: &str, request: &RetryRequest) -> Result<GraphRetry, ClientError> {
        self.post(path(Operation::RetryGraph, &[id]), request).await
    }

    /// Like [`retry_graph`](Self::retry_graph), with several starting nodes, a dry run and a plan in the response.
    pub async fn start_run(&self, id: &str, options: &RunOptions) -> Result<GraphRetry, ClientError> {
        self.revise_graph(id, (Bytes::new(), "application/json"), None, options).await
    }

    /// Continues a finished graph with a new document, given with its media type. The cluster must have the `bundle`.
    /// Needs feature level 4.
    pub async fn revise_graph(
        &self,
        id: &str,
        (document, kind): (impl Into<Bytes>, &'static str),
        bundle: Option<ContentDigest>,
        options: &RunOptions,
    ) -> Result<GraphRetry, ClientError> {
        let flag = |is_set: bool| is_set.then(|| "true".to_owned());
        let mut pairs = vec![
            ("run", options.run.map(|run| run.to_string())),
            ("dry_run", flag(options.dry_run)),
            ("repeat_irrevocable", flag(options.repeat_irrevocable)),
            ("bypass_approvals", flag(options.bypass_approvals)),
            ("whole_plan", flag(options.whole_plan)),
            ("by", options.by.clone()),
        ];
        pairs.extend(options.from.iter().map(|node| ("from", Some(node.clone()))));
        let address = naming(&with_query(&path(Operation::StartRun, &[id]), &pairs), bundle);
        self.ask(&Ask::post(address, document, kind)).await.map_err(ClientError::or_unknown_route)?.json()
    }

    /// Removes a finished graph.
    pub async fn delete_graph(&self, id: &str) -> Result<(), ClientError> {
        self.delete(path(Operation::DeleteGraph, &[id])).await
    }

    /// Lists a graph's results in node order.
    pub async fn results(&self, id: &str, page: &Page) -> Result<ResultPage, ClientError> {
        self.read(paged(page, &path(Operation::ListResults, &[id]))).await
    }
}
