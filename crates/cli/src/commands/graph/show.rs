//! `antfarm graph show`: prints one graph, and optionally its nodes.

use std::collections::BTreeMap;

use antfarm_client::api::InstanceState;
use antfarm_client::views::{Graph, Node, NodeFlowView};
use antfarm_client::{Client, Page, Seen, Watch};
use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::json;

use crate::commands::events::describe;
use crate::console::Console;
use crate::exit::Exit;
use crate::output::words::{count, or_dash};
use crate::output::{hints, outcome, watch};
use crate::pages;
use crate::table::{self, Table};

/// The maximum number of nodes to list. Users can narrow a longer list with `--state`.
const MAX_NODES: usize = 10_000;

/// The most nodes whose wait is explained in a listing. Each takes a request.
const MAX_EXPLAINED: usize = 20;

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
    /// List the nodes in the sub-graph of this node, or the instances of this array node
    #[arg(long, value_name = "NODE")]
    parent: Option<String>,
    /// Print changes until the graph finishes
    #[arg(long)]
    follow: bool,
}

impl Show {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut graph = client.show_graph(&self.id).await?;
        if self.follow && !graph.archived {
            graph = watch::finished(follow(client.watch(&self.id).await?, console).await?, client, console).await;
        }
        let hints = hints::of(&self.id, &graph);
        if !self.nodes && self.state.is_none() && self.parent.is_none() {
            console.result(&graph, || summary(&graph) + &approvals(&graph))?;
            console.hint(&hints);
            return Ok(Exit::Done);
        }
        let nodes = self.all_nodes(client).await?;
        let waits = if console.json() { BTreeMap::new() } else { self.waits(&graph, &nodes, client).await };
        let mut document = json!(graph);
        document["node_list"] = json!(nodes);
        console.result(&document, || {
            format!("{}{}\n{}", summary(&graph), approvals(&graph), listing(&graph, &nodes, &waits))
        })?;
        console.hint(&hints);
        if nodes.len() >= MAX_NODES {
            console.info(&format!("only the first {MAX_NODES} are listed; filter them with --state or --parent"));
        }
        Ok(Exit::Done)
    }

    /// What the first nodes without a reason wait for. The listing is worth showing even if a request fails.
    async fn waits<'a>(&self, graph: &Graph, nodes: &'a [Node], client: &Client) -> BTreeMap<&'a str, String> {
        let in_state = |state| nodes.iter().filter(move |node| node.state() == state && reason(graph, node).is_none());
        let mut waits = BTreeMap::new();
        for node in in_state(InstanceState::Ready).chain(in_state(InstanceState::Waiting)).take(MAX_EXPLAINED) {
            let Ok(why) = client.explain(&self.id, &node.id).await else { break };
            waits.insert(node.id.as_str(), why.explanation.lines().next().unwrap_or_default().to_owned());
        }
        waits
    }

    async fn all_nodes(&self, client: &Client) -> anyhow::Result<Vec<Node>> {
        let fetch = async |page: &Page| {
            client.list_nodes(&self.id, self.parent.as_deref(), page).await.map(|list| (list.nodes, list.next))
        };
        Ok(pages::collect(Page { state: self.state.clone(), ..Page::default() }, MAX_NODES, fetch).await?)
    }
}

/// Prints the graph and its events until it ends. The caller prints the final state.
async fn follow(watch: Watch, console: &Console) -> anyhow::Result<Graph> {
    if watch.graph().finished_at.is_none() {
        console.result(watch.graph(), || summary(watch.graph()))?;
    }
    let ended = watch::watch_updates(watch, console, false, |watch, seen| {
        console.ensure_open()?;
        match seen {
            Seen::Event(event) => console.result(&event.document, || describe(event)),
            Seen::Gap => {
                console.notice("some events are no longer available; showing the current state of the graph");
                console.result(watch.graph(), || summary(watch.graph()))
            }
        }
    });
    ended.await
}

fn summary(graph: &Graph) -> String {
    let Graph { nodes, flow, submitted_by, .. } = graph;
    let revision = graph.revisions.last().map(|it| format!(", revision {} by {}", it.number, it.by));
    let run = (graph.run() > 1).then(|| format!(" (run {}{})", graph.run(), revision.unwrap_or_default()));
    let states = InstanceState::ALL.iter().map(|state| (state, nodes.of(*state)));
    let note =
        |state| if state == InstanceState::Skipped && outcome::not_needed(graph) > 0 { " (not needed)" } else { "" };
    let mut counts = Vec::new();
    for (&state, count) in states {
        if state == InstanceState::Failed {
            counts.extend(outcome::failure_counts(graph));
        } else if count > 0 && state != InstanceState::Expired {
            counts.push(format!("{count} {state}{}", note(state)));
        }
    }
    let cleanup = if flow.cleaning_up { ", cleaning up after a cancel" } else { "" };
    let finished = match (&graph.finished_at, outcome::seconds(graph)) {
        (Some(at), Some(seconds)) => format!("{at}, after {seconds:.1} s"),
        (Some(at), None) => at.clone(),
        (None, _) => "not yet".to_owned(),
    };
    let mut rows = vec![
        ("graph", graph.id.clone()),
        ("state", format!("{}{}{cleanup}", graph.state, run.unwrap_or_default())),
        ("nodes", format!("{}: {}", nodes.total, counts.join(", "))),
        (
            "submitted",
            submitted_by
                .as_ref()
                .map_or_else(|| graph.submitted_at.clone(), |by| format!("{} by {by}", graph.submitted_at)),
        ),
        ("finished", finished),
    ];
    rows.extend((flow.children > 0).then(|| ("sub-graphs", format!("{} started", flow.children))));
    if graph.state == "cancelled" && flow.cleanup_left > 0 {
        rows.push(("clean-up", format!("{} with `when: always` cancelled", count(flow.cleanup_left.into(), "node"))));
    }
    rows.extend(graph.max_parallel.map(|most| ("max parallel", most.to_string())));
    rows.extend(graph.bundle.clone().map(|digest| ("bundle", digest)));
    let size = |it: antfarm_client::views::OutputsView| {
        format!("{}, {}", count(it.files, "file"), crate::output::words::bytes(it.bytes))
    };
    rows.extend(graph.datasets.map(|totals| ("local inputs", size(totals))));
    rows.extend(graph.archived.then(|| ("archived", format!("as {}@{}", graph.id, graph.number))));
    table::fields(&rows) + &outcome::problem_lines(graph)
}

/// The lines about pending approvals. A watch prints these itself.
fn approvals(graph: &Graph) -> String {
    let lines = graph.flow.pending_approvals.iter().map(outcome::approval).chain(outcome::more_approvals(graph));
    table::lines(lines.map(|line| format!("  {line}")))
}

fn listing(graph: &Graph, nodes: &[Node], waits: &BTreeMap<&str, String>) -> String {
    let mut table = Table::new(&["node", "state", "tool", "class", "attempts", "forager", "reason"]);
    for node @ Node { flow, .. } in nodes {
        let state = match &node.instances {
            Some(counts) => format!("{} ({} of {} succeeded)", node.state, counts.succeeded, counts.total),
            None => node.state.clone(),
        };
        table.row([
            node.id.clone(),
            if flow.tolerated { format!("{state}, tolerated") } else { state },
            node.tool.clone(),
            or_dash((flow.approval.is_none() && flow.sub_graph.is_none()).then_some(&node.class)),
            if node.instances.is_some() { "-".to_owned() } else { node.attempts.to_string() },
            or_dash(node.forager.as_ref()),
            or_dash(
                reason(graph, node)
                    .or_else(|| waits.get(node.id.as_str()).cloned())
                    .map(|text| table::shortened(&text, 80)),
            ),
        ]);
    }
    table.render()
}

fn reason(graph: &Graph, node: &Node) -> Option<String> {
    let of_instance = || {
        let is_its = |id: &str| id.strip_prefix(&node.id).is_some_and(|rest| rest.starts_with('['));
        let trouble = graph.troubles.iter().find(|trouble| is_its(&trouble.id))?;
        Some(format!("{}: {}", trouble.id, trouble.cause()?))
    };
    let of_expiry = || (node.state() == InstanceState::Expired).then(|| outcome::EXPIRY.to_owned());
    flow_reason(&node.flow).or_else(|| node.cause()).or_else(of_instance).or_else(of_expiry)
}

fn flow_reason(flow: &NodeFlowView) -> Option<String> {
    if let Some(failure) = flow.sub_graph.as_ref().and_then(|it| it.failure.as_ref()) {
        return Some(format!("see {}", failure.id));
    }
    if let Some(approval) = flow.approval.as_ref().filter(|it| it.pending) {
        return Some(format!("waits for approval: {}", approval.prompt));
    }
    flow.condition.as_ref().filter(|it| it.verdict == Some(false)).map(|it| format!("false: {}", it.expression))
}
