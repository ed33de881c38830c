//! Waits for graphs to finish, and shows their progress.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use antfarm_client::views::Graph;
use antfarm_client::{Client, ClientError, Seen, Watch};
use tokio::time::{Instant, sleep_until};

use crate::console::Console;
use crate::output::{outcome, stalled, words};

/// Watches a graph. If the id is that of a queued run of a schedule, it first waits for the run to leave the queue.
pub(crate) async fn once_submitted(id: &str, client: &Client, console: &Console) -> Result<Watch, ClientError> {
    let on_queued = |schedule: &str| {
        console.info(&format!("{id} is queued; `antfarm schedule show {schedule}` shows what it waits for"));
    };
    client.watch_once_submitted(id, on_queued).await
}

/// Waits until a graph ends. An election only delays the wait.
pub(crate) async fn until_ended(watch: Watch, client: &Client, console: &Console) -> anyhow::Result<Graph> {
    let id = watch.graph().id.clone();
    let (counts, seen) = tokio::sync::watch::channel(watch.graph().nodes);
    let updates = watch_updates(watch, console, true, |watch, _| {
        counts.send_replace(watch.graph().nodes);
        Ok(())
    });
    let graph = tokio::select! {
        graph = Box::pin(updates) => graph?,
        never = Box::pin(stalled::warn_of_holds(client, &id, seen, console)) => match never {},
    };
    Ok(finished(graph, client, console).await)
}

/// Reads a finished graph again, because the response to a submission lacks its masked results and its `flow`. A failed
/// request only prints a warning, because the graph's outcome must determine the exit status.
pub(crate) async fn finished(mut graph: Graph, client: &Client, console: &Console) -> Graph {
    match client.show_graph(&graph.id).await {
        Ok(current) if current.number != graph.number => graph.archived = true, // its id has been used again
        Ok(current) if current.finished_at == graph.finished_at => {
            let warnings = std::mem::replace(&mut graph, current).warnings;
            graph.warnings = warnings;
        }
        Ok(_) => {}                                                       // it has been retried
        Err(ClientError::Refused(problem)) if problem.status == 404 => {} // it has been removed
        Err(error) => {
            console.notice(&format!("antfarm: warning: cannot check {} for masked results: {error}", graph.id));
        }
    }
    graph
}

/// Waits until a graph ends, and calls `on_update` with each update and the watch. Progress is always shown on a
/// terminal, and elsewhere only if `plain` is set.
pub(crate) async fn watch_updates(
    mut watch: Watch,
    console: &Console,
    plain: bool,
    mut on_update: impl FnMut(&Watch, &Seen) -> anyhow::Result<()>,
) -> anyhow::Result<Graph> {
    let shows_progress = plain || console.is_terminal();
    let mut draw_at = (shows_progress && watch.graph().finished_at.is_none()).then(Instant::now);
    let mut drawn_at = Instant::now();
    let mut announced = Announced::default();
    loop {
        announced.update(&watch, console);
        tokio::select! {
            biased; // poll the redraw first, so that a flood of updates cannot starve it
            () = at(draw_at) => {
                console.progress(&line(watch.graph(), console.shows_bar()));
                (draw_at, drawn_at) = (None, Instant::now());
            }
            seen = watch.next() => {
                let Some(seen) = seen? else { break };
                on_update(&watch, &seen)?;
                if shows_progress {
                    draw_at.get_or_insert(drawn_at + console.progress_every());
                }
            }
        }
    }
    console.end_progress();
    Ok(watch.graph().clone())
}

/// The pending approvals that a watch has printed.
#[derive(Default)]
struct Announced {
    ids: BTreeSet<String>,
    has_mentioned_more: bool,
}

impl Announced {
    fn update(&mut self, watch: &Watch, console: &Console) {
        for pending in &watch.graph().flow.pending_approvals {
            if self.ids.insert(pending.id.clone()) {
                console.info(&outcome::approval(pending));
            }
        }
        if !self.has_mentioned_more
            && let Some(more) = outcome::more_approvals(watch.graph())
        {
            console.info(&more);
            self.has_mentioned_more = true;
        }
    }
}

/// Sleeps until `time`, or forever if it is `None`.
async fn at(time: Option<Instant>) {
    match time {
        Some(time) => sleep_until(time).await,
        None => std::future::pending().await,
    }
}

/// A graph's progress line.
fn line(graph: &Graph, bar: bool) -> String {
    let nodes = &graph.nodes;
    let ended = nodes.succeeded + nodes.failed + nodes.expired + nodes.cancelled + nodes.skipped;
    let mut text = if bar { words::bar(ended.into(), nodes.total.into()) } else { String::new() };
    let _ = write!(text, "{}: {ended} of {} nodes ended", graph.id, nodes.total); // cannot fail
    let states = [
        (nodes.running, "running"),
        (nodes.ready + nodes.assigned, "ready"),
        (nodes.waiting, "waiting"),
        (nodes.failed, "failed"),
        (nodes.needs_decision, "in need of a decision (`antfarm node decide`)"),
    ];
    for (count, what) in states.iter().filter(|(count, _)| *count > 0) {
        let _ = write!(text, ", {count} {what}"); // cannot fail
    }
    if graph.flow.cleaning_up {
        text.push_str(", cleaning up");
    }
    if graph.state == "paused" {
        text.push_str(", paused");
    }
    text
}
