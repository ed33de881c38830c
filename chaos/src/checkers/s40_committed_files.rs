//! S40: a program or a client sees the graph's bundle and the committed attempts' files, complete and unmixed.
//!
//! A result names its attempt's fence, and the fence determines that attempt's files.

use anyhow::{Context as _, ensure};

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{
    Evidence, FileSet, InstanceEnd, LineKind, RESULT_NODE, RunEnd, Step, What, WorkflowEvent, name_in,
};
use crate::work::files::{bundled, outputs};

const PROPERTY: &str = "S40 only committed files";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let whole = check_plain_graphs(evidence).and_then(|()| check_downloads(evidence));
    whole.map_err(|error| Violation::new(PROPERTY, error.to_string()))?;
    check_each(evidence, PROPERTY, |run| {
        run.spec.steps.iter().filter(|step| step.is_program()).try_for_each(|step| check_inputs(run, step))
    })
}

fn check_plain_graphs(evidence: &Evidence) -> anyhow::Result<()> {
    for line in evidence.ledger.iter().filter(|line| line.event == LineKind::Start) {
        let Some(graph) = evidence.graphs.get(&line.graph) else { continue };
        ensure!(line.files == graph.bundle.map(bundled), "a program got other files than its bundle's: {line:?}");
    }
    Ok(())
}

fn check_inputs(run: &Run<'_>, step: &Step) -> anyhow::Result<()> {
    let expected = run.spec.bundle.map(|bundle| {
        let mut files = bundled(bundle);
        let producers = step.after.iter().filter(|id| run.spec.step(id).is_some_and(Step::has_outputs));
        for producer in producers.chain(&step.flow.import).flat_map(|node| run.end.instances_of(node)) {
            let name = producer.node.rsplit('.').next().unwrap_or_default();
            let place = producer.index.map_or_default(|index| format!("{name}/{index}/"));
            let placed = committed(&run.spec.id, run.end, producer).into_iter();
            files.extend(placed.map(|(path, text)| (format!("{place}{path}"), text)));
        }
        files
    });
    for start in run.starts(&step.id) {
        let (id, fence, got) = (&step.id, start.fence, &start.files);
        ensure!(*got == expected, "{id} (fence {fence}) got {got:?}, but the committed files are {expected:?}");
    }
    Ok(())
}

fn check_downloads(evidence: &Evidence) -> anyhow::Result<()> {
    for record in &evidence.records {
        let What::Workflow { graph, event: WorkflowEvent::Downloaded { run, instance, files } } = &record.what else {
            continue;
        };
        let end = evidence.workflows.get(graph).and_then(|workflow| workflow.ends().find(|end| end.run == *run));
        let end = end.with_context(|| format!("run {run} of {graph} was downloaded before it ended"))?;
        let expected = end.instances.iter().find(|it| it.id == *instance).map(|it| committed(graph, end, it));
        ensure!(
            Some(files) == expected.as_ref(),
            "a client got {files:?} from {graph}/{instance}, but the committed files are {expected:?}"
        );
    }
    Ok(())
}

/// The outputs of the attempt that produced an instance's result. Empty without a result, or if an operator gave it.
fn committed(graph: &str, end: &RunEnd, instance: &InstanceEnd) -> FileSet {
    let inner = name_in(&instance.id, RESULT_NODE);
    let node = end.instances_of(&inner).next().unwrap_or(instance);
    let fence = end.results.get(&instance.id).and_then(|result| result["fence"].as_u64());
    fence.map_or_default(|fence| outputs((graph, &node.node, node.index.unwrap_or(0)), fence))
}
