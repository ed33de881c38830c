//! The warnings about a compiled graph.

use std::fs;
use std::path::Path;

use antfarm_model::document::{self, Includes, ReadOptions, ScheduleFile};
use antfarm_model::{ContentDigest, Fault, Graph, Limits, WallTime};
use expect_test::{Expect, expect};

use crate::lines;

/// 2030-01-01T00:00:00Z.
const NOW: WallTime = WallTime(1_893_456_000_000);

fn check(nodes: &str, expected: &Expect) {
    let text = format!("id: g\nnodes:\n{nodes}");
    let graph = document::graph(text.as_bytes(), &Limits::default()).expect("a good graph");
    let messages: Vec<String> = graph.warnings(NOW).iter().map(ToString::to_string).collect();
    expected.assert_eq(&messages.join("\n"));
}

#[test]
fn a_dependency_chain_whose_timeouts_exceed_the_deadline_gets_a_warning() {
    check(
        "
  fetch: {tool: t, timeout: 10m}
  quick: {tool: t, timeout: 1m}
  clean: {tool: t, timeout: 20m, args: {$ref: fetch}, after: [quick]}
  report: {tool: t, timeout: 5m, after: [clean], deadline: 2030-01-01T00:34:59.999Z}
  late: {tool: t, after: [clean], deadline: 2030-01-01T00:30:00Z}
",
        &expect![[
            r#"nodes.report.deadline: by its declared timeouts the graph may miss it by 1ms: the node's dependencies may take 30m from now and the node itself 5m, even without retries; shorten timeouts, or allow more time"#
        ]],
    );
}

#[test]
fn timeouts_that_end_exactly_at_the_deadline_get_no_warning() {
    check(
        "
  a: {tool: t, timeout: 10m}
  b: {tool: t, timeout: 5m, after: [a], deadline: 2030-01-01T00:15:00Z}
",
        &expect![[r#""#]],
    );
}

#[test]
fn a_deadline_that_has_passed_or_is_too_soon_after_the_not_before_time_gets_a_warning() {
    check(
        "
  b: {tool: t, not_before: 2030-01-02T00:00:00Z, timeout: 1h, deadline: 2030-01-02T00:30:00Z}
  c: {tool: t, deadline: 2029-12-31T00:00:00Z}
",
        &expect![[r#"
            nodes.b.deadline: by its declared timeouts the graph may miss it by 30m: the node's dependencies may take 1d from now and the node itself 1h, even without retries; shorten timeouts, or allow more time
            nodes.c.deadline: 2029-12-31T00:00:00Z has passed: the node expires at once, and never runs"#]],
    );
}

#[test]
fn deadline_warnings_assume_that_a_dependency_ends_by_its_own_deadline() {
    check(
        "
  a: {tool: t, timeout: 10h, deadline: 2030-01-01T00:10:00Z}
  b: {tool: t, timeout: 5m, after: [a], deadline: 2030-01-01T00:20:00Z}
",
        &expect![[
            r#"nodes.a.deadline: by its declared timeouts the graph may miss it by 590m: the node's dependencies may take 0ms from now and the node itself 10h, even without retries; shorten timeouts, or allow more time"#
        ]],
    );
}

#[test]
fn a_chain_of_100000_nodes_is_fully_checked_and_yields_a_bounded_number_of_warnings() {
    let node = |node: u32| {
        let deadline = if node >= 99_900 { ", \"deadline\": \"2030-01-02T03:00:00Z\"" } else { "" };
        format!("\"n{node}\": {{\"tool\": \"t\", \"after\": [\"n{}\"]{deadline}}}", node + 1)
    };
    let nodes = (0..100_000).map(node).collect::<Vec<_>>().join(",");
    let text = format!(
        "{{\"id\": \"g\", \"defaults\": {{\"timeout\": \"1s\"}}, \"nodes\": {{{nodes}, \"n100000\": {{\"tool\": \"t\"}}}}}}"
    );
    let graph = document::graph(text.as_bytes(), &Limits::default()).expect("a good graph");
    assert_eq!(graph.warnings(NOW).len(), 0, "100,000 s are less than 27 h, and the first deadlines are near the end");
    let late = WallTime(NOW.0 + 27 * 3_600_000 - 1_000);
    assert_eq!(graph.warnings(late).len(), Graph::MAX_WARNINGS);
}

fn of_definition(nodes: &str) -> String {
    let text = format!("id: g\nnodes:\n{nodes}");
    let graph = document::read_graph(text.as_bytes(), &Limits::default(), &ReadOptions::default());
    lines(&graph.expect("a good graph").warnings(NOW))
}

#[test]
fn a_node_after_an_optional_approval_gets_a_warning_without_the_lint() {
    let nodes = "
  go: {approval: {prompt: x}, optional: true}
  asks: {optional: true, graph: {nodes: {ok: {approval: {prompt: x}}}}}
  a: {tool: t, after: go}
  b: {tool: t, after: asks}
  guarded: {tool: t, after: go, if: results.go != null}";
    expect![[r#"
        nodes.a.after: go is optional, so this node also runs after a rejection; add if: results["go"] != null
        nodes.b.after: asks is optional, so this node also runs after a rejection in its sub-graph; give that a result, and add if: results["asks"] != null"#]].assert_eq(&of_definition(nodes));
}

#[test]
fn a_sensor_whose_retries_end_long_before_its_deadline_gets_a_warning() {
    let nodes = "
  few: {run: test -s f || exit 75, backoff: 30s, retries: 10, deadline: 6h}
  none: {run: test -s f || exit 75, backoff: 30s, deadline: 1m}
  growing: {run: test -s f || exit 75, retries: 8, deadline: 1h}
  advised: {run: test -s f || exit 75, backoff: 22s, retries: 1000, deadline: 6h}
  half: {run: test -s f || exit 75, backoff: 1m, retries: 30, deadline: 1h}
  late: {run: test -s f || exit 75, backoff: 1m, retries: 60, not_before: 5h, deadline: 6h}
  endless: {run: test -s f || exit 75, retries: 1}
  plain: {run: ./load, backoff: 30s, retries: 2, deadline: 6h}";
    expect![[r#"
        nodes.few.retries: each poll uses a retry, so the node fails after waiting 5m, long before its deadline; raise retries or backoff, as in retries: 1000 and backoff: 22s
        nodes.none.retries: each poll uses a retry, so the node fails after waiting 0ms, long before its deadline; raise retries or backoff, as in retries: 1000 and backoff: 1s
        nodes.growing.retries: each poll uses a retry, so the node fails after waiting 183s, long before its deadline; raise retries or backoff, as in retries: 1000 and backoff: 4s"#]].assert_eq(&of_definition(nodes));
}

#[test]
fn no_example_gets_a_warning() {
    let (mut unvisited, mut checked) = (vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples")], 0);
    while let Some(path) = unvisited.pop() {
        if let Ok(entries) = fs::read_dir(&path) {
            unvisited.extend(entries.map(|entry| entry.expect("an entry can be read").path()));
        } else if path.extension().is_some_and(|extension| extension == "yaml") && !path.ends_with(SUB_GRAPH) {
            assert_eq!(lines(&of_example(&path)), "", "{}", path.display());
            checked += 1;
        }
    }
    assert!(checked >= 10, "{checked}");
}

/// It is checked as a part of the example that names it.
const SUB_GRAPH: &str = "samples/sample.yaml";

/// The errors or warnings of a graph. A schedule has none here, because its graph is a file of its own.
fn of_example(path: &Path) -> Vec<Fault> {
    let (text, limits) = (fs::read_to_string(path).expect("a text file"), &Limits::default());
    let mut options = ReadOptions::default();
    if ScheduleFile::is_schedule(text.as_bytes(), limits, options.format) {
        return Vec::new();
    }
    let mut beside = |name: &str| fs::read(path.with_file_name(name)).map_err(|error| error.to_string());
    options.includes = Includes::of_document(text.as_bytes(), limits, options.format, &mut beside);
    options.bundle = Some(ContentDigest([0; 32]));
    let errors = document::read_graph(text.as_bytes(), limits, &options).err().unwrap_or_default();
    let required = errors.iter().filter_map(|error| error.path.strip_prefix("params."));
    options.params.extend(required.map(|name| (name.to_owned(), "1".to_owned())));
    let read = document::read_graph_with_warnings(text.as_bytes(), limits, &options);
    read.map_or_else(|errors| errors, |(graph, about_text)| [about_text, graph.warnings(NOW)].concat())
}
