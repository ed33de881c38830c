//! `antfarm node logs`: what an attempt wrote to its standard error.

use antfarm_client::Client;
use clap::Args;
use serde_json::json;

use super::NodePath;
use crate::console::Console;
use crate::exit::{Exit, Stop};

/// Print the tail of an attempt's standard error
///
/// The forager that ran the attempt keeps the last 64 KiB. Without --fence, prints the log of the latest attempt.
/// Control characters are escaped on a terminal, and unchanged in a pipe or file.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-logs.txt"))]
pub(super) struct Logs {
    /// The node, or one instance of an array node
    #[arg(value_name = "GRAPH/NODE")]
    node: NodePath,
    /// Fencing token of the attempt; `antfarm node show` lists them
    #[arg(long, value_name = "N")]
    fence: Option<u64>,
}

impl Logs {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let NodePath { graph, node } = &self.node;
        let newest =
            async || anyhow::Ok(client.attempts(graph, node).await?.attempts.last().map(|newest| newest.fence));
        let fence = if self.fence.is_some() { self.fence } else { newest().await? };
        let Some(fence) = fence else {
            return Err(Stop::refused(format!(
                "{graph}/{node} was never assigned to a forager, so there is no log; `antfarm node explain \
                 {graph}/{node}` shows why"
            )));
        };
        let log = client.log(graph, node, fence).await?;
        if console.json() {
            console.result(&json!({"graph": graph, "node": node, "fence": fence, "log": log}), String::new)?;
        } else {
            let end = if log.is_empty() || log.ends_with('\n') { "" } else { "\n" };
            console.print_verbatim(&format!("{log}{end}"))?;
        }
        if log.is_empty() {
            console.say("the attempt wrote nothing to its standard error");
        }
        Ok(Exit::Done)
    }
}
