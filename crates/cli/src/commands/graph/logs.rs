//! `antfarm graph logs`: prints the logs of all nodes of a graph.

use antfarm_client::views::LogChunkView;
use antfarm_client::{Client, ClientError, Page};
use clap::Args;
use futures_util::{StreamExt as _, stream};
use serde_json::json;

use crate::commands::node::logs::{Log, read_log};
use crate::console::Console;
use crate::exit::Exit;
use crate::output::words;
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
        let (graph, mut without_log) = (self.id.as_str(), 0);
        let instances = self.attempted(client).await?;
        if instances.is_empty() {
            console.hint(&match self.state.as_deref().map(words::state_phrase) {
                Some(state) => {
                    format!(
                        "no instance with an attempt {state}; `antfarm graph show {graph} --nodes` shows their states"
                    )
                }
                None => "no instance has had an attempt so far".to_owned(),
            });
        }
        let reads = instances.iter().map(async |node| (node, latest_log(client, graph, node).await));
        let mut logs = stream::iter(reads).buffered(CONCURRENCY);
        while let Some((node, log)) = logs.next().await {
            match log {
                Ok(Some((fence, Log::Found { bytes, incomplete }))) => {
                    without_log += u64::from(bytes.is_empty());
                    print(console, (graph, node, fence), &bytes, incomplete)?;
                }
                Ok(None | Some((_, Log::Missing { .. }))) => without_log += 1,
                Err(ClientError::Refused(problem)) => console.notice(&format!("{node}: {}", problem.detail)),
                Err(error) => return Err(error.into()),
            }
        }
        if without_log > 0 {
            let count = words::count(without_log, "instance");
            console.info(&format!("no log for {count}: nothing was written, or the log was removed"));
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

async fn latest_log(client: &Client, graph: &str, node: &str) -> Result<Option<(u64, Log)>, ClientError> {
    let attempts = client.list_attempts(graph, node).await?.attempts;
    let Some(fence) = attempts.last().map(|attempt| attempt.fence) else { return Ok(None) };
    Ok(Some((fence, read_log(client, graph, node, fence).await?)))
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
