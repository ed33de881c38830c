//! The event stream: server-sent events in log order, resumable by log index at any queen.

use std::collections::VecDeque;
use std::fmt::Write as _;
use std::sync::{Arc, Weak};
use std::time::Duration;

use antfarm_api::requests::EventsQuery;
use antfarm_model::LogIndex;
use axum::Extension;
use axum::body::Body;
use axum::http::{HeaderMap, HeaderName, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::stream;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use crate::api::Api;
use crate::api::http::connections::{Busy, Connection};
use crate::api::http::extract::Params;
use crate::api::http::problem::{Kind, Problem};
use crate::events::{EntryEvents, EventReader, Evicted};

/// Interval between keep-alive messages on an idle stream. Each carries the stream's position.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(1);

/// The `retry` field of the stream: how long a client waits before it reconnects.
const RECONNECT_DELAY_MS: u64 = 500;

/// A chunk of the stream ends with the event that takes it past this size.
const CHUNK_BYTES: usize = 12 << 10;

const LAST_EVENT_ID: HeaderName = HeaderName::from_static(antfarm_api::headers::LAST_EVENT_ID);

/// Turns off the response buffer of nginx and similar proxies, which would hold events back until it is full.
const PROXY_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

/// The state of one client's event stream.
struct EventStream {
    api: Api,
    reader: EventReader,
    unsent: Unsent,
    graph: Option<String>,
    /// Every event up to this log index was sent or filtered out, or is in `unsent`.
    position: LogIndex,
    /// When the next keep-alive is due, unless an event is sent first.
    keep_alive_at: Instant,
    /// The first message. It has the start position, so that a client can resume even before it receives an event.
    preamble: Option<String>,
    _permits: [OwnedSemaphorePermit; 2],
    _busy: Option<Busy>,
}

/// Streams the events after `Last-Event-ID` or `?since=`, or by default after the latest entry.
pub(crate) async fn stream(
    api: Api,
    connection: Option<Extension<Connection>>,
    headers: HeaderMap,
    Params(from): Params<EventsQuery>,
) -> Result<Response, Problem> {
    let permit = api.event_streams.clone().try_acquire_owned();
    let permit =
        permit.map_err(|_| Problem::overloaded("too many event streams are open on this queen: try another queen"))?;
    let permits = [permit, api.admit_watcher()?];
    let since =
        match headers.get(LAST_EVENT_ID) {
            Some(last) => Some(last.to_str().ok().and_then(|last| last.parse().ok()).ok_or_else(|| {
                Problem::bad_request("Last-Event-ID must be the id of an event, which is a log index")
            })?),
            None => from.since,
        };
    if !api.shared.is_receiving_commits() {
        return Err(Problem::not_ready(
            "this queen has lost contact with the others and would miss events: try another queen",
        ));
    }
    let since = since.map_or_else(|| api.shared.events.head(), LogIndex);
    let reader = api.shared.events.after(since).map_err(|Evicted { oldest }| {
        Problem::new(
            Kind::Gone,
            format!(
                "events after {since} are not available on this queen: read the current state, then reconnect with \
                 since={oldest}"
            ),
        )
    })?;
    let preamble = format!("retry: {RECONNECT_DELAY_MS}\nid: {since}\n\n");
    let streaming = EventStream {
        api,
        reader,
        unsent: Unsent::default(),
        graph: from.graph,
        position: since,
        keep_alive_at: Instant::now() + KEEP_ALIVE_INTERVAL,
        preamble: Some(preamble),
        _permits: permits,
        _busy: connection.map(|connection| connection.busy()),
    };
    let body = Body::from_stream(stream::unfold(streaming, async |mut streaming| {
        let text = streaming.next().await?;
        Some((Ok::<_, !>(Bytes::from(text)), streaming))
    }));
    let headers = [
        (header::CONTENT_TYPE, "text/event-stream"),
        (header::CACHE_CONTROL, "no-store, no-transform"),
        (PROXY_BUFFERING, "no"),
    ];
    Ok((headers, body).into_response())
}

impl EventStream {
    /// Returns the next chunk. Returns `None`, which ends the stream, if the next events were evicted, this queen has
    /// lost contact with the cluster, or the caller's token has become invalid.
    async fn next(&mut self) -> Option<String> {
        if let Some(preamble) = self.preamble.take() {
            return Some(preamble);
        }
        let rest = self.unsent.next_chunk(self.graph.as_deref())?;
        let text = if rest.is_empty() { self.next_events().await? } else { rest };
        self.api.check_caller().ok()?;
        self.keep_alive_at = Instant::now() + KEEP_ALIVE_INTERVAL;
        Some(text)
    }

    async fn next_events(&mut self) -> Option<String> {
        while self.api.shared.is_receiving_commits() {
            let head = self.api.shared.events.head();
            match timeout_at(self.keep_alive_at, self.reader.next()).await {
                Ok(Ok(events)) => {
                    self.unsent = Unsent::new(&events);
                    let text = self.unsent.next_chunk(self.graph.as_deref())?;
                    self.advance_to(events.last().map_or(head, |last| last.index));
                    if !text.is_empty() {
                        return Some(text);
                    }
                }
                Ok(Err(Evicted { .. })) => return None,
                // No event has arrived since `head` was read, so the stream has covered everything up to it.
                Err(_) => self.advance_to(head),
            }
            // Send the keep-alive even while events of other graphs keep arriving and are filtered out.
            if Instant::now() >= self.keep_alive_at {
                return Some(format!(": alive\nid: {}\n\n", self.position));
            }
        }
        None
    }

    /// Advances the position monotonically. `index` can be lower than the position if this queen lags behind its
    /// client.
    fn advance_to(&mut self, index: LogIndex) {
        self.position = self.position.max(index);
    }
}

/// Entries that a stream has read but not formatted yet. A slow client does not keep them from being evicted.
#[derive(Default)]
struct Unsent {
    entries: VecDeque<Weak<EntryEvents>>,
    /// How many events of the first entry are done.
    done: usize,
}

impl Unsent {
    fn new(entries: &[Arc<EntryEvents>]) -> Self {
        Self { entries: entries.iter().map(Arc::downgrade).collect(), done: 0 }
    }

    /// Formats the next chunk of server-sent events, which is empty if none is left, or `None` if they were evicted.
    /// Only the last event of a log entry carries the id, so a client that disconnects in the middle of an entry receives
    /// all of it again.
    fn next_chunk(&mut self, graph: Option<&str>) -> Option<String> {
        let mut text = String::new();
        while let Some(entry) = self.entries.front() {
            let entry = entry.upgrade()?;
            let events = entry.iter_from(self.done).zip(self.done..);
            let mut events = events.filter(|(event, _)| graph.is_none() || event.graph == graph).peekable();
            while let Some((event, at)) = events.next() {
                if text.len() >= CHUNK_BYTES {
                    self.done = at;
                    return Some(text);
                }
                if events.peek().is_none() {
                    let _ = writeln!(text, "id: {}", event.index); // writing to a String cannot fail
                }
                let _ = write!(text, "data: {}\n\n", event.json());
            }
            self.entries.pop_front();
            self.done = 0;
        }
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{GraphNo, Name};
    use antfarm_scheduler::{Event, Subjects};

    use super::*;

    /// An entry with a `GraphRemoved` event for each graph, and a `Tool` event for each `None`.
    fn entry(index: u64, graphs: &[Option<&str>]) -> Arc<EntryEvents> {
        let name = |name: &str| Name::new(name).expect("a name");
        let events = graphs.iter().map(|graph| match graph {
            Some(id) => Event::GraphRemoved { graph: GraphNo(1), id: name(id) },
            None => Event::Tool { name: name("t") },
        });
        EntryEvents::new(&Subjects::default(), LogIndex(index), &events.collect::<Vec<_>>()).into()
    }

    fn json(entries: &[Arc<EntryEvents>], at: usize) -> String {
        entries.iter().flat_map(|entry| entry.iter()).nth(at).expect("an event").json()
    }

    fn format_events(entries: &[Arc<EntryEvents>], graph: Option<&str>) -> String {
        Unsent::new(entries).next_chunk(graph).expect("they are kept")
    }

    #[test]
    fn a_large_entry_is_sent_in_small_chunks_and_not_kept_for_a_slow_client() {
        let events = [entry(7, &[Some("g"), None].repeat(2_000))];
        let (mut prompt, mut slow) = (Unsent::new(&events), Unsent::new(&events));
        let chunks: Vec<_> = std::iter::from_fn(|| prompt.next_chunk(Some("g")).filter(|it| !it.is_empty())).collect();
        let line = format!("data: {}\n\n", json(&events, 0));
        assert!(chunks.iter().all(|chunk| chunk.len() < CHUNK_BYTES + 2 * line.len()));
        assert_eq!(chunks.concat(), format!("{}id: 7\n{line}", line.repeat(1_999)));
        drop(events);
        assert_eq!(slow.next_chunk(None), None);
    }

    #[test]
    fn only_the_last_event_of_a_log_entry_carries_the_event_id() {
        let events = [entry(7, &[None, Some("g")]), entry(9, &[Some("h")])];
        let [tool, g, h] = [0, 1, 2].map(|at| json(&events, at));
        assert_eq!(format_events(&events, None), format!("data: {tool}\n\nid: 7\ndata: {g}\n\nid: 9\ndata: {h}\n\n"));
        assert_eq!(tool, r#"{"index":7,"type":"tool","tool":"t"}"#);
    }

    #[test]
    fn a_graph_filter_drops_events_that_are_not_about_that_graph() {
        let events = [entry(7, &[Some("g"), Some("h")]), entry(8, &[None])];
        assert_eq!(format_events(&events, Some("g")), format!("id: 7\ndata: {}\n\n", json(&events, 0)));
        assert_eq!(format_events(&events, Some("x")), "");
    }
}
