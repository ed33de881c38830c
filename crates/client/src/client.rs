//! The client, with a typed method for each API operation.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use antfarm_api::Operation;
use antfarm_api::requests::RetryRequest;
use antfarm_api::requests::{MemberChangeRequest, Page, TransferRequest};
use antfarm_env::{Env, Net};
use antfarm_tls::Trust;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::{Method, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use crate::address::{path, server, with_query};
use crate::answer::Answer;
use crate::error::ClientError;
use crate::events::EventStream;
use crate::search::Search;
use crate::transport::{Ask, Copies, Transport};
use crate::views::{
    AttemptPage, ChangedMember, ClusterDetails, ClusterStatus, ClusterView, DecidedNode, ExplanationView,
    ForagerDetails, ForagerDetailsPage, ForagerPage, ForagerView, GraphPage, GraphReport, GraphView, LeaderView,
    LogChunkView, NodeDetails, NodeFlow, NodePage, NodeReport, NodeView, ResultPage, RetriedGraph, Transferred,
    Upgraded,
};

pub(crate) const JSON: &str = "application/json";

/// How long to wait for the other queens' status if the first one knows no leader.
const OTHER_STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// A client of one cluster. Clones share their connections and their preferred queen.
#[derive(Debug, Clone)]
pub struct Client {
    pub(crate) transport: Transport,
    scheme: &'static str,
    pub(crate) servers: Arc<[String]>,
    pub(crate) timeout: Duration,
    /// The index in `servers` of the queen to try first. This is the leader named in the last response, if `servers`
    /// has it, and otherwise the queen that responded last.
    preferred: Arc<AtomicUsize>,
}

/// The response to a graph submission.
#[derive(Debug, Clone, PartialEq)]
pub struct Submitted {
    /// Whether this submission created the graph. False for a resubmission.
    pub new: bool,
    /// The graph.
    pub graph: GraphView,
    /// The log index that the response reflects.
    pub index: u64,
}

impl Client {
    /// Creates a client for the queens at these addresses (`http://host:port`). Requests fail after `timeout`.
    pub fn new(
        env: Env,
        net: Net,
        servers: &[String],
        token: Option<String>,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::with_scheme(Transport::new(env, net, token), "http://", servers, timeout)
    }

    /// Like [`Client::new`], for queens with TLS (`https://host:port`).
    pub fn with_tls(
        env: Env,
        (net, trust): (Net, &Trust),
        servers: &[String],
        token: Option<String>,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::with_scheme(Transport::new(env, trust.network(net), token), "https://", servers, timeout)
    }

    fn with_scheme(
        transport: Transport,
        scheme: &'static str,
        servers: &[String],
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let servers: Vec<String> = servers.iter().map(|text| server(scheme, text)).collect::<Result<_, _>>()?;
        if servers.is_empty() {
            return Err(ClientError::NoServer);
        }
        Ok(Self { transport, scheme, servers: servers.into(), timeout, preferred: Arc::default() })
    }

    /// The URL scheme of the queens: `http://` or `https://`.
    pub fn scheme(&self) -> &'static str {
        self.scheme
    }

    /// The addresses of the configured queens (`host:port`, or `host:port/path` behind a proxy).
    pub fn servers(&self) -> &[String] {
        &self.servers
    }

    /// Whether any queen has responded to this client, even with an error such as `no-leader`.
    pub fn has_answered(&self) -> bool {
        self.transport.has_answered()
    }

    /// Sends a request, and retries it until a queen returns a final response or the timeout passes. A write takes
    /// effect at most once.
    ///
    /// To repeat a write across calls, put your own `Idempotency-Key` into its headers.
    pub async fn ask(&self, ask: &Ask) -> Result<Answer, ClientError> {
        if ask.is_read() {
            self.search(ask, Copies::Harmless, self.preferred(), Instant::now() + self.timeout).await
        } else {
            self.write(ask).await
        }
    }

    /// Like [`find`](Self::find), but returns a problem response as an error.
    pub(crate) async fn search(
        &self,
        ask: &Ask,
        copies: Copies,
        first: usize,
        deadline: Instant,
    ) -> Result<Answer, ClientError> {
        let (answer, _) = self.find(ask, copies, first, deadline).await?;
        answer.problem().map_or(Ok(answer), |problem| Err(ClientError::Refused(problem)))
    }

    /// Sends a request to the queens, starting with `first`, until one returns a final response. Returns that response
    /// and the queen's index, and updates the preferred queen.
    pub(crate) fn find<'a>(
        &'a self,
        ask: &'a Ask,
        copies: Copies,
        first: usize,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<(Answer, usize), ClientError>> {
        Box::pin(async move {
            let (answer, server) = Search::new(self, ask, copies, deadline).run(first).await?;
            let leader = answer.leader.as_ref().and_then(|leader| self.servers.iter().position(|one| one == leader));
            self.prefer(leader.unwrap_or(server));
            Ok((answer, server))
        })
    }

    pub(crate) fn preferred(&self) -> usize {
        self.preferred.load(Ordering::Relaxed) % self.servers.len()
    }

    /// Makes the next request start at this index in `servers`, which wraps around.
    pub(crate) fn prefer(&self, server: usize) {
        self.preferred.store(server, Ordering::Relaxed);
    }

    pub(crate) async fn read<T: DeserializeOwned>(&self, path: String) -> Result<T, ClientError> {
        self.ask(&Ask::read(path)).await?.json()
    }

    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        path: String,
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        self.ask(&Ask::post(path, encode(body), JSON)).await?.json()
    }

    pub(crate) async fn put<T: DeserializeOwned>(&self, path: String, body: &impl Serialize) -> Result<T, ClientError> {
        self.ask(&Ask::change(Method::PUT, path).with_body(encode(body), JSON)).await?.json()
    }

    pub(crate) async fn delete(&self, path: String) -> Result<(), ClientError> {
        self.ask(&Ask::change(Method::DELETE, path)).await.map(|_| ())
    }

    // Requests about graphs.

    /// Submits a graph; `kind` is the media type of the document: `application/json`, `application/yaml` or
    /// `application/x-ndjson`.
    pub async fn submit(&self, document: impl Into<Bytes>, kind: &'static str) -> Result<Submitted, ClientError> {
        self.send_graph(&Ask::post(Operation::SubmitGraph.path(), document, kind)).await
    }

    pub(crate) async fn send_graph(&self, ask: &Ask) -> Result<Submitted, ClientError> {
        let answer = self.ask(ask).await?;
        Ok(Submitted {
            new: answer.status == StatusCode::CREATED,
            graph: answer.json()?,
            index: answer.require_index()?,
        })
    }

    /// Lists graphs in submission order.
    pub async fn graphs(&self, page: &Page) -> Result<GraphPage, ClientError> {
        self.read(paged(page, Operation::ListGraphs.path())).await
    }

    /// Returns the current state of a graph.
    pub async fn graph(&self, id: &str) -> Result<GraphView, ClientError> {
        self.read(path(Operation::ShowGraph, &[id])).await
    }

    /// Returns the current state of a graph, and the log index that it reflects.
    pub(crate) async fn graph_with_index(&self, id: &str) -> Result<(GraphReport, u64), ClientError> {
        let answer = self.ask(&Ask::read(path(Operation::ShowGraph, &[id]))).await?;
        Ok((answer.json()?, answer.require_index()?))
    }

    /// Cancels a graph.
    pub async fn cancel(&self, id: &str) -> Result<GraphView, ClientError> {
        self.post(path(Operation::CancelGraph, &[id]), &json!({})).await
    }

    /// Pauses a graph. The leader assigns none of its nodes until it is resumed.
    pub async fn pause(&self, id: &str) -> Result<GraphView, ClientError> {
        self.post(path(Operation::PauseGraph, &[id]), &json!({})).await
    }

    /// Resumes a paused graph.
    pub async fn resume(&self, id: &str) -> Result<GraphView, ClientError> {
        self.post(path(Operation::ResumeGraph, &[id]), &json!({})).await
    }

    /// Reruns a finished graph's unsuccessful nodes. Set `request.run`, so that a resent request cannot start two runs.
    pub async fn retry(&self, id: &str, request: &RetryRequest) -> Result<RetriedGraph, ClientError> {
        self.post(path(Operation::RetryGraph, &[id]), request).await
    }

    /// Removes a finished graph.
    pub async fn delete_graph(&self, id: &str) -> Result<(), ClientError> {
        self.delete(path(Operation::DeleteGraph, &[id])).await
    }

    /// Lists a graph's results in node order.
    pub async fn results(&self, id: &str, page: &Page) -> Result<ResultPage, ClientError> {
        self.read(paged(page, &path(Operation::ListResults, &[id]))).await
    }

    // Requests about nodes.

    /// Lists nodes in submission order. With a state filter, lists individual instances.
    pub async fn nodes(&self, graph: &str, page: &Page) -> Result<NodePage, ClientError> {
        self.read(paged(page, &path(Operation::ListNodes, &[graph]))).await
    }

    /// Returns a node, or one instance of an array node (`fan[3]`).
    pub async fn node(&self, graph: &str, node: &str) -> Result<NodeView, ClientError> {
        self.read(path(Operation::ShowNode, &[graph, node])).await
    }

    /// Like [`node`](Self::node), with the labels that it requires.
    pub async fn node_details(&self, graph: &str, node: &str) -> Result<NodeDetails, ClientError> {
        self.node_report(graph, node).await.map(|report| report.details)
    }

    /// Like [`node_details`](Self::node_details), with the number and size of its outputs.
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

    /// Returns a node's result as JSON text, preserving key order and numeric precision. An array node yields a list.
    pub async fn result_text(&self, graph: &str, node: &str) -> Result<String, ClientError> {
        Ok(self.ask(&Ask::read(path(Operation::ShowResult, &[graph, node]))).await?.text())
    }

    /// Explains why an instance is in its current state.
    pub async fn explain(&self, graph: &str, node: &str) -> Result<ExplanationView, ClientError> {
        self.read(path(Operation::ExplainNode, &[graph, node])).await
    }

    /// Lists the retained attempts of an instance.
    pub async fn attempts(&self, graph: &str, node: &str) -> Result<AttemptPage, ClientError> {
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
    pub async fn decide(&self, graph: &str, node: &str, ruling: &Value) -> Result<DecidedNode, ClientError> {
        self.post(path(Operation::DecideNode, &[graph, node]), ruling).await
    }

    // Requests about foragers.

    /// Lists foragers in registration order.
    pub async fn foragers(&self, page: &Page) -> Result<ForagerPage, ClientError> {
        self.read(paged(page, Operation::ListForagers.path())).await
    }

    /// Returns a forager with its open attempts.
    pub async fn forager(&self, name: &str) -> Result<ForagerView, ClientError> {
        self.read(path(Operation::ShowForager, &[name])).await
    }

    /// Like [`foragers`](Self::foragers), with their labels.
    pub async fn foragers_with_labels(&self, page: &Page) -> Result<ForagerDetailsPage, ClientError> {
        self.read(paged(page, Operation::ListForagers.path())).await
    }

    /// Like [`forager`](Self::forager), with its labels.
    pub async fn forager_details(&self, name: &str) -> Result<ForagerDetails, ClientError> {
        self.read(path(Operation::ShowForager, &[name])).await
    }

    /// Stops assigning work to a forager.
    pub async fn drain(&self, name: &str) -> Result<ForagerView, ClientError> {
        self.post(path(Operation::DrainForager, &[name]), &json!({})).await
    }

    /// Ends a forager's drain or quarantine.
    pub async fn undrain(&self, name: &str) -> Result<ForagerView, ClientError> {
        self.post(path(Operation::UndrainForager, &[name]), &json!({})).await
    }

    // Requests about the cluster and its members.

    /// Like [`Client::cluster`], with the feature level and each member's version.
    pub async fn cluster_status(&self) -> Result<ClusterStatus, ClientError> {
        self.read(path(Operation::ShowCluster, &[])).await
    }

    /// Like [`Client::cluster_status`], with the cluster's redundancy. If the responding queen knows no leader, as after
    /// losing its disk, prefers a queen that knows one, and then a queen with data.
    pub async fn cluster_details(&self) -> Result<ClusterDetails, ClientError> {
        let rank = |ClusterDetails { status, .. }: &ClusterDetails| {
            (status.cluster.leader.is_some(), !status.cluster.members.is_empty())
        };
        let first: ClusterDetails = self.read(path(Operation::ShowCluster, &[])).await?;
        if first.status.cluster.leader.is_some() || self.servers.len() == 1 {
            return Ok(first);
        }
        let others = self.status_of_each(self.timeout.min(OTHER_STATUS_TIMEOUT)).await.into_iter().flatten();
        Ok(others.fold(first, |best, other| if rank(&other) > rank(&best) { other } else { best }))
    }

    /// Raises the feature level to the highest that the members support. This rules out a rollback.
    pub async fn upgrade(&self) -> Result<Upgraded, ClientError> {
        let answer = self.ask(&Ask::change(Method::POST, Operation::UpgradeCluster.path())).await;
        answer.map_err(|error| error.or_old_queen(StatusCode::NOT_FOUND.as_u16()))?.json()
    }

    /// Removes a lost forager. Needs feature level 2.
    pub async fn remove_forager(&self, name: &str) -> Result<(), ClientError> {
        let removed = self.delete(path(Operation::RemoveForager, &[name])).await;
        removed.map_err(|error| error.or_old_queen(StatusCode::METHOD_NOT_ALLOWED.as_u16()))
    }

    /// Returns the cluster status as the responding queen sees it.
    pub async fn cluster(&self) -> Result<ClusterView, ClientError> {
        self.read(path(Operation::ShowCluster, &[])).await
    }

    /// Returns the leader that the responding queen knows. This is cheaper than the full cluster status.
    pub async fn leader(&self) -> Result<LeaderView, ClientError> {
        self.read(format!("{}?scope=member", Operation::ShowCluster.path())).await
    }

    /// Requests the cluster status from every queen, in the order of [`Client::servers`]. A failed request is `None`.
    pub async fn cluster_of_each(&self) -> Vec<Option<ClusterView>> {
        self.status_of_each(self.timeout).await
    }

    async fn status_of_each<T: DeserializeOwned>(&self, within: Duration) -> Vec<Option<T>> {
        let requests = self.servers.iter().map(async |server| {
            let answer = timeout(
                within,
                self.transport.ask(server, &Ask::read(Operation::ShowCluster.path()), Copies::Harmless),
            )
            .await;
            answer.ok()?.ok()?.json().ok()
        });
        futures_util::future::join_all(requests).await
    }

    /// Transfers leadership to `to`, or by default to the voter with the longest log. Returns the new leader.
    pub async fn transfer(&self, to: Option<u64>) -> Result<u64, ClientError> {
        // Naming the current leader keeps a resent request from transferring leadership a second time.
        let from = self.leader().await?.leader;
        let Transferred { leader } =
            self.post(path(Operation::TransferLeadership, &[]), &TransferRequest { to, from }).await?;
        Ok(leader)
    }

    /// Adds a queen as a learner, and returns its membership record.
    pub async fn add_member(&self, id: u64, http: &str, raft: &str) -> Result<ChangedMember, ClientError> {
        self.put_member(&MemberChangeRequest {
            id,
            http: Some(http.to_owned()),
            raft: Some(raft.to_owned()),
            voter: false,
            spare: None,
        })
        .await
    }

    /// Changes the addresses of a member.
    pub async fn move_member(&self, id: u64, http: &str, raft: &str) -> Result<ChangedMember, ClientError> {
        let request = antfarm_api::requests::MoveMemberRequest { http: http.to_owned(), raft: raft.to_owned() };
        self.put(path(Operation::MoveMember, &[&id.to_string()]), &request).await
    }

    /// Promotes a learner to voter. The learner must have caught up with the committed log.
    pub async fn promote_member(&self, id: u64) -> Result<ChangedMember, ClientError> {
        self.put_member(&MemberChangeRequest { id, http: None, raft: None, voter: true, spare: None }).await
    }

    /// Marks a learner as a spare, which takes the place of a dead voter, or removes the mark. Needs feature level 3.
    pub async fn set_spare(&self, id: u64, spare: bool) -> Result<ChangedMember, ClientError> {
        self.put_member(&MemberChangeRequest { id, spare: Some(spare), ..MemberChangeRequest::default() }).await
    }

    /// Removes a member permanently. With `force`, does so even if no quorum of the remaining voters is reachable.
    pub async fn remove_member(&self, id: u64, force: bool) -> Result<(), ClientError> {
        let force = force.then(|| "true".to_owned());
        self.delete(with_query(&path(Operation::RemoveMember, &[&id.to_string()]), &[("force", force)])).await
    }

    async fn put_member(&self, member: &MemberChangeRequest) -> Result<ChangedMember, ClientError> {
        self.post(path(Operation::PutMember, &[]), member).await
    }

    /// Streams the events after log index `since`, or from now on. With `graph`, streams only that graph's events.
    pub fn events(&self, since: Option<u64>, graph: Option<&str>) -> EventStream {
        EventStream::new(self.clone(), since, graph.map(ToOwned::to_owned), self.timeout)
    }
}

pub(crate) fn paged(Page { after, limit, state }: &Page, path: &str) -> String {
    let limit = limit.map(|limit| limit.to_string());
    with_query(path, &[("state", state.clone()), ("after", after.clone()), ("limit", limit)])
}

pub(crate) fn encode(body: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(body).expect("request bodies serialize to JSON")
}

#[cfg(test)]
mod tests {
    use crate::scripted::{MockQueens, MockResponse};
    use crate::transport::Ask;

    #[tokio::test(start_paused = true)]
    async fn the_client_contacts_the_leader_directly_once_a_response_names_it() {
        let mock = MockQueens::default()
            .respond("a:1", MockResponse::new(200, "antfarm-leader: b:1\r\n", "{}"))
            .respond("b:1", MockResponse::new(200, "", "{}"))
            .respond("b:1", MockResponse::new(200, "antfarm-leader: c:1\r\n", "{}"))
            .respond("b:1", MockResponse::new(200, "", "{}"));
        let client = mock.client();
        for _ in 0..4 {
            client.ask(&Ask::read("/v1/cluster")).await.expect("somebody answers");
        }
        let requests = mock.requests();
        assert_eq!(
            requests,
            ["a:1", "b:1", "b:1", "b:1"].map(|queen| format!("{queen} GET /v1/cluster")),
            "c:1 is no server"
        );
    }
}
