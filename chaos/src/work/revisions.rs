//! Random revisions of a workflow. A node keeps its tool, dependencies and conditions for as long as it exists.

use super::files::BUNDLES;
use super::workflows::step;
use crate::history::{Action, RunEnd, Step, When, Workflow, path_of};
use crate::random::Random;

/// The start of an added node's name. It sorts before all others, so a new node shifts the numbers of its siblings.
const ADDED: &str = "added";

/// A document that differs from `current`, whose latest run ended as `end`.
pub(super) fn revise(current: &Workflow, end: &RunEnd, random: &mut Random) -> Workflow {
    let mut revised = current.clone();
    while revised == *current {
        edit(&mut revised, end, random);
        if revised.bundle.is_some() && random.percent(20) {
            revised.bundle = random.pick(BUNDLES);
        }
    }
    reorder(&mut revised, random);
    revised
}

/// Shuffles the nodes of half of the graphs and sub-graphs.
fn reorder(graph: &mut Workflow, random: &mut Random) {
    if random.percent(50) {
        graph.is_listed = true;
        graph.steps.sort_by_cached_key(|_| random.next());
    }
    for step in &mut graph.steps {
        if let Some(Action::Graph(inner)) = &mut step.flow.action {
            reorder(inner, random);
        }
    }
}

/// Edits a graph and its sub-graphs. Most nodes stay as they are, so that there are results to keep.
fn edit(graph: &mut Workflow, end: &RunEnd, random: &mut Random) {
    let is_submitted = !graph.id.is_empty();
    graph.steps.retain(|step| !(step.id.starts_with(ADDED) && random.percent(40)));
    for step in &mut graph.steps {
        let has_failed = end.instances.iter().any(|one| one.has_failed() && path_of(&one.node).contains(&&*step.id));
        let is_delicate = step.tool.is_irrevocable() || step.after.iter().any(|id| id == "ask" || id == "go");
        if !step.is_approval() && random.percent(if has_failed || is_delicate { 50 } else { 8 }) {
            (step.edits.arguments, step.failing_attempts) = (end.run, 0);
        }
        match &mut step.flow.action {
            None if random.percent(15) => step.edits.settings = end.run,
            Some(Action::Graph(inner)) if random.percent(40) => edit(inner, end, random),
            None | Some(_) => {}
        }
    }
    let id = format!("{ADDED}{}", end.run);
    if graph.step(&id).is_none() && random.percent(if is_submitted { 60 } else { 40 }) {
        let is_ordinary = |step: &&Step| !step.id.starts_with(ADDED) && !graph.is_or_follows(step, has_when);
        let ordinary: Vec<&str> = graph.steps.iter().filter(is_ordinary).map(|step| step.id.as_str()).collect();
        let after = random.pick(ordinary.len() + 1).and_then(|position| ordinary.get(position).copied());
        let added = step(&id, after.as_slice(), random);
        graph.steps.push(added);
    }
}

fn has_when(step: &Step) -> bool {
    step.when != When::Success
}
