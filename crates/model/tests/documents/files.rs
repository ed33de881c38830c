//! A graph's `files`, a node's `outputs`, and their part in the graph's identity.

use std::collections::BTreeSet;

use antfarm_model::document::{self, Format, ReadOptions, ScheduleFile};
use antfarm_model::{ContentDigest, Fault, FilePattern, GraphDefinition, Limits, Schedule, ScheduledTime, WallTime};
use expect_test::expect;

use super::lines;

const BUNDLE: ContentDigest = ContentDigest([7; 32]);

const TRAIN: &str = "
id: train
files: [fit.py, lib/]
nodes:
  fetch: {run: seq 1000000 > rows.txt, outputs: [rows.txt]}
  fit: {run: python3 fit.py rows.txt > model.json, inputs: [fetch], outputs: [model.json]}";

pub(super) fn read(text: &str, bundle: Option<ContentDigest>) -> Result<GraphDefinition, String> {
    let mut options = ReadOptions::default();
    options.bundle = bundle;
    document::read_graph(text.as_bytes(), &Limits::default(), &options).map_err(|errors| lines(&errors))
}

fn listed(patterns: Result<Vec<FilePattern>, Vec<Fault>>) -> String {
    patterns
        .map_or_else(|errors| lines(&errors), |all| all.iter().map(FilePattern::as_str).collect::<Vec<_>>().join(" "))
}

fn declared(text: &str, params: &[(&str, &str)]) -> String {
    let mut options = ReadOptions::default();
    options.params = params.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    listed(document::declared_files(text.as_bytes(), &Limits::default(), &options))
}

fn schedule(text: &str) -> Result<Schedule, String> {
    let limits = Limits::default();
    let file = ScheduleFile::parse(text.as_bytes(), &limits, Format::Detect).expect("it is YAML");
    let compiled = file.compile(&limits, &ReadOptions::default(), &|_, _| Ok(ScheduledTime::utc(WallTime(0))));
    compiled.map(|(schedule, _)| schedule).map_err(|errors| lines(&errors))
}

fn digest(text: &str, bundle: Option<ContentDigest>) -> String {
    ContentDigest(read(text, bundle).expect("it is valid").digest()).to_string()
}

#[test]
fn files_need_a_bundle_but_a_bundle_needs_no_files() {
    let graph = read(TRAIN, Some(BUNDLE)).expect("it is valid");
    assert_eq!((graph.bundle, graph.uses_store(), graph.check_sound()), (Some(BUNDLE), true, Ok(())));
    expect!["3:8: files: no bundle was sent for these files; use `antfarm submit`, or POST a tar archive of them to /v1/bundles and add ?bundle=DIGEST to this request"].assert_eq(&read(TRAIN, None).expect_err("it has no bundle"));
    let plain = read("{id: g, nodes: {a: {run: x}}}", Some(BUNDLE)).expect("it is valid");
    assert_eq!((plain.bundle, plain.uses_store()), (Some(BUNDLE), false));
}

#[test]
fn declared_files_are_normalized_sorted_and_distinct_in_every_format() {
    assert_eq!(declared("files: [lib//, ./b, ./lib, '*.py']", &[]), "*.py b lib");
    assert_eq!(declared("files: ./", &[]), ".");
    assert_eq!(declared(r#"{"fil\u0065s": ["a"]}"#, &[]), "a");
    assert_eq!(declared("x-code: &code [a, b]\nfiles: *code", &[]), "a b");
    assert_eq!(declared("x-base: &base {files: a}\n<<: *base", &[]), "a");
    assert_eq!(declared("nodes: {files: {run: ls files}}", &[]), "");
    let (mut options, ndjson) = (ReadOptions::default(), b"{\"files\": \"a\"}\n{\"id\": \"n\", \"run\": \"x\"}\n");
    options.format = Format::Ndjson;
    assert_eq!(listed(document::declared_files(ndjson, &Limits::default(), &options)), "a");
}

#[test]
fn declared_files_substitute_their_parameters_and_need_no_others() {
    let text = "params: {dir: lib, more: [x], other: }\nfiles: ['{{ dir }}/*.py', '{{dir}}/b']\nnodes: {}";
    assert_eq!(declared(text, &[]), "lib/*.py lib/b");
    assert_eq!(declared(text, &[("dir", "src"), ("other", "1")]), "src/*.py src/b");
    assert_eq!(declared("params: {all: [x, y]}\nfiles: {$param: all}", &[]), "x y");
    expect![[r#"
        2:9: files[0]: "../*.py": the path must not contain `..`
        2:27: files[1]: "../b": the path must not contain `..`"#]]
    .assert_eq(&declared(text, &[("dir", "..")]));
}

#[test]
fn an_unsafe_or_malformed_pattern_is_refused_with_its_position() {
    let text = r#"id: g
files: [/etc/passwd, a/../../b, "", "a\0", '!*.log', 3]
nodes:
  a: {run: x, outputs: ['[a', '{a,b', 'a}*', '[z-a]', '{a/b,c}', '{{ day }}.csv']}
  b: {run: x, outputs: {rows: rows.txt}}
  c: {run: x, artifacts: [a]}
  d:
    run: x
    outputs: |
      a.txt
      b.txt"#;
    expect![[r#"
        2:9: files[0]: "/etc/passwd": the path must be relative, not absolute
        2:22: files[1]: "a/../../b": the path must not contain `..`
        2:33: files[2]: "": the path is empty
        2:37: files[3]: "a\0": the path must not contain a NUL character
        2:44: files[4]: "!*.log": a pattern cannot exclude files; for a name that starts with !, write ./!
        2:54: files[5]: must be a string; put it in quotes: "3"
        4:25: nodes.a.outputs[0]: "[a": `[` has no `]` in the same name; write `[[]` for the character itself
        4:31: nodes.a.outputs[1]: "{a,b": `{` has no `}` in the same name; list alternatives that contain `/` separately
        4:39: nodes.a.outputs[2]: "a}*": `}` has no `{` before it
        4:46: nodes.a.outputs[3]: "[z-a]": the range 'z' to 'a' is in the wrong order
        4:55: nodes.a.outputs[4]: "{a/b,c}": `{` has no `}` in the same name; list alternatives that contain `/` separately
        4:66: nodes.a.outputs[5]: "{{ day }}.csv": braces cannot be nested; if this is a parameter, declare it under params
        5:24: nodes.b.outputs: must be a path or a list of paths, such as [a.txt, out/, "*.csv"], not a map
        6:15: nodes.c.artifacts: unknown field "artifacts"; did you mean "outputs"?
        10:7: nodes.d.outputs: "a.txt\nb.txt\n": a path cannot contain a line break; write a list, as in [a.txt, b.txt]"#]].assert_eq(&read(text, Some(BUNDLE)).expect_err("it is invalid"));
}

#[test]
fn the_number_and_length_of_patterns_are_limited() {
    let outputs = |patterns: &str| read(&format!("{{id: g, nodes: {{a: {{run: x, outputs: [{patterns}]}}}}}}"), None);
    assert!(outputs(&"a,".repeat(256)).is_ok() && outputs(&"a".repeat(255)).is_ok());
    assert!(outputs(&"a,".repeat(257)).expect_err("too many").contains("at most 256"));
    for long in ["a".repeat(256), "a/".repeat(1025)] {
        assert!(outputs(&long).expect_err("too long").contains("longer than"));
    }
}

#[test]
fn the_digest_of_a_graph_with_files_matches_its_golden_value() {
    expect!["a739b5e5334e8bd860331cc548cb3916fd1d108d3fef7ccc5ab50b4d360c6472"].assert_eq(&digest(TRAIN, Some(BUNDLE)));
}

#[test]
fn the_digests_of_graphs_with_controls_or_constraints_match_their_golden_values() {
    let controls = "{id: g, nodes: {a: {run: x}, b: {tool: t, for_each: {$ref: a}, when: always, deadline: 1h}}}";
    let constraints = "{id: g, max_parallel: 2, nodes: {a: {tool: t, requires: {gpu: a100}}}}";
    expect![[r#"
        fb7ac88540a8aaed74104c1b5b66724480eb3566dca76778958157ca29bf4113
        40eb4be5bb70386dc8a8c42706f504a982ae657901f94ff7bb4c5fe31e06bb82"#]]
    .assert_eq(&[controls, constraints].map(|text| digest(text, None)).join("\n"));
}

#[test]
fn empty_lists_leave_the_digest_of_a_graph_without_files_unchanged() {
    let with_lists = digest("{id: g, files: [], nodes: {a: {tool: t, inputs: [], outputs: []}}}", None);
    assert_eq!(with_lists, ContentDigest(super::accept("{id: g, nodes: {a: {tool: t}}}").digest()).to_string());
}

#[test]
fn the_digest_covers_the_bundle_and_each_input_and_output_but_not_their_order() {
    let graph =
        |fields: &str| format!("{{id: g, nodes: {{a: {{run: x, outputs: .}}, b: {{run: x, after: a, {fields}}}}}}}");
    let fields = ["", "outputs: x", "outputs: y", "outputs: [x, y]", "inputs: a", "inputs: a/x", "inputs: {x: a}"];
    let bundles = [None, Some(BUNDLE), Some(ContentDigest([8; 32]))];
    let all: BTreeSet<_> = fields.iter().flat_map(|one| bundles.map(|bundle| digest(&graph(one), bundle))).collect();
    assert_eq!(all.len(), fields.len() * bundles.len());
    assert_eq!(
        digest(&graph("outputs: [x, y], inputs: [a/x, a/y]"), None),
        digest(&graph("outputs: [./y/, x, x], inputs: [a/y, a/x, a/x]"), None)
    );
}

#[test]
fn the_released_types_refuse_files_instead_of_dropping_them() {
    for fields in ["files: a, nodes: {a: {run: x}}", "nodes: {a: {run: x, outputs: a}}"] {
        assert!(document::graph(format!("{{id: g, {fields}}}").as_bytes(), &Limits::default()).is_err(), "{fields}");
        let schedule = schedule(&format!("{{id: s, every: 1h, graph: {{{fields}}}}}")).expect("it is valid");
        let errors = schedule.workflow(ScheduledTime::utc(WallTime(0)), &Limits::default()).expect_err(fields);
        assert!(lines(&errors).contains("submit the document's text"), "{errors:?}");
    }
}

#[test]
fn the_files_of_a_schedule_use_its_parameters_but_not_the_time_of_a_run() {
    let text = |files: &str| {
        format!(
            "id: s\nevery: 1h\nparams: {{d: b}}\ngraph: {{params: {{d: a}}, files: '{files}', nodes: {{a: {{run: x}}}}}}"
        )
    };
    assert_eq!(listed(schedule(&text("{{ d }}/")).expect("it is valid").declared_files(&Limits::default())), "b");
    for name in Schedule::TIME_PARAMS {
        let errors = schedule(&text(&format!("{{{{ {name} }}}}"))).expect_err(name);
        assert!(errors.contains("packed once"), "{errors}");
    }
}
