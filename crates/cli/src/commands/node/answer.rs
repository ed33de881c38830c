//! `antfarm node approve` and `reject`: answer a node with `approval`.

use antfarm_client::Client;
use antfarm_client::api::InstanceState;
use antfarm_client::api::requests::{ApproveRequest, RejectRequest};
use antfarm_client::views::{JsonText, NodeDecision};
use clap::Args;

use super::NodePath;
use crate::console::Console;
use crate::exit::Exit;

/// Approve a node with `approval`
///
/// The node succeeds with the value as its result. If the graph has not reached the node yet, the answer is kept until
/// it does. Repeating an answer has no effect; a different answer is refused.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-approve.txt"))]
pub(super) struct Approve {
    #[command(flatten)]
    answer: Answer,
    /// The node's result; every value approves, so use `antfarm node reject` to refuse
    #[arg(long, value_name = "JSON", default_value = "true", value_parser = json, allow_negative_numbers = true)]
    value: JsonText,
}

/// Reject a node with `approval`
///
/// The node fails, now or when the graph reaches it. `antfarm graph retry` asks again.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-reject.txt"))]
pub(super) struct Reject {
    #[command(flatten)]
    answer: Answer,
}

#[derive(Debug, Clone, Args)]
struct Answer {
    /// The node, or one instance of an array node
    #[arg(value_name = "GRAPH/NODE")]
    node: NodePath,
    /// Who answers; the name of the token is also recorded
    #[arg(long, alias = "as", value_name = "NAME", env = "USER")]
    by: Option<String>,
    /// Reason for the answer
    #[arg(long, value_name = "TEXT")]
    why: Option<String>,
    /// Answer only this run of the graph, and not a later retry
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    run: Option<u32>,
}

impl Approve {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let (NodePath { graph, node }, RejectRequest { by, why, run }) = (&self.answer.node, self.answer.request());
        let request = ApproveRequest { value: Some(self.value.clone()), by, why, run };
        let answered = client.approve_node(graph, node, &request).await?;
        if answered.new && self.value.as_str().trim() == "false" {
            console.notice(&format!(
                "antfarm: warning: --value false approves, so the nodes after {node} run unless their `if` tests the \
                 value; `antfarm graph cancel {graph}` stops them. To refuse an approval, use `antfarm node reject`"
            ));
        }
        print(&answered, "approved", console)
    }
}

impl Reject {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let NodePath { graph, node } = &self.answer.node;
        print(&client.reject_node(graph, node, &self.answer.request()).await?, "rejected", console)
    }
}

impl Answer {
    fn request(&self) -> RejectRequest {
        let Self { by, why, run, .. } = self.clone();
        RejectRequest { by: by.unwrap_or_default(), why: why.unwrap_or_default(), run }
    }
}

fn print(answered: &NodeDecision, verb: &str, console: &Console) -> anyhow::Result<Exit> {
    let note = match (answered.new, answered.node.state() == InstanceState::Waiting) {
        (false, _) => "; this answer was already recorded, so nothing has changed",
        (true, true) => "; the answer takes effect when the graph reaches the node",
        (true, false) => "",
    };
    console.result(answered, || format!("{}/{} {verb}{note}\n", answered.node.graph, answered.node.id))?;
    Ok(Exit::Done)
}

fn json(text: &str) -> Result<JsonText, String> {
    serde_json::from_str(text).map_err(|why| format!(r#"not valid JSON: {why}; write a string as '"text"'"#))
}
