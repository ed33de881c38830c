//! `antfarm graph show`: prints one graph, and optionally its nodes.

use antfarm_client::api::InstanceState;
use antfarm_client::views::{GraphReport, GraphView, NodeView};
use antfarm_client::{Client, GraphWatch, Page, Seen};
use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::json;

use crate::commands::events::describe;
use crate::console::Console;
use crate::exit::Exit;
use crate::output::words::or_dash;
use crate::output::{hints, outcome, watch};
use crate::pages;
use crate::table::{self, Table};

/// The maximum number of nodes to list. Users can narrow a longer list with `--state`.
const MAX_NODES: usize = 10_000;

/// Show one graph
///
/// Shows its state, the number of instances in each state, and any failures. --nodes and --state also list its nodes.
///
/// With --follow, prints the current graph, then each change once and in order, then the finished graph. Changes are
/// the events that `antfarm events` prints; a failover only pauses them. If some events are no longer available, for
/// example after a long outage, it prints a notice and shows the graph again.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-show.txt"))]
pub(super) struct Show {
    /// The graph, which may be archived; ID@NUMBER selects an earlier use of the id
    id: String,
    /// List its nodes, with one row per array node
    #[arg(long)]
    nodes: bool,
    /// List the instances in this state
    #[arg(long, value_name = "STATE")]
    #[arg(value_parser = PossibleValuesParser::new(InstanceState::ALL.iter().copied().map(InstanceState::as_str)))]
    state: Option<String>,
    /// Print changes until the graph finishes
    #[arg(long)]
    follow: bool,
}

impl Show {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut report = client.graph_report(&self.id).await?;
        if self.follow && !report.archived {
            let graph = follow(client.watch_graph(&self.id).await?, console).await?;
            let finished = watch::finished(graph, client, console).await;
            (report.details.graph, report.masked_results) = (finished.graph, finished.masked_results);
        }
        let (graph, by) = (&report.details.graph, Some(&report));
        let hints = if report.archived { hints::of_archived(&self.id, graph) } else { hints::of(graph) };
        if !self.nodes && self.state.is_none() {
            console.result(&report, || summary(graph, by))?;
            console.hint(&hints);
            return Ok(Exit::Done);
        }
        let nodes = self.all_nodes(client).await?;
        let mut document = json!(report);
        document["node_list"] = json!(nodes);
        console.result(&document, || format!("{}\n{}", summary(graph, by), listing(&nodes)))?;
        console.hint(&hints);
        if nodes.len() >= MAX_NODES {
            console.info(&format!("only the first {MAX_NODES} are listed; filter them with --state"));
        }
        Ok(Exit::Done)
    }

    async fn all_nodes(&self, client: &Client) -> anyhow::Result<Vec<NodeView>> {
        let fetch = async |page: &Page| client.nodes(&self.id, page).await.map(|list| (list.nodes, list.next));
        Ok(pages::collect(Page { state: self.state.clone(), ..Page::default() }, MAX_NODES, fetch).await?)
    }
}

/// Prints the graph and its events until it ends. The caller prints the final state.
async fn follow(watch: GraphWatch, console: &Console) -> anyhow::Result<GraphView> {
    if watch.graph().finished_at.is_none() {
        console.result(watch.graph(), || summary(watch.graph(), None))?;
    }
    let ended = watch::watch_updates(watch, console, false, |graph, seen| {
        console.ensure_open()?;
        match seen {
            Seen::Event(event) => console.result(&event.document, || describe(event)),
            Seen::Gap => {
                console.notice("some events are no longer available; showing the current state of the graph");
                console.result(graph, || summary(graph, None))
            }
        }
    });
    ended.await
}

fn summary(graph: &GraphView, report: Option<&GraphReport>) -> String {
    let details = report.map(|report| &report.details);
    let submitted_by = details.and_then(|details| details.submitted_by.as_deref());
    let run = details.filter(|details| details.run > 1).map(|details| format!(" (run {})", details.run));
    let nodes = &graph.nodes;
    let states = InstanceState::ALL.iter().map(|state| (state, nodes.of(*state)));
    let note =
        |state| if state == InstanceState::Skipped && outcome::not_needed(graph) > 0 { " (not needed)" } else { "" };
    let counts: Vec<String> = states
        .filter(|(_, count)| *count > 0)
        .map(|(state, count)| format!("{count} {state}{}", note(*state)))
        .collect();
    let finished = match (&graph.finished_at, outcome::seconds(graph)) {
        (Some(at), Some(seconds)) => format!("{at}, after {seconds:.1} s"),
        (Some(at), None) => at.clone(),
        (None, _) => "not yet".to_owned(),
    };
    let mut rows = vec![
        ("graph", graph.id.clone()),
        ("state", format!("{}{}", graph.state, run.unwrap_or_default())),
        ("nodes", format!("{}: {}", nodes.total, counts.join(", "))),
        (
            "submitted",
            submitted_by.map_or_else(|| graph.submitted_at.clone(), |by| format!("{} by {by}", graph.submitted_at)),
        ),
        ("finished", finished),
    ];
    rows.extend(details.and_then(|details| details.max_parallel).map(|most| ("max parallel", most.to_string())));
    rows.extend(report.and_then(|report| report.bundle.clone()).map(|digest| ("bundle", digest)));
    rows.extend(
        report.filter(|report| report.archived).map(|_| ("archived", format!("as {}@{}", graph.id, graph.number))),
    );
    let mut text = table::fields(&rows);
    text.push_str(&outcome::problem_lines(graph));
    text.extend(report.and_then(|report| report.masked_results.as_ref()).map(outcome::masking));
    text
}

fn listing(nodes: &[NodeView]) -> String {
    let mut table = Table::new(&["node", "state", "tool", "class", "attempts", "forager", "reason"]);
    for node in nodes {
        let state = match &node.instances {
            Some(counts) => format!("{} ({} of {} succeeded)", node.state, counts.succeeded, counts.total),
            None => node.state.clone(),
        };
        table.row([
            node.id.clone(),
            state,
            node.tool.clone(),
            node.class.clone(),
            if node.instances.is_some() { "-".to_owned() } else { node.attempts.to_string() },
            or_dash(node.forager.as_ref()),
            table::shortened(node.reason.as_deref().unwrap_or(""), 80),
        ]);
    }
    table.render()
}
