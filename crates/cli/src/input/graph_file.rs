//! Loads a graph file for submission: selects its format and id, validates it and builds the request body.

use std::path::Path;

use antfarm_client::{Client, Submitted};
use antfarm_model::document::{self, ReadOptions, ScheduleFile};
use antfarm_model::{Fault, GraphDefinition, Limits, Name};
use clap::ValueEnum;

use crate::exit::Stop;
use crate::input::source::{self, Source};
use crate::input::wfformat::{self, Conversion};
use crate::input::{body, error_positions};
use crate::output::{hints, words};

/// Graphs whose JSON is longer than this are sent as NDJSON.
const NDJSON_FROM_BYTES: usize = 8 << 20;

/// Generous limits for local validation. The cluster applies its own, which may be lower.
const LOCAL_LIMITS: Limits = Limits {
    graph_bytes: 256 << 20,
    nodes: 10_000_000,
    entry_bytes: 64 << 20,
    result_bytes: 16 << 20,
    frame_bytes: 128 << 20,
};

/// What a file may be written in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Detect from the content: a file with `schemaVersion` and `workflow` is wfformat
    Auto,
    /// A graph in YAML or JSON
    Antfarm,
    /// A WfCommons workflow in WfFormat 1.5
    Wfformat,
}

/// A graph that is ready to be submitted.
pub(crate) struct Submission {
    /// The validated graph.
    pub(crate) graph: GraphDefinition,
    /// The file's name in messages.
    pub(crate) file: String,
    /// The file's content. `None` for a converted workflow, whose lines do not correspond to the graph.
    text: Option<Vec<u8>>,
    /// The options with which `text` was parsed.
    options: ReadOptions,
    /// The request body.
    body: String,
    /// Whether the body has one node per line.
    is_ndjson: bool,
}

impl Submission {
    /// Reads and validates a file. `conversion` controls how a workflow is converted, and can set the graph's id.
    pub(crate) fn read(
        path: &Path,
        format: Format,
        conversion: &Conversion,
        mut options: ReadOptions,
    ) -> anyhow::Result<Self> {
        let source = Source::read(path)?;
        let Source { name, bytes } = &source;
        if format == Format::Wfformat || (format == Format::Auto && wfformat::is_wfformat(bytes)) {
            let id = conversion.id.clone().or_else(|| stem(path));
            let converted = Conversion { id, ..conversion.clone() }.convert(bytes);
            let json = converted.map_err(|errors| invalid_error(name, &errors))?;
            options.format = document::Format::Json;
            return Self::checked(name, json.as_bytes(), options);
        }
        options.id.clone_from(&conversion.id);
        let language = options.format;
        let checked = Self::checked(name, bytes, options).map_err(|error| {
            if ScheduleFile::is_schedule(bytes, &Limits::default(), language) {
                return Stop::refused(format!("{name} is a schedule, not a graph; use `antfarm schedule apply`"));
            }
            error
        })?;
        Ok(Self { text: Some(source.bytes), ..checked })
    }

    /// Submits the graph; retries are safe, because submission is idempotent. Adds positions in the file to the
    /// cluster's validation errors.
    pub(crate) async fn send(&self, client: &Client) -> anyhow::Result<Submitted> {
        let kind = if self.is_ndjson { "application/x-ndjson" } else { "application/json" };
        client.submit(self.body.clone(), kind).await.map_err(|error| {
            let tree = self.text.as_ref().and_then(|text| document::expand(text, &LOCAL_LIMITS, &self.options).ok());
            error_positions::with_positions(&self.file, tree.as_ref(), error)
        })
    }

    /// The node count, and the instance count if it differs.
    pub(crate) fn sizes(&self) -> String {
        words::sizes(
            self.graph.nodes.len() as u64,
            self.graph.nodes.iter().map(|node| u64::from(node.instances())).sum(),
        )
    }

    /// The message that confirms the submission.
    pub(crate) fn confirmation(&self, answer: &Submitted) -> String {
        let id = self.graph.id.as_str();
        if answer.new {
            return format!("{id} submitted: {}", self.sizes());
        }
        if answer.graph.finished_at.is_none() {
            return format!("{id} was submitted before; the existing graph continues");
        }
        let (state, next) = (&answer.graph.state, hints::next_id(id));
        let file = if self.file == source::STANDARD_INPUT { "-" } else { &self.file };
        let advice = if state == "succeeded" {
            let params = if self.options.params.is_empty() { "" } else { " (with the same --param options)" };
            format!("run it again: antfarm submit --id {next} {file}{params}")
        } else {
            format!("retry it:     antfarm graph retry {id} (a new id would repeat what has succeeded)")
        };
        format!(
            "{id} was submitted before and {}: nothing runs again\n  {advice}",
            crate::output::words::state_phrase(state)
        )
    }

    /// Validates a graph and builds the request body. The body has parameters and aliases already expanded, so the
    /// cluster does not need `options` and need not support either feature.
    fn checked(name: &str, bytes: &[u8], options: ReadOptions) -> anyhow::Result<Self> {
        let invalid = |errors: Vec<Fault>| invalid_error(name, &errors);
        let graph = document::read_graph(bytes, &LOCAL_LIMITS, &options).map_err(invalid)?;
        let tree = document::expand(bytes, &LOCAL_LIMITS, &options).map_err(invalid)?;
        let json = body::json(&tree);
        let is_ndjson = json.len() > NDJSON_FROM_BYTES;
        let body = if is_ndjson { body::ndjson(&tree) } else { json };
        Ok(Self { graph, file: name.to_owned(), text: None, options, body, is_ndjson })
    }
}

/// A workflow's default id is its file stem. Standard input has none.
fn stem(path: &Path) -> Option<Name> {
    let stem = path.file_stem().filter(|_| path.as_os_str() != "-")?;
    Name::new(&wfformat::sanitized(&stem.to_string_lossy())).ok()
}

fn invalid_error(name: &str, errors: &[impl std::fmt::Display]) -> anyhow::Error {
    let errors: Vec<String> = errors.iter().map(|error| format!("  {name}:{error}")).collect();
    Stop::refused(format!("{name} was not submitted: it is not a valid graph\n{}", errors.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_workflows_default_graph_id_is_its_sanitized_file_stem() {
        assert_eq!(stem(Path::new("some/montage 05.json")), Name::new("montage_05").ok());
        assert_eq!(stem(Path::new("-")), None);
    }
}
