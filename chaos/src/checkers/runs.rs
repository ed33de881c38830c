//! The finished runs of workflows, each with the ledger lines of its attempts.

use serde_json::Value;

use super::Violation;
use crate::history::{Evidence, Items, Line, LineKind, RunEnd, Step, Workflow};

pub(super) struct Run<'a> {
    pub(super) spec: &'a Workflow,
    /// The run's number as the operator counted it, from 1.
    pub(super) number: u32,
    pub(super) from: Option<&'a str>,
    pub(super) previous: Option<&'a RunEnd>,
    pub(super) end: &'a RunEnd,
    /// The ledger lines of this run and earlier runs, in ledger order.
    pub(super) lines: Vec<&'a Line>,
}

/// Applies a check to every finished run.
pub(super) fn check_each<'a>(
    evidence: &'a Evidence,
    property: &'static str,
    check: impl Fn(&Run<'a>) -> anyhow::Result<()>,
) -> Result<(), Violation> {
    for (id, workflow) in &evidence.workflows {
        let mut previous = None;
        for ((number, run), end) in (1..).zip(&workflow.runs).zip(workflow.ends()) {
            let lines = evidence.ledger.iter().filter(|line| line.graph == *id && line.fence <= end.index).collect();
            check(&Run { spec: &workflow.spec, number, from: run.from.as_deref(), previous, end, lines })
                .map_err(|error| Violation::new(property, format!("run {number} of {id}: {error}")))?;
            previous = Some(end);
        }
    }
    Ok(())
}

impl<'a> Run<'a> {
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

    /// The starts of a node in this run.
    pub(super) fn starts(&self, node: &str) -> impl Iterator<Item = &Line> {
        let starts = self.lines.iter().copied().filter(|line| line.event == LineKind::Start && self.has(line.fence));
        starts.filter(move |line| line.node == node)
    }

    /// The instance index and arguments of a node's attempts: those that started in this run, and those that produced a
    /// current result, possibly in an earlier run.
    pub(super) fn arguments(&self, node: &str) -> impl Iterator<Item = (u32, &Value)> {
        let started = self.starts(node).filter_map(|line| Some((line.index, &line.invocation.as_ref()?.args)));
        let kept = self.end.instances_of(node).filter_map(|instance| {
            Some((instance.index.unwrap_or(0), self.end.results.get(&instance.id)?.get("args")?))
        });
        started.chain(kept)
    }

    /// The fences of the attempts that produced a node's results.
    pub(super) fn result_fences(&self, node: &str) -> impl Iterator<Item = u64> {
        self.end.instances_of(node).filter_map(|instance| self.end.results.get(&instance.id)?["fence"].as_u64())
    }
}
