//! `antfarm node`: the commands that inspect or decide one node, or one instance of an array node.

mod answer;
mod decide;
mod download;
mod explain;
mod files;
pub(super) mod logs;
mod pending;
mod show;

use std::str::FromStr;

use antfarm_model::{InstanceName, Name};
use clap::{Args, Subcommand};

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::exit::Exit;

/// Inspect a node, get its logs and files, or approve or decide it
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/node.txt"))]
pub(crate) struct Node {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Show(show::Show),
    Explain(explain::Explain),
    Logs(logs::Logs),
    Files(files::Files),
    Download(download::Download),
    Pending(pending::Pending),
    Approve(answer::Approve),
    Reject(answer::Reject),
    Decide(decide::Decide),
}

impl Node {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        connection::with(global, async |client| match &self.command {
            Command::Show(show) => show.run(&client, console).await,
            Command::Explain(explain) => explain.run(&client, console).await,
            Command::Logs(logs) => logs.run(&client, console).await,
            Command::Files(files) => files.run(&client, console).await,
            Command::Download(download) => download.run(&client, console).await,
            Command::Pending(pending) => pending.run(&client, console).await,
            Command::Approve(approve) => approve.run(&client, console).await,
            Command::Reject(reject) => reject.run(&client, console).await,
            Command::Decide(decide) => decide.run(&client, console).await,
        })
    }
}

/// A node on the command line: `GRAPH/NODE`, or `GRAPH/NODE[3]` for one instance of an array node.
#[derive(Debug, Clone, PartialEq, Eq)]
struct NodePath {
    graph: String,
    node: String,
}

impl FromStr for NodePath {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Some((graph, node)) = text.split_once('/') else {
            return Err("write it as GRAPH/NODE, such as nightly/clean or 'nightly/fan[3]'".to_owned());
        };
        let numbered = graph.split_once('@').filter(|(_, number)| number.parse::<u64>().is_ok());
        Name::new(numbered.map_or(graph, |(id, _)| id)).map_err(|why| format!("the graph: {why}"))?;
        let node = InstanceName::with_parents(node).map_err(|why| format!("the node: {why}"))?;
        Ok(Self { graph: graph.to_owned(), node: node.to_string() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_path_must_be_a_graph_and_a_node_separated_by_a_slash_with_an_optional_index() {
        let path = |graph: &str, node: &str| Ok(NodePath { graph: graph.to_owned(), node: node.to_owned() });
        assert_eq!("nightly/clean".parse(), path("nightly", "clean"));
        assert_eq!("nightly/fan[3]".parse(), path("nightly", "fan[3]"));
        assert_eq!("nightly@7/clean".parse(), path("nightly@7", "clean"));
        for text in ["nightly", "nightly@x/clean", "/clean", "nightly/", "nightly/a/b", "nightly/fan[x]"] {
            assert!(text.parse::<NodePath>().is_err(), "{text}");
        }
    }
}
