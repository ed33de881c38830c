//! The JSON Schema agrees with the parser.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use antfarm_model::document::{self, Format, GRAPH_SCHEMA, ReadOptions, ScheduleFile};
use antfarm_model::{Limits, ScheduledTime, WallTime};
use serde_json::Value;

use super::{json, lines};

fn schema() -> Value {
    serde_json::from_str(GRAPH_SCHEMA).expect("the schema is JSON")
}

fn schedule_schema() -> Value {
    serde_json::from_str(&document::schedule_schema()).expect("the schema is JSON")
}

/// Parses an invalid graph, and returns the known fields or values that its error message lists after the text
/// `before`.
fn listed_by_parser(text: &str, before: &str) -> BTreeSet<String> {
    let errors = lines(&document::graph(text.as_bytes(), &Limits::default()).expect_err(text));
    let list = errors.lines().find_map(|line| line.split_once(before)).expect(&errors).1;
    list.split(", ").take_while(|word| !word.starts_with("not \"")).map(str::to_owned).collect()
}

#[test]
fn the_schema_and_the_parser_accept_the_same_fields() {
    let schema = schema();
    let places = [
        ("", "{id: g, nodes: {a: {tool: t}}, zzzzzz: 1}"),
        ("/definitions/defaults", "{id: g, nodes: {a: {tool: t}}, defaults: {zzzzzz: 1}}"),
        ("/definitions/node", "{id: g, nodes: [{id: a, tool: t, zzzzzz: 1}]}"),
        ("/definitions/approval", "{id: g, nodes: {a: {approval: {prompt: p, zzzzzz: 1}}}}"),
        ("/definitions/backoff/anyOf/0", "{id: g, nodes: {a: {tool: t, backoff: {zzzzzz: 1}}}}"),
        ("/definitions/array", "{id: g, nodes: {a: {tool: t, array: {count: 1, zzzzzz: 1}}}}"),
    ];
    for (pointer, text) in places {
        let properties = schema.pointer(&format!("{pointer}/properties")).and_then(Value::as_object).expect(pointer);
        let fields: BTreeSet<String> = properties.keys().filter(|key| *key != "$schema").cloned().collect();
        assert_eq!(fields, listed_by_parser(text, "known fields: "), "{pointer}");
    }
}

#[test]
fn the_schema_and_the_parser_accept_the_same_enum_values() {
    let schema = schema();
    let places = [
        ("/definitions/on_failure", "{id: g, nodes: {a: {tool: t}}, on_failure: zzzzzz}"),
        ("/definitions/on_deadline", "{id: g, nodes: {a: {tool: t}}, on_deadline: zzzzzz}"),
        ("/properties/on_cancel", "{id: g, nodes: {a: {tool: t}}, on_cancel: zzzzzz}"),
        ("/definitions/node/properties/when", "{id: g, nodes: {a: {tool: t, when: zzzzzz}}}"),
        ("/definitions/node/properties/output", "{id: g, nodes: {a: {run: t, output: zzzzzz}}}"),
    ];
    for (pointer, text) in places {
        let words = schema.pointer(&format!("{pointer}/anyOf/0/enum")).and_then(Value::as_array).expect(pointer);
        let words: BTreeSet<String> = words.iter().filter_map(Value::as_str).map(str::to_owned).collect();
        assert_eq!(words, listed_by_parser(text, "must be one of "), "{pointer}");
    }
}

#[test]
fn every_example_yaml_file_is_valid_against_its_json_schema() {
    let examples = yaml_files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples"));
    assert!(examples.len() >= 5, "{examples:?}");
    for path in examples {
        assert!(matches(&std::fs::read_to_string(&path).expect("it can be read")), "{}", path.display());
    }
}

#[test]
fn the_schema_accepts_valid_nodes_and_rejects_invalid_ones() {
    let valid = [
        "{tool: t, after: b, timeout: {$param: p}, array: {count: {$param: p}}, deadline: 2h}",
        "{run: make, output: lines, for_each: {$ref: b}, when: always}",
        "{tool: t, for_each: [1, 2], not_before: 2026-12-01T06:00:00Z}",
        "{tool: t, requires: {gpu: a100, cuda: '12'}}",
        "{run: make, inputs: b, outputs: out/}",
        "{run: make, secrets: [DB_PASSWORD, _2]}",
        "{run: make, read_only_inputs: true, near_inputs: true}",
        "{tool: t, near_inputs: true}",
        "{if: item > 1, for_each: [1], graph: {result: {$ref: b}, nodes: {b: {approval: {prompt: p}}}}}",
        "{run: make, inputs: {in.txt: b/out.txt}, outputs: [a, {$param: p}]}",
        "{run: make, inputs: [b, {all: c}], outputs: {$param: p}}",
    ];
    let invalid = [
        "{tool: t, secrets: [A]}",
        "{tool: t, read_only_inputs: true}",
        "{run: make, secrets: {A: b}}",
        "{run: make, secrets: [{$param: p}]}",
        "{}",
        "{tool: t, run: make}",
        "{tool: t, graph: g.yaml}",
        "{graph: {nodes: {b: {tol: t}}}}",
        "{tool: t, output: log}",
        "{tool: {$param: p}}",
        "{tool: t, retires: 1}",
        "{tool: t, timeout: 90}",
        "{tool: t, when: never}",
        "{tool: t, id: a}",
        "{tool: t, requires: [gpu]}",
        "{tool: t, requires: {cuda: 12}}",
        "{run: make, inputs: [[b]]}",
        "{run: make, inputs: {in.txt: [b]}}",
        "{run: make, outputs: {rows: rows.txt}}",
        "{tool: t, for_each: [1], array: {count: 1}}",
    ];
    for node in valid.iter().chain(&invalid) {
        assert_eq!(matches(&format!("{{id: g, x-a: 1, nodes: {{a: {node}}}}}")), valid.contains(node), "{node}");
    }
}

#[test]
fn the_schema_accepts_files_in_graphs_and_schedules_and_has_the_limits_of_the_parser() {
    for (files, is_valid) in
        [(".", true), ("[a, lib/]", true), ("{$param: p}", true), ("[1]", false), ("{a: b}", false)]
    {
        let graph = format!("files: {files}, nodes: {{a: {{run: make}}}}");
        assert_eq!(matches(&format!("{{id: g, {graph}}}")), is_valid, "{files}");
        assert_eq!(matches(&format!("{{id: s, every: 1h, graph: {{{graph}}}}}")), is_valid, "{files}");
    }
    let definitions = &schema()["definitions"];
    assert_eq!(definitions["patterns"]["anyOf"][1]["maxItems"], antfarm_model::MAX_FILE_PATTERNS);
    assert_eq!(definitions["node"]["properties"]["inputs"]["anyOf"][1]["maxItems"], antfarm_model::MAX_INPUTS);
}

#[test]
fn the_schedule_schema_has_the_same_fields_as_the_parser_and_validates_an_inline_graph() {
    let limits = Limits::default();
    let file = ScheduleFile::parse(b"zzzzzz: 1", &limits, Format::Detect).expect("it is YAML");
    let checked = file.check(&limits, &ReadOptions::default(), &|_, _| Ok(ScheduledTime::utc(WallTime(0))));
    let errors = lines(&checked.expect_err("an unknown field"));
    let known = errors.lines().find_map(|line| line.split_once("known fields: ")).expect(&errors).1;
    let schema = schedule_schema();
    let fields = schema["properties"].as_object().expect("fields").keys().map(String::as_str);
    assert_eq!(fields.collect::<BTreeSet<_>>(), known.split(", ").chain(["$schema"]).collect());
    assert!(matches("{id: s, every: 1h, graph: {nodes: {a: {tool: t}}}}"));
    assert!(!matches("{id: s, every: 1h, graph: {nodes: {a: {tol: t}}}}"));
}

fn yaml_files(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).expect("it can be read").map(|entry| entry.expect("an entry").path());
    let below = entries.flat_map(|path| if path.is_dir() { yaml_files(&path) } else { vec![path] });
    below.filter(|path| path.extension().is_some_and(|extension| extension == "yaml")).collect()
}

fn matches(text: &str) -> bool {
    let tree = document::parse(text.as_bytes(), &Limits::default()).expect(text);
    let is_schedule = ScheduleFile::is_schedule(text.as_bytes(), &Limits::default(), Format::Detect);
    let schema = if is_schedule { schedule_schema() } else { schema() };
    is_valid(&serde_json::from_str(&json(&tree)).expect("it is JSON"), &schema, &schema)
}

/// A minimal JSON Schema validator. It ignores patterns and bounds, and fails on unknown keywords.
fn is_valid(value: &Value, schema: &Value, root: &Value) -> bool {
    let Some(keywords) = schema.as_object() else { return schema == true };
    let list = |rule: &Value| rule.as_array().cloned().unwrap_or_else(|| vec![rule.clone()]);
    let passing = |rule| list(rule).iter().filter(|schema| is_valid(value, schema, root)).count();
    let has_all = |rule| list(rule).iter().all(|key| value.get(key.as_str().expect("a key")).is_some());
    let entries = || value.as_object().into_iter().flatten();
    keywords.iter().all(|(keyword, rule)| match keyword.as_str() {
        "$ref" => is_valid(value, root.pointer(&rule.as_str().expect("a pointer")[1..]).expect("it is defined"), root),
        "type" => list(rule).contains(&type_of(value).into()),
        "enum" => list(rule).contains(value),
        "anyOf" => passing(rule) > 0,
        "oneOf" => passing(rule) == 1,
        "allOf" => passing(rule) == list(rule).len(),
        "not" => passing(rule) == 0,
        "required" => !value.is_object() || has_all(rule),
        "dependencies" => entries().all(|(key, _)| rule.get(key).is_none_or(has_all)),
        "items" => value.as_array().into_iter().flatten().all(|item| is_valid(item, rule, root)),
        "additionalProperties" => entries().all(|(key, value)| {
            let mut patterns = schema["patternProperties"].as_object().into_iter().flatten();
            let by_prefix =
                patterns.find(|(pattern, _)| key.starts_with(&pattern.trim_matches(['^', '$']).replace('\\', "")));
            is_valid(value, schema["properties"].get(key).or(by_prefix.map(|(_, rule)| rule)).unwrap_or(rule), root)
        }),
        "properties" | "patternProperties" => keywords.contains_key("additionalProperties"),
        "$schema" | "title" | "description" | "default" | "examples" | "definitions" | "pattern" | "propertyNames" => {
            true
        }
        bound => bound.starts_with("min") || bound.starts_with("max") || panic!("unknown keyword {bound}"),
    })
}

fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}
