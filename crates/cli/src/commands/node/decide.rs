//! `antfarm node decide`: resolves an instance whose outcome is unknown.

use antfarm_client::Client;
use antfarm_client::api::Verdict;
use antfarm_client::views::Graph;
use clap::Args;

use super::NodePath;
use crate::commands::decision::Decision;
use crate::console::Console;
use crate::exit::{Exit, Stop};

/// Resolve a node in `needs_decision`, or finish a failed one by hand
///
/// An irrevocable attempt with an unknown outcome is never retried automatically. Check whether it took effect, then
/// record your decision. --fence identifies the attempt that you checked; `antfarm node show` lists fences, and
/// afterwards shows who decided what and why. Repeating a decision has no effect; a different decision about the same
/// attempt is refused.
///
/// `succeed` also takes a failed node of a finished graph, and then needs no --fence. The graph continues once no
/// other node has failed.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-decide.txt"))]
pub(super) struct Decide {
    /// The node, or one instance of an array node
    #[arg(value_name = "GRAPH/NODE")]
    node: NodePath,
    #[command(flatten)]
    decision: Decision,
    /// Fencing token of the attempt that you checked
    #[arg(long, value_name = "N")]
    fence: Option<u64>,
}

impl Decide {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let NodePath { graph, node } = &self.node;
        let result = self.decision.checked_result()?;
        let fence = match self.fence {
            Some(fence) => fence,
            None => self.failed_attempt(client).await?,
        };
        let body = self.decision.request(fence, result)?;
        let decided = client.decide_node(graph, node, &body).await?;
        console.result(&decided, || {
            let before = if decided.new { "" } else { "; this decision was already recorded, so nothing has changed" };
            format!("{graph}/{node} {}{before}\n", crate::output::words::state_phrase(&decided.node.state))
        })?;
        let is_over = |graph: Graph| graph.finished_at.is_some() && graph.state != "succeeded";
        if self.decision.verdict == Verdict::Succeed && client.show_graph(graph).await.is_ok_and(is_over) {
            console.hint(&format!("  continue it:  antfarm graph retry {graph}"));
        }
        Ok(Exit::Done)
    }

    /// The last attempt of a node that has failed or was finished by hand. An unknown outcome needs the fence that the
    /// operator has checked.
    async fn failed_attempt(&self, client: &Client) -> anyhow::Result<u64> {
        let NodePath { graph, node } = &self.node;
        let state = client.show_node(graph, node).await?.state;
        let missing = || {
            Stop::usage(match state.as_str() {
                "needs_decision" => format!("--fence is required; `antfarm node explain {graph}/{node}` shows it"),
                state => format!(
                    "{node} {}, and without --fence, this takes only `succeed` for a node whose program has failed. To run \
                     a node again, use `antfarm graph retry`; to answer an approval, `antfarm node approve`",
                    crate::output::words::state_phrase(state)
                ),
            })
        };
        if self.decision.verdict != Verdict::Succeed || state == "needs_decision" {
            return Err(missing());
        }
        client.list_attempts(graph, node).await?.attempts.last().map(|attempt| attempt.fence).ok_or_else(missing)
    }
}
