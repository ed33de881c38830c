//! `antfarm node explain`: why a node is in its current state.

use antfarm_client::Client;
use antfarm_client::api::InstanceState;
use antfarm_client::views::{ExplanationView, Node};
use clap::Args;

use super::NodePath;
use crate::console::Console;
use crate::escape;
use crate::exit::Exit;
use crate::output::hints;

/// Explain why a node is in its state, and what would change it
///
/// For an array node, explains the first unfinished instance, or else the first that failed.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-explain.txt"))]
pub(super) struct Explain {
    /// The node, or one instance of an array node
    #[arg(value_name = "GRAPH/NODE")]
    node: NodePath,
}

impl Explain {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let NodePath { graph, node } = &self.node;
        let explanation = client.explain(graph, node).await?;
        let failed = if explanation.state() == InstanceState::Failed && !console.json() {
            client.show_node(graph, &explanation.id).await.ok()
        } else {
            None
        };
        let logged = match failed {
            Some(node) if has_log(client, graph, &node).await => Some(node),
            Some(_) | None => None,
        };
        let mut brief = explanation.clone();
        if let Some((reason, cause)) = logged.as_ref().and_then(|node| node.reason.as_ref().zip(node.cause())) {
            brief.explanation = explanation.explanation.replacen(reason, &cause, 1);
        }
        console.result(&explanation, || text(&brief))?;
        if logged.is_some() {
            console.hint(&format!("  its log: antfarm node logs {}", hints::path(graph, &explanation.id)));
        }
        Ok(Exit::Done)
    }
}

/// Whether a program ran for the instance, or for the one that failed in its sub-graph, or a worker logged why not.
async fn has_log(client: &Client, graph: &str, node: &Node) -> bool {
    let id = node.flow.sub_graph.as_ref().and_then(|it| it.failure.as_ref()).map_or(&node.id, |failure| &failure.id);
    let last = client.list_attempts(graph, id).await.ok().and_then(|mut list| list.attempts.pop());
    last.is_some_and(|last| last.manner.as_deref() != Some("not_started") || hints::has_lines(last.message.as_deref()))
}

fn text(explained: &ExplanationView) -> String {
    let ExplanationView { id, state, explanation, .. } = explained;
    let mut text = format!("{id} {}: {}\n", crate::output::words::state_phrase(state), escape::indented(explanation));
    let mut line = |name: &str, value: &Option<String>| {
        text.extend(value.iter().map(|value| format!("  {name}: {}\n", escape::indented(value))));
    };
    line("what would change it", &explained.change);
    line("its deadline", &explained.deadline);
    text
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn an_explanation_prints_the_reason_and_what_would_change_the_state() {
        let explained = ExplanationView {
            id: "clean".to_owned(),
            state: "ready".to_owned(),
            reason: "pin_not_met".to_owned(),
            explanation: "it is pinned to forager f, which is draining".to_owned(),
            change: Some("`antfarm forager undrain f`, or start it again".to_owned()),
            deadline: Some("2030-01-01T00:00:00.000Z".to_owned()),
            foragers: Vec::new(),
        };
        expect![[r"
            clean is ready: it is pinned to forager f, which is draining
              what would change it: `antfarm forager undrain f`, or start it again
              its deadline: 2030-01-01T00:00:00.000Z
        "]]
        .assert_eq(&text(&explained));
        let over = ExplanationView { change: None, deadline: None, ..explained };
        assert_eq!(text(&over).lines().count(), 1);
    }
}
