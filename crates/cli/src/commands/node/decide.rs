//! `antfarm node decide`: resolves an instance whose outcome is unknown.

use antfarm_client::Client;
use clap::Args;

use super::NodePath;
use crate::commands::decision::Decision;
use crate::console::Console;
use crate::exit::Exit;

/// Resolve a node in `needs_decision`
///
/// An irrevocable attempt with an unknown outcome is never retried automatically. Check whether it took effect, then
/// record your decision. --fence identifies the attempt that you checked; `antfarm node show` lists fences, and
/// afterwards shows who decided what and why. Repeating a decision has no effect; a different decision about the same
/// attempt is refused.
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
    fence: u64,
}

impl Decide {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let NodePath { graph, node } = &self.node;
        let body = self.decision.request(self.fence, self.decision.checked_result()?)?;
        let decided = client.decide_node(graph, node, &body).await?;
        console.result(&decided, || {
            let before = if decided.new { "" } else { "; this decision was already recorded, so nothing has changed" };
            format!("{graph}/{node} {}{before}\n", crate::output::words::state_phrase(&decided.node.state))
        })?;
        Ok(Exit::Done)
    }
}
