//! Lists and downloads the outputs of nodes.
//!
//! A queen reads them from the store, which may be slow. So these requests go to one queen at a time, and outlast the
//! client's timeout while that queen passes health probes.

use std::time::Duration;

use antfarm_api::requests::Page;
use antfarm_api::views::FilePage;
use antfarm_api::{Operation, ProblemType};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::Incoming;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep, timeout};

use crate::address::{path, with_query};
use crate::answer::read_problem;
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::search::{ROUND_PAUSE, until_unresponsive};
use crate::transport::{Ask, MAX_ANSWER_BYTES};

/// How long a healthy queen may send nothing, in addition to the client's timeout.
const STORE_WAIT: Duration = Duration::from_mins(5);

/// A response that is being downloaded. The queen ends it early if a file does not match its digest.
#[derive(Debug)]
pub struct FileStream {
    client: Client,
    /// The queen's index in the client's servers.
    server: usize,
    body: Incoming,
}

impl Client {
    /// Lists the outputs of an instance. For a whole array node, each path starts with the instance's index.
    pub async fn files(&self, graph: &str, node: &str, page: &Page) -> Result<FilePage, ClientError> {
        self.open_outputs(paged(page, &path(Operation::ListFiles, &[graph, node]))).await?.json().await
    }

    /// Starts to download one of the files that [`files`](Self::files) lists.
    pub async fn read_file(&self, graph: &str, node: &str, file: &str) -> Result<FileStream, ClientError> {
        let route = path(Operation::ReadFile, &[graph, node]);
        self.open_outputs(with_query(&route, &[("path", Some(file.to_owned()))])).await
    }

    /// Starts to download everything that [`files`](Self::files) lists, as a tar archive.
    pub async fn read_files(&self, graph: &str, node: &str) -> Result<FileStream, ClientError> {
        self.open_outputs(path(Operation::ReadFiles, &[graph, node])).await
    }

    async fn open_outputs(&self, path: String) -> Result<FileStream, ClientError> {
        self.unless_too_old(self.open(&Ask::read(path)).await).await
    }

    /// Sends a read to the queens in turn, until one starts a successful response.
    pub(crate) fn open<'a>(&'a self, ask: &'a Ask) -> BoxFuture<'a, Result<FileStream, ClientError>> {
        Box::pin(async move {
            if !self.has_answered() {
                // An ordinary request gives a clearer error for a wrong address or CA.
                self.ask(&Ask::read(Operation::Health.path())).await?;
            }
            let deadline = Instant::now() + self.timeout;
            loop {
                match self.open_any(ask).await {
                    Err(ClientError::NoLeader(_)) if Instant::now() + ROUND_PAUSE < deadline => {
                        sleep(ROUND_PAUSE).await;
                    }
                    result => return result,
                }
            }
        })
    }

    /// Tries each queen once. One that cannot reach the store is skipped, because another may reach it.
    async fn open_any(&self, ask: &Ask) -> Result<FileStream, ClientError> {
        let (first, count) = (self.preferred(), self.servers.len());
        let (mut last, mut without_store) = (ClientError::NoServer, None);
        for server in (first..first + count).map(|server| server % count) {
            match self.open_at(server, ask).await {
                Ok(stream) => {
                    self.prefer(server);
                    return Ok(stream);
                }
                Err(error @ ClientError::NoLeader(_)) => last = error,
                Err(error) if error.is_problem(ProblemType::StoreUnavailable) => without_store = Some(error),
                Err(error) => return Err(error),
            }
        }
        Err(without_store.unwrap_or(last))
    }

    /// Sends the request to one queen. Returns [`ClientError::NoLeader`] if a retry may succeed.
    pub(crate) async fn open_at(&self, server: usize, ask: &Ask) -> Result<FileStream, ClientError> {
        let address = &self.servers[server];
        let unavailable = |why: &str| ClientError::NoLeader(format!("{address}: {why}"));
        let request = async {
            let (parts, body) =
                self.transport.open(address, ask).await.map_err(|no| unavailable(&no.why))?.into_parts();
            if parts.status.is_success() {
                return Ok(FileStream { client: self.clone(), server, body });
            }
            let problem = read_problem(address, parts.status, body).await?;
            let lacks_leader = parts.status == StatusCode::SERVICE_UNAVAILABLE
                && problem.problem_type() != ProblemType::StoreUnavailable;
            Err(if lacks_leader { unavailable(&problem.detail) } else { ClientError::Refused(problem) })
        };
        self.while_healthy(server, request).await.unwrap_or_else(|| Err(unavailable("no response")))
    }

    /// Awaits `work`. Returns `None` if the queen fails a health probe first, or takes too long.
    async fn while_healthy<T>(&self, server: usize, work: impl Future<Output = T>) -> Option<T> {
        let probes = until_unresponsive(&self.transport, &self.servers[server], self.timeout);
        tokio::select! {
            biased;
            result = work => Some(result),
            _ = timeout(self.timeout + STORE_WAIT, probes) => None,
        }
    }
}

impl FileStream {
    /// Returns the next bytes, or `None` after the last.
    ///
    /// A stream that breaks or stalls fails with [`ClientError::NoLeader`]. The client's next request then starts at
    /// another queen.
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>, ClientError> {
        let why = match self.client.while_healthy(self.server, self.body.frame()).await {
            Some(None) => return Ok(None),
            Some(Some(Ok(frame))) => return Ok(Some(frame.into_data().unwrap_or_default())),
            Some(Some(Err(error))) => error.to_string(),
            None => "it stopped sending".to_owned(),
        };
        self.client.prefer(self.server + 1);
        Err(ClientError::NoLeader(format!("{}: {why}", self.client.servers[self.server])))
    }

    /// Reads the whole response as JSON.
    pub(crate) async fn json<T: DeserializeOwned>(mut self) -> Result<T, ClientError> {
        let server = self.client.servers[self.server].clone();
        let mut body = Vec::new();
        while let Some(chunk) = self.next_chunk().await? {
            if body.len() + chunk.len() > MAX_ANSWER_BYTES {
                return Err(ClientError::NotUnderstood { server, why: "it is too large".to_owned() });
            }
            body.extend_from_slice(&chunk);
        }
        crate::Answer { server, status: StatusCode::OK, index: None, leader: None, body: body.into() }.json()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scripted::{MockQueens, MockResponse};

    fn ok(body: &str) -> MockResponse {
        MockResponse::new(200, "", body)
    }

    /// Queens of which the first passes the health check that precedes a client's first download.
    fn queens() -> MockQueens {
        MockQueens::default().respond("a:1", ok(""))
    }

    async fn download(client: &Client) -> Result<String, ClientError> {
        let (mut stream, mut text) = (client.read_file("g", "n[1]", "a b/&c").await?, String::new());
        while let Some(chunk) = stream.next_chunk().await? {
            text.push_str(&String::from_utf8_lossy(&chunk));
        }
        Ok(text)
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_that_breaks_or_stalls_fails_and_the_next_download_uses_another_queen() {
        for broken in [MockResponse::truncated("par"), MockResponse::truncated("par").then_stall()] {
            let mock = queens().respond("a:1", broken).respond("a:1", ok("")).respond("b:1", ok("whole"));
            let client = mock.client();
            assert!(matches!(download(&client).await, Err(ClientError::NoLeader(_))));
            assert_eq!(download(&client).await.as_deref(), Ok("whole"));
            let request = "b:1 GET /v1/graphs/g/nodes/n%5B1%5D/files/content?path=a%20b%2F%26c";
            assert_eq!(mock.requests().last().map(String::as_str), Some(request));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_healthy_queen_may_wait_for_its_store_longer_than_the_timeout() {
        let slow = queens().respond("a:1", ok("late").after(Duration::from_secs(30)));
        let mock = (0..60).fold(slow, |mock, _| mock.respond("a:1", ok("")));
        assert_eq!(download(&mock.client()).await.as_deref(), Ok("late"));
    }

    #[tokio::test(start_paused = true)]
    async fn an_unavailable_store_is_reported_only_if_no_queen_reaches_it() {
        let first_fails = || queens().respond("a:1", MockResponse::problem(ProblemType::StoreUnavailable));
        assert_eq!(download(&first_fails().respond("b:1", ok("b")).client()).await.as_deref(), Ok("b"));
        let error = download(&first_fails().client()).await.expect_err("the other queen is down");
        assert!(error.is_problem(ProblemType::StoreUnavailable), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_404_advises_an_upgrade_only_if_the_queen_has_no_routes_for_files() {
        let not_found = MockResponse::unknown_route();
        for (store, kind) in [(not_found.clone(), ProblemType::FeatureLevelTooLow), (ok("{}"), ProblemType::NotFound)] {
            let client = queens().respond("a:1", not_found.clone()).respond("a:1", store).client();
            let error = download(&client).await.expect_err("it is refused");
            assert!(error.is_problem(kind), "{error}");
        }
    }
}
