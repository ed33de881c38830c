//! Random workflows: a map and reduce, with optional irrevocable work, deadlines, an alert and a clean-up.

use antfarm_model::OnDeadline;
use serde_json::json;

use super::files::BUNDLES;
use crate::history::{Action, Edits, Items, Step, StepFlow, Tool, When, Workflow};
use crate::random::Random;

/// The shortest relative deadline. A program takes 200 ms, so some deadlines are missed and others are met.
const MIN_DEADLINE_MS: u64 = 300;
const DEADLINE_RANGE_MS: u64 = 2_500;

pub(crate) fn workflow(id: String, random: &mut Random) -> Workflow {
    let (items, source) = if random.percent(70) {
        (Items::From("list".into()), &["list"][..])
    } else {
        (Items::Literal((0..random.below(4)).map(|n| json!({"n": n})).collect()), &[][..])
    };
    let mut steps = vec![
        step("list", &[], random),
        Step { for_each: Some(items), ..step("each", source, random) },
        Step { input: Some("each".into()), ..step("sum", &["each"], random) },
    ];
    if random.percent(50) {
        let tool = choose(&[Tool::Pay, Tool::Pay, Tool::PayTwice], random);
        steps.push(Step { tool, ..step("pay", &[choose(&["list", "each"], random)], random) });
    }
    for step in &mut steps {
        step.deadline_ms = random.percent(15).then(|| deadline_ms(random));
    }
    let ids: Vec<String> = steps.iter().map(|step| step.id.clone()).collect();
    let some = |random: &mut Random| ids.iter().filter(|_| random.percent(35)).cloned().collect::<Vec<_>>();
    if random.percent(70) {
        steps.push(Step { when: When::Failure, after: some(random), ..step("alert", &[], random) });
        steps.extend(random.percent(40).then(|| step("page", &["alert"], random)));
    }
    if random.percent(60) {
        let after = some(random);
        let input = after.iter().find(|id| *id == "list").cloned();
        steps.push(Step { when: When::Always, after, input, ..step("clean", &[], random) });
    }
    let on_deadline = choose(&[OnDeadline::FailGraph, OnDeadline::SkipSuccessors, OnDeadline::Continue], random);
    Workflow { id, fail_graph: random.percent(50), on_deadline, bundle: None, flow: None, is_listed: false, steps }
}

/// Gives a workflow a bundle, inputs and outputs. Some of its guarded nodes become pure, so that attempts overlap.
pub(super) fn add_files(workflow: &mut Workflow, random: &mut Random) {
    workflow.bundle = random.pick(BUNDLES);
    make_some_pure(workflow, random);
    for step in workflow.steps.iter_mut().filter(|step| step.after == ["list"]) {
        import_list(step, random);
    }
}

/// Often passes the outputs of `list` to the first node of a sub-graph, and on to the sub-graphs inside it.
fn import_list(step: &mut Step, random: &mut Random) {
    if let Some(Action::Graph(graph)) = &mut step.flow.action
        && random.percent(70)
    {
        (step.flow.import, graph.steps[0].flow.import) = (Some("list".into()), Some("list".into()));
        graph.steps.iter_mut().for_each(|inner| import_list(inner, random));
    }
}

fn make_some_pure(workflow: &mut Workflow, random: &mut Random) {
    for step in &mut workflow.steps {
        if let Some(Action::Graph(graph)) = &mut step.flow.action {
            make_some_pure(graph, random);
        } else if step.tool == Tool::Work && random.percent(50) {
            step.tool = Tool::Compute;
        }
    }
}

pub(super) fn deadline_ms(random: &mut Random) -> u64 {
    MIN_DEADLINE_MS + random.below(DEADLINE_RANGE_MS)
}

pub(super) fn step(id: &str, after: &[&str], random: &mut Random) -> Step {
    Step {
        id: id.to_owned(),
        tool: Tool::Work,
        when: When::Success,
        after: after.iter().map(ToString::to_string).collect(),
        input: None,
        for_each: None,
        failing_attempts: choose(&[0, 0, 0, 0, 0, 0, 1, 2], random),
        deadline_ms: None,
        flow: StepFlow::default(),
        edits: Edits::default(),
    }
}

pub(super) fn choose<T: Clone>(choices: &[T], random: &mut Random) -> T {
    choices[random.pick(choices.len()).unwrap_or(0)].clone()
}
