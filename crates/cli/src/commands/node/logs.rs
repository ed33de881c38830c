//! `antfarm node logs`: prints an attempt's log.

mod follow;

use std::io::IsTerminal;
use std::num::NonZeroUsize;

use antfarm_client::api::{LogState, ProblemType};
use antfarm_client::views::{AttemptList, LogChunkView};
use antfarm_client::{Client, ClientError, Problem};
use clap::Args;
use serde_json::json;

use super::NodePath;
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::output::{hints, words};

/// Print or follow the log of a node
///
/// The forager that ran the attempt keeps its log on disk: up to 1 MiB, from the beginning and the end. If the cluster has
/// an object store, the log is also kept there. Without --attempt or --fence, prints the log of the latest attempt. Control
/// characters are escaped on a terminal; a pipe or file gets the exact bytes.
///
/// For a node with a sub-graph, prints the log of the node that failed in it.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-logs.txt"))]
pub(super) struct Logs {
    /// The node, or one instance of an array node
    #[arg(value_name = "GRAPH/NODE")]
    node: NodePath,
    /// Number of the attempt; the first is 1
    #[arg(long, value_name = "N", conflicts_with = "fence")]
    attempt: Option<NonZeroUsize>,
    /// Fencing token of the attempt; `antfarm node show` lists them
    #[arg(long, value_name = "N")]
    fence: Option<u64>,
    /// Wait for the node to start, and print new output of this and later attempts until the node ends
    #[arg(long, short)]
    follow: bool,
}

impl Logs {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        match self.failed_inner_node(client).await? {
            Some(node) => {
                console.info(&format!("the sub-graph of {} failed at {}; its log follows", self.node.node, node.node));
                Self { node, ..*self }.print(client, console).await
            }
            None => self.print(client, console).await,
        }
    }

    /// The node whose log stands in for that of a node with `graph`. Fails for a node that never has a log.
    async fn failed_inner_node(&self, client: &Client) -> anyhow::Result<Option<NodePath>> {
        let NodePath { graph, node } = &self.node;
        // The attempts are cheaper to read than a node with large arguments.
        let report = match client.list_attempts(graph, node).await {
            Ok(page) if !page.attempts.is_empty() => return Ok(None),
            Ok(_) | Err(ClientError::Refused(_)) => client.show_node(graph, node).await,
            Err(error) => return Err(error.into()),
        };
        let flow = match report {
            Err(ClientError::Refused(_)) => return Ok(None), // `print` reports it, or waits for the instance
            report => report?.flow,
        };
        let advice = match flow.sub_graph.map(|it| it.failure) {
            Some(Some(failure)) => return Ok(Some(NodePath { graph: graph.clone(), node: failure.id })),
            Some(None) => format!("it runs a sub-graph; `{}` lists its nodes", hints::sub_graph(graph, node)),
            None if flow.approval.is_some() => {
                format!("it is an approval; see `antfarm node show {}`", hints::path(graph, node))
            }
            None => return Ok(None),
        };
        Err(Stop::refused(format!("{graph}/{node} has no log, because {advice}")))
    }

    async fn print(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        if self.follow {
            return follow::run(self, client, console).await;
        }
        let NodePath { graph, node } = &self.node;
        let fence = match self.fence {
            Some(fence) => Some(fence),
            None => self.select(&client.list_attempts(graph, node).await?)?,
        };
        let Some(fence) = fence else {
            return Err(Stop::refused(format!(
                "{graph}/{node} was never assigned to a forager, so there is no log; `antfarm node explain {}` shows why",
                hints::path(graph, node)
            )));
        };
        let (mut log, incomplete) = match read_log(client, graph, node, fence).await? {
            Log::Found { bytes, incomplete } => (bytes, incomplete),
            Log::Missing { detail } => return Err(not_found(detail).into()),
        };
        if console.json() {
            print_json(console, &self.node, fence, &log, incomplete)?;
        } else {
            if std::io::stdout().is_terminal() && log.last().is_some_and(|last| *last != b'\n') {
                log.push(b'\n');
            }
            console.print_bytes(&log)?;
        }
        if incomplete {
            warn(console, LogChunkView::INCOMPLETE);
        }
        if log.is_empty() {
            console.info("the attempt has logged nothing so far");
        }
        Ok(Exit::Done)
    }

    /// The fence of the attempt that the flags select, or `None` if the node has no attempt yet.
    fn select(&self, page: &AttemptList) -> anyhow::Result<Option<u64>> {
        let (older, node) = (older_count(page), &self.node.node);
        let found = match (self.fence, self.attempt) {
            (Some(fence), _) => page.attempts.iter().find(|attempt| attempt.fence == fence),
            (None, Some(number)) => (number.get() - 1).checked_sub(older).and_then(|at| page.attempts.get(at)),
            (None, None) => return Ok(page.attempts.last().map(|latest| latest.fence)),
        };
        let is_first = self.attempt == Some(NonZeroUsize::MIN);
        if found.is_some() || (page.attempts.is_empty() && is_first) {
            return Ok(found.map(|attempt| attempt.fence));
        }
        let count = words::count((older + page.attempts.len()) as u64, "attempt");
        let forgotten =
            if older > 0 { format!(", and the first {older} are no longer recorded") } else { String::new() };
        Err(Stop::refused(format!(
            "no such attempt: {node} has had {count}{forgotten}; `antfarm node show` lists them"
        )))
    }
}

/// An attempt's whole log.
pub(crate) enum Log {
    Found {
        bytes: Vec<u8>,
        incomplete: bool,
    },
    /// The program wrote nothing, or the log was removed.
    Missing {
        detail: String,
    },
}

/// Reads an attempt's whole log in chunks, so that `--timeout` applies to each small request and a slow link does not
/// fail.
pub(crate) async fn read_log(client: &Client, graph: &str, node: &str, fence: u64) -> Result<Log, ClientError> {
    let (mut bytes, mut offset, mut incomplete) = (Vec::new(), 0, false);
    for _ in 0..LogChunkView::MAX_PER_LOG {
        let chunk = match client.log_chunk(graph, node, fence, offset).await {
            // A 0.1.0 queen returns 404 because it cannot serve chunks, so request the whole log. If the attempt is
            // unknown instead, this request fails too.
            Err(error) if error.is_not_found() => {
                return Ok(Log::Found { bytes: client.log(graph, node, fence).await?.into(), incomplete: false });
            }
            chunk => chunk?,
        };
        let is_missing = chunk.state() == LogState::Missing;
        if let Some(detail) = chunk.detail {
            return if is_missing { Ok(Log::Missing { detail }) } else { Err(not_found(detail)) };
        }
        bytes.extend(chunk.marked_bytes());
        (offset, incomplete) = (chunk.next_offset, chunk.incomplete);
        if !chunk.more {
            break;
        }
    }
    Ok(Log::Found { bytes, incomplete })
}

fn not_found(detail: String) -> ClientError {
    ClientError::Refused(Problem::new(ProblemType::NotFound, detail))
}

fn print_json(console: &Console, path: &NodePath, fence: u64, log: &[u8], incomplete: bool) -> anyhow::Result<()> {
    let (NodePath { graph, node }, log) = (path, String::from_utf8_lossy(log));
    let line = json!({"graph": graph, "node": node, "fence": fence, "log": log, "incomplete": incomplete});
    console.result(&line, String::new)
}

fn warn(console: &Console, problem: &str) {
    console.notice(&format!("antfarm: warning: {problem}"));
}

/// The number of old attempts that `page` only counts and does not list.
fn older_count(page: &AttemptList) -> usize {
    page.older.iter().map(|older| older.count as usize).sum()
}
