//! Mock queens that send scripted responses over an in-memory network.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_api::{Problem, ProblemType};
use antfarm_env::{Env, Listener, Net, Network, Stream, SystemEnvironment};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

use crate::client::Client;

type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

const BUFFER_BYTES: usize = 64 << 10;

/// One scripted response, and whether the mock closes the connection afterwards.
#[derive(Debug, Clone)]
pub(crate) struct MockResponse {
    text: String,
    then_closes: bool,
    delay: Duration,
}

/// The responses of each mock queen, one per connection. A queen with no responses left refuses connections.
#[derive(Clone, Default)]
pub(crate) struct MockQueens(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    responses: BTreeMap<String, VecDeque<MockResponse>>,
    requests: Vec<String>,
    keys: Vec<String>,
    last_body: Vec<u8>,
}

impl MockResponse {
    /// A complete HTTP response.
    pub(crate) fn new(status: u16, headers: &str, body: &str) -> Self {
        let length = body.len();
        let text =
            format!("HTTP/1.1 {status} X\r\ncontent-length: {length}\r\n{headers}connection: close\r\n\r\n{body}");
        Self { text, then_closes: true, delay: Duration::ZERO }
    }

    /// A problem document of this type.
    pub(crate) fn problem(kind: ProblemType) -> Self {
        Self::new(kind.status(), "", &serde_json::to_string(&Problem::new(kind, "cause".into())).expect("JSON"))
    }

    /// What a released queen answers for a route that it lacks.
    pub(crate) fn unknown_route() -> Self {
        let problem = Problem::new(ProblemType::NotFound, "unknown path; /openapi.json lists the routes".into());
        Self::new(problem.status, "", &serde_json::to_string(&problem).expect("JSON"))
    }

    /// A response that promises more bytes than `body` has.
    pub(crate) fn truncated(body: &str) -> Self {
        Self {
            text: format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len() + 1),
            then_closes: true,
            delay: Duration::ZERO,
        }
    }

    /// An event stream that closes after `body`.
    pub(crate) fn stream(body: &str) -> Self {
        Self {
            text: format!("HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n{body}"),
            then_closes: true,
            delay: Duration::ZERO,
        }
    }

    /// Sends no response, and keeps the connection open.
    pub(crate) fn no_response() -> Self {
        Self { text: String::new(), then_closes: false, delay: Duration::ZERO }
    }

    /// Closes the connection without a response.
    pub(crate) fn closed() -> Self {
        Self { then_closes: true, ..Self::no_response() }
    }

    /// Sends the response this long after the request.
    pub(crate) fn after(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    /// Keeps the connection open after the response, without sending anything more.
    pub(crate) fn then_stall(self) -> Self {
        Self { then_closes: false, ..self }
    }
}

impl MockQueens {
    /// Queues a response for the queen at `address`.
    pub(crate) fn respond(self, address: &str, response: MockResponse) -> Self {
        self.with(|state| state.responses.entry(address.to_owned()).or_default().push_back(response));
        self
    }

    /// A client of the queens `a:1` and `b:1`.
    pub(crate) fn client(&self) -> Client {
        let (env, net) = (Env::new(SystemEnvironment::current()), Net::new(self.clone()));
        let servers = ["a:1".to_owned(), "b:1".to_owned()];
        Client::new(env, net, &servers, None, Duration::from_secs(10)).expect("the addresses are sound")
    }

    /// Each request so far, as `a:1 GET /v1/events?graph=g 7`, where 7 is its `Last-Event-ID`.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.with(|state| state.requests.clone())
    }

    /// The `Idempotency-Key` of each request that had one.
    pub(crate) fn keys(&self) -> Vec<String> {
        self.with(|state| state.keys.clone())
    }

    /// The body of the latest request.
    pub(crate) fn last_body(&self) -> Vec<u8> {
        self.with(|state| state.last_body.clone())
    }

    fn with<T>(&self, f: impl FnOnce(&mut State) -> T) -> T {
        f(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    async fn serve(self, address: String, mut server_end: DuplexStream, response: MockResponse) {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            let Ok(byte) = server_end.read_u8().await else { return };
            head.push(char::from(byte));
        }
        let mut summary = address;
        for word in head.split_whitespace().take(2) {
            let _ = write!(summary, " {word}"); // writing to a String cannot fail
        }
        if let Some((_, rest)) = head.split_once("last-event-id: ") {
            let _ = write!(summary, " {}", rest.split_whitespace().next().unwrap_or_default()); // cannot fail
        }
        let key = head.lines().find_map(|line| line.strip_prefix("idempotency-key: "));
        self.with(|state| (state.requests.push(summary), state.keys.extend(key.map(str::to_owned))));
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or_default()];
        let _ = server_end.read_exact(&mut body).await; // the client may have disconnected
        self.with(|state| state.last_body = body);
        if !response.delay.is_zero() {
            tokio::time::sleep(response.delay).await;
        }
        let _ = server_end.write_all(response.text.as_bytes()).await; // the client may have disconnected
        if !response.then_closes {
            let _ = tokio::io::copy(&mut server_end, &mut tokio::io::sink()).await; // until the client disconnects
        }
    }
}

impl Network for MockQueens {
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            let response = self.with(|state| state.responses.get_mut(address)?.pop_front());
            let response = response.ok_or(io::ErrorKind::ConnectionRefused)?;
            let (client_end, server_end) = tokio::io::duplex(BUFFER_BYTES);
            Env::new(SystemEnvironment::current()).spawn(self.clone().serve(address.to_owned(), server_end, response));
            Ok(Box::new(client_end) as Stream)
        })
    }

    fn listen<'a>(&'a self, _: &'a str) -> Pending<'a, Box<dyn Listener>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}
