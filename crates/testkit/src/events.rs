//! A minimal SSE client for a queen's event stream.

use std::io::{BufRead, BufReader, Read};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::Value;

use crate::Http;

/// The timeout for the next event. Keep-alive comments do not extend it.
const EVENT_TIMEOUT: Duration = Duration::from_secs(30);

/// An open stream of events. Each event is a JSON document.
#[derive(Debug)]
pub struct Events {
    reader: BufReader<TcpStream>,
    last_id: u64,
}

/// The error when a queen refuses to open an event stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoEvents {
    /// The HTTP status. It is 410 if the queen does not retain the events after the requested id.
    pub status: u16,
    /// The response body: an HTTP problem details document.
    pub problem: String,
}

impl std::fmt::Display for NoEvents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the event stream was refused with status {}: {}", self.status, self.problem)
    }
}

impl std::error::Error for NoEvents {}

/// The maximum number of bytes read from a problem document.
const MAX_PROBLEM: u64 = 64 << 10;

impl Events {
    /// Opens a queen's stream of the events after `id`. Fails with [`NoEvents`] if the queen refuses.
    pub fn after(http: Http, id: u64) -> anyhow::Result<Self> {
        Self::open(http, "/v1/events", id)
    }

    /// Like `after`, but only for the events of one graph.
    pub fn of_graph_after(http: Http, graph: &str, id: u64) -> anyhow::Result<Self> {
        Self::open(http, &format!("/v1/events?graph={graph}"), id)
    }

    fn open(http: Http, path: &str, id: u64) -> anyhow::Result<Self> {
        let (status, headers, reader) = http.open("GET", path, &[("last-event-id", &id.to_string())], "")?;
        if status != 200 {
            let mut problem = String::new();
            reader.take(MAX_PROBLEM).read_to_string(&mut problem)?;
            return Err(NoEvents { status, problem }.into());
        }
        let kind = headers.get("content-type").map_or("", String::as_str);
        ensure!(kind.starts_with("text/event-stream"), "expected an event stream, got {kind:?}");
        Ok(Self { reader, last_id: id })
    }

    /// The last event id received, from which a new stream can resume.
    pub fn last_id(&self) -> u64 {
        self.last_id
    }

    /// Reads events up to and including the first one for which `is_last` is true.
    pub fn read_until(&mut self, mut is_last: impl FnMut(&Value) -> bool) -> anyhow::Result<Vec<Value>> {
        let mut read = Vec::new();
        loop {
            let event = self.next_event()?;
            let last = is_last(&event);
            read.push(event);
            if last {
                return Ok(read);
            }
        }
    }

    /// Waits for the next event. [`Events::last_id`] advances to a log entry's index once all events of that entry have
    /// been read.
    pub fn next_event(&mut self) -> anyhow::Result<Value> {
        let mut text = String::new();
        let deadline = Instant::now() + EVENT_TIMEOUT;
        loop {
            ensure!(Instant::now() < deadline, "no event within {EVENT_TIMEOUT:?}; the stream is still open");
            let mut line = String::new();
            ensure!(
                self.reader.read_line(&mut line).context("cannot read the event stream")? > 0,
                "the event stream ended"
            );
            let line = line.trim_end_matches(['\r', '\n']);
            match line.split_once(": ") {
                Some(("id", id)) => self.last_id = id.parse()?,
                Some(("data", part)) => text.push_str(part),
                None if line.is_empty() && !text.is_empty() => break,
                Some(_) | None => {} // a keep-alive comment, or an unused field
            }
        }
        serde_json::from_str(&text).with_context(|| format!("invalid JSON: {text}"))
    }
}
