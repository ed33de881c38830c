//! `antfarm graph cancel`, `pause` and `delete`: the commands that stop or remove graphs.

use antfarm_client::api::GraphState;
use antfarm_client::views::Graph;
use antfarm_client::{Client, ClientError};
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::table;

/// Cancel graphs, including their running attempts
///
/// Waiting nodes never start. That includes nodes with `when: always`, unless --cleanup is given or the graph
/// has `on_cancel: cleanup`. `antfarm graph retry` continues a cancelled graph.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-cancel.txt"))]
pub(super) struct Cancel {
    /// Graph ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
    /// Still run the nodes with `when: always`
    #[arg(long, conflicts_with = "no_cleanup")]
    cleanup: bool,
    /// Run nothing more, despite `on_cancel: cleanup`; also stops a clean-up in progress
    #[arg(long)]
    no_cleanup: bool,
}

/// Pause graphs; assigned attempts continue, but no new ones are assigned
///
/// Results of running attempts are still recorded. Deadlines still apply.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-pause.txt"))]
pub(super) struct Pause {
    /// Graph ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
}

/// Delete finished graphs with their results, outputs and stored logs
///
/// The id of a deleted graph stays reserved for a while, so that a late retry of its submission does not run it again.
/// If the graph is open in a kept automatic backup, its files stay as long as that backup.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-delete.txt"))]
pub(super) struct Delete {
    /// Graph ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
}

impl Cancel {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut graphs = Vec::new();
        for id in &self.ids {
            let graph = client.cancel_graph(id, (self.cleanup || self.no_cleanup).then_some(self.cleanup)).await?;
            for warning in &graph.warnings {
                console.notice(&format!("antfarm: warning: {id}: {}", warning.message));
            }
            graphs.push(graph);
        }
        let line = |graph @ Graph { id, state, .. }: &Graph| {
            if matches!(graph.state(), GraphState::Running | GraphState::Paused) {
                format!("{id} is cleaning up; `antfarm graph wait {id}` waits until it is cancelled")
            } else {
                format!("{id} {state}")
            }
        };
        console.result(&json!({"graphs": graphs}), || table::lines(graphs.iter().map(line)))?;
        Ok(Exit::Done)
    }
}

impl Pause {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        each(&self.ids, console, async |id| client.pause_graph(id).await).await
    }
}

impl Delete {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut held = Vec::new();
        for id in &self.ids {
            match client.show_graph(id).await {
                Ok(graph) => held.extend(graph.held_by_backup.then_some(id)),
                Err(ClientError::Refused(_)) => {} // the deletion has its own reasons
                Err(error) => return Err(error.into()),
            }
            client.delete_graph(id).await?;
        }
        let mut result = json!({"deleted": self.ids});
        if !held.is_empty() {
            result["held_by_backup"] = json!(held);
        }
        let note = |id| if held.contains(&id) { "; its files stay until no automatic backup needs them" } else { "" };
        console.result(&result, || table::lines(self.ids.iter().map(|id| format!("{id} removed{}", note(id)))))?;
        if !held.is_empty() {
            console.hint("to free their space now: antfarm cluster release-files");
        }
        Ok(Exit::Done)
    }
}

pub(super) async fn each(
    ids: &[String],
    console: &Console,
    change: impl AsyncFn(&str) -> Result<Graph, ClientError>,
) -> anyhow::Result<Exit> {
    let mut graphs = Vec::new();
    for id in ids {
        graphs.push(change(id).await?);
    }
    print(&graphs, console)?;
    Ok(Exit::Done)
}

pub(super) fn print(graphs: &[Graph], console: &Console) -> anyhow::Result<()> {
    let lines = || table::lines(graphs.iter().map(|graph| format!("{} {}", graph.id, graph.state)));
    console.result(&json!({"graphs": graphs}), lines)
}
