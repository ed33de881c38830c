//! Loads a graph file for submission: selects its format and id, validates it and builds the request body.

use std::path::Path;

use antfarm_client::api::ProblemType;
use antfarm_client::api::requests::RunOptions;
use antfarm_client::views::{Graph, GraphRetry, WarningView};
use antfarm_client::{Client, ClientError, SubmitOptions, SubmittedGraph, view};
use antfarm_model::document::{self, GIVEN_PARAMS_KEY, ReadOptions, ScheduleFile, Tree, kept_text};
use antfarm_model::{Fault, GraphDefinition, Limits, Name, NodeDefinition};
use clap::ValueEnum;

use crate::console::Console;
use crate::exit::Stop;
use crate::input::bundle::{self, Packed, Selection, SizeLimits};
use crate::input::source::{self, Source};
use crate::input::wfformat::{self, Conversion};
use crate::input::{body, datasets, error_positions};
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
    /// Warnings about the text as written, which the cluster does not receive.
    warnings: Vec<Fault>,
    /// The request body.
    body: String,
    /// Whether the body has one node per line.
    is_ndjson: bool,
    /// The graph's `files` and local inputs, if it has any.
    selection: Option<Selection>,
    /// Their bundle, after [`Self::pack`].
    pub(crate) bundle: Option<Packed>,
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
            return Self::checked(path, name, json.as_bytes(), options);
        }
        options.id.clone_from(&conversion.id);
        Self::of_source(path, source, options)
    }

    /// Validates a graph in YAML or JSON that has been read from `path`.
    pub(crate) fn of_source(path: &Path, source: Source, mut options: ReadOptions) -> anyhow::Result<Self> {
        let Source { name, bytes } = &source;
        let language = options.format;
        options.includes = document::Includes::of_document(bytes, &LOCAL_LIMITS, language, &mut source::beside(path));
        let checked = Self::checked(path, name, bytes, options).map_err(|error| {
            if ScheduleFile::is_schedule(bytes, &Limits::default(), language) {
                return Stop::refused(format!("{name} is a schedule, not a graph; use `antfarm schedule apply`"));
            }
            error
        })?;
        Ok(Self { text: Some(source.bytes), ..checked })
    }

    /// Reads and validates the next document of `graph`. Parameters that `options` lacks keep their values.
    pub(crate) fn read_revision(path: &Path, graph: &Graph, mut options: ReadOptions) -> anyhow::Result<Self> {
        let Source { name, bytes } = Source::read(path)?;
        if ScheduleFile::is_schedule(&bytes, &Limits::default(), options.format) {
            return Err(Stop::refused(format!(
                "{name} is a schedule, not a graph; use `antfarm schedule apply`, then `antfarm schedule rerun`"
            )));
        }
        options.id = Some(Name::new(&graph.id)?);
        options.includes =
            document::Includes::of_document(&bytes, &LOCAL_LIMITS, options.format, &mut source::beside(path));
        document::keep_params(&bytes, &LOCAL_LIMITS, &graph.params, &mut options);
        let checked = Self::checked(path, &name, &bytes, options)?;
        Ok(Self { text: Some(bytes), ..checked })
    }

    /// The id in the file, if it has one.
    pub(crate) fn own_id(&self) -> Option<Name> {
        let mut options = self.options.clone();
        options.id = None;
        Some(document::read_graph_with_warnings(self.text.as_ref()?, &LOCAL_LIMITS, &options).ok()?.0.id)
    }

    /// Packs the graph within the cluster's limits, and sends its datasets.
    pub(crate) async fn prepare(&mut self, client: &Client, console: &Console) -> anyhow::Result<()> {
        let Some(selection) = &self.selection else { return Ok(()) };
        self.pack(selection.limits(client).await?, console)?;
        self.send_datasets(client, console).await
    }

    /// Sends the local inputs of a packed graph, unless the cluster has them. It keeps them for ten minutes.
    pub(crate) async fn send_datasets(&self, client: &Client, console: &Console) -> anyhow::Result<()> {
        datasets::send(self.bundle.as_ref().map_or(&[], |packed| &packed.datasets), client, console).await
    }

    /// Packs the graph's `files` into a bundle, and replaces its local inputs by datasets.
    pub(crate) fn pack(&mut self, limits: SizeLimits, console: &Console) -> anyhow::Result<()> {
        let packed = self.selection.as_ref().map(|selection| selection.pack(limits, console)).transpose();
        self.bundle = packed.map_err(|error| {
            let position = self.tree().and_then(|tree| error_positions::position(&tree, &error.path));
            let (file, error) = (&self.file, Fault { position, ..error });
            Stop::refused(format!("{file} was not submitted: its files cannot be packed\n  {file}:{error}"))
        })?;
        if self.bundle.as_ref().is_some_and(|packed| !packed.datasets.is_empty()) {
            self.rewrite(|_| ());
        }
        Ok(())
    }

    /// Makes the request body from the file again, with the datasets and with the changes of `edit`.
    pub(crate) fn rewrite(&mut self, edit: impl FnOnce(&mut Tree<'_>)) {
        let Some(mut tree) = self.tree() else { return };
        datasets::replace_paths(&mut tree, self.bundle.as_ref().map_or(&[], |packed| &packed.datasets));
        edit(&mut tree);
        self.body = if self.is_ndjson { body::ndjson(&tree) } else { body::json(&tree) };
    }

    /// Submits the graph with its bundle; retries are safe, because submission is idempotent. Adds positions in the file
    /// to the cluster's validation errors.
    pub(crate) async fn send(&self, client: &Client) -> anyhow::Result<SubmittedGraph> {
        let options = view!(SubmitOptions { bundle: self.bundle.as_ref().map(|bundle| bundle.digest) });
        let submit = || async {
            match client.submit_graph_with(self.annotated_body(), self.media_type(), options).await {
                // Release 0.1.0 refuses fields that start with `x-`.
                Err(ClientError::Refused(problem))
                    if problem
                        .faults
                        .iter()
                        .any(|it| [GIVEN_PARAMS_KEY, kept_text::KEY].contains(&it.path.as_str())) =>
                {
                    client.submit_graph_with(self.body.clone(), self.media_type(), options).await
                }
                answer => answer,
            }
        };
        match self.with_bundle(client, submit).await {
            Ok(submitted) => Ok(submitted),
            Err(ClientError::Refused(mut problem))
                if self.bundle.is_some() && problem.problem_type() == ProblemType::Conflict =>
            {
                problem.detail += "; changing one of its `files` or local inputs also makes another graph";
                Err(ClientError::Refused(problem).into())
            }
            Err(error) => Err(self.with_positions(or_too_old(error, &self.graph, client).await)),
        }
    }

    /// Continues the graph of the same id with this document and its bundle.
    pub(crate) async fn revise(&self, client: &Client, options: &RunOptions) -> Result<GraphRetry, ClientError> {
        let (id, bundle) = (self.graph.id.as_str(), self.bundle.as_ref().map(|bundle| bundle.digest));
        let revise = || client.revise_graph(id, (self.annotated_body(), self.media_type()), bundle, options);
        self.with_bundle(client, revise).await
    }

    /// Adds positions in the file to the cluster's validation errors.
    pub(crate) fn with_positions(&self, error: ClientError) -> anyhow::Error {
        error_positions::with_positions(&self.file, self.tree().as_ref(), error)
    }

    async fn with_bundle<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        client: &Client,
        request: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        match &self.bundle {
            None => request().await,
            Some(Packed { digest, archive, .. }) => client.with_bundle(*digest, archive.clone(), request).await,
        }
    }

    const fn media_type(&self) -> &'static str {
        if self.is_ndjson { "application/x-ndjson" } else { "application/json" }
    }

    /// The body with the text as written and the parameters that it has substituted, for a later revision.
    fn annotated_body(&self) -> String {
        let Some(fields) = self.body.strip_prefix('{') else { return self.body.clone() };
        let params = Some(&self.graph.params).filter(|params| !params.is_empty());
        let text = self.text.as_deref().filter(|text| text.len().max(self.body.len()) <= kept_text::MAX_BYTES);
        let text = text.filter(|_| kept_text::is_wanted(&self.graph)).and_then(|text| std::str::from_utf8(text).ok());
        let text = text.map(|text| format!("\"{}\":{},", kept_text::KEY, serde_json::json!(text)));
        let params = params.map(|params| format!("\"{GIVEN_PARAMS_KEY}\":{},", serde_json::json!(params)));
        format!("{{{}{}{fields}", text.unwrap_or_default(), params.unwrap_or_default())
    }

    /// Prints and returns the warnings about the text, and those of the cluster that do not repeat them.
    pub(crate) fn warn(&self, of_cluster: &[WarningView], console: &Console) -> Vec<WarningView> {
        let mut warnings = self.warnings.clone();
        warnings.extend(self.bundle.iter().flat_map(|bundle| bundle.warnings(&self.graph)));
        for WarningView { path, message } in of_cluster.iter().cloned() {
            if self.warnings.iter().all(|own| own.message != message) {
                warnings.push(Fault { path, position: None, message });
            }
        }
        for warning in &warnings {
            console.notice(&warning_line(&self.file, warning));
        }
        warnings.into_iter().map(|Fault { path, message, .. }| WarningView { path, message }).collect()
    }

    /// The document with its parameters filled in. `None` for a converted workflow.
    pub(crate) fn tree(&self) -> Option<Tree<'_>> {
        document::expand(self.text.as_ref()?, &LOCAL_LIMITS, &self.options).ok()
    }

    /// The node count, and the instance count if it differs.
    pub(crate) fn sizes(&self) -> String {
        words::sizes(
            self.graph.nodes.len() as u64,
            self.graph.nodes.iter().map(|node| u64::from(node.instances())).sum(),
        )
    }

    /// The message that confirms the submission. If the graph had already finished, `advice` says how to run it again.
    pub(crate) fn confirmation(&self, answer: &SubmittedGraph, advice: &str) -> String {
        let id = self.graph.id.as_str();
        if answer.new {
            let bundle = self.bundle.as_ref().map(|bundle| format!(", with {}", bundle.summary()));
            return format!("{id} submitted: {}{}", self.sizes(), bundle.unwrap_or_default());
        }
        if answer.graph.finished_at.is_none() {
            return format!("{id} was submitted before; the existing graph continues");
        }
        let state = crate::output::words::state_phrase(&answer.graph.state);
        format!("{id} was submitted before and {state}: nothing runs again\n  {advice}")
    }

    /// How to run the graph again on a cluster where it has finished in this state.
    pub(crate) fn rerun_advice(&self, state: &str) -> String {
        let id = self.graph.id.as_str();
        let next = hints::next_id(id);
        let file = if self.file == source::STANDARD_INPUT { "-" } else { &self.file };
        if state == "succeeded" {
            let params = if self.options.params.is_empty() { "" } else { " (with the same --param options)" };
            format!("run it again: antfarm submit --id {next} {file}{params}")
        } else {
            format!(
                "retry it:     antfarm graph retry {id} (a new id would repeat what has succeeded)\n  after a fix:  antfarm graph retry {id} --with {file}"
            )
        }
    }

    /// Validates a graph and builds the request body. The body has parameters and aliases already expanded, so the
    /// cluster does not need `options` and need not support either feature.
    fn checked(path: &Path, name: &str, bytes: &[u8], mut options: ReadOptions) -> anyhow::Result<Self> {
        options.bundle = Some(bundle::NOT_YET_PACKED);
        let invalid = |errors: Vec<Fault>| invalid_error(name, &errors);
        let (graph, warnings) = document::read_graph_with_warnings(bytes, &LOCAL_LIMITS, &options).map_err(invalid)?;
        let mut tree = document::expand(bytes, &LOCAL_LIMITS, &options).map_err(invalid)?;
        let selection = Selection::read(path, (bytes, &mut tree), &LOCAL_LIMITS, &options).map_err(invalid)?;
        let json = body::json(&tree);
        let is_ndjson = json.len() > NDJSON_FROM_BYTES;
        let body = if is_ndjson { body::ndjson(&tree) } else { json };
        Ok(Self {
            graph,
            file: name.to_owned(),
            text: None,
            options,
            warnings,
            body,
            is_ndjson,
            selection,
            bundle: None,
        })
    }
}

/// Formats a warning about `file`.
pub(crate) fn warning_line(file: &str, warning: &Fault) -> String {
    let space = if warning.position.is_some() { "" } else { " " };
    format!("antfarm: warning: {file}:{space}{warning}")
}

/// Whether a node declares `outputs`.
pub(crate) fn has_outputs(node: &NodeDefinition) -> bool {
    node.files.as_ref().is_some_and(|files| !files.outputs.is_empty())
}

/// Replaces the validation errors of a queen that does not know the fields of level 3 with the advice to upgrade.
pub(crate) async fn or_too_old(error: ClientError, graph: &GraphDefinition, client: &Client) -> ClientError {
    if !error.is_problem(ProblemType::Invalid) || !(graph.uses_store() || graph.has_options()) {
        return error;
    }
    client.store().await.err().filter(|old| old.is_problem(ProblemType::FeatureLevelTooLow)).unwrap_or(error)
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
