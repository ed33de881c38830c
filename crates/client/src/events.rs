//! The event stream. It delivers each event once and in order, and reconnects to another queen after a failure.

use std::collections::VecDeque;
use std::time::Duration;

use antfarm_api::{Change, Operation, headers};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use crate::address::{tries_per_round, with_query};
use crate::answer::read_problem;
use crate::client::Client;
use crate::error::ClientError;
use crate::sse::{Message, Parser};
use crate::transport::Ask;

/// How long a stream may deliver no data before the client reconnects, as when the queen is paused or partitioned.
/// Queens send a keep-alive every second.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a queen has to start a stream before the client tries the next one.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);

/// The pause after every queen has failed, and the minimum time between two connections.
const ROUND_PAUSE: Duration = Duration::from_millis(200);

/// How long to keep retrying after one queen has refused permanently while another is not ready. The unready queen may
/// still have the events that the first queen has discarded.
const RETRY_AFTER_REFUSAL: Duration = Duration::from_secs(5);

/// Maximum number of events in one log entry. This is the capacity of a queen's whole event buffer.
const MAX_ENTRY_EVENTS: usize = 65_536;

/// One event from the stream.
#[derive(Debug, Clone, PartialEq)]
pub struct WatchedEvent {
    /// The index of the log entry that caused the event.
    pub index: u64,
    /// The event as JSON.
    pub document: Value,
}

impl WatchedEvent {
    /// The document as a typed change, or `Unrecognized` if this build cannot interpret it.
    pub fn change(&self) -> Change<'_> {
        Change::deserialize(&self.document).unwrap_or(Change::Unrecognized)
    }
}

/// A stream of events, each delivered once and in log order.
#[derive(Debug)]
pub struct EventStream {
    client: Client,
    /// The log index after which to resume. For a stream without a start index, it is `None` until the first event id
    /// arrives.
    since: Option<u64>,
    graph: Option<String>,
    connect_timeout: Duration,
    /// The index of the next queen to try.
    server: usize,
    connection: Option<Connection>,
    /// When the current series of connection attempts began.
    connecting_since: Option<Instant>,
    /// The earliest time to reconnect, so that a queen that closes each stream at once causes no busy loop.
    reconnect_at: Instant,
    /// Undelivered events of completely received log entries.
    ready: VecDeque<WatchedEvent>,
}

#[derive(Debug)]
struct Connection {
    body: Incoming,
    parser: Parser,
    /// The events received so far of an incomplete log entry.
    partial: Vec<Value>,
    received_at: Instant,
}

/// The result of trying every queen once without opening a stream.
struct FailedRound {
    /// The error to report: the first permanent refusal, or else the last error.
    error: ClientError,
    /// Whether any queen refused with a temporary status, 429 or 503.
    try_again: bool,
}

impl EventStream {
    /// Creates a stream that fails once it has been unable to connect for `connect_timeout`.
    pub(crate) fn new(client: Client, since: Option<u64>, graph: Option<String>, connect_timeout: Duration) -> Self {
        let server = client.preferred();
        let (reconnect_at, ready) = (Instant::now(), VecDeque::new());
        Self {
            client,
            since,
            graph,
            connect_timeout,
            server,
            connection: None,
            connecting_since: None,
            reconnect_at,
            ready,
        }
    }

    /// The log index after which the stream would resume.
    pub fn position(&self) -> Option<u64> {
        self.since
    }

    /// Waits for the next event, and reconnects to another queen if the connection breaks. Cancel safe.
    ///
    /// # Errors
    /// If no queen is reachable within the client's timeout, or no queen still has the next events (status 410). After
    /// a 410, read the current state and start a new stream.
    pub async fn next(&mut self) -> Result<WatchedEvent, ClientError> {
        loop {
            if let Some(event) = self.pop() {
                return Ok(event);
            }
            self.advance().await?;
        }
    }

    /// Like [`EventStream::next`], but returns `None` once a connected queen has sent no event for `idle`.
    ///
    /// Time without a connection does not count, so an outage is an error and not the end of the events.
    pub async fn next_unless_idle(&mut self, idle: Duration) -> Result<Option<WatchedEvent>, ClientError> {
        let mut deadline = Instant::now() + idle;
        while self.ready.is_empty() {
            if self.connection.is_none() {
                self.advance().await?;
                deadline = Instant::now() + idle;
            } else {
                let Ok(advanced) = timeout_at(deadline, self.advance()).await else { break };
                advanced?;
            }
        }
        Ok(self.pop())
    }

    /// The next buffered event.
    pub(crate) fn peek(&self) -> Option<&WatchedEvent> {
        self.ready.front()
    }

    /// Removes and returns the next buffered event.
    pub(crate) fn pop(&mut self) -> Option<WatchedEvent> {
        self.ready.pop_front()
    }

    /// Connects if necessary, and otherwise reads more of the stream. A read may advance the position without yielding
    /// an event. Cancel safe.
    pub(crate) async fn advance(&mut self) -> Result<(), ClientError> {
        let Some(connection) = &mut self.connection else {
            sleep_until(self.reconnect_at).await;
            self.connection = Some(self.connect().await?);
            (self.connecting_since, self.reconnect_at) = (None, Instant::now() + ROUND_PAUSE);
            return Ok(());
        };
        let Ok(Some(messages)) = timeout_at(connection.received_at + READ_TIMEOUT, connection.messages()).await else {
            self.connection = None;
            return Ok(());
        };
        for message in messages {
            if self.take(message).is_none() {
                self.connection = None;
                break;
            }
        }
        Ok(())
    }

    /// Buffers one server-sent message. A message with an id completes a log entry. Returns `None` on a protocol
    /// violation.
    fn take(&mut self, Message { id, data }: Message) -> Option<()> {
        let partial = &mut self.connection.as_mut()?.partial;
        if let Some(data) = data {
            partial.push(serde_json::from_str(&data).ok()?);
        }
        if let Some(id) = id {
            let index = id.parse().ok()?;
            let complete = partial.drain(..).map(|document| WatchedEvent { index, document });
            if self.since.is_none_or(|since| index > since) {
                self.ready.extend(complete);
                self.since = Some(index);
            }
        }
        (self.connection.as_ref()?.partial.len() <= MAX_ENTRY_EVENTS).then_some(())
    }

    async fn connect(&mut self) -> Result<Connection, ClientError> {
        let began = *self.connecting_since.get_or_insert_with(Instant::now);
        loop {
            let FailedRound { error, try_again } = match self.round().await {
                Ok(connection) => return Ok(connection),
                Err(failed) => failed,
            };
            let limit = match (is_final(&error), try_again) {
                (true, false) => Duration::ZERO,
                (true, true) => RETRY_AFTER_REFUSAL.min(self.connect_timeout),
                (false, _) => self.connect_timeout,
            };
            if began.elapsed() + ROUND_PAUSE >= limit {
                self.connecting_since = None;
                return Err(error);
            }
            sleep(ROUND_PAUSE).await;
        }
    }

    /// Tries to open a stream on each queen once, and returns the first that succeeds.
    async fn round(&mut self) -> Result<Connection, FailedRound> {
        let servers = self.client.servers().len();
        let mut failed = FailedRound { error: ClientError::NoServer, try_again: false };
        for _ in 0..tries_per_round(self.client.servers()) {
            let server = self.server % servers;
            self.server = server + 1;
            let error = match timeout(OPEN_TIMEOUT, self.open(server)).await {
                Ok(Ok(connection)) => return Ok(connection),
                Ok(Err(error)) => error,
                Err(_) => ClientError::NoLeader(format!("{} did not start a stream", self.client.servers()[server])),
            };
            failed.try_again |= matches!(error, ClientError::Refused(_)) && !is_final(&error);
            if !is_final(&failed.error) {
                failed.error = error;
            }
        }
        Err(failed)
    }

    async fn open(&self, server: usize) -> Result<Connection, ClientError> {
        let server = &self.client.servers()[server];
        let mut ask = Ask::read(with_query(Operation::Events.path(), &[("graph", self.graph.clone())]));
        ask.headers.extend(self.since.map(|since| (headers::LAST_EVENT_ID, since.to_string())));
        let response = self.client.transport.open(server, &ask).await;
        let response = response.map_err(|no| ClientError::NoLeader(format!("{server}: {}", no.why)))?;
        let (parts, body) = response.into_parts();
        if parts.status.is_success() {
            let received_at = Instant::now();
            return Ok(Connection { body, parser: Parser::default(), partial: Vec::new(), received_at });
        }
        Err(ClientError::Refused(read_problem(server, parts.status, body).await?))
    }
}

impl Connection {
    /// Reads the messages that the next frame completes. Returns `None` if the stream ended or broke.
    async fn messages(&mut self) -> Option<Vec<Message>> {
        let frame = self.body.frame().await?.ok()?;
        self.received_at = Instant::now();
        match frame.into_data() {
            Ok(bytes) => self.parser.take(&bytes).ok(),
            Err(_) => Some(Vec::new()), // trailers carry no events
        }
    }
}

/// Whether a refusal is permanent. Only 503 (not ready) and 429 (overloaded) are worth a retry.
fn is_final(error: &ClientError) -> bool {
    matches!(error, ClientError::Refused(problem) if !matches!(problem.status, 429 | 503))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scripted::{MockQueens, MockResponse};

    /// Reads `number` events as pairs of log index and data.
    async fn read(stream: &mut EventStream, number: usize) -> Vec<(u64, u64)> {
        let mut read = Vec::new();
        while read.len() < number {
            let event = stream.next().await.expect("the stream goes on");
            read.push((event.index, event.document.as_u64().expect("a number")));
        }
        read
    }

    fn gone() -> MockResponse {
        MockResponse::new(410, "", r#"{"type": "urn:antfarm:problem:gone", "status": 410}"#)
    }

    fn not_ready() -> MockResponse {
        MockResponse::new(503, "", r#"{"type": "urn:antfarm:problem:not-ready", "status": 503}"#)
    }

    #[tokio::test(start_paused = true)]
    async fn a_broken_stream_resumes_on_another_queen_after_the_last_complete_entry() {
        let mock = MockQueens::default()
            .respond("a:1", MockResponse::stream("id: 4\n\nid: 5\ndata: 50\n\ndata: 60\n\n"))
            .respond("b:1", MockResponse::stream("id: 5\n\ndata: 60\n\nid: 6\ndata: 61\n\n"));
        let mut stream = mock.client().events(Some(4), Some("g"));
        assert_eq!(read(&mut stream, 3).await, [(5, 50), (6, 60), (6, 61)]);
        assert_eq!(mock.requests(), ["a:1 GET /v1/events?graph=g 4", "b:1 GET /v1/events?graph=g 5"]);
    }

    #[tokio::test(start_paused = true)]
    async fn time_spent_retrying_after_gateway_errors_does_not_count_toward_a_streams_idle_timeout() {
        for status in [502, 503, 504] {
            let failing =
                (0..8).fold(MockQueens::default(), |mock, _| mock.respond("a:1", MockResponse::new(status, "", "")));
            let mock = failing.respond("a:1", MockResponse::stream("id: 5\ndata: 50\n\n").then_stall());
            let mut stream = mock.client().events(Some(4), None);
            for expected in [Some(5), None] {
                let event = stream.next_unless_idle(ROUND_PAUSE).await.expect("the proxy recovers");
                assert_eq!(event.map(|event| event.index), expected, "{status}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn events_repeated_by_a_lagging_queen_are_delivered_once() {
        let mock = MockQueens::default()
            .respond("a:1", MockResponse::stream("id: 5\ndata: 50\n\n"))
            // A lagging queen reports an older position and repeats events that the client already has.
            .respond(
                "b:1",
                MockResponse::stream(": alive\nid: 3\n\nid: 4\ndata: 40\n\nid: 5\ndata: 50\n\nid: 6\ndata: 60\n\n"),
            )
            .respond("a:1", MockResponse::stream("id: 7\ndata: 70\n\n"));
        let mut stream = mock.client().events(Some(4), None);
        assert_eq!(read(&mut stream, 3).await, [(5, 50), (6, 60), (7, 70)]);
        assert_eq!(mock.requests(), ["a:1 GET /v1/events 4", "b:1 GET /v1/events 5", "a:1 GET /v1/events 6"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_that_stops_sending_is_resumed_on_another_queen_after_the_read_timeout() {
        let mock = MockQueens::default()
            .respond("a:1", MockResponse::stream("id: 5\ndata: 50\n\n").then_stall())
            .respond("b:1", MockResponse::stream("id: 6\ndata: 60\n\n"));
        let began = Instant::now();
        assert_eq!(read(&mut mock.client().events(Some(4), None), 2).await, [(5, 50), (6, 60)]);
        assert!(began.elapsed() <= READ_TIMEOUT + Duration::from_millis(1), "it took {:?}", began.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn cancelling_a_call_to_next_does_not_reset_the_read_timeout() {
        let mock = MockQueens::default()
            .respond("a:1", MockResponse::stream("id: 5\n\n").then_stall())
            .respond("b:1", MockResponse::stream("id: 6\ndata: 60\n\n"));
        let mut stream = mock.client().events(Some(4), None);
        let began = Instant::now();
        let event = loop {
            if let Ok(event) = timeout(READ_TIMEOUT * 2 / 3, stream.next()).await {
                break event.expect("the stream goes on");
            }
        };
        assert_eq!(event.index, 6);
        assert!(began.elapsed() < READ_TIMEOUT * 2, "it took {:?}", began.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_tries_the_next_queen_after_410_gone() {
        let mock =
            MockQueens::default().respond("a:1", gone()).respond("b:1", MockResponse::stream("id: 5\ndata: 50\n\n"));
        assert_eq!(read(&mut mock.client().events(Some(4), None), 1).await, [(5, 50)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_retries_after_410_gone_while_another_queen_is_not_ready() {
        let mock = MockQueens::default()
            .respond("a:1", gone())
            .respond("b:1", not_ready())
            .respond("a:1", gone())
            .respond("b:1", MockResponse::stream("id: 5\ndata: 50\n\n"));
        assert_eq!(read(&mut mock.client().events(Some(4), None), 1).await, [(5, 50)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_fails_if_every_queen_returns_410_gone() {
        let mock = MockQueens::default().respond("a:1", gone()).respond("b:1", gone());
        let error = mock.client().events(Some(4), None).next().await.expect_err("it is gone");
        assert!(matches!(&error, ClientError::Refused(problem) if problem.status == 410), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_times_out_if_no_queen_is_reachable() {
        let began = Instant::now();
        let error = MockQueens::default().client().events(Some(4), None).next().await.expect_err("nobody is there");
        assert!(matches!(error, ClientError::NoLeader(_)), "{error}");
        assert!(began.elapsed() <= Duration::from_secs(10), "it took {:?}", began.elapsed());
    }
}
