//! The client, with its requests about foragers and the cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use antfarm_api::Operation;
use antfarm_api::requests::{MemberChangeRequest, Page, TransferRequest};
use antfarm_env::{Env, Net};
use antfarm_tls::Trust;
use futures_util::future::BoxFuture;
use hyper::{Method, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::time::{Instant, timeout};

use crate::address::{path, server, with_query};
use crate::answer::Answer;
use crate::error::ClientError;
use crate::events::EventStream;
use crate::search::Search;
use crate::transport::{Ask, Copies, Transport};
use crate::views::{ChangedMember, Cluster, Forager, ForagerList, LeaderView, Transferred, Upgraded};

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
    /// Whether a request lasts for its whole timeout even if the queens report that they have no quorum.
    pub(crate) waits_for_quorum: bool,
    /// The index in `servers` of the queen to try first. This is the leader named in the last response, if `servers`
    /// has it, and otherwise the queen that responded last.
    preferred: Arc<AtomicUsize>,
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
        Ok(Self {
            transport,
            scheme,
            servers: servers.into(),
            timeout,
            waits_for_quorum: false,
            preferred: Arc::default(),
        })
    }

    /// Makes each request wait for a lost quorum until the timeout, instead of failing after a few seconds.
    #[doc(hidden)]
    #[must_use]
    pub fn waiting_for_quorum(self) -> Self {
        Self { waits_for_quorum: true, ..self }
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

    // Requests about foragers.

    /// Lists foragers in registration order.
    pub async fn list_foragers(&self, page: &Page) -> Result<ForagerList, ClientError> {
        self.read(paged(page, Operation::ListForagers.path())).await
    }

    /// Returns a forager with its open attempts.
    pub async fn show_forager(&self, name: &str) -> Result<Forager, ClientError> {
        self.read(path(Operation::ShowForager, &[name])).await
    }

    /// Stops assigning work to a forager.
    pub async fn drain_forager(&self, name: &str) -> Result<Forager, ClientError> {
        self.post(path(Operation::DrainForager, &[name]), &json!({})).await
    }

    /// Ends a forager's drain or quarantine.
    pub async fn undrain_forager(&self, name: &str) -> Result<Forager, ClientError> {
        self.post(path(Operation::UndrainForager, &[name]), &json!({})).await
    }

    // Requests about the cluster and its members.

    /// Returns the cluster status as the responding queen sees it.
    pub async fn show_cluster(&self) -> Result<Cluster, ClientError> {
        self.read(path(Operation::ShowCluster, &[])).await
    }

    /// Like [`Client::show_cluster`]. If the responding queen knows no leader, as after losing its disk, prefers a queen
    /// that knows one, and then a queen with data. The next request starts at that queen.
    pub async fn find_cluster(&self) -> Result<Cluster, ClientError> {
        let rank = |cluster: &Cluster| (cluster.leader.is_some(), !cluster.members.is_empty());
        let first = self.show_cluster().await?;
        if first.leader.is_some() || self.servers.len() == 1 {
            return Ok(first);
        }
        let all = self.statuses(self.timeout.min(OTHER_STATUS_TIMEOUT)).await.into_iter().enumerate();
        let others = all.filter_map(|(server, cluster)| Some((server, cluster?)));
        let better = |best: (usize, Cluster), other: (_, _)| if rank(&other.1) > rank(&best.1) { other } else { best };
        let (server, best) = others.fold((self.preferred(), first), better);
        self.prefer(server);
        Ok(best)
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

    /// Returns the leader that the responding queen knows. This is cheaper than the full cluster status.
    pub async fn leader(&self) -> Result<LeaderView, ClientError> {
        self.read(format!("{}?scope=member", Operation::ShowCluster.path())).await
    }

    /// Requests the cluster status from every queen, in the order of [`Client::servers`]. A failed request is `None`.
    pub async fn show_cluster_of_each(&self) -> Vec<Option<Cluster>> {
        self.statuses(self.timeout).await
    }

    async fn statuses(&self, within: Duration) -> Vec<Option<Cluster>> {
        let ask = Ask::read(Operation::ShowCluster.path());
        let requests = self.servers.iter().map(async |server| {
            let answer = timeout(within, self.transport.ask(server, &ask, Copies::Harmless)).await;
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
    use crate::views::Cluster;

    #[tokio::test(start_paused = true)]
    async fn reads_after_the_status_go_to_the_queen_that_knows_the_leader() {
        let status = |leader| {
            let cluster = crate::view!(Cluster { leader });
            MockResponse::new(200, "", &serde_json::json!(cluster).to_string())
        };
        let mock = MockQueens::default().respond("a:1", status(None)).respond("a:1", status(None));
        let mock = mock.respond("a:1", status(None)).respond("b:1", status(Some(2))).respond("b:1", status(Some(2)));
        let client = mock.client();
        assert_eq!(client.find_cluster().await.expect("both respond").leader, Some(2));
        assert_eq!(client.show_cluster().await.expect("both respond").leader, Some(2));
    }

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
