//! `antfarm graph cancel`, `pause` and `delete`: the commands that stop or remove graphs.

use antfarm_client::views::GraphView;
use antfarm_client::{Client, ClientError};
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::table;

/// Cancel graphs, including their running attempts
///
/// Waiting nodes never start. That includes nodes with `when: always`. `antfarm graph retry` continues a cancelled graph.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-cancel.txt"))]
pub(super) struct Cancel {
    /// Graph ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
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
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-delete.txt"))]
pub(super) struct Delete {
    /// Graph ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
}

impl Cancel {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        each(&self.ids, console, async |id| client.cancel(id).await).await
    }
}

impl Pause {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        each(&self.ids, console, async |id| client.pause(id).await).await
    }
}

impl Delete {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        for id in &self.ids {
            client.delete_graph(id).await?;
        }
        console.result(&json!({"deleted": self.ids}), || {
            table::lines(self.ids.iter().map(|id| format!("{id} removed")))
        })?;
        Ok(Exit::Done)
    }
}

pub(super) async fn each(
    ids: &[String],
    console: &Console,
    change: impl AsyncFn(&str) -> Result<GraphView, ClientError>,
) -> anyhow::Result<Exit> {
    let mut graphs = Vec::new();
    for id in ids {
        graphs.push(change(id).await?);
    }
    print(&graphs, console)?;
    Ok(Exit::Done)
}

pub(super) fn print(graphs: &[GraphView], console: &Console) -> anyhow::Result<()> {
    let lines = || table::lines(graphs.iter().map(|graph| format!("{} {}", graph.id, graph.state)));
    console.result(&json!({"graphs": graphs}), lines)
}
