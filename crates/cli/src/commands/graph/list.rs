//! `antfarm graph list`: the graphs of a cluster.

use antfarm_client::views::Graph;
use antfarm_client::{Client, Page};
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::output::outcome;
use crate::output::words::or_dash;
use crate::pages;
use crate::table::Table;

/// The states of a graph.
const GRAPH_STATES: [&str; 6] = ["running", "paused", "succeeded", "failed", "cancelled", "expired"];

/// List graphs in submission order
///
/// Shows each graph's state and its numbers of done, running and failed instances. Finished graphs are kept for 24
/// hours by default. A cluster with a store then archives them for 90 days.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-list.txt"))]
pub(super) struct List {
    /// List only graphs in this state
    #[arg(long, value_name = "STATE", value_parser = GRAPH_STATES)]
    state: Option<String>,
    /// List archived graphs as ID@NUMBER, most recently archived first
    #[arg(long)]
    archived: bool,
    /// List only graphs whose id contains this text
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Maximum number of graphs to list
    #[arg(long, value_name = "N", default_value_t = 1_000)]
    limit: usize,
}

impl List {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let fetch = async |page: &Page| {
            let list = if self.archived {
                client.list_archived_graphs(page, self.search.as_deref()).await?
            } else if let Some(search) = &self.search {
                client.search_graphs(page, search).await?
            } else {
                client.list_graphs(page).await?
            };
            Ok((list.graphs, list.next))
        };
        let first = Page { state: self.state.clone(), ..Page::default() };
        let (graphs, more) = pages::up_to(first, self.limit, fetch).await?;
        let mut table = Table::new(&["graph", "state", "nodes", "done", "running", "failed", "submitted", "finished"]);
        for graph in &graphs {
            let (done, failed) = done_and_failed(graph);
            let (nodes, finished) = (&graph.nodes, or_dash(graph.finished_at.as_ref()));
            table.row([
                if self.archived { format!("{}@{}", graph.id, graph.number) } else { graph.id.clone() },
                graph.state.clone(),
                nodes.total.to_string(),
                done.to_string(),
                nodes.running.to_string(),
                failed.to_string(),
                graph.submitted_at.clone(),
                finished,
            ]);
        }
        console.result(&json!({"graphs": graphs}), || table.render())?;
        if graphs.is_empty() && self.archived {
            console.hint("no archived graph matches; graphs are archived after retention.finished");
        } else if graphs.is_empty() && self.search.is_some() {
            console.hint("no current graph matches; add --archived to search older ones");
        } else if graphs.is_empty() {
            let state = self.state.as_ref().map_or_else(String::new, |state| format!(" {state}"));
            console.hint(&format!("no{state} graphs; submit one with `antfarm submit FILE`"));
        }
        if more {
            console.info(&format!("there are more than {}; see them with --limit", self.limit));
        }
        Ok(Exit::Done)
    }
}

/// Counts a tolerated failure as done, and a failure in a sub-graph only once.
fn done_and_failed(graph @ Graph { flow, .. }: &Graph) -> (u32, u32) {
    let (nodes, excused) = (&graph.nodes, flow.tolerated + flow.failed_parents);
    if graph.state == "succeeded" {
        // An archived row has no `flow`, but every failure of a graph that succeeded was tolerated.
        return (nodes.succeeded + outcome::not_needed(graph) + excused.max(nodes.failed), 0);
    }
    (nodes.succeeded + flow.tolerated, nodes.failed.min((nodes.failed + nodes.expired).saturating_sub(excused)))
}
