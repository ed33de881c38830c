//! `antfarm check`: validates graphs and schedules without a cluster.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use antfarm_model::document::{self, Listed, ReadOptions, ScheduleFile, Tree};
use antfarm_model::{DEFAULT_BUNDLE_BYTES, DEFAULT_DATASET_BYTES, Fault, GraphDefinition, Limits, Manifest, WallTime};
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::exit::Exit;
use crate::input::bundle::{self, Packed, Selection, SizeLimits};
use crate::input::error_positions;
use crate::input::graph_file::warning_line;
use crate::input::run_args::ParamArgs;
use crate::input::schedule_file::{FileError, ScheduleSource, ValidSchedule};
use crate::input::source::{self, Source};
use crate::input::tools_file;
use crate::output::words;
use crate::table;

/// Validate graphs and schedules without a cluster
///
/// Reports all errors in a file at once, each with its line, column and path. Tool names are checked only with --tools.
/// Text that is valid but probably not meant gets a warning, which only --strict treats as an error. A graph's `files` are packed as
/// `antfarm submit` would pack them, and --json lists them.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/check.txt"))]
pub(crate) struct Check {
    /// Graphs or schedules in YAML or JSON; `-` is standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Tools file (TOML); each node's tool must be declared in it or be built in
    #[arg(long, value_name = "FILE")]
    tools: Option<PathBuf>,
    /// Exit with status 4 if there is a warning
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    params: ParamArgs,
}

impl Check {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let tools = self.tools.as_deref().map(tools_file::read).transpose()?;
        let known: Option<BTreeSet<String>> = tools.map(|tools| {
            let built_in = Manifest::built_in().into_iter();
            built_in.chain(tools.into_iter().map(|tool| tool.base.manifest)).map(|tool| tool.name.to_string()).collect()
        });
        let mut exit = Exit::Done;
        let mut reports = Vec::new();
        let mut text = String::new();
        for file in &self.files {
            let source = Source::read(file)?;
            let options = self.params.options(file)?;
            let (report, lines) = match check(file, &source.bytes, &options, known.as_ref(), now(), console) {
                Ok(valid_graph) => {
                    for warning in &valid_graph.warnings {
                        console.notice(&warning_line(&source.name, warning));
                    }
                    valid(&source.name, &valid_graph)
                }
                Err(_) if ScheduleFile::is_schedule(&source.bytes, &Limits::default(), options.format) => {
                    let source = ScheduleSource::new(file, source, options);
                    check_schedule(&source, known.as_ref(), console).unwrap_or_else(|errors| {
                        exit = Exit::Refused;
                        invalid_schedule(source.name(), &errors)
                    })
                }
                Err(_) if file.extension().is_some_and(|extension| extension == "toml") => {
                    exit = Exit::Refused;
                    let message = "graphs and schedules are YAML or JSON; pass a tools file with --tools, and check a \
                                   daemon's configuration with `antfarm config check`";
                    invalid(
                        &source.name,
                        &[Fault { path: String::new(), position: Some((1, 1)), message: message.to_owned() }],
                    )
                }
                Err(errors) => {
                    exit = Exit::Refused;
                    invalid(&source.name, &errors)
                }
            };
            reports.push(report);
            text.push_str(&lines);
        }
        let warnings: usize = reports.iter().filter_map(|report| report["warnings"].as_array()).map(Vec::len).sum();
        console.result(&json!({"files": reports}), || text)?;
        if self.strict && warnings > 0 {
            console.notice(&format!("antfarm: --strict refuses {}", words::count(warnings as u64, "warning")));
            exit = Exit::Refused;
        }
        if exit == Exit::Done && known.is_none() {
            console.info("tool names were not checked: use --tools FILE, or `antfarm submit` checks them");
        }
        Ok(exit)
    }
}

/// The summary of a valid graph.
#[derive(Debug, PartialEq)]
struct ValidGraph {
    nodes: usize,
    instances: u64,
    /// Likely mistakes that do not make the graph invalid.
    warnings: Vec<Fault>,
    bundle: Option<Packed>,
}

impl ValidGraph {
    fn of(graph: &GraphDefinition, mut warnings: Vec<Fault>, bundle: Option<Packed>, now: WallTime) -> Self {
        warnings.extend(graph.warnings(now));
        warnings.extend(bundle.iter().flat_map(|bundle| bundle.warnings(graph)));
        if let Some(bundle) = bundle.as_ref().filter(|bundle| bundle.bytes > DEFAULT_BUNDLE_BYTES) {
            let (bundle, default) = (bundle.summary(), words::bytes(DEFAULT_BUNDLE_BYTES));
            let message = format!("{bundle} is refused unless `limits.bundle_bytes` is above its default, {default}");
            warnings.push(Fault { path: "files".to_owned(), position: None, message });
        }
        for dataset in bundle.iter().flat_map(|it| &it.datasets).filter(|it| it.bytes > DEFAULT_DATASET_BYTES) {
            let (path, default) = (&dataset.path, words::bytes(DEFAULT_DATASET_BYTES));
            let message = format!("{path:?} is refused unless `limits.dataset_bytes` is above its default, {default}");
            warnings.push(Fault { path: "nodes".to_owned(), position: None, message });
        }
        let instances = graph.nodes.iter().map(|node| u64::from(node.instances())).sum();
        Self { nodes: graph.nodes.len(), instances, warnings, bundle }
    }
}

pub(crate) fn now() -> WallTime {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default(); // zero if the clock is before 1970
    WallTime(u64::try_from(now.as_millis()).unwrap_or(u64::MAX))
}

fn check(
    file: &Path,
    bytes: &[u8],
    options: &ReadOptions,
    known_tools: Option<&BTreeSet<String>>,
    now: WallTime,
    console: &Console,
) -> Result<ValidGraph, Vec<Fault>> {
    let (limits, mut options) = (Limits::default(), options.clone());
    options.bundle = Some(bundle::NOT_YET_PACKED);
    options.includes = document::Includes::of_document(bytes, &limits, options.format, &mut source::beside(file));
    let compiled = document::read_graph_with_warnings(bytes, &limits, &options);
    let tree = document::expand(bytes, &limits, &options).ok();
    let mut errors = known_tools.zip(tree.as_ref()).map_or_default(|(known, tree)| unknown_tools(tree, known));
    let mut bundle = None;
    // Errors in the patterns themselves are among those of `compiled`.
    if let Some(mut tree) = tree
        && let Ok(Some(selection)) = Selection::read(file, (bytes, &mut tree), &limits, &options)
    {
        match selection.pack(SizeLimits::HIGHEST, console) {
            Ok(packed) => bundle = Some(packed),
            Err(error) => errors.push(Fault { position: error_positions::position(&tree, &error.path), ..error }),
        }
    }
    match compiled {
        Ok((graph, warnings)) if errors.is_empty() => Ok(ValidGraph::of(&graph, warnings, bundle, now)),
        compiled => {
            let mut errors: Vec<Fault> = compiled.err().into_iter().flatten().chain(errors).collect();
            errors.sort_by_key(|error| error.position.unwrap_or((u32::MAX, u32::MAX)));
            Err(errors)
        }
    }
}

/// Validates a schedule. Returns a report with its next five run times, as JSON and as text.
fn check_schedule(
    source: &ScheduleSource,
    known_tools: Option<&BTreeSet<String>>,
    console: &Console,
) -> Result<(serde_json::Value, String), Vec<FileError>> {
    let (file, now) = (source.parse()?, now());
    let unknown = file.graph().zip(known_tools).map_or_default(|(graph, known)| unknown_tools(graph, known));
    let ValidSchedule { schedule, graph, .. } = match source.check(now) {
        Ok(checked) if unknown.is_empty() => checked,
        checked => {
            let unknown = unknown.into_iter().map(|error| source.in_file(ScheduleFile::in_graph(error)));
            return Err(checked.err().into_iter().flatten().chain(unknown).collect());
        }
    };
    let calendar = antfarm_calendar::Calendar::of(&schedule).expect("the schedule was checked");
    let times: Vec<_> = calendar.times_after(now).take(5).collect();
    let bundle = source
        .selection(&schedule)?
        .map(|selection| source.pack(&selection, SizeLimits::HIGHEST, console))
        .transpose()?;
    let mut valid_graph =
        ValidGraph::of(&graph, file.graph_warnings(), bundle, times.first().map_or(now, |time| time.at));
    let about_timing = antfarm_calendar::warnings(&schedule.timing, &schedule.timezone, now);
    for warning in about_timing.iter().cloned().chain(valid_graph.warnings.iter().cloned().map(ScheduleFile::in_graph))
    {
        let (name, warning) = source.locate(warning.path, warning.message);
        console.notice(&warning_line(&name, &warning));
    }
    valid_graph.warnings.extend(about_timing);
    let times: Vec<String> = times.into_iter().map(antfarm_model::ScheduledTime::local_time).collect();
    let (mut report, line) = valid(source.name(), &valid_graph);
    report["next"] = json!(times);
    Ok((report, line + &table::fields(&[("  next", times.join("\n"))])))
}

/// Like [`invalid`], but reports each error with the name of the file that contains it.
fn invalid_schedule(name: &str, errors: &[FileError]) -> (serde_json::Value, String) {
    let (mut report, _) = invalid(name, &errors.iter().map(|(_, error)| error.clone()).collect::<Vec<_>>());
    for (index, (file, _)) in errors.iter().enumerate() {
        report["faults"][index]["file"] = json!(file);
    }
    (report, table::lines(errors.iter().map(|(file, error)| format!("{file}:{error}"))))
}

fn unknown_tools(tree: &Tree<'_>, known: &BTreeSet<String>) -> Vec<Fault> {
    document::unknown_tools(tree, Listed::ByIndex, |name| (!known.contains(name)).then(|| unknown(name, known)))
}

fn unknown(name: &str, known: &BTreeSet<String>) -> String {
    let suggestion = document::did_you_mean(name, known.iter().map(String::as_str));
    let listed: Vec<&str> = known.iter().map(String::as_str).collect();
    format!("no tool is named {name:?}; known tools: {}{suggestion}", listed.join(", "))
}

/// The report of a valid file, as JSON and as text.
fn valid(name: &str, graph: &ValidGraph) -> (serde_json::Value, String) {
    let ValidGraph { nodes, instances, warnings, bundle } = graph;
    let warnings: Vec<serde_json::Value> =
        warnings.iter().map(|warning| json!({"path": warning.path, "message": warning.message})).collect();
    let mut report = json!({
        "file": name, "valid": true, "nodes": nodes, "instances": instances, "faults": [], "warnings": warnings,
    });
    let mut sizes = words::sizes(*nodes as u64, *instances);
    if let Some(bundle) = bundle {
        report["bundle"] = json!(bundle);
        report["bundle_paths"] = json!(bundle.paths);
        sizes = format!("{sizes}, with {}", bundle.summary());
    }
    (report, format!("{name}: valid, {sizes}\n"))
}

fn invalid(name: &str, errors: &[Fault]) -> (serde_json::Value, String) {
    let reports: Vec<serde_json::Value> = errors
        .iter()
        .map(|error| {
            let (line, column) = error.position.unzip();
            json!({"path": error.path, "line": line, "column": column, "message": error.message})
        })
        .collect();
    let lines = table::lines(errors.iter().map(|error| format!("{name}:{error}")));
    (json!({"file": name, "valid": false, "faults": reports}), lines)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn validation_errors_and_unknown_tools_are_reported_together() {
        let text = "id: a\nnodes:\n  x: {tool: nop, after: [y]}\n  z: {tool: noop}\n";
        let known: BTreeSet<String> = ["echo".to_owned(), "noop".to_owned()].into();
        let errors = check(
            Path::new("-"),
            text.as_bytes(),
            &ReadOptions::default(),
            Some(&known),
            WallTime(0),
            &Console::new(false, true),
        )
        .expect_err("faults");
        let (_, lines) = invalid("g.yaml", &errors);
        let expected = expect![[r#"
            g.yaml:3:13: nodes.x.tool: no tool is named "nop"; known tools: echo, noop; did you mean "noop"?
            g.yaml:3:26: nodes.x.after[0]: no node is named "y"
        "#]];
        expected.assert_eq(&lines);
        assert!(
            check(
                Path::new("-"),
                b"id: a\nnodes: {x: {tool: nop}}",
                &ReadOptions::default(),
                None,
                WallTime(0),
                &Console::new(false, true)
            )
            .is_ok()
        );
    }

    #[test]
    fn a_missing_file_is_reported_with_the_graphs_other_errors() {
        let text = b"id: a\nfiles: [absent.py]\nnodes: {x: {tool: noop, after: [y]}}";
        let errors =
            check(Path::new("-"), text, &ReadOptions::default(), None, WallTime(0), &Console::new(false, true))
                .expect_err("two errors");
        let found: Vec<_> = errors.iter().map(|error| (&*error.path, error.position)).collect();
        assert_eq!(found, [("files", Some((2, 8))), ("nodes.x.after[0]", Some((3, 33)))]);
        assert!(errors[0].message.contains("absent.py"), "{errors:?}");
    }

    #[test]
    fn check_counts_each_array_element_as_an_instance() {
        let text = r#"{"id": "a", "nodes": [{"id": "x", "tool": "noop", "array": {"count": 7}}, {"id": "y", "tool": "noop"}]}"#;
        let valid_graph = ValidGraph { nodes: 2, instances: 8, warnings: Vec::new(), bundle: None };
        assert_eq!(
            check(
                Path::new("-"),
                text.as_bytes(),
                &ReadOptions::default(),
                None,
                WallTime(0),
                &Console::new(false, true)
            ),
            Ok(valid_graph)
        );
    }
}
