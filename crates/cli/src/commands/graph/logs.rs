//! `antfarm graph logs`: prints the logs of all nodes of a graph.

use antfarm_client::views::LogChunkView;
use antfarm_client::{Client, ClientError, Page};
use clap::Args;
use futures_util::{StreamExt as _, stream};
use serde_json::json;

use crate::commands::node::logs::read_log;
use crate::console::Console;
use crate::exit::Exit;
use crate::pages;

/// How many logs are read at once.
const CONCURRENCY: usize = 8;

/// Print the logs of a graph's nodes
///
/// Prints the log of each instance's latest attempt, in the order of the graph, with the instance's name before each
/// line. With --json, prints one object for each instance.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-logs.txt"))]
pub(super) struct Logs {
    /// The graph
    id: String,
    /// Print only the instances in this state
    #[arg(long, value_name = "STATE", value_parser = ["running", "succeeded", "failed", "expired", "cancelled", "needs_decision"])]
    state: Option<String>,
}

impl Logs {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let (graph, mut printed) = (self.id.as_str(), false);
        let instances = self.attempted(client).await?;
        let reads = instances.iter().map(async |node| (node, latest_log(client, graph, node).await));
        let mut logs = stream::iter(reads).buffered(CONCURRENCY);
        while let Some((node, log)) = logs.next().await {
            match log {
                Ok((fence, log, incomplete)) => {
                    printed |= !log.is_empty();
                    print(console, (graph, node, fence), &log, incomplete)?;
                }
                Err(ClientError::Refused(problem)) => console.notice(&format!("{node}: {}", problem.detail)),
                Err(error) => return Err(error.into()),
            }
        }
        if !printed {
            console.info("no attempt has logged anything so far");
        }
        Ok(Exit::Done)
    }

    /// The names of the selected instances that have had an attempt.
    async fn attempted(&self, client: &Client) -> Result<Vec<String>, ClientError> {
        let list = async |parent: Option<&str>| {
            let first = Page { state: self.state.clone(), limit: Some(Page::MAX_LIMIT), ..Page::default() };
            let fetch = async |page: &Page| {
                let list = client.list_nodes(&self.id, parent, page).await?;
                let nodes = list.nodes.into_iter().filter(|node| node.attempts > 0 || node.instances.is_some());
                Ok((nodes.map(|node| (node.id, node.instances.is_some())).collect(), list.next))
            };
            pages::all(first, fetch).await
        };
        let mut names = Vec::new();
        for (name, is_array) in list(None).await? {
            if is_array {
                names.extend(list(Some(&name)).await?.into_iter().map(|(name, _)| name));
            } else {
                names.push(name);
            }
        }
        Ok(names)
    }
}

async fn latest_log(client: &Client, graph: &str, node: &str) -> Result<(u64, Vec<u8>, bool), ClientError> {
    let attempts = client.list_attempts(graph, node).await?.attempts;
    let Some(fence) = attempts.last().map(|attempt| attempt.fence) else { return Ok(Default::default()) };
    read_log(client, graph, node, fence).await.map(|(log, incomplete)| (fence, log, incomplete))
}

fn print(
    console: &Console,
    (graph, node, fence): (&str, &str, u64),
    log: &[u8],
    incomplete: bool,
) -> anyhow::Result<()> {
    if console.json() {
        let log = String::from_utf8_lossy(log);
        let line = json!({"graph": graph, "node": node, "fence": fence, "log": log, "incomplete": incomplete});
        return console.result(&line, String::new);
    }
    let lines = log.split_inclusive(|byte| *byte == b'\n');
    let lines = lines.flat_map(|line| [node.as_bytes(), b" | ", line.strip_suffix(b"\n").unwrap_or(line), b"\n"]);
    console.print_bytes(&lines.collect::<Vec<_>>().concat())?;
    if incomplete {
        console.notice(&format!("{node}: {}", LogChunkView::INCOMPLETE));
    }
    Ok(())
}
