//! Sends one request to one queen, over a pooled connection.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_api::{ProblemType, headers};
use antfarm_env::{Env, Net};
use antfarm_model::{TokenSecret, base_url};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Method, Request, Response, header};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::time::Instant;

use crate::answer::Answer;

/// Maximum size of a response body.
pub(crate) const MAX_ANSWER_BYTES: usize = 256 << 20;

/// How long a cached cluster position is used for new idempotency keys. A key built from an older position would expire
/// sooner on a busy cluster.
const POSITION_TTL: Duration = Duration::from_secs(2);

/// Whether a request may be resent after an earlier copy may have arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Copies {
    /// The request may be resent, because a late duplicate is harmless.
    Harmless,
    /// The request may be resent, because the cluster deduplicates it by its idempotency key.
    Keyed,
    /// The request must not be resent.
    One,
}

impl Copies {
    /// Whether this problem is final for every copy of the request, so that no copy can take effect afterwards.
    pub(crate) fn is_final_for_all(self, problem: ProblemType) -> bool {
        self == Self::Keyed && (problem.is_conclusive() || problem == ProblemType::RequestExpired)
    }
}

/// An HTTP request.
#[derive(Debug, Clone)]
pub struct Ask {
    /// The HTTP method.
    pub method: Method,
    /// The percent-encoded path and query.
    pub path: String,
    /// The body and its media type.
    pub body: Option<(Bytes, &'static str)>,
    /// Additional headers.
    pub headers: Vec<(&'static str, String)>,
}

impl Ask {
    /// Creates a GET request.
    pub fn read(path: impl Into<String>) -> Self {
        Self { method: Method::GET, path: path.into(), body: None, headers: Vec::new() }
    }

    /// Creates a write request without a body.
    pub fn change(method: Method, path: impl Into<String>) -> Self {
        Self { method, path: path.into(), body: None, headers: Vec::new() }
    }

    /// Creates a POST request with a body of media type `kind`.
    pub fn post(path: impl Into<String>, body: impl Into<Bytes>, kind: &'static str) -> Self {
        Self::change(Method::POST, path).with_body(body, kind)
    }

    /// Sets the body and its media type.
    #[must_use]
    pub fn with_body(self, body: impl Into<Bytes>, kind: &'static str) -> Self {
        Self { body: Some((body.into(), kind)), ..self }
    }

    /// Returns the same submission with a different graph id, or `None` if the body has no id. Only `Bug::AnotherId`, a
    /// deliberate bug that chaos tests must detect, uses this.
    pub(crate) fn under_another_id(&self) -> Option<Self> {
        let (body, kind) = self.body.as_ref()?;
        let mut document: Value = serde_json::from_slice(body).ok()?;
        let id = document.get("id")?.as_str()?;
        document["id"] = format!("{id}-again").into();
        Some(self.clone().with_body(document.to_string(), kind))
    }

    /// Whether this is a GET request.
    pub(crate) fn is_read(&self) -> bool {
        self.method == Method::GET
    }
}

/// Why a queen did not respond.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NoAnswer {
    /// Whether the queen may have received the request.
    pub(crate) may_have_arrived: bool,
    /// Whether the TLS handshake failed for a reason that a retry does not change.
    pub(crate) is_untrusted: bool,
    pub(crate) why: String,
}

impl NoAnswer {
    fn not_sent(why: &impl ToString) -> Self {
        Self { may_have_arrived: false, is_untrusted: false, why: why.to_string() }
    }

    pub(crate) fn sent(why: &impl ToString) -> Self {
        Self { may_have_arrived: true, is_untrusted: false, why: why.to_string() }
    }
}

/// The maximum number of idle connections kept per queen, so that concurrent requests need no new handshakes.
const MAX_IDLE: usize = 64;

/// How long a request waits for an idle connection whose task is still finishing the last response.
const READY_TIMEOUT: Duration = Duration::from_millis(20);

/// For this long after a queen was found down, requests share the connections to the others instead of opening more.
/// Their handshakes would delay the election that they wait for.
const SHARING_PERIOD: Duration = Duration::from_millis(30);
const SHARING_POLL_INTERVAL: Duration = Duration::from_millis(1);

type Sender = SendRequest<Full<Bytes>>;

/// Idle connections by address, the most recently used last.
type IdleConnections = BTreeMap<String, Vec<Sender>>;

/// The cached cluster position, from which new idempotency keys are built.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReportedPosition {
    /// The position, or `None` if the cluster is below feature level 3 and has no idempotency keys.
    pub(crate) position: Option<u64>,
    requested_at: Instant,
}

/// The connection pool and credentials, shared by all clones of a client.
#[derive(Debug, Clone)]
pub(crate) struct Transport {
    env: Env,
    net: Net,
    token: Option<TokenSecret>,
    idle: Arc<Mutex<IdleConnections>>,
    sharing_until: Arc<Mutex<Option<Instant>>>,
    /// Whether any queen has ever responded.
    answered: Arc<AtomicBool>,
    position: Arc<Mutex<Option<ReportedPosition>>>,
}

impl Transport {
    pub(crate) fn new(env: Env, net: Net, token: Option<String>) -> Self {
        // A token that was read from a file may end with a line break.
        let token = token.map(|token| token.trim().to_owned().into());
        Self {
            env,
            net,
            token,
            idle: Arc::default(),
            sharing_until: Arc::default(),
            answered: Arc::default(),
            position: Arc::default(),
        }
    }

    /// Sends a request and reads the whole response. The caller must apply a timeout.
    pub(crate) async fn ask(&self, server: &str, ask: &Ask, copies: Copies) -> Result<Answer, NoAnswer> {
        let sent_at = Instant::now();
        let (response, sender, was_resent) = self.send(server, ask, copies).await?;
        let (parts, body) = response.into_parts();
        let body =
            Limited::new(body, MAX_ANSWER_BYTES).collect().await.map_err(|error| NoAnswer::sent(&error))?.to_bytes();
        // A TCP load balancer chooses another queen only for a new connection.
        if parts.status != hyper::StatusCode::SERVICE_UNAVAILABLE {
            self.keep(server, sender);
        }
        let header = |name: &str| parts.headers.get(name).and_then(|value| value.to_str().ok());
        let index = header(headers::INDEX).and_then(|index| index.parse().ok());
        let leader = header(headers::LEADER).map(ToOwned::to_owned);
        if let Some(position) = header(headers::POSITION).filter(|_| parts.status.is_success()) {
            self.cache_position(position.parse().ok(), sent_at);
        }
        let answer = Answer { server: server.to_owned(), status: parts.status, index, leader, body };
        if was_resent
            && !ask.is_read()
            && let Some(problem) = answer.problem().filter(|problem| !copies.is_final_for_all(problem.problem_type()))
        {
            return Err(NoAnswer::sent(&problem));
        }
        // Treat a gateway error as a request that may have arrived, because the proxy may have forwarded it before
        // failing.
        answer.gateway_error(!ask.is_read()).map_or(Ok(answer), |why| Err(NoAnswer::sent(&why)))
    }

    /// Sends a request and returns the response with a streaming body.
    pub(crate) async fn open(&self, server: &str, ask: &Ask) -> Result<Response<Incoming>, NoAnswer> {
        self.send(server, ask, Copies::Harmless).await.map(|(response, ..)| response)
    }

    pub(crate) fn random(&self) -> [u64; 2] {
        [self.env.random(), self.env.random()]
    }

    /// The position that the cluster reported, if it is newer than `POSITION_TTL`.
    pub(crate) fn recent_position(&self) -> Option<ReportedPosition> {
        self.position
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .filter(|known| known.requested_at.elapsed() < POSITION_TTL)
    }

    pub(crate) fn cache_position(&self, position: Option<u64>, requested_at: Instant) {
        let mut known = self.position.lock().unwrap_or_else(PoisonError::into_inner);
        if known.is_none_or(|known| known.requested_at <= requested_at) {
            *known = Some(ReportedPosition { position, requested_at });
        }
    }

    pub(crate) fn clear_position(&self) {
        *self.position.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Whether any queen has ever responded.
    pub(crate) fn has_answered(&self) -> bool {
        self.answered.load(Ordering::Relaxed)
    }

    /// Sends a request, on an idle connection if possible. The returned flag is true if the request was sent twice,
    /// because the idle connection failed after the request may have arrived.
    async fn send(
        &self,
        server: &str,
        ask: &Ask,
        copies: Copies,
    ) -> Result<(Response<Incoming>, Sender, bool), NoAnswer> {
        let mut was_sent = false;
        if let Some(mut sender) = self.take_idle(server).await {
            // If this request gets no response, close the queen's other idle connections, because they may be dead too.
            let drop_idle = DropIdle { transport: self, server };
            match sender.try_send_request(self.request(server, ask)?).await {
                Ok(response) => {
                    std::mem::forget(drop_idle);
                    return Ok((response, sender, false));
                }
                Err(mut error) => {
                    was_sent = error.take_message().is_none();
                    if was_sent && copies == Copies::One {
                        return Err(NoAnswer::sent(&error.into_error()));
                    }
                }
            }
        }
        let mut sender =
            self.connect(server).await.map_err(|failure| NoAnswer { may_have_arrived: was_sent, ..failure })?;
        let response = sender.send_request(self.request(server, ask)?).await.map_err(|error| NoAnswer::sent(&error))?;
        self.answered.store(true, Ordering::Relaxed);
        Ok((response, sender, was_sent))
    }

    async fn take_idle(&self, server: &str) -> Option<Sender> {
        let until = *self.sharing_until.lock().unwrap_or_else(PoisonError::into_inner);
        // An empty list means that other requests have taken this queen's connections.
        while until.is_some_and(|until| Instant::now() < until) && self.lock_idle().get(server)?.is_empty() {
            tokio::time::sleep(SHARING_POLL_INTERVAL).await;
        }
        let mut sender = self.lock_idle().get_mut(server)?.pop()?;
        tokio::time::timeout(READY_TIMEOUT, sender.ready()).await.ok()?.ok()?;
        Some(sender)
    }

    async fn connect(&self, server: &str) -> Result<Sender, NoAnswer> {
        let stream = self.net.connect(base_url::split(server).0).await;
        if stream.is_err() {
            self.lock_idle().remove(server);
            *self.sharing_until.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now() + SHARING_PERIOD);
        }
        let stream = stream.map_err(|error| NoAnswer {
            is_untrusted: antfarm_tls::is_refusal(&error),
            ..NoAnswer::not_sent(&error)
        })?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(|error| NoAnswer::not_sent(&error))?;
        self.env.spawn(async move {
            let _ = connection.await; // the pending request reports any failure
        });
        Ok(sender)
    }

    fn request(&self, server: &str, ask: &Ask) -> Result<Request<Full<Bytes>>, NoAnswer> {
        let (target, host) = ([base_url::split(server).1, &ask.path].concat(), base_url::host_header(server));
        let mut request = Request::builder().method(ask.method.clone()).uri(target).header(header::HOST, host);
        request = request.header(header::USER_AGENT, concat!("antfarm/", env!("CARGO_PKG_VERSION")));
        if let Some(token) = &self.token {
            // As text, the header would have to be ASCII. A token pasted with typographic quotes must reach a queen,
            // which says what is wrong with it.
            request = request.header(header::AUTHORIZATION, format!("Bearer {}", token.expose()).into_bytes());
        }
        if let Some((_, kind)) = &ask.body {
            request = request.header(header::CONTENT_TYPE, *kind);
        }
        for (name, value) in &ask.headers {
            request = request.header(*name, value.as_bytes());
        }
        let body = ask.body.as_ref().map_or_default(|(body, _)| body.clone());
        request.body(Full::new(body)).map_err(|error| NoAnswer::not_sent(&error))
    }

    fn keep(&self, server: &str, sender: Sender) {
        let mut all = self.lock_idle();
        let idle = all.entry(server.to_owned()).or_default();
        idle.retain(|sender| !sender.is_closed());
        if idle.len() < MAX_IDLE {
            idle.push(sender);
        }
    }

    fn lock_idle(&self) -> std::sync::MutexGuard<'_, IdleConnections> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guard that closes all idle connections to a queen when the guard is dropped.
struct DropIdle<'a> {
    transport: &'a Transport,
    server: &'a str,
}

impl Drop for DropIdle<'_> {
    fn drop(&mut self) {
        self.transport.lock_idle().remove(self.server);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use antfarm_env::{SystemEnvironment, TcpNetwork};
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::sync::Barrier;

    use super::*;

    #[tokio::test]
    async fn concurrent_requests_reuse_their_connections() {
        let net = Net::new(TcpNetwork);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let server = listener.local_addr().expect("it is bound").to_string();
        let (accepted, all_arrived) = (Arc::new(AtomicUsize::new(0)), Arc::new(Barrier::new(3)));
        let count = Arc::clone(&accepted);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                count.fetch_add(1, Ordering::Relaxed);
                let (mut lines, all_arrived) = (BufReader::new(stream).lines(), Arc::clone(&all_arrived));
                tokio::spawn(async move {
                    while let Ok(Some(line)) = lines.next_line().await {
                        if line.is_empty() {
                            all_arrived.wait().await;
                            let _ = lines.get_mut().write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
                        }
                    }
                });
            }
        });
        let (transport, ask) = (Transport::new(Env::new(SystemEnvironment::current()), net, None), Ask::read("/"));
        for _ in 0..4 {
            let one = async || transport.ask(&server, &ask, Copies::Harmless).await.is_ok();
            assert_eq!(tokio::join!(one(), one(), one()), (true, true, true));
        }
        assert_eq!(accepted.load(Ordering::Relaxed), 3);
    }
}
