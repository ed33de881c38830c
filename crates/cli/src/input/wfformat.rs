//! Converts a WfCommons workflow (WfFormat 1.5) to a graph with the same edges, whose nodes simulate the tasks'
//! recorded runtimes.

mod document;
mod names;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use antfarm_model::{Manifest, Name};
use serde_json::{Map, Value};

use document::Document;
pub(crate) use document::is_wfformat;
pub(crate) use names::sanitized;

/// How the tasks of a workflow become nodes.
#[derive(Debug, Clone)]
pub(crate) struct Conversion {
    /// The id of the graph. `None` uses the document's name.
    pub(crate) id: Option<Name>,
    /// The factor by which each task's recorded runtime is multiplied.
    pub(crate) time_scale: f64,
    /// The tool of every node.
    pub(crate) tool: Name,
    /// Extra arguments for every node. They can override the argument `ms`, which holds the scaled runtime.
    pub(crate) args: Map<String, Value>,
}

impl Conversion {
    /// The default time scale, at which one recorded second becomes one millisecond.
    pub(crate) const DEFAULT_TIME_SCALE: f64 = 0.001;

    /// Converts a workflow to a graph in JSON, or returns all errors in the workflow.
    pub(crate) fn convert(&self, bytes: &[u8]) -> Result<String, Vec<String>> {
        let document = Document::read(bytes).map_err(|error| vec![error])?;
        let tasks = document.tasks()?;
        let names = names::of(tasks.iter().map(|task| task.id));
        let mut errors = Vec::new();
        let mut json = format!("{{\"id\":{},\"nodes\":{{", quoted(&self.graph_id(&document)));
        for (number, task) in tasks.iter().enumerate() {
            let ms = self.ms(task.runtime_s).unwrap_or_else(|why| {
                errors.push(format!("task {}: {why}", task.id));
                0
            });
            if number > 0 {
                json.push(',');
            }
            self.write_node(&mut json, &names[task.id], ms, task.parents.iter().map(|parent| &*names[*parent]));
        }
        json.push_str("}}");
        if errors.is_empty() { Ok(json) } else { Err(errors) }
    }

    fn graph_id(&self, document: &Document) -> String {
        self.id.as_ref().map_or_else(|| names::sanitized(&document.name), ToString::to_string)
    }

    /// A node's duration in milliseconds. At time scale zero, the task needs no recorded runtime.
    fn ms(&self, runtime_s: Option<f64>) -> Result<u64, String> {
        const MAX_MS: f64 = 365.0 * 86_400_000.0;
        if self.time_scale == 0.0 {
            return Ok(0);
        }
        let Some(runtime_s) = runtime_s else {
            return Err("no runtimeInSeconds is recorded; --time-scale 0 runs it without".to_owned());
        };
        let ms = (runtime_s * self.time_scale * 1_000.0).round();
        if (0.0..=MAX_MS).contains(&ms) {
            #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "whole and in range")]
            Ok(ms as u64)
        } else {
            Err(format!("runtimeInSeconds {runtime_s} × {} is not a valid duration for a node", self.time_scale))
        }
    }

    fn write_node<'a>(&self, json: &mut String, name: &str, ms: u64, parents: impl Iterator<Item = &'a str>) {
        let mut args = Map::new();
        args.insert("ms".to_owned(), ms.into());
        args.extend(self.args.clone());
        let tool = quoted(self.tool.as_str());
        let _ = write!(json, "{}:{{\"tool\":{tool},\"args\":{}", quoted(name), Value::Object(args)); // cannot fail
        let parents: Vec<String> = parents.map(quoted).collect();
        if !parents.is_empty() {
            let _ = write!(json, ",\"after\":[{}]", parents.join(","));
        }
        if let Some(timeout_ms) = timeout_ms(ms) {
            let _ = write!(json, ",\"timeout\":\"{timeout_ms}ms\"");
        }
        json.push('}');
    }
}

/// The timeout for a node that runs for `ms`: twice that time, or `None` if the default timeout is at least as long.
fn timeout_ms(ms: u64) -> Option<u64> {
    let doubled = ms.saturating_mul(2);
    (doubled > Manifest::DEFAULT_TIMEOUT.0).then_some(doubled)
}

fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

/// A task's id, parents and recorded runtime.
struct Task<'d> {
    id: &'d str,
    parents: Vec<&'d str>,
    runtime_s: Option<f64>,
}

/// Maps task ids to node names.
type Names<'d> = BTreeMap<&'d str, String>;

#[cfg(test)]
mod tests;
