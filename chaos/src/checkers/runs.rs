//! The finished runs of workflows, each with the ledger lines of its attempts.
//!
//! The child of a sub-graph node counts as a run of its own, so every check applies at every depth.

mod expected;
mod revised;

use std::collections::BTreeMap;

use serde_json::Value;

use super::Violation;
use crate::history::{
    Document, Evidence, InstanceEnd, Items, Line, LineKind, Outcome, RunEnd, Step, Workflow, WorkflowHistory,
    is_within, name_in, path_of,
};
pub(super) use expected::Cancel;

pub(super) struct Run<'a> {
    pub(super) history: &'a WorkflowHistory,
    /// The workflow, or one of its children.
    pub(super) spec: &'a Workflow,
    pub(super) parent: Option<Parent<'a>>,
    pub(super) cancel: Option<Cancel>,
    /// The run's number as the operator counted it, from 1.
    pub(super) number: u32,
    /// The nodes that run again with all that follows them: the request's `from`, and what its revision changes.
    pub(super) from: &'a [&'a str],
    pub(super) previous: Option<&'a RunEnd>,
    pub(super) end: &'a RunEnd,
    /// The ledger lines of this run and earlier runs, in ledger order.
    pub(super) lines: &'a [&'a Line],
}

/// The instance that started a child.
#[derive(Clone, Copy)]
pub(super) struct Parent<'a> {
    pub(super) run: &'a Run<'a>,
    pub(super) step: &'a Step,
    pub(super) instance: &'a InstanceEnd,
}

/// Applies a check to every finished run.
pub(super) fn check_each(
    evidence: &Evidence,
    property: &'static str,
    check: impl Fn(&Run<'_>) -> anyhow::Result<()>,
) -> Result<(), Violation> {
    for (id, workflow) in &evidence.workflows {
        let mut previous = None;
        for ((number, run), end) in (1..).zip(&workflow.runs).zip(workflow.ends()) {
            let lines: &Vec<_> =
                &evidence.ledger.iter().filter(|line| line.graph == *id && line.fence <= end.index).collect();
            let cancel = (end.state == "cancelled").then(|| cancel(evidence, id, previous, end));
            let document = workflow.document(number);
            let changed = previous.filter(|_| run.is_revised);
            let changed = changed.map(|previous| revised::starts(workflow.document(number - 1), document, previous));
            let from: &Vec<_> = &changed.into_iter().flatten().chain(run.from.as_deref()).collect();
            let spec = &document.spec;
            Run { history: workflow, spec, parent: None, cancel, number, from, previous, end, lines }
                .visit(&check)
                .map_err(|error| Violation::new(property, format!("run {number} of {id}: {error}")))?;
            previous = Some(end);
        }
    }
    Ok(())
}

/// How a cancelled run was cancelled. A request with an unknown outcome may have hit any run.
fn cancel(evidence: &Evidence, graph: &str, previous: Option<&RunEnd>, end: &RunEnd) -> Cancel {
    let mut plain = evidence.ops.iter().filter(|op| evidence.cancellation(&op.call) == Some((graph, false)));
    let may_have_stopped = plain.any(|op| match op.returned {
        Some((_, Outcome::Ok { index, .. })) => previous.is_none_or(|it| it.index < index) && index <= end.index,
        Some((_, Outcome::Fail { .. })) => false,
        Some((_, Outcome::Unknown)) | None => true,
    });
    if may_have_stopped { Cancel::MaybeWithout } else { Cancel::WithCleanup }
}

impl<'a> Run<'a> {
    fn visit(&self, check: &impl Fn(&Run<'_>) -> anyhow::Result<()>) -> anyhow::Result<()> {
        check(self)?;
        for (step, instance) in self.instances() {
            let Some(child) = self.document().children.iter().find(|child| child.parent == instance.id) else {
                continue;
            };
            if self.end.has_child(instance) && !self.has_kept_child(step, instance) {
                Run { spec: &child.spec, parent: Some(Parent { run: self, step, instance }), ..*self }.visit(check)?;
            }
        }
        Ok(())
    }

    pub(super) fn document(&self) -> &'a Document {
        self.history.document(self.number)
    }

    /// Whether a child is unchanged since an earlier run, in which it was checked.
    fn has_kept_child(&self, step: &Step, parent: &InstanceEnd) -> bool {
        let prefix = name_in(&parent.id, "");
        let content = |end: &'a RunEnd| {
            let own = end.instances.iter().filter(|one| one.id == parent.id || one.id.starts_with(&prefix));
            let own = own.filter(|one| self.document().step(&one.node).is_some()); // a revision may remove some
            own.map(|one| (&one.id, (one, end.results.get(&one.id)))).collect::<BTreeMap<_, _>>()
        };
        let is_changed = self.from.iter().any(|from| from.starts_with(&prefix));
        step.is_done(parent)
            && !is_changed
            && !self.has_started(step, parent)
            && self.previous.map(content) == Some(content(self.end))
    }

    /// The instances with their nodes, without those of children.
    pub(super) fn instances(&self) -> impl Iterator<Item = (&'a Step, &'a InstanceEnd)> {
        self.end.instances.iter().filter_map(|one| Some((self.spec.step(&one.node)?, one)))
    }

    /// Whether a program of an instance or its child started in this run.
    pub(super) fn has_started(&self, step: &Step, instance: &InstanceEnd) -> bool {
        self.starts(&step.id).any(|line| step.index_around(&line.node, line.index) == instance.index.or(Some(0)))
    }

    /// The list of a `for_each` node, if it is known at the end of this run.
    pub(super) fn items(&self, step: &'a Step) -> Option<&'a Vec<Value>> {
        match step.for_each.as_ref()? {
            Items::Literal(items) => Some(items),
            Items::From(source) => self.end.results.get(source)?["list"].as_array(),
        }
    }

    /// Whether the attempt with this fence was assigned in this run.
    pub(super) fn has(&self, fence: u64) -> bool {
        self.previous.is_none_or(|previous| previous.index < fence)
    }

    /// The starts of a node and its children in this run.
    pub(super) fn starts(&self, node: &str) -> impl Iterator<Item = &Line> {
        let starts = self.lines.iter().copied().filter(|line| line.event == LineKind::Start && self.has(line.fence));
        starts.filter(move |line| is_within(&line.node, node))
    }

    /// The instance index and arguments of a node's attempts: those that started in this run, and those that produced a
    /// current result, possibly in an earlier run. The arguments of a sub-graph are those that its programs were given.
    pub(super) fn arguments(&self, step: &Step) -> impl Iterator<Item = (u32, &Value)> {
        self.attempts(step).map(|(_, index, args)| (index, args))
    }

    /// Like `arguments`, with each attempt's fence first.
    pub(super) fn attempts(&self, step: &Step) -> impl Iterator<Item = (u64, u32, &Value)> {
        let started =
            self.starts(&step.id).filter_map(|it| Some((it.fence, &it.node, it.index, &it.invocation.as_ref()?.args)));
        let kept = self.results(&step.id).filter_map(|(one, result)| {
            Some((result["fence"].as_u64()?, &one.node, one.index.unwrap_or(0), result.get("args")?))
        });
        started.chain(kept).filter_map(|(fence, node, index, args)| {
            let levels = path_of(&step.id).len()..path_of(node).len();
            Some((fence, step.index_around(node, index)?, levels.fold(args, |args, _| &args["given"])))
        })
    }

    /// The fences of the attempts that produced the results of a node and its children.
    pub(super) fn result_fences(&self, node: &str) -> impl Iterator<Item = u64> {
        self.results(node).filter_map(|(_, result)| result["fence"].as_u64())
    }

    fn results(&self, node: &str) -> impl Iterator<Item = (&InstanceEnd, &Value)> {
        let within = self.end.instances.iter().filter(|one| is_within(&one.node, node));
        let programs = within.filter(|one| self.history.step(&one.node).is_some_and(Step::is_program));
        programs.filter_map(|one| Some((one, self.end.results.get(&one.id)?)))
    }
}
