//! Prints what a retry keeps and what it runs.

use antfarm_client::views::{RetryPlan, RetryStep};

use super::words;
use crate::table::{self, Table};

/// The most names in one line.
const MAX_NAMED: usize = 10;

/// The most steps in the plan of a run that has started.
const MAX_SHOWN_STEPS: usize = 20;

/// The whole plan, for a dry run.
pub(crate) fn in_full(plan: &RetryPlan, from: &str) -> String {
    let needs =
        [line("needs --repeat-irrevocable", &plan.irrevocable), line("needs --bypass-approvals", &plan.approvals)];
    steps(&plan.steps, plan.more_steps) + &notes(plan, from) + &table::lines(needs.into_iter().flatten())
}

/// The steps that run, and what the user should know about the rest.
pub(crate) fn in_short(plan: &RetryPlan, from: &str) -> String {
    let runs: Vec<RetryStep> = plan.steps.iter().filter(|step| step.action == "run").cloned().collect();
    let (shown, rest) = runs.split_at(runs.len().min(MAX_SHOWN_STEPS));
    let table = if shown.is_empty() { String::new() } else { steps(shown, rest.len() as u64) };
    table + &notes(plan, from)
}

/// How many instances run, and how many are kept.
pub(crate) fn totals(plan: &RetryPlan) -> String {
    format!("{} to run, {} kept", plan.runs, plan.keeps)
}

fn steps(steps: &[RetryStep], more: u64) -> String {
    let mut table = Table::new(&["NODE", "ACTION", "COUNT", "WHY"]);
    for step in steps {
        table.row([step.node.clone(), step.action.clone(), step.count.to_string(), why(step)]);
    }
    table.render() + &if more > 0 { format!("and {} more\n", words::count(more, "row")) } else { String::new() }
}

fn why(step: &RetryStep) -> String {
    let text = match step.reason.as_deref() {
        None if step.action == "skip" => "it was skipped, and its condition is checked again",
        None => "unchanged",
        Some("older_code") => "unchanged, but its result came from older code",
        Some("unfinished") => "it has not succeeded",
        Some("requested") => "you named it",
        Some("new") => "it is new",
        Some("changed") => "its command or arguments changed",
        Some("items_changed") => "its items changed",
        Some("files_changed") => "its inputs or outputs changed",
        Some("downstream") => "it depends on a node that is new, changed or named",
        Some("outdated") => "something before it runs again",
        Some("sub_graph") => "a part of its sub-graph runs again",
        Some("asks_again") => "it asks again, because work after it changed",
        Some(other) => other,
    };
    if step.action != "run" || step.examples == [step.node.as_str()] {
        return text.to_owned();
    }
    let more = if step.count > step.examples.len() as u64 { ", …" } else { "" };
    format!("{text} ({}{more})", step.examples.join(", "))
}

/// What the user should know about the nodes that do not run. `from` is the command's option that reruns a node.
pub(crate) fn notes(plan: &RetryPlan, from: &str) -> String {
    let older = plan.steps.iter().filter(|step| step.reason.as_deref() == Some("older_code"));
    let older: Vec<String> = older.map(|step| step.node.clone()).collect();
    let advice = |line: Option<String>, advice| line.map(|line| format!("{line}; {advice}"));
    let lines = [
        line("removed", &plan.removed),
        line("changed files", &plan.changed_files),
        advice(line("kept from older code", &older), format!("{from} NODE runs one again")),
        advice(line("a clean-up has run after", &plan.cleaned_up), format!("if it undid one of them, add {from} NODE")),
    ];
    table::lines(lines.into_iter().flatten())
}

/// The first few names after a title; `None` if there are no names.
pub(crate) fn line(title: &str, names: &[String]) -> Option<String> {
    let (named, rest) = names.split_at(names.len().min(MAX_NAMED));
    let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
    (!named.is_empty()).then(|| format!("{title}: {}{more}", named.join(", ")))
}
