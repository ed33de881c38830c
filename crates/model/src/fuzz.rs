//! Fuzz targets for documents and for the names, times and pointers in them.

mod as_yaml;

use antfarm_fuzzing::Target;

use crate::document::{self, Key, ManifestDocument, Tree, Value};
use crate::{
    ContentDigest, Fault, Graph, GraphDefinition, InstanceName, Limits, Manifest, Name, Span, WallTime, pointer,
};

const CRATE_DIR: &str = env!("CARGO_MANIFEST_DIR");

/// Peak memory factor of a growing `Vec`: the old buffer plus a new one of twice the size.
const VEC_GROWTH: usize = 3;

/// Memory for all reported errors, with their paths and messages.
const ERRORS_BYTES: usize = document::MAX_FAULTS * (2 << 10);

/// Memory for the tokens that the YAML parser buffers while it looks up to 1,024 characters ahead for a key's colon.
const LOOK_AHEAD_BYTES: usize = 640 << 10;

/// A sample graph that uses a wide range of fields.
const GRAPH: &str = r#"{"id": "g", "on_failure": "continue", "on_deadline": "skip_successors",
  "defaults": {"timeout": "10m", "retries": 2}, "nodes": {
  "fetch": {"tool": "http", "args": {"url": "x\u00e4\n", "n": [1, -2.5e3, true, null]}, "retries": 3,
    "deadline": "2026-12-01T06:00:00.25Z", "not_before": "2026-11-30T06:00:00+01:00", "timeout": "90s", "pin": "ant-7"},
  "fan": {"tool": "cpu", "array": {"count": 4}, "args": {"all": {"$ref": "fetch#/rows/0"}}},
  "end": {"tool": "cpu", "after": ["fan[3]"], "args": [{"$ref": "fan"}, {"$ref": "fan[1]#/a~1b"}]}}}"#;

const YAML: &str = "# a graph\nid: g\non_failure: continue\nnodes:\n  - id: fetch\n    tool: 'http'\n    args: {url: \"x\\u00e4\", n: [1, -2.5e3, true, ~]}\n    deadline: 2026-12-01T06:00:00Z\n  - id: fan\n    tool: cpu\n    array:\n      count: 4\n    args: |\n      some\n      text\n  - {id: end, tool: cpu, after: ['fan[3]', fetch]}\n";

const YAML_WITH_ALIASES: &str = "%YAML 1.2\n---\nid: g-{{ d }}\nparams: {d: 'a b', n: 2, m: [{$ref: x}]}\nx-t: &a {tool: !!str t, args: [{$param: m}, {$ref: {$literal: {$ref: y}}}]}\nnodes:\n  a: *a\n  b: {<<: [*a], after: a, array: {count: {$param: n}}}\n---\n";

const NDJSON: &str = "{\"id\": \"g\", \"defaults\": {\"retries\": 1}}\n\n{\"id\": \"a\", \"tool\": \"t\", \"array\": {\"count\": 3}}\r\n{\"id\": \"b\", \"tool\": \"t\", \"args\": {\"$ref\": \"a[2]#/x\"}, \"after\": [\"a\"]}\n";

const TOKENS: &[&str] = &[
    "{",
    "}",
    "[",
    "]",
    ":",
    ": ",
    ",",
    "- ",
    "? ",
    "\"",
    "'",
    "\\",
    "\\u",
    "\\ud800",
    "\n",
    "\n  ",
    "\r\n",
    "\t",
    " ",
    "#",
    "&a",
    "*a",
    "!t",
    "<<",
    "|",
    ">",
    "%",
    "@",
    "---",
    "...",
    "0",
    "-1.5e3",
    ".inf",
    "null",
    "true",
    "a",
    "\u{e9}",
    "\u{feff}",
    "\0",
    "\"id\"",
    "\"nodes\"",
    "tool",
    "args",
    "{\"$ref\":\"fan\"}",
    "after",
    "array",
    "count",
    "fan[0]",
    "1970-01-01T00:00:00Z",
    "3650d",
    "id: g",
    "~1",
    "/0",
];

fn graph(bytes: &[u8]) -> Option<Graph> {
    format_and_discard_errors(document::graph(bytes, &limits(bytes)))
}

/// Uses small limits for input with aliases or parameters, whose expansion would otherwise exceed the memory bound.
fn limits(bytes: &[u8]) -> Limits {
    let small = Limits { nodes: 100, graph_bytes: 64 << 10, ..Limits::default() };
    if document::may_expand(bytes) { small } else { Limits::default() }
}

/// Returns the value, or `None` after formatting each error so that the error messages are fuzzed too.
fn format_and_discard_errors<T>(read: Result<T, Vec<Fault>>) -> Option<T> {
    read.inspect_err(|errors| errors.iter().for_each(|error| drop(error.to_string()))).ok()
}

/// Asserts that a graph keeps its invariants, and round-trips through both JSON and YAML.
fn assert_round_trips(bytes: &[u8], graph: &Graph) {
    assert_eq!(graph.check_sound(), Ok(()));
    let json = graph.to_json();
    let again = |text: &str| document::graph(text.as_bytes(), &Limits::default());
    assert_eq!(again(&json).as_ref(), Ok(graph), "{json}");
    if let Ok(tree) = document::parse(bytes, &Limits::default()) {
        let yaml = as_yaml::to_yaml(&tree);
        assert_eq!(again(&yaml).as_ref(), Ok(graph), "{yaml}");
    }
}

fn repeated(before: &str, element: &str, behind: &str, elements: usize) -> Vec<u8> {
    format!("{before}{}{behind}", element.repeat(elements)).into()
}

#[test]
fn graphs_in_json_round_trip_or_are_refused() {
    Target::new(CRATE_DIR, "graphs_in_json_round_trip_or_are_refused")
        .sample(GRAPH)
        .tokens(TOKENS)
        .takes(VEC_GROWTH * size_of::<(Key<'_>, Tree<'_>)>() / 2)
        .beside(ERRORS_BYTES + LOOK_AHEAD_BYTES)
        .dense(|elements| repeated("[", "1,", "1]", elements))
        .dense(|elements| {
            repeated("{\"id\":\"g\",\"nodes\":{\"a\":{\"tool\":\"t\",\"args\":[", "1,", "1]}}}", elements)
        })
        .dense(|elements| repeated("{\"id\":\"g\",\"nodes\":[", "0,", "0]}", elements))
        .dense(|elements| repeated("{\"id\":\"g\",\"nodes\":[", "{},", "0]}", elements))
        .dense(|elements| repeated("{", "\"\":0,", "\"\":0}", elements))
        .dense(|elements| {
            let nodes: Vec<String> = (0..elements).map(|number| format!("\"{number:x}\":{{\"tool\":\"t\"}}")).collect();
            repeated("{\"id\":\"g\",\"nodes\":{", &nodes.join(","), "}}", 1)
        })
        .run(graph, |bytes, graph| assert_round_trips(bytes, &graph));
}

#[test]
fn graphs_in_yaml_round_trip_or_are_refused() {
    Target::new(CRATE_DIR, "graphs_in_yaml_round_trip_or_are_refused")
        .sample(YAML)
        .sample(YAML_WITH_ALIASES)
        .sample(as_yaml::to_yaml(&document::parse(GRAPH.as_bytes(), &Limits::default()).expect("it is JSON")))
        .tokens(TOKENS)
        .takes(VEC_GROWTH * size_of::<(Key<'_>, Tree<'_>)>() / 2)
        .beside(ERRORS_BYTES + LOOK_AHEAD_BYTES)
        .dense(|elements| repeated("a: [", "1,", "1]", elements))
        .dense(|elements| repeated("{", "a,", "a}", elements))
        .dense(|elements| repeated("{id: g, nodes: [", "a,", "a]}", elements))
        .dense(|elements| repeated("", "- \n", "", elements))
        .dense(|elements| repeated("a: ", "[", "", elements))
        .dense(|elements| repeated("", "? \n", "", elements))
        .dense(|elements| repeated("a: |\n", " x\n", "", elements))
        .run(graph, |bytes, graph| assert_round_trips(bytes, &graph));
}

#[test]
fn graphs_in_ndjson_round_trip_or_are_refused() {
    Target::new(CRATE_DIR, "graphs_in_ndjson_round_trip_or_are_refused")
        .sample(NDJSON)
        .tokens(TOKENS)
        .takes(VEC_GROWTH * size_of::<(Key<'_>, Tree<'_>)>() / 2)
        .beside(ERRORS_BYTES + LOOK_AHEAD_BYTES)
        .dense(|elements| repeated("{\"id\":\"g\"}\n", "0\n", "", elements))
        .run(
            |bytes| format_and_discard_errors(document::parse_ndjson_graph(bytes, &Limits::default())),
            |_, graph| assert_round_trips(b"", &graph),
        );
}

#[test]
fn parsed_json_keeps_its_values_when_reread_as_yaml() {
    Target::new(CRATE_DIR, "parsed_json_keeps_its_values_when_reread_as_yaml")
        .sample(GRAPH)
        .sample("[{\"\": [[], {}], \"a b\": \"\\ud83d\\ude00\\/\\u0000\"}, 1E400, -0, 12345678901234567890.10]")
        .tokens(TOKENS)
        .takes(VEC_GROWTH * size_of::<(Key<'_>, Tree<'_>)>() / 2)
        .beside(ERRORS_BYTES + LOOK_AHEAD_BYTES)
        .dense(|elements| repeated("[", "0,", "0]", elements))
        .run(
            |bytes| {
                format_and_discard_errors(document::parse(bytes, &limits(bytes))).map(|tree| as_yaml::to_yaml(&tree))
            },
            |bytes, yaml| {
                let tree = document::parse(bytes, &Limits::default()).expect("it was read");
                let again = document::parse(yaml.as_bytes(), &Limits::default()).expect(&yaml);
                assert_eq!(values(&again), values(&tree), "{yaml}");
            },
        );
}

/// Formats a tree's values without their positions, for comparing two trees.
fn values(tree: &Tree<'_>) -> String {
    let text = |text: &str| format!("{text:?}");
    match &tree.value {
        Value::Null => "null".to_owned(),
        Value::Bool(value) => value.to_string(),
        Value::Number(number) => number.to_string(),
        Value::String(string) => text(string),
        Value::List(items) => format!("{:?}", items.iter().map(values).collect::<Vec<_>>()),
        Value::Map(entries) => {
            format!("{:?}", entries.iter().map(|(key, value)| (text(&key.text), values(value))).collect::<Vec<_>>())
        }
    }
}

#[test]
fn manifests_round_trip_or_are_refused() {
    Target::new(CRATE_DIR, "manifests_round_trip_or_are_refused")
        .sample(r#"{"name": "t", "cost_class": "cpu", "effects": "pure", "timeout": "10m", "retries": 7, "backoff": {"initial": "1s", "factor_percent": 150, "max": "1m"}}"#)
        .sample(r#"{"name": "t", "cost_class": "model"}"#)
        .takes(VEC_GROWTH + 1)
        .tokens(&["\"name\"", "\"effects\":", "\"guarded\"", "1ms", "3651d", ":", ",", "{", "}", "\u{200b}"])
        .dense(|elements| repeated(r#"{"cost_class": "cpu", "name": "t", "timeout": ""#, "\u{200b}", "\"}", elements))
        .run(
            |bytes| {
                let document: ManifestDocument = serde_json::from_slice(bytes).ok()?;
                format_and_discard_errors(Manifest::try_from(document))
            },
            |_, manifest| {
                let json = serde_json::to_string(&ManifestDocument::from(&manifest)).expect("a document is JSON");
                let document: ManifestDocument = serde_json::from_str(&json).expect("it was just written");
                assert_eq!(Manifest::try_from(document), Ok(manifest), "{json}");
            },
        );
}

#[test]
fn tool_limits_round_trip_or_are_refused() {
    Target::new(CRATE_DIR, "tool_limits_round_trip_or_are_refused")
        .samples(["4\n5/s\n2", "1000000\n100 per minute\n1", "1\n1 / 1.5h\n1000000"])
        .tokens(&["/", " per ", "ms", "31d", "0", "4294967296", "\u{663}"])
        .takes(VEC_GROWTH + 1)
        .beside(ERRORS_BYTES)
        .dense(|elements| repeated("1\n1/", "\u{200b}", "", elements))
        .run(
            |bytes| {
                let mut lines = std::str::from_utf8(bytes).ok()?.lines();
                format_and_discard_errors(document::tool_limits(lines.next(), lines.next(), lines.next()))
            },
            |_, limits| {
                let most = limits.max_concurrent.map(|most| most.to_string());
                let (rate, burst) = limits.rate.map(|rate| (rate.to_string(), rate.burst.to_string())).unzip();
                assert_eq!(document::tool_limits(most.as_deref(), rate.as_deref(), burst.as_deref()), Ok(limits));
            },
        );
}

#[test]
fn accepted_graphs_with_max_parallel_or_requires_pass_the_soundness_check() {
    Target::new(CRATE_DIR, "accepted_graphs_with_max_parallel_or_requires_pass_the_soundness_check")
        .sample("id: g\nmax_parallel: 2\nnodes:\n  a: {tool: t, requires: {gpu: a100, cuda: '12'}}\n  b: {tool: t}\n")
        .tokens(TOKENS)
        .takes(VEC_GROWTH * size_of::<(Key<'_>, Tree<'_>)>() / 2)
        .beside(ERRORS_BYTES + LOOK_AHEAD_BYTES)
        .dense(|elements| {
            let node = |number| format!("\"{number:x}\":{{\"tool\":\"t\",\"requires\":{{\"a\":\"{number:x}\"}}}}");
            repeated("{\"id\":\"g\",\"nodes\":{", &(0..elements).map(node).collect::<Vec<_>>().join(","), "}}", 1)
        })
        .run(
            |bytes| {
                format_and_discard_errors(document::graph_with(
                    bytes,
                    &limits(bytes),
                    &document::ReadOptions::default(),
                ))
            },
            |_, workflow| assert_eq!(workflow.check_sound(), Ok(())),
        );
}

#[test]
fn accepted_graphs_with_files_pass_the_soundness_check() {
    let options =
        document::ReadOptions { id: Name::new("g").ok(), bundle: Some(ContentDigest([0; 32])), ..Default::default() };
    Target::new(CRATE_DIR, "accepted_graphs_with_files_pass_the_soundness_check")
        .sample(
            "params: {p: x}\nfiles: [a.py, 'lib/**/[!a-c]*.{py,sh}', '{{ p }}']\nnodes:\n  a: {run: t, outputs: [x, d/]}\n  \
             s: {run: t, array: {count: 3}, inputs: a/d/y, outputs: '*.csv'}\n  \
             e: {run: t, for_each: {$ref: a}, outputs: .}\n  b: {run: t, inputs: [e, 's[2]', {'i/{{ p }}': s/x.csv}]}\n",
        )
        .tokens(&["/", "..", "*", "[", "]", "{", "}", "{{ p }}", ",", ": ", "'", "-", "a", "s[0]", "\u{e9}", "\n  "])
        .takes(VEC_GROWTH * size_of::<(Key<'_>, Tree<'_>)>() / 2)
        .beside(ERRORS_BYTES + LOOK_AHEAD_BYTES)
        .dense(|elements| {
            let node = |number| format!("n{number:x}: {{run: t, inputs: a/{number:x}x}}");
            repeated("nodes: {a: {run: t, outputs: .}, ", &(0..elements).map(node).collect::<Vec<_>>().join(","), "}", 1)
        })
        .run(
            |bytes| {
                let files = format_and_discard_errors(document::declared_files(bytes, &limits(bytes), &options));
                Some((files, format_and_discard_errors(document::read_graph(bytes, &limits(bytes), &options))?))
            },
            |_, (files, graph)| {
                assert!(files.is_some(), "the files of a valid graph were refused");
                assert_eq!(graph.check_sound(), Ok(()));
                assert!(graph.warnings(WallTime(0)).len() <= GraphDefinition::MAX_WARNINGS);
            },
        );
}

#[test]
fn accepted_sub_graphs_and_conditions_pass_the_soundness_check() {
    let options = document::ReadOptions { id: Name::new("g").ok(), ..Default::default() };
    Target::new(CRATE_DIR, "accepted_sub_graphs_and_conditions_pass_the_soundness_check")
        .sample(
            "params: {p: x}\nnodes:\n  a: {run: t, outputs: ., optional: true, backoff: 1s, resources: {cpus: 0.5, memory: 1GiB}}\n  \
             o: {approval: {prompt: p, tokens: [t]}, when: any_succeeded, if: results.a == params.p}\n  \
             e:\n    for_each: [1]\n    inputs: a\n    args: {s: {$item: ''}}\n    graph:\n      result: {$ref: b}\n      \
             nodes: {b: {run: t, inputs: 'a/{{ s }}', outputs: x}, c: {inputs: [a, b], graph: {nodes: {d: {tool: t}}}}}\n",
        )
        .tokens(&["{$param: s}", "{{ s }}", "item", "a", "b", "e", ".", ", inputs: a", ", after: b", ", if: true"])
        .takes(4 * VEC_GROWTH * size_of::<(Key<'_>, Tree<'_>)>()) // each level of nesting copies its tree
        .beside(4 * ERRORS_BYTES + LOOK_AHEAD_BYTES)
        .run(
            |bytes| format_and_discard_errors(document::read_graph(bytes, &limits(bytes), &options)),
            |_, graph| {
                assert_eq!(graph.check_sound(), Ok(()));
                for sub_graph in graph.nodes.iter().filter_map(crate::NodeDefinition::sub_graph) {
                    let Ok(child) = document::read_child(sub_graph, r#"{"s":"b"}"#, &Limits::default()) else { continue };
                    assert_eq!(child.check_sound_with(sub_graph.imports.len()), Ok(()));
                    assert!(child.nodes.iter().flat_map(crate::NodeDefinition::tools).all(|it| sub_graph.tools.contains(it)));
                }
            },
        );
}

#[test]
fn any_command_or_argument_gets_a_bounded_number_of_warnings() {
    let read = |bytes: &[u8]| {
        let text = std::str::from_utf8(bytes).ok()?;
        let node = serde_json::json!({"run": text, "for_each": [1], "args": {"FILE": text}});
        let graph = serde_json::json!({"id": "g", "params": {"date": "x"}, "nodes": {"a": node}}).to_string();
        document::read_graph_with_warnings(graph.as_bytes(), &Limits::default(), &document::ReadOptions::default()).ok()
    };
    Target::new(CRATE_DIR, "any_command_or_argument_gets_a_bounded_number_of_warnings")
        .sample("cat <<'E' | x\na\nE\ncase \"$(a | b)\" in c|d) echo ${FIEL} $((1|2)) `e` {{ dat }};; esac & # f")
        .tokens(&["$", "(", ")", "{{", "}}", "'", "\"", "\\", "|", "&", "<<", "\n", ";;", "#!", "item", "\u{e9}"])
        .takes(256) // each `a;` (2 bytes) needs a command and a list of words
        .beside(ERRORS_BYTES)
        .run(read, |_, (_, warnings)| assert!(warnings.len() <= GraphDefinition::MAX_WARNINGS));
}

#[test]
fn indexed_pointer_lookups_agree_with_a_scan() {
    let index = |bytes: &[u8]| {
        let (pointer, json) = std::str::from_utf8(bytes).ok()?.split_once('\n')?;
        Some((pointer.to_owned(), json.to_owned(), pointer::PointerIndex::new(json)?))
    };
    let long = "x".repeat(pointer::PointerIndex::SCAN_BYTES);
    Target::new(CRATE_DIR, "indexed_pointer_lookups_agree_with_a_scan")
        .sample(format!("/rows/1/a~1b\n{{\"rows\": [1e308, {{\"a/b\": \"\\ud83d\\ude00\", \"{long}\": null}}]}}"))
        .tokens(TOKENS)
        .takes(16 * (VEC_GROWTH + 1)) // each `[]` (2 bytes) can need a 32-byte table
        .dense(|elements| repeated("/1\n[", "0,", "0]", elements))
        .run(index, |_, (pointer, json, index)| {
            assert_eq!(index.find(&json, &pointer), pointer::find(&json, &pointer));
        });
}

#[test]
fn pointer_lookups_agree_with_serde_json() {
    let look_up = |bytes: &[u8]| {
        let (pointer, json) = std::str::from_utf8(bytes).ok()?.split_once('\n')?;
        let found = pointer::find(json, pointer)?.to_owned();
        Some((pointer.to_owned(), json.to_owned(), found))
    };
    Target::new(CRATE_DIR, "pointer_lookups_agree_with_serde_json")
        .sample("/rows/1/a~1b\n{\"rows\": [10, {\"a/b\": {\"x\": 1.50}}]}")
        .sample("\n[1, {\"\": null}]")
        .tokens(TOKENS)
        .takes(VEC_GROWTH + 1)
        .dense(|elements| repeated("/a\n{\"a\":", "[", &"]".repeat(elements), elements))
        .run(look_up, |_, (pointer, json, found)| {
            let Ok(value) = serde_json::from_str::<serde_json::Value>(&json) else { return };
            let found: serde_json::Value = serde_json::from_str(&found).expect("a part of JSON is JSON");
            assert_eq!(value.pointer(&pointer), Some(&found));
        });
}

#[test]
fn item_digests_ignore_surrounding_whitespace() {
    let digest = |bytes: &[u8]| std::str::from_utf8(bytes).ok().map(crate::item_digest);
    Target::new(CRATE_DIR, "item_digests_ignore_surrounding_whitespace")
        .sample(r#"{"rows": [10, {"a/b": "\u00e4"}], "x": null}"#)
        .tokens(TOKENS)
        // Each two-byte element of the input needs a pointer and a length in a growing `Vec`.
        .takes(8 * VEC_GROWTH)
        .dense(|elements| repeated("[", "1,", "1]", elements))
        .run(digest, |bytes, found| assert_eq!(digest(&[b" ", bytes, b"\n"].concat()), Some(found)));
}

#[test]
fn names_times_durations_and_sizes_round_trip_or_are_refused() {
    fn again<T: std::str::FromStr<Err: std::fmt::Display> + ToString + PartialEq>(text: &str) -> Option<bool> {
        let value: T = text.parse().inspect_err(|why: &T::Err| drop(why.to_string())).ok()?;
        Some(value.to_string().parse::<T>().is_ok_and(|again| again == value))
    }
    Target::new(CRATE_DIR, "names_times_durations_and_sizes_round_trip_or_are_refused")
        .samples(["fan[3]", "a.b-c_D", "2026-12-01T06:00:00.123456789+01:00", "1970-01-01T00:00:00Z", "250ms", "3650d"])
        .samples(["cpus=0.5, memory=4GiB, gpus=1, seats=2"])
        .samples(["1h 30m", "1.5d", "PT90M", "1.5 GiB", "2026-12-01 06:00 UTC", "Tue, 01 Dec 2026 06:00:00 +0100"])
        .tokens(&[
            "drill-00000000000000ab",
            "0123456789abcdef0123456789abcdef",
            "0123456789abcdefABCDEF0123456789abcdef0123456789abcdef0123456789",
            "9999-12-31T23:59:60Z",
            "-23:59",
            "[4294967295]",
            "d",
            "ms",
            "t",
            "z",
            "\u{663}",
        ])
        .takes(VEC_GROWTH + 1)
        .dense(|elements| repeated("", "\u{200b}", "", elements))
        .run(
            |bytes| {
                let text = std::str::from_utf8(bytes).ok()?;
                let name = Name::new(text).inspect_err(|why| drop(why.to_string())).ok();
                let name = name.map(|name| name.as_str() == text);
                let all = [
                    name,
                    again::<InstanceName>(text),
                    again::<WallTime>(text),
                    again::<crate::TokenHash>(text),
                    again::<Span>(text),
                    again::<crate::Size>(text),
                    again::<crate::Resources>(text),
                    again::<crate::DrillId>(text),
                    again::<crate::ContentDigest>(text),
                    again::<crate::Namespace>(text),
                ];
                all.iter().any(Option::is_some).then_some(all)
            },
            |_, all| assert!(!all.contains(&Some(false)), "what was written is not read as the same: {all:?}"),
        );
}

#[test]
fn accepted_schedule_files_rebuild_the_same_graph() {
    let time = crate::ScheduledTime::utc(WallTime(1_796_104_800_000));
    let read = |bytes: &[u8]| {
        let limits = limits(bytes);
        let file = format_and_discard_errors(document::ScheduleFile::parse(bytes, &limits, document::Format::Detect))?;
        format_and_discard_errors(file.check(&limits, &document::ReadOptions::default(), &|_, _| Ok(time)))
    };
    Target::new(CRATE_DIR, "accepted_schedule_files_rebuild_the_same_graph")
        .sample(format!(r#"{{"id": "s", "every": "1h", "catch_up": "all", "graph": {GRAPH}}}"#))
        .sample("id: s\ncron: '0 2 * * *'\ntimezone: UTC\noverlap: queue\nparams: {n: [1]}\ngraph:\n  params: {n: []}\n  nodes: {a: {tool: t, args: [{$param: n}, '{{ scheduled_date }}']}}\n")
        .tokens(TOKENS)
        // The factor is doubled, because validating a schedule copies its graph's tree.
        .takes(2 * VEC_GROWTH * size_of::<(Key<'_>, Tree<'_>)>() / 2)
        .beside(2 * ERRORS_BYTES + LOOK_AHEAD_BYTES)
        .run(read, |_, (schedule, workflow)| assert_eq!(schedule.workflow(time, &Limits::default()), Ok(workflow)));
}
