//! Watches one graph until it finishes. Delivers each change once and in order, across failovers and without polling.

use std::time::Duration;

use antfarm_api::{Change, GraphState, InstanceState};
use antfarm_model::Schedule;
use tokio::time::{Instant, sleep};

use crate::client::Client;
use crate::error::ClientError;
use crate::events::{EventStream, WatchedEvent};
use crate::graphs::SubmittedGraph;
use crate::views::Graph;

/// How long an established watch keeps retrying while no queen or no leader responds.
const RETRY_TIMEOUT: Duration = Duration::from_mins(2);

/// The shortest and the longest pause between two reads of a schedule's queue.
const QUEUE_PAUSES: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));

/// The current state of a graph and its stream of events.
///
/// The watch starts with a linearizable read and follows the events after that read's log index. It reads again only
/// after an event other than a node's state change, or after a gap in the stream.
#[derive(Debug)]
pub struct Watch {
    client: Client,
    graph: Graph,
    /// The log index of the last read of `graph`.
    pub(crate) index: u64,
    events: EventStream,
    /// Whether the event that finishes the graph has been returned.
    has_returned_end: bool,
}

/// An update from a watch.
#[derive(Debug, Clone, PartialEq)]
pub enum Seen {
    /// An event of the graph.
    Event(WatchedEvent),
    /// Some events are unavailable and were skipped. The watch has read the graph again.
    Gap,
}

impl Client {
    /// Watches a graph, starting from its current state.
    ///
    /// # Errors
    /// If the graph does not exist, or no leader responds.
    pub async fn watch(&self, id: &str) -> Result<Watch, ClientError> {
        let (graph, index) = self.graph_with_index(id).await?;
        Ok(Watch::new(self.clone(), graph, index))
    }

    /// Like [`Self::watch`], but `id` may also be that of a queued run, which has no graph yet. In that case it calls
    /// `on_queued` with the id of the schedule, and waits for the run to leave the queue.
    ///
    /// # Errors
    /// If the graph does not exist or the run was dropped, or if no leader responds. Once the run is known to be
    /// queued, an outage must last two minutes to cause an error.
    pub async fn watch_once_submitted(&self, id: &str, on_queued: impl FnOnce(&str)) -> Result<Watch, ClientError> {
        let schedules = Schedule::ids_for_run(id);
        match self.watch(id).await {
            Err(error) if error.is_not_found() && !schedules.is_empty() => {}
            found => return found,
        }
        for schedule in schedules {
            if self.is_queued(schedule, id).await? {
                on_queued(schedule);
                let began = Instant::now();
                while through_outage(|| self.is_queued(schedule, id)).await? {
                    // Each read returns the schedule's whole graph, so a long wait reads less often.
                    sleep((began.elapsed() / 10).clamp(QUEUE_PAUSES.0, QUEUE_PAUSES.1)).await;
                }
                break;
            }
        }
        // Even a run that no queue has shown may have started since the first read.
        through_outage(|| self.watch(id)).await
    }

    async fn is_queued(&self, schedule: &str, run: &str) -> Result<bool, ClientError> {
        match self.show_schedule(schedule).await {
            Err(error) if error.is_not_found() => Ok(false),
            shown => shown.map(|it| it.queue.iter().any(|queued| queued == run)),
        }
    }

    /// Watches a graph, starting from the response to its submission.
    pub fn watch_submission(&self, submission: SubmittedGraph) -> Watch {
        Watch::new(self.clone(), submission.graph, submission.index)
    }
}

impl Watch {
    pub(crate) fn new(client: Client, graph: Graph, index: u64) -> Self {
        let events = events(&client, &graph, index);
        Self { client, graph, index, events, has_returned_end: false }
    }

    /// The graph at its last read, with instance counts that include every event returned so far.
    ///
    /// The watch reads the graph when an approval begins to wait or is answered. After [`Client::watch_submission`],
    /// `flow` is empty until the first read.
    pub fn graph(&self) -> &Graph {
        &self.graph
    }

    /// Waits for the next update. Returns `None` once the graph has finished and every event was returned. Cancel safe.
    ///
    /// # Errors
    /// If the graph was removed, or no leader responds for two minutes.
    pub async fn next(&mut self) -> Result<Option<Seen>, ClientError> {
        loop {
            if self.is_over() {
                return Ok(None);
            }
            if let Some(event) = self.events.peek() {
                let change = event.change();
                let finished = matches!(change, Change::Graph { finished: true, .. });
                // Events that the last read already reflects are returned but not counted again.
                if event.index > self.index {
                    if let Change::Node { count, from, state, .. } = change {
                        recount(&mut self.graph, count.unwrap_or(1), from, state);
                    } else {
                        self.reread().await?;
                    }
                }
                self.has_returned_end |= finished;
                return Ok(self.events.pop().map(Seen::Event));
            }
            match self.events.advance().await {
                Ok(()) => {}
                Err(ClientError::Refused(problem)) if problem.status == 410 => {
                    self.reread().await?;
                    self.events = events(&self.client, &self.graph, self.index);
                    return Ok(Some(Seen::Gap));
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Waits until the graph finishes, and returns its final state.
    ///
    /// # Errors
    /// As [`next`](Self::next).
    pub async fn ended(mut self) -> Result<Graph, ClientError> {
        while self.next().await?.is_some() {}
        Ok(self.graph)
    }

    /// Whether the graph has finished and all its events were returned. A read can show the graph as finished before
    /// the stream has delivered those events.
    fn is_over(&self) -> bool {
        let has_returned_all = self.events.peek().is_none() && self.events.position() >= Some(self.index);
        self.graph.finished_at.is_some() && (self.has_returned_end || has_returned_all)
    }

    async fn reread(&mut self) -> Result<(), ClientError> {
        let (client, id) = (&self.client, &self.graph.id);
        (self.graph, self.index) = through_outage(|| client.graph_with_index(id)).await?;
        Ok(())
    }
}

/// Repeats a read while no leader responds, for up to [`RETRY_TIMEOUT`].
async fn through_outage<T, F>(read: impl Fn() -> F) -> Result<T, ClientError>
where
    F: Future<Output = Result<T, ClientError>>,
{
    let began = Instant::now();
    loop {
        match read().await {
            Err(error) if error.is_outage() && began.elapsed() < RETRY_TIMEOUT => {}
            done => return done,
        }
    }
}

/// The stream of a graph's events after log index `index`.
fn events(client: &Client, graph: &Graph, index: u64) -> EventStream {
    EventStream::new(client.clone(), Some(index), Some(graph.id.clone()), RETRY_TIMEOUT)
}

/// Updates the graph's counts for `number` instances that changed state.
fn recount(graph: &mut Graph, number: u32, from: InstanceState, to: InstanceState) {
    // A paused graph reports its ready instances as waiting.
    let paused = graph.state() == GraphState::Paused;
    let shown = |state| if paused && state == InstanceState::Ready { InstanceState::Waiting } else { state };
    if let Some(from) = graph.nodes.of_mut(shown(from)) {
        *from = from.saturating_sub(number);
    }
    if let Some(to) = graph.nodes.of_mut(shown(to)) {
        *to = to.saturating_add(number);
    }
}

#[cfg(test)]
mod tests {
    use antfarm_api::ProblemType;
    use serde_json::json;

    use super::*;
    use crate::scripted::{MockQueens, MockResponse};

    /// The response to a read of a three-node graph at log index `index`.
    fn graph_response(index: u64, state: &str, waiting: u32, succeeded: u32) -> MockResponse {
        let finished = (state == "succeeded").then_some("2026-11-30T00:00:00Z");
        let states = ["ready", "assigned", "running", "failed", "expired", "cancelled", "skipped", "needs_decision"];
        let mut nodes = json!({"total": 3, "waiting": waiting, "succeeded": succeeded});
        for state in states {
            nodes[state] = json!(0);
        }
        let graph = json!({
            "id": "g", "state": state, "submitted_at": "2026-11-30T00:00:00Z", "finished_at": finished, "nodes": nodes,
            "number": 1, "digest": "", "on_failure": "fail_graph", "on_deadline": "fail_graph",
        });
        MockResponse::new(200, &format!("antfarm-index: {index}\r\n"), &graph.to_string())
    }

    fn node_event(index: u64, count: u32, from: &str, state: &str) -> String {
        let event = json!({"type": "node", "graph": "g", "node": "n", "count": count, "from": from, "state": state});
        format!("id: {index}\ndata: {event}\n\n")
    }

    fn graph_event(index: u64, state: &str) -> String {
        let event = json!({"type": "graph", "graph": "g", "state": state, "finished": state == "succeeded"});
        format!("id: {index}\ndata: {event}\n\n")
    }

    /// Runs a watch to its end. Returns, per update, the log index, graph state, and waiting and succeeded counts.
    async fn collect_updates(mock: &MockQueens) -> Vec<(u64, String, u32, u32)> {
        let mut watch = mock.client().watch("g").await.expect("it is there");
        let mut collected = Vec::new();
        while let Some(seen) = watch.next().await.expect("the watch goes on") {
            let index = match seen {
                Seen::Event(event) => event.index,
                Seen::Gap => 0,
            };
            let Graph { state, nodes, .. } = watch.graph();
            collected.push((index, state.clone(), nodes.waiting, nodes.succeeded));
        }
        collected
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_for_a_queued_run_outlasts_an_outage_longer_than_the_timeout_of_a_request() {
        let run = "s-20261130T000000Z";
        let queue = |runs: &[&str]| {
            let mut schedule = json!(crate::views::Schedule::default());
            schedule["queue"] = json!(runs);
            MockResponse::new(200, "", &schedule.to_string())
        };
        let mock = MockQueens::default()
            .respond("a:1", MockResponse::problem(ProblemType::NotFound))
            .respond("a:1", queue(&[run]));
        let (client, mut told) = (mock.client(), String::new());
        let recovery = async {
            sleep(Duration::from_mins(1)).await;
            let _ = mock.clone().respond("a:1", queue(&[])).respond("a:1", graph_response(10, "running", 3, 0));
        };
        let (watch, ()) = tokio::join!(client.watch_once_submitted(run, |it| told.push_str(it)), recovery);
        assert_eq!((watch.expect("the run has started").graph().nodes.waiting, told.as_str()), (3, "s"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_missing_graph_whose_id_no_run_can_have_is_read_once() {
        let mock = MockQueens::default().respond("a:1", MockResponse::problem(ProblemType::NotFound));
        let error = mock.client().watch_once_submitted("g-2", |_| ()).await.expect_err("it is missing");
        assert!(error.is_not_found(), "{error}");
        assert_eq!(mock.requests(), ["a:1 GET /v1/graphs/g-2"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_updates_counts_from_node_events_and_rereads_the_graph_when_it_finishes() {
        let events = [
            node_event(11, 1, "waiting", "ready"),
            node_event(12, 2, "waiting", "succeeded"),
            graph_event(15, "succeeded"),
        ];
        let mock = MockQueens::default()
            .respond("a:1", graph_response(10, "running", 3, 0))
            .respond("a:1", MockResponse::stream(&events.concat()).then_stall())
            .respond("a:1", graph_response(17, "succeeded", 0, 3));
        let running = "running".to_owned();
        let expected = [(11, running.clone(), 2, 0), (12, running, 0, 2), (15, "succeeded".to_owned(), 0, 3)];
        assert_eq!(collect_updates(&mock).await, expected);
        assert_eq!(mock.requests(), ["a:1 GET /v1/graphs/g", "a:1 GET /v1/events?graph=g 10", "a:1 GET /v1/graphs/g"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_delivers_but_does_not_recount_events_already_included_in_its_last_graph_read() {
        let events = [
            graph_event(11, "paused"),
            node_event(12, 1, "waiting", "succeeded"),
            node_event(14, 1, "waiting", "succeeded"),
        ];
        let mock = MockQueens::default()
            .respond("a:1", graph_response(10, "running", 3, 0))
            .respond(
                "a:1",
                MockResponse::stream(&[events.concat(), graph_event(15, "succeeded")].concat()).then_stall(),
            )
            .respond("a:1", graph_response(12, "paused", 2, 1))
            .respond("a:1", graph_response(15, "succeeded", 0, 3));
        let counts: Vec<(u64, u32, u32)> =
            collect_updates(&mock).await.into_iter().map(|(i, _, w, s)| (i, w, s)).collect();
        assert_eq!(counts, [(11, 2, 1), (12, 2, 1), (14, 1, 2), (15, 0, 3)]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_delivers_every_event_even_if_a_read_is_ahead_of_the_stream() {
        let mock = MockQueens::default()
            .respond("a:1", graph_response(10, "running", 3, 0))
            .respond("a:1", MockResponse::stream(&graph_event(11, "running")))
            .respond("a:1", graph_response(20, "succeeded", 0, 3))
            .respond(
                "b:1",
                MockResponse::stream(
                    &[node_event(12, 3, "waiting", "succeeded"), graph_event(20, "succeeded")].concat(),
                ),
            );
        let indexes: Vec<u64> = collect_updates(&mock).await.into_iter().map(|(index, ..)| index).collect();
        assert_eq!(indexes, [11, 12, 20]);
    }

    #[tokio::test(start_paused = true)]
    async fn after_missing_events_a_watch_rereads_the_graph_and_resumes_from_that_index() {
        let gone = || MockResponse::new(410, "", r#"{"type": "urn:antfarm:problem:gone", "status": 410}"#);
        let mock = MockQueens::default()
            .respond("a:1", graph_response(10, "running", 3, 0))
            .respond("a:1", MockResponse::stream("id: 11\n\n"))
            .respond("b:1", gone())
            .respond("a:1", gone())
            .respond("a:1", graph_response(90, "running", 1, 2))
            .respond("a:1", MockResponse::stream(&graph_event(91, "succeeded")))
            .respond("a:1", graph_response(91, "succeeded", 0, 3));
        let indexes: Vec<u64> = collect_updates(&mock).await.into_iter().map(|(index, ..)| index).collect();
        assert_eq!(indexes, [0, 91]);
        assert!(mock.requests().contains(&"a:1 GET /v1/events?graph=g 90".to_owned()), "{:?}", mock.requests());
    }

    #[tokio::test(start_paused = true)]
    async fn watching_a_finished_graph_opens_no_event_stream() {
        let mock = MockQueens::default().respond("a:1", graph_response(10, "succeeded", 0, 3));
        assert!(collect_updates(&mock).await.is_empty());
        assert_eq!(mock.requests(), ["a:1 GET /v1/graphs/g"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_fails_with_not_found_when_its_graph_is_removed() {
        let removed = json!({"type": "graph_removed", "graph": "g"});
        let mock = MockQueens::default()
            .respond("a:1", graph_response(10, "running", 3, 0))
            .respond("a:1", MockResponse::stream(&format!("id: 11\ndata: {removed}\n\n")))
            .respond("a:1", MockResponse::new(404, "", r#"{"type": "urn:antfarm:problem:not-found", "status": 404}"#));
        let watch = mock.client().watch("g").await.expect("it is there");
        assert!(watch.ended().await.expect_err("it is gone").is_not_found());
    }
}
