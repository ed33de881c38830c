//! Maps a finished graph to a summary and an exit status.

use antfarm_client::views::{Graph, MaskedResults, PendingView, Trouble};
use antfarm_model::WallTime;

use crate::escape;
use crate::exit::Exit;
use crate::output::{hints, words};

/// The reason of an expired instance that has no other.
pub(crate) const EXPIRY: &str = "its deadline passed";

/// Summarizes a finished graph, as in `nightly succeeded: 163 of 163 nodes succeeded, in 21.4 s`, with a further line
/// for each problem. The text ends with a line break.
pub(crate) fn summary(graph: &Graph) -> String {
    let Graph { nodes, flow, .. } = graph;
    let not_needed = not_needed(graph);
    let others = [
        (nodes.cancelled, "cancelled"),
        (nodes.skipped - not_needed, "skipped"),
        (not_needed, "not needed"),
        (nodes.needs_decision, "in need of a decision"),
    ];
    let others = others.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!(", {count} {what}"));
    let time = seconds(graph).map_or(String::new(), |seconds| format!(", in {seconds:.1} s"));
    let succeeded = match (nodes.succeeded, not_needed + flow.tolerated) {
        (count, 0) => format!("{count} of {} nodes", nodes.total),
        (1, _) => "1 node".to_owned(),
        (count, _) => format!("{count} nodes"),
    };
    let mut text = format!("{} {}: {succeeded} succeeded", graph.id, graph.state);
    text.extend(failure_counts(graph).iter().map(|count| format!(", {count}")));
    text.extend(others);
    text.push_str(&time);
    text.push('\n');
    text + &problem_lines(graph)
}

/// Counts the instances that failed or expired, as in `2 failed` and `1 tolerated failure`. A parent whose sub-graph
/// has a failure is not counted as a second one.
pub(crate) fn failure_counts(graph @ Graph { flow, .. }: &Graph) -> Vec<String> {
    let (failed, expired, excused) = (graph.nodes.failed, graph.nodes.expired, flow.tolerated + flow.failed_parents);
    let own = if excused > 0 && failed > 0 && expired > 0 {
        vec![((failed + expired).saturating_sub(excused), "failed or expired")]
    } else {
        vec![(failed.saturating_sub(excused), "failed"), (expired.saturating_sub(excused), "expired")]
    };
    let own = own.into_iter().filter(|(count, _)| *count > 0).map(|(count, state)| format!("{count} {state}"));
    let excused = [(flow.tolerated, "tolerated failure"), (flow.failed_parents, "unsuccessful sub-graph")];
    let excused = excused.into_iter().filter(|(count, _)| *count > 0);
    own.chain(excused.map(|(count, what)| words::count(count.into(), what))).collect()
}

/// Describes a pending approval, with the command that answers it on a second line.
pub(crate) fn approval(PendingView { graph, id, prompt, tokens, .. }: &PendingView) -> String {
    let by = if tokens.is_empty() { String::new() } else { format!(" by {}", tokens.join(" or ")) };
    let (prompt, path) = (escape::flattened(prompt.trim()), hints::path(graph, id));
    format!("{id} waits for approval{by}: {prompt}\n    antfarm node approve {path}")
}

/// A line about the pending approvals that `flow` does not list, if there are any.
pub(crate) fn more_approvals(graph @ Graph { flow, .. }: &Graph) -> Option<String> {
    let more = (flow.approvals as usize).saturating_sub(flow.pending_approvals.len());
    (more > 0).then(|| format!("and {more} more; `antfarm node pending {}` lists them", graph.id))
}

/// The number of nodes that a graph skipped and succeeded without, such as an alert.
pub(crate) fn not_needed(graph: &Graph) -> u32 {
    if graph.state == "succeeded" { graph.nodes.skipped } else { 0 }
}

/// A line that names the first instances in whose results a secret was masked.
fn masking(MaskedResults { count, first }: &MaskedResults) -> String {
    let results = if *count == 1 { "result" } else { "results" };
    format!("  masking changed the {results} of {}: a secret was replaced by ***\n", words::listed(first, *count))
}

/// Lists the first instances that failed, expired or need a decision, each with its cause, and those whose result
/// was masked.
pub(crate) fn problem_lines(graph @ Graph { flow, .. }: &Graph) -> String {
    // The hints below the summary name the log of the first failure.
    let hinted = graph.troubles.iter().find(|trouble| trouble.state == "failed").map(|trouble| &trouble.id);
    let trouble = |trouble: &Trouble, note: &str| {
        let default_reason = if trouble.state == "expired" { EXPIRY } else { "no reason was recorded" };
        let cause = trouble.cause().unwrap_or_else(|| default_reason.to_owned());
        let forager = trouble.forager.as_ref().map_or_default(|name| format!(" (on forager {name})"));
        let has_more = hints::has_lines(trouble.reason.as_deref());
        let log = (has_more && hinted != Some(&trouble.id) && hints::has_log(graph, trouble))
            .then(|| format!("    its log: antfarm node logs {}\n", hints::path(&graph.id, &trouble.id)));
        format!("  {} {}{note}: {cause}{forager}\n{}", trouble.id, trouble.state, log.unwrap_or_default())
    };
    let all = graph.nodes.failed + graph.nodes.expired + graph.nodes.needs_decision;
    let listed = graph.troubles.len() + flow.tolerated_failures.len();
    let more = (all.saturating_sub(flow.failed_parents) as usize).saturating_sub(listed);
    let more = (more > 0 && listed > 0)
        .then(|| format!("  and {more} more; `antfarm graph show {} --state failed` lists failures\n", graph.id));
    let tolerated = flow.tolerated_failures.iter().map(|one| trouble(one, " (optional, tolerated)"));
    let masked = graph.masked_results.as_ref().map(masking);
    let warnings =
        graph.worker_warnings.iter().map(|it| format!("  {} warns: {}\n", it.path, escape::line(&it.message)));
    graph
        .troubles
        .iter()
        .map(|one| trouble(one, ""))
        .chain(tolerated)
        .chain(more)
        .chain(masked)
        .chain(warnings)
        .collect()
}

/// The seconds from a graph's submission to its end, by the cluster's clock.
pub(crate) fn seconds(graph: &Graph) -> Option<f64> {
    let begin: WallTime = graph.submitted_at.parse().ok()?;
    let end: WallTime = graph.finished_at.as_ref()?.parse().ok()?;
    #[expect(clippy::cast_precision_loss, reason = "for people")]
    Some(end.0.saturating_sub(begin.0) as f64 / 1_000.0)
}

/// The worst exit status among finished graphs.
pub(crate) fn worst<'g>(graphs: impl IntoIterator<Item = &'g Graph>) -> Exit {
    let succeeded = graphs.into_iter().all(|graph| graph.state == "succeeded");
    if succeeded { Exit::Done } else { Exit::Failed }
}
