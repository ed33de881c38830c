//! Validates a submitted graph, and proposes it whole or in parts.

use std::time::Duration;

use antfarm_api::views::{CountsView, WarningView};
use antfarm_model::document::{self, Format, Listed, ReadOptions, Tree};
use antfarm_model::{Fault, GraphDefinition, Limits, Name, SHELL_TOOL, Span, WallTime};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{GraphSource, Rule};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;

use super::approvers::Approvers;
use super::requests::Requests;
use super::resubmit::was_removed;
use super::upload::{acquire_permit, part_bytes};
use crate::api::http::extract::Params;
use crate::api::http::prefix;
use crate::api::http::problem::{Kind, Problem};
use crate::api::resources::bundles::query_digest;
use crate::api::resources::store::requirements::first_producer;
use crate::api::{Api, MAX_INLINE_BYTES};
use crate::capacity::Allotment;
use crate::capacity::watermarks::{Demand, format_size};

/// The longest wait for the end of a submitted graph. It is below the time after which clients also try another queen,
/// and too short to count as a watcher.
const MAX_WAIT: Duration = Duration::from_millis(200);

/// Submits a graph. Returns 201 if it is new, and 200 for an identical resubmission.
pub(crate) async fn submit(
    api: Api,
    headers: HeaderMap,
    Params(query): Params<Vec<(String, String)>>,
    body: Bytes,
) -> Result<Response, Problem> {
    let limits = api.shared.settings.current().limits;
    let options = read_options(&headers, query)?;
    let wait = requested_wait(&headers)?;

    let (has_bundle, room) = (options.bundle.is_some(), api.reserve_for_document(&body).await?);
    let read = move |body: &[u8], reader: &Reader<'_>| reader.read(body, &options).map_err(Problem::invalid);
    // Aliases and parameters can make a graph far larger than its body, which is already counted.
    let growth = |graph: &ParsedGraph| graph.bytes.len().saturating_sub(2 * body.len()) as u64;
    let counted = api.within_budget(|| api.with_reader(body.clone(), read.clone()), growth).await?;
    let graph = counted.value;
    if has_bundle || graph.producer.is_some() {
        api.require_files_level().await?;
    }
    if let Some(producer) = &graph.producer {
        api.require_store_unless_submitted(producer, &graph.id, &graph.bytes).await?;
    }
    let warnings = api.warnings_about(&graph).into_iter().map(warning_view).collect();
    let ParsedGraph { id, bytes, demand, .. } = graph;
    let commit = api.commit_graph(&id, bytes, demand, part_bytes(&limits));
    let new = if planted(Bug::AckBeforeCommit) {
        let Ok(new) = tokio::time::timeout(Duration::from_millis(100), commit).await else {
            return Ok(uncommitted(&id));
        };
        new?
    } else {
        commit.await?
    };
    drop(room);
    if let Some(wait) = wait
        && let Ok(graph) = api.graph_number(&id)
    {
        api.wait_for_end(graph, wait).await;
    }

    let view = api.submitted_view(&id, warnings).await?;
    let status = if new { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, [(header::LOCATION, format!("{}/v1/graphs/{id}", prefix::of(&headers)))], view).into_response())
}

pub(super) fn warning_view(Fault { path, message, .. }: Fault) -> WarningView {
    WarningView { path, message }
}

/// Reads the `Antfarm-Wait` header.
pub(crate) fn requested_wait(headers: &HeaderMap) -> Result<Option<Duration>, Problem> {
    let Some(value) = headers.get(antfarm_api::headers::WAIT) else { return Ok(None) };
    let span = value.to_str().unwrap_or_default().parse::<Span>();
    let span = span.map_err(|error| Problem::bad_request(format!("invalid Antfarm-Wait header: {error}")))?;
    Ok(Some(span.to_std().min(MAX_WAIT)))
}

/// Takes the format from `Content-Type`, and `id`, `bundle` and `param.NAME` from the query.
pub(super) fn read_options(headers: &HeaderMap, query: Vec<(String, String)>) -> Result<ReadOptions, Problem> {
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let mut options = ReadOptions::new(content_type.map_or(Format::Detect, Format::of_media_type));
    for (key, value) in query {
        let is_repeated = if let Some(name) = key.strip_prefix("param.") {
            options.params.insert(name.to_owned(), value).is_some()
        } else if key == "id" {
            let id = Name::new(&value).map_err(|why| Problem::bad_request(format!("invalid id: {why}")))?;
            options.id.replace(id).is_some()
        } else if key == "bundle" {
            options.bundle.replace(query_digest(&value)?).is_some()
        } else {
            return Err(Problem::bad_request(format!(
                "unknown query parameter `{key}`, expected `id`, `bundle` or `param.NAME`"
            )));
        };
        if is_repeated {
            return Err(Problem::bad_request(format!("the query parameter `{key}` is given twice")));
        }
    }
    Ok(options)
}

/// The premature success response that the planted bug [`Bug::AckBeforeCommit`] sends.
fn uncommitted(id: &str) -> Response {
    let view = serde_json::json!({
        "id": id, "state": "running", "submitted_at": WallTime(0).to_string(), "nodes": CountsView::default(),
        "number": 0, "digest": "", "on_failure": "fail_graph", "on_deadline": "fail_graph",
    });
    (StatusCode::CREATED, axum::Json(view)).into_response()
}

impl Api {
    /// Reserves the memory for parsing and committing a document.
    pub(crate) async fn reserve_for_document(&self, body: &[u8]) -> Result<Allotment, Problem> {
        let too_large = || {
            let (member, size) = (self.shared.config.id, format_size(body.len() as u64));
            let detail = format!(
                "queen {member} has too little memory to parse this document of {size}; split the graph, or add memory"
            );
            Problem::new(Kind::OutOfCapacity, detail)
        };
        self.reserve_for_body(body, || self.shared.capacity.parse_bytes(body).ok_or_else(too_large)).await
    }

    /// Runs `read` on a request's body, on a blocking thread if that can take long.
    pub(super) async fn with_reader<T: Send + 'static>(
        &self,
        body: Bytes,
        read: impl FnOnce(&[u8], &Reader<'_>) -> Result<T, Problem> + Send + 'static,
    ) -> Result<T, Problem> {
        let (limits, known) = (self.shared.settings.current().limits, self.known_tools());
        let replica = self.shared.replica.clone();
        let now = self.shared.published_wall().unwrap_or_else(|| replica.read(antfarm_scheduler::State::wall));
        let is_small = body.len() <= MAX_INLINE_BYTES && !document::may_expand(&body);
        let read = move || {
            let records_params = replica.read(|state| state.follows(Rule::Revisions));
            read(
                &body,
                &Reader {
                    limits,
                    known: &known,
                    now,
                    records_params,
                    keeps_document: records_params,
                    was_removed: &|graph| was_removed(&replica, graph),
                },
            )
        };
        if is_small { read() } else { self.run_with_parse_permit(read).await? }
    }

    pub(super) fn warnings_about(&self, graph: &ParsedGraph) -> Vec<Fault> {
        let mut warnings = graph.warnings.clone();
        warnings.extend(self.approver_warnings(&graph.approvers));
        warnings.extend(self.shared.replica.read(|state| graph.requests.warnings(state, &self.shared.store)));
        warnings
    }

    pub(crate) fn known_tools(&self) -> Vec<String> {
        self.shared.replica.read(|state| state.manifests().map(|tool| tool.name.to_string()).collect())
    }

    /// Refuses a graph with outputs if this queen has no store. A duplicate of an accepted graph stays a duplicate.
    async fn require_store_unless_submitted(&self, producer: &Name, id: &str, bytes: &[u8]) -> Result<(), Problem> {
        let Err(problem) = self.require_store(producer) else { return Ok(()) };
        self.shared.replica.read_index().await.map_err(|_| Problem::no_leader())?;
        if self.earlier_reply().is_some() || self.is_submitted(id, &[bytes.into()]).await? {
            Ok(())
        } else {
            Err(problem)
        }
    }

    /// Waits for a parsing permit, then runs `read` on a blocking thread.
    pub(crate) async fn run_with_parse_permit<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let permit = acquire_permit(&self.large_graphs, "large graphs are waiting to be parsed").await?;
        // The closure owns the permit, so it is held until parsing ends even if the client disconnects.
        Ok(self.shared.env.blocking(move || (read(), permit)).await.0)
    }
}

/// A validated graph, ready to propose.
pub(crate) struct ParsedGraph {
    pub(super) id: String,
    /// The encoded graph, as stored in the log.
    pub(super) bytes: Vec<u8>,
    pub(super) demand: Demand,
    pub(super) instances: u64,
    /// Problems that do not prevent the submission.
    warnings: Vec<Fault>,
    /// The first node with `outputs`.
    pub(super) producer: Option<Name>,
    requests: Requests,
    approvers: Approvers,
}

/// What validating a graph needs to know about the cluster.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    pub(crate) limits: Limits,
    /// The sorted names of the tools with a manifest.
    pub(crate) known: &'a [String],
    pub(crate) now: WallTime,
    /// Whether the feature level lets a graph keep the values of its parameters.
    pub(crate) records_params: bool,
    /// Whether a graph may keep its text.
    pub(crate) keeps_document: bool,
    pub(crate) was_removed: &'a dyn Fn(&GraphDefinition) -> bool,
}

impl Reader<'_> {
    #[cfg(test)]
    pub(crate) fn knowing(known: &[String]) -> Reader<'_> {
        Reader {
            limits: Limits::default(),
            known,
            now: WallTime(0),
            records_params: true,
            keeps_document: true,
            was_removed: &|_| false,
        }
    }

    /// Parses and validates a graph. On failure, returns all errors, including unknown tools.
    pub(crate) fn read(&self, body: &[u8], options: &ReadOptions) -> Result<ParsedGraph, Vec<Fault>> {
        let Self { ref limits, known, now, records_params, keeps_document, was_removed } = *self;
        let parsed = document::read_graph_with_warnings(body, limits, options);
        let tree =
            || if options.format == Format::Ndjson { None } else { document::expand(body, limits, options).ok() };
        match parsed {
            Ok((mut graph, about_text)) if uses_only(&graph, known) || was_removed(&graph) => {
                graph.params.retain(|_, _| records_params);
                if keeps_document && options.format != Format::Ndjson {
                    graph.document = super::source::to_keep(body, &graph, limits).map(Into::into);
                }
                let bytes = GraphSource::encode_graph(&graph);
                let demand = Demand::of_graph(&graph, bytes.len());
                Ok(ParsedGraph {
                    id: graph.id.to_string(),
                    bytes,
                    demand,
                    instances: graph.nodes.iter().map(|node| u64::from(node.instances())).sum(),
                    warnings: [about_text, graph.warnings(now)].concat(),
                    producer: first_producer(&graph),
                    requests: Requests::of(&graph),
                    approvers: Approvers::of(&graph),
                })
            }
            Ok((graph, _)) => {
                let located =
                    tree().map(|tree| unknown_tools_in_tree(&tree, known)).filter(|errors| !errors.is_empty());
                Err(located.unwrap_or_else(|| unknown_tools_in_graph(&graph, known)))
            }
            Err(mut errors) => {
                errors.extend(tree().map_or_default(|tree| unknown_tools_in_tree(&tree, known)));
                errors.sort_by_key(|error| (error.position.is_none(), error.position));
                Err(errors)
            }
        }
    }
}

fn uses_only(graph: &GraphDefinition, known: &[String]) -> bool {
    graph.nodes.iter().flat_map(antfarm_model::NodeDefinition::tools).all(|tool| is_known(tool.as_str(), known))
}

/// Whether `tool` is in `known`, which must be sorted. The shell tool is always accepted here, because `apply` checks
/// it against the feature level.
fn is_known(tool: &str, known: &[String]) -> bool {
    tool == SHELL_TOOL || known.binary_search_by(|name| name.as_str().cmp(tool)).is_ok()
}

pub(crate) fn unknown_tools_in_graph(graph: &GraphDefinition, known: &[String]) -> Vec<Fault> {
    let used = graph.nodes.iter().flat_map(|node| node.tools().iter().map(move |tool| (node, tool)));
    used.filter(|(_, tool)| !is_known(tool.as_str(), known))
        .take(document::MAX_FAULTS)
        .map(|(node, tool)| Fault {
            path: format!("nodes.{}.tool", node.id),
            position: None,
            message: no_manifest(tool.as_str(), known),
        })
        .collect()
}

/// Returns an error, with its position in the text, for each node whose tool is not in `known`.
pub(crate) fn unknown_tools_in_tree(tree: &Tree<'_>, known: &[String]) -> Vec<Fault> {
    document::unknown_tools(tree, Listed::ById, |tool| (!is_known(tool, known)).then(|| no_manifest(tool, known)))
}

fn no_manifest(tool: &str, known: &[String]) -> String {
    let suggestion = document::did_you_mean(tool, known.iter().map(String::as_str));
    format!("the tool {tool} has no manifest: declare it with `antfarm tool apply`, or correct the name{suggestion}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn validation_errors(body: &str, is_ndjson: bool) -> Vec<String> {
        let known = ["echo".to_owned(), "sleep".to_owned()];
        let options = ReadOptions::new(if is_ndjson { Format::Ndjson } else { Format::Detect });
        let reader = Reader::knowing(&known);
        match reader.read(body.as_bytes(), &options) {
            Ok(_) => Vec::new(),
            Err(errors) => errors.iter().map(ToString::to_string).collect(),
        }
    }

    #[test]
    fn a_graph_that_uses_only_known_tools_has_no_errors() {
        assert!(validation_errors(r#"{"id": "g", "nodes": {"a": {"tool": "echo"}}}"#, false).is_empty());
        assert!(validation_errors("{\"id\": \"g\"}\n{\"id\": \"a\", \"tool\": \"sleep\"}\n", true).is_empty());
    }

    #[test]
    fn unknown_tools_are_reported_with_their_positions_alongside_other_errors() {
        let errors = validation_errors("id: g\nnodes:\n  a: {tool: ecko}\n  b: {tool: echo, after: [c]}\n", false);
        assert_eq!(errors.len(), 2, "{errors:?}");
        assert!(errors[0].starts_with("3:13: nodes.a.tool: the tool ecko has no manifest"), "{errors:?}");
        assert!(errors[0].ends_with("correct the name; did you mean \"echo\"?"), "{errors:?}");
        assert!(errors[1].starts_with("4:27: nodes.b.after[0]"), "{errors:?}");
    }

    #[test]
    fn unknown_tools_are_reported_for_ndjson_graphs_too() {
        let errors = validation_errors("{\"id\": \"g\"}\n{\"id\": \"a\", \"tool\": \"x\"}\n", true);
        assert_eq!(errors.len(), 1, "{errors:?}");
        assert!(errors[0].starts_with("nodes.a.tool: the tool x has no manifest"), "{errors:?}");
    }
}
