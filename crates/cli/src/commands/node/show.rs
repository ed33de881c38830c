//! `antfarm node show`: a node's details and attempts.

use antfarm_client::Client;
use antfarm_client::views::{AnswerView, Attempt, AttemptList, AttemptUsage, Node, NodeFlowView, OlderView, Revision};
use antfarm_model::document::command_as_written;
use antfarm_model::{Resources, SHELL_TOOL};
use clap::Args;
use serde::Serialize;

use super::NodePath;
use crate::console::Console;
use crate::escape;
use crate::exit::Exit;
use crate::output::words::{self, or_dash};
use crate::output::{hints, resources};
use crate::table::{self, Table, shortened};

/// The maximum number of characters of a node's arguments or result in text output.
const MAX_JSON_CHARS: usize = 2_000;

/// Show a node: its state, arguments, result and attempts
///
/// References in the arguments are replaced by the results available so far. Each attempt is listed with its forager,
/// its outcome and its fencing token, which other commands take as --fence.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-show.txt"))]
pub(super) struct Show {
    /// The node, or one instance of an array node
    #[arg(value_name = "GRAPH/NODE")]
    node: NodePath,
}

/// The `--json` output: a node with its attempts.
#[derive(Debug, Serialize)]
struct Document<'a> {
    #[serde(flatten)]
    node: &'a Node,
    attempt_list: &'a [Attempt],
    older_attempts: &'a [OlderView],
}

impl Show {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let NodePath { graph, node } = &self.node;
        let view = client.show_node(graph, node).await?;
        let page = match &view.instances {
            None => client.list_attempts(graph, node).await?,
            Some(_) => AttemptList::default(),
        };
        let document = Document { node: &view, attempt_list: &page.attempts, older_attempts: &page.older };
        console.result(&document, || format!("{}{}", summary(&view), listing(&page, &view.resources.attempts)))?;
        // The archive keeps no files.
        if view.outputs.is_some() && !console.json() && !client.show_graph(graph).await.is_ok_and(|it| it.archived) {
            console.hint(&format!("  its outputs: antfarm node files {}", hints::path(graph, node)));
        }
        if let Some(sub_graph) = view.flow.sub_graph.as_ref().filter(|it| it.started > 0) {
            console.hint(&format!("  its nodes:   {}", hints::sub_graph(graph, node)));
            if let Some(failure) = &sub_graph.failure {
                console.hint(&format!("  the failure: antfarm node show {}", hints::path(graph, &failure.id)));
            }
        }
        if view.flow.approval.is_some_and(|it| it.pending) && view.instances.is_none() {
            console.hint(&format!("  approve it:  antfarm node approve {}", hints::path(graph, node)));
        }
        Ok(Exit::Done)
    }
}

fn summary(node: &Node) -> String {
    let Node { flow, resources, .. } = node;
    let state = match &node.instances {
        Some(counts) => format!("{}; {} of {} instances succeeded", node.state, counts.succeeded, counts.total),
        None => node.state.clone(),
    };
    let mut rows = vec![
        ("node", format!("{}/{}", node.graph, node.id)),
        ("state", if flow.tolerated { format!("{state} (optional, tolerated)") } else { state }),
    ];
    if flow.approval.is_none() && flow.sub_graph.is_none() {
        let worker = if flow.persistent { ", persistent" } else { "" };
        rows.push(("tool", format!("{} ({}, {}{worker})", node.tool, node.class, node.effects)));
        rows.push(("limits", format!("{} per attempt, {} retries", node.timeout, node.retries)));
    }
    rows.extend(resources.request.as_ref().map(|request| ("resources", Resources::from(request).to_string())));
    rows.extend(resources.used.iter().flat_map(resources::usage_rows));
    rows.extend(flow_rows(flow));
    let mut optional = |name, value: Option<String>| rows.extend(value.map(|value| (name, value)));
    // An older queen has the command only in the arguments.
    let args = node.args.as_ref().filter(|_| node.command.is_none() && node.tool == SHELL_TOOL);
    let (command, shell) = args.and_then(|args| command_as_written(args.as_str())).unzip();
    optional("command", node.command.clone().or(command));
    optional("shell", node.shell.as_deref().or(shell).map(str::to_owned));
    optional("cause", node.cause().filter(|cause| Some(cause) != node.reason.as_ref()));
    optional("reason", node.reason.clone());
    optional("pin", node.pin.clone());
    optional("requires", words::labels(&node.requires));
    optional("secrets", (!node.secrets.is_empty()).then(|| node.secrets.join(", ")));
    optional("not before", node.not_before.clone());
    optional("deadline", node.deadline.clone());
    let needs = node.needs.as_ref().filter(|needs| !needs.is_empty());
    optional("needs", needs.map(|needs| words::listed(needs, node.needs_count.unwrap_or(0))));
    optional("args", node.args.as_ref().map(|args| shortened(&args.to_string(), MAX_JSON_CHARS)));
    optional("result", node.result.as_ref().map(|result| shortened(&result.to_string(), MAX_JSON_CHARS)));
    optional("outputs", node.outputs.map(words::files));
    table::fields(&rows)
}

fn flow_rows(flow: &NodeFlowView) -> impl Iterator<Item = (&'static str, String)> {
    let (condition, approval, sub_graph) = (flow.condition.as_ref(), flow.approval.as_ref(), flow.sub_graph.as_ref());
    let values = condition.iter().flat_map(|it| &it.values).map(|it| format!("{} is {}", it.path, it.value));
    let rows = [
        ("description", flow.description.clone()),
        ("parent", flow.parent.clone()),
        ("optional", flow.optional.then(|| "yes".to_owned())),
        ("when", flow.when.clone()),
        ("if", condition.map(|it| it.expression.clone())),
        ("verdict", condition.and_then(|it| it.verdict).map(|verdict| verdict.to_string())),
        ("values", Some(table::lines(values))),
        ("approval", approval.map(|it| it.prompt.clone())),
        ("tokens", approval.map(|it| it.tokens.join(", "))),
        ("answer", approval.and_then(|it| it.answer.as_ref()).map(answer)),
        ("sub-graphs", sub_graph.map(|it| format!("{} started", it.started))),
        ("failure in", sub_graph.and_then(|it| it.failure.as_ref()).map(|failure| failure.id.clone())),
    ];
    rows.into_iter().filter_map(|(name, value)| Some((name, value.filter(|value| !value.is_empty())?)))
}

/// The token comes before the texts that the request chose, so that they cannot imitate it.
fn answer(AnswerView { approved, by, token, why, at }: &AnswerView) -> String {
    let token = token.as_ref().map_or_default(|token| format!(" with the token {token}"));
    let (verb, colon) = (if *approved { "approved" } else { "rejected" }, if why.is_empty() { "" } else { ": " });
    format!("{verb} at {at}{token} by {}{colon}{why}", escape::line(by))
}

fn listing(page: &AttemptList, usages: &[AttemptUsage]) -> String {
    if page.attempts.is_empty() {
        return String::new();
    }
    let measured: &[&str] = if usages.is_empty() { &[] } else { &["cpu", "memory"] };
    let mut table =
        Table::new(&[&["fence", "epoch", "forager", "state", "started", "closed"], measured, &["message"]].concat());
    for attempt in &page.attempts {
        let cells = [
            attempt.fence.to_string(),
            attempt.epoch.to_string(),
            attempt.forager.clone(),
            ending(&attempt.state, attempt.manner.as_ref()),
            or_dash(attempt.started_at.as_ref()),
            or_dash(attempt.closed_at.as_ref()),
        ];
        let usage = usages.iter().find(|usage| usage.fence == attempt.fence);
        let used = [usage.map(|it| resources::seconds(it.cpu_ms)), usage.map(|it| words::bytes(it.peak_memory_bytes))];
        let message = attempt.cause().or_else(|| (attempt.state == "returned").then(|| "never started".to_owned()));
        let message = message.unwrap_or_default();
        table.row(
            cells
                .into_iter()
                .chain(used.into_iter().take(measured.len()).map(or_dash))
                .chain([shortened(&message, 100)]),
        );
    }
    let older =
        page.older.iter().map(|older| format!("{} {}", older.count, ending(&older.state, older.manner.as_ref())));
    let older: Vec<String> = older.collect();
    let older = if older.is_empty() { String::new() } else { format!("before those: {}\n", older.join(", ")) };
    let notes: String = page
        .attempts
        .iter()
        .flat_map(|attempt| {
            [
                revision(attempt),
                decision(attempt),
                masking(attempt),
                moved_inputs(attempt),
                kept_files(attempt),
                warning(attempt),
            ]
        })
        .flatten()
        .collect();
    format!("\n{older}{}{notes}", table.render())
}

fn revision(attempt: &Attempt) -> Option<String> {
    let (Revision { number, by, at, .. }, fence) = (attempt.revision.as_ref()?, attempt.fence);
    Some(format!("the attempt with fencing token {fence} ran revision {number}, which {by} made at {at}\n"))
}

fn moved_inputs(attempt: &Attempt) -> Option<String> {
    let size = crate::output::words::bytes(attempt.details.as_ref()?.moved_input_bytes?);
    Some(format!("the attempt with fencing token {} got {size} of inputs without a copy\n", attempt.fence))
}

fn warning(attempt: &Attempt) -> Option<String> {
    let text = crate::escape::line(attempt.details.as_ref()?.warning.as_deref()?);
    Some(format!("the attempt with fencing token {} warns: {text}\n", attempt.fence))
}

fn kept_files(attempt: &Attempt) -> Option<String> {
    let fence = attempt.fence;
    let what = match attempt.kept {
        Some(kept) => format!("{}; `antfarm node download` takes --fence {fence}", crate::output::words::files(kept)),
        None => format!("no files: {}", crate::escape::line(attempt.details.as_ref()?.keep_error.as_deref()?)),
    };
    Some(format!("the attempt with fencing token {fence} kept {what}\n"))
}

fn masking(attempt: &Attempt) -> Option<String> {
    let fence = attempt.fence;
    attempt.is_masked().then(|| format!("masking changed the result of the attempt with fencing token {fence}\n"))
}

fn ending(state: &str, manner: Option<&String>) -> String {
    manner.map_or_else(|| state.to_owned(), |manner| format!("{state} ({manner})"))
}

/// Describes the operator's decision about an attempt, if there is one.
fn decision(attempt: &Attempt) -> Option<String> {
    let decided = attempt.decided.as_ref()?;
    let (verdict, by, at, why) =
        (&decided.verdict, escape::line(&decided.by), &decided.at, escape::indented(&decided.why));
    Some(format!("{by} decided {verdict} about the attempt with fencing token {} at {at}: {why}\n", attempt.fence))
}

#[cfg(test)]
mod tests {
    use antfarm_client::view;
    use antfarm_client::views::DecidedView;
    use expect_test::expect;

    use super::*;

    #[test]
    fn the_attempt_list_includes_operator_decisions() {
        let lost = view!(Attempt {
            fence: 17,
            epoch: 3,
            forager: "f".to_owned(),
            state: "lost".to_owned(),
            assigned_at: "t0".to_owned(),
            started_at: Some("t1".to_owned()),
            closed_at: Some("t2".to_owned()),
            decided: Some(DecidedView {
                verdict: "retry".to_owned(),
                by: "ada".to_owned(),
                why: "nothing was paid".to_owned(),
                at: "t3".to_owned(),
            }),
        });
        let older = OlderView { state: "failed".to_owned(), manner: Some("exit".to_owned()), count: 4 };
        expect![[r#"

            before those: 4 failed (exit)
            FENCE  EPOCH  FORAGER  STATE  STARTED  CLOSED  MESSAGE
               17      3  f        lost   t1       t2
            ada decided retry about the attempt with fencing token 17 at t3: nothing was paid
        "#]]
        .assert_eq(&listing(&view!(AttemptList { attempts: vec![lost], older: vec![older] }), &[]));
    }
}
