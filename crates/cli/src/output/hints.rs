//! Suggests the next commands for a graph, depending on its state.

use antfarm_client::views::{Graph, ScheduledAs, Trouble};

use crate::table;

/// The maximum length of a graph id.
const MAX_ID_CHARS: usize = 128;

/// Suggested commands, one per line and ready to paste. Empty if the user can only wait.
/// `reference` is the name that the user gave the graph.
pub(crate) fn of(reference: &str, graph: &Graph) -> String {
    if graph.archived {
        return of_archived(reference, graph);
    }
    let Graph { id, nodes, flow, .. } = graph;
    let mut hints = Vec::new();
    let after_fix = match &graph.schedule {
        Some(ScheduledAs { id, time, .. }) => {
            format!("antfarm schedule apply FILE; antfarm schedule rerun {id} --at {time}")
        }
        None => format!("antfarm graph retry {id} --with FILE"),
    };
    let first = |state: &str| graph.troubles.iter().find(|trouble| trouble.state == state);
    if let Some(trouble) = first("needs_decision") {
        hints.push(format!("decide:       antfarm node explain {}", path(id, &trouble.id)));
    }
    if let Some(trouble) = first("failed").filter(|_| nodes.needs_decision == 0) {
        let path = path(id, &trouble.id);
        let logs = has_log(graph, trouble).then(|| format!("; antfarm node logs {path}"));
        hints.push(format!("inspect it:   antfarm node explain {path}{}", logs.unwrap_or_default()));
    }
    match graph.state.as_str() {
        "succeeded" => hints.push(format!("its results:  antfarm graph results {id}")),
        "failed" if let Some(node) = flow.out_of_memory.first() => {
            hints.push(format!("fix it:       raise resources.memory of {node}, then: {after_fix}"));
        }
        "failed" | "expired" | "cancelled" if graph.finished_at.is_some() => {
            hints.push(format!("retry it:     antfarm graph retry {id}"));
            hints.extend((graph.state != "cancelled").then(|| format!("after a fix:  {after_fix}")));
        }
        "paused" => hints.push(format!("resume it:    antfarm graph resume {id}")),
        "running" if nodes.ready > 0 => {
            hints.push(format!("why not yet:  antfarm graph show {id} --state ready; antfarm node explain {id}/NODE"));
        }
        _ => {}
    }
    table::lines(hints.into_iter().map(|hint| format!("  {hint}")))
}

/// Whether a failed instance can have a log that says more than its cause. A worker that does not start has one.
pub(super) fn has_log(graph: &Graph, trouble: &Trouble) -> bool {
    !graph.flow.without_attempt.contains(&trouble.id) && (!trouble.not_started || has_lines(trouble.reason.as_deref()))
}

/// Whether a failure's message has more than one line.
pub(crate) fn has_lines(message: Option<&str>) -> bool {
    message.is_some_and(|message| message.trim_end().contains('\n'))
}

fn of_archived(reference: &str, graph: &Graph) -> String {
    match graph.troubles.iter().find(|trouble| trouble.state == "failed") {
        Some(trouble) => {
            let command = if has_log(graph, trouble) { "logs" } else { "show" };
            format!("  inspect it:   antfarm node {command} {}\n", path(reference, &trouble.id))
        }
        None => format!("  its results:  antfarm graph results {reference}\n"),
    }
}

/// The next graph id in the series `nightly`, `nightly-2`, `nightly-3`.
pub(crate) fn next_id(id: &str) -> String {
    // Increment only a one-digit suffix, because a longer number may be part of a date.
    let numbered = id.rsplit_once('-').filter(|(_, number)| number.len() == 1 && *number != "0");
    let next = match numbered.and_then(|(name, number)| Some((name, number.parse::<u32>().ok()?))) {
        Some((name, number)) => format!("{name}-{}", number + 1),
        None => format!("{id}-2"),
    };
    if next.len() > MAX_ID_CHARS { "NEW-ID".to_owned() } else { next }
}

/// `GRAPH/NODE`, quoted for a shell if necessary.
pub(crate) fn path(graph: &str, node: &str) -> String {
    let path = format!("{graph}/{node}");
    if path.contains('[') { format!("'{path}'") } else { path }
}

/// The command that lists the nodes in the sub-graph of `parent`, or the instances of a whole array node.
pub(crate) fn sub_graph(graph: &str, parent: &str) -> String {
    let quote = if parent.contains('[') { "'" } else { "" };
    format!("antfarm graph show {graph} --parent {quote}{parent}{quote}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_suggested_graph_id_increments_a_one_digit_suffix_or_else_adds_the_suffix_2() {
        for (id, next) in
            [("nightly", "nightly-2"), ("nightly-2", "nightly-3"), ("a-b", "a-b-2"), ("x-0", "x-0-2"), ("a-9", "a-10")]
        {
            assert_eq!(next_id(id), next);
        }
        assert_eq!(next_id("nightly-2026-11-30"), "nightly-2026-11-30-2", "a day is no number of a series");
        assert_eq!(next_id(&"a".repeat(127)), "NEW-ID");
    }
}
