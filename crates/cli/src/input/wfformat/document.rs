//! Deserializes and validates a WfFormat 1.5 document.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::released_float;
use serde::de::{Error, IgnoredAny};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::Task;

/// The fields that the conversion needs. All others are ignored.
#[derive(Deserialize)]
pub(super) struct Document {
    #[serde(default)]
    pub(super) name: String,
    workflow: Workflow,
}

#[derive(Deserialize)]
struct Workflow {
    specification: Specification,
    #[serde(default)]
    execution: Execution,
}

#[derive(Deserialize)]
struct Specification {
    tasks: Vec<SpecifiedTask>,
}

#[derive(Deserialize)]
struct SpecifiedTask {
    id: String,
    #[serde(default)]
    parents: Vec<String>,
    #[serde(default)]
    children: Vec<String>,
}

#[derive(Deserialize, Default)]
struct Execution {
    #[serde(default)]
    tasks: Vec<ExecutedTask>,
}

#[derive(Deserialize)]
struct ExecutedTask {
    id: String,
    #[serde(rename = "runtimeInSeconds", default, deserialize_with = "runtime")]
    runtime_s: Option<f64>,
}

/// The last digit can decide how a runtime is rounded, and a resubmitted workflow must keep its digest.
fn runtime<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<f64>, D::Error> {
    let invalid = || D::Error::custom("runtimeInSeconds must be a number");
    let json = Option::<&RawValue>::deserialize(deserializer)?;
    json.map(|json| released_float::parse(json.get()).ok_or_else(invalid)).transpose()
}

/// Detects a workflow by the fields that only this format has.
pub(crate) fn is_wfformat(bytes: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Signature {
        #[serde(rename = "schemaVersion")]
        _schema_version: IgnoredAny,
        #[serde(rename = "workflow")]
        _workflow: IgnoredAny,
    }
    serde_json::from_slice::<Signature>(bytes).is_ok()
}

impl Document {
    pub(super) fn read(bytes: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(bytes).map_err(|why| format!("not a WfFormat 1.5 document: {why}"))
    }

    /// The tasks in document order, or all errors in their links.
    pub(super) fn tasks(&self) -> Result<Vec<Task<'_>>, Vec<String>> {
        let specified = &self.workflow.specification.tasks;
        let mut errors = Vec::new();
        if specified.is_empty() {
            errors.push("workflow.specification.tasks is empty; a graph has at least one node".to_owned());
        }
        let mut parents_of = BTreeMap::new();
        for task in specified {
            let parents: BTreeSet<&str> = task.parents.iter().map(String::as_str).collect();
            if parents_of.insert(task.id.as_str(), parents).is_some() {
                errors.push(format!("task {}: another task has this id", task.id));
            }
        }
        for task in specified {
            check_links(task, &parents_of, &mut errors);
        }
        let executed = &self.workflow.execution.tasks;
        let runtimes: BTreeMap<&str, Option<f64>> =
            executed.iter().map(|task| (task.id.as_str(), task.runtime_s)).collect();
        let tasks = specified.iter().map(|task| Task {
            id: &task.id,
            parents: distinct(&task.parents),
            runtime_s: runtimes.get(task.id.as_str()).copied().flatten(),
        });
        if errors.is_empty() { Ok(tasks.collect()) } else { Err(errors) }
    }
}

/// Checks that links name existing tasks, and that each child lists its parent, so that no edge is silently lost.
fn check_links(task: &SpecifiedTask, parents_of: &BTreeMap<&str, BTreeSet<&str>>, errors: &mut Vec<String>) {
    for parent in &task.parents {
        if !parents_of.contains_key(parent.as_str()) {
            errors.push(format!("task {}: its parent {parent} is not a task of this workflow", task.id));
        }
    }
    for child in &task.children {
        match parents_of.get(child.as_str()) {
            None => errors.push(format!("task {}: its child {child} is not a task of this workflow", task.id)),
            Some(parents) if !parents.contains(task.id.as_str()) => {
                errors.push(format!("task {}: its child {child} does not name it as a parent", task.id));
            }
            Some(_) => {}
        }
    }
}

/// Removes duplicates and keeps the order.
fn distinct(names: &[String]) -> Vec<&str> {
    let mut seen = BTreeSet::new();
    names.iter().map(String::as_str).filter(|name| seen.insert(*name)).collect()
}
