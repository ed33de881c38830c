//! Tests of graph parameters, and of graph ids that are built from parameters or a suffix.

use antfarm_model::document::{self, ReadOptions};
use antfarm_model::{Graph, Limits, Name, Span};
use expect_test::expect;

use super::{accept, check, json, lines};

const GRAPH: &str = "
id: etl-{{ date }}
params:
  date:
  shards: 2
  dry: false
  files: [a]
  extra: {}
  limit: 1h
  note: '7'
nodes:
  load:
    tool: t
    array: {count: {$param: shards}}
    timeout: {$param: limit}
    args: [{$param: date}, {$param: dry}, {$param: files}, {$param: extra}, {$param: note}]
";

fn options(params: &[(&str, &str)]) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.params = params.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    options
}

/// Reads a graph, and checks that its expanded document, which is what clients submit, compiles to the same graph.
fn read_with(text: &str, options: &ReadOptions) -> Result<Graph, String> {
    let graph =
        document::graph_with(text.as_bytes(), &Limits::default(), options).map_err(|errors| lines(&errors))?.graph;
    let tree = document::expand(text.as_bytes(), &Limits::default(), options).expect("it was just read");
    assert_eq!(accept(&json(&tree)), graph);
    Ok(graph)
}

fn read(text: &str, params: &[(&str, &str)]) -> Result<Graph, String> {
    read_with(text, &options(params))
}

#[test]
fn a_graph_with_parameters_equals_the_graph_with_their_values_inlined() {
    let written_out =
        "{id: etl-1, nodes: {load: {tool: t, array: {count: 2}, timeout: 1h, args: ['1', false, [a], {}, '7']}}}";
    assert_eq!(read(GRAPH, &[("date", "1")]), Ok(accept(written_out)));
}

#[test]
fn a_parameter_value_is_parsed_as_the_type_of_its_default() {
    let given = [
        ("date", "007"),
        ("shards", "5"),
        ("dry", "true"),
        ("files", r#"["b", 1]"#),
        ("extra", r#"{"k": null}"#),
        ("limit", "2m"),
        ("note", "[true]"),
    ];
    let node = read(GRAPH, &given).expect("it is valid").nodes.remove(0);
    assert_eq!(&*node.args.json, r#"["007",true,["b",1],{"k":null},"[true]"]"#);
    assert_eq!((node.array, node.timeout), (Some(5), Some(Span::from_secs(120))));
    let typed = "{id: g, params: {n: {$required: number}}, nodes: {a: {tool: t, args: {$param: n}}}}";
    assert_eq!(&*read(typed, &[("n", "1.50")]).expect("it is valid").nodes[0].args.json, "1.50");
    assert!(read(typed, &[]).is_err_and(|error| error.contains("params.n: is required")));
}

#[test]
fn missing_unknown_and_wrongly_typed_parameters_are_reported_together() {
    let given = [("dat", "1"), ("shards", "many"), ("dry", "1"), ("files", "[1, 2 3]"), ("extra", "[]")];
    expect![[r#"
        4:3: params.date: is required and has no value; give one with --param date=VALUE (HTTP: ?param.date=VALUE)
        4:3: params: a value was given, but no parameter is named "dat"; did you mean "date"?
        5:3: params.shards: the given value must be a number, not "many"
        6:3: params.dry: the given value must be true or false, not "1"
        7:3: params.files: the given value must be a list in JSON, such as ["a", "b"], not "[1, 2 3]" (1:7: invalid JSON: expected ',' or ']', found '3')
        8:3: params.extra: the given value must be a map in JSON, such as {"a": 1}, not "[]""#]].assert_eq(&read(GRAPH, &given).expect_err("it is invalid"));
    expect![[r#"
        14:20: nodes.load.array.count: must be a whole number from 1 to 10000000, not 0
        15:14: nodes.load.timeout: invalid duration "90": needs a unit, such as 90s or 90m"#]]
    .assert_eq(&read(GRAPH, &[("date", "1"), ("limit", "90"), ("shards", "0")]).expect_err("it is invalid"));
    expect![[
        r#"1:1: params: a value was given, but no parameter is named "date"; the graph declares none under params"#
    ]]
    .assert_eq(&read("{id: g, nodes: {a: {tool: t}}}", &[("date", "1")]).expect_err("it is invalid"));
}

#[test]
fn keys_such_as_dollar_ref_are_plain_data_inside_a_parameter_value() {
    let text = "{id: g, params: {v: [{$ref: a}]}, nodes: {a: {tool: t}, b: {tool: t, args: {$param: v}}}}";
    let given = r#"[{"$ref":"a"},{"x":{"$item":""}},{"$param":"v"},{"$ref":{"$literal":1}}]"#;
    for (params, expected) in [(&[][..], r#"[{"$ref":"a"}]"#), (&[("v", given)], given)] {
        let args = read(text, params).expect("it is valid").nodes.remove(1).args;
        assert_eq!((&*args.json, args.references.len()), (expected, 0));
    }
}

#[test]
fn a_parameter_can_supply_a_for_each_list_or_a_relative_deadline() {
    let text = "{id: g, params: {l: [], d: 1h}, nodes: {a: {tool: t, for_each: {$param: l}, deadline: {$param: d}}}}";
    let written_out = "{id: g, nodes: {a: {tool: t, for_each: [1, {$ref: {$literal: {$ref: a}}}], deadline: 2h}}}";
    let read = |text: &str, params| document::graph_with(text.as_bytes(), &Limits::default(), &options(params));
    let given = read(text, &[("l", r#"[1, {"$ref": "a"}]"#), ("d", "120m")]).expect("it is valid");
    assert_eq!(Ok(given), read(written_out, &[]));
}

#[test]
fn a_parameter_cannot_set_fields_that_decide_which_code_runs_or_where() {
    check(
        "id: g
params: {p: t, node: {tool: t}}
nodes:
  a: {tool: {$param: p}, pin: {$param: p}}
  b: {run: {$param: p}}
  c: {$param: node}
  d: {tool: t, args: {$ref: {$param: p}}}
  e: {run: make, args: {$param: node}}
  f: {run: make, args: {TARGET: {$param: p}, LD_PRELOAD: {$param: p}}}
",
        &expect![[r#"
            4:13: nodes.a.tool: a parameter cannot set tool; parameters are only data
            4:31: nodes.a.pin: a parameter cannot set pin; parameters are only data
            5:12: nodes.b.run: a parameter cannot set run; parameters are only data
            6:6: nodes.c: a parameter cannot set a whole node; parameters are only data
            7:29: nodes.d.args.$ref: a parameter cannot set $ref; parameters are only data
            8:24: nodes.e.args: a parameter cannot set the names of environment variables; parameters are only data
            9:58: nodes.f.args.LD_PRELOAD: a parameter cannot set LD_PRELOAD; parameters are only data"#]],
    );
    check(
        "{id: g, params: {all: {a: {tool: t}}}, nodes: {$param: all}}",
        &expect!["1:47: nodes: a parameter cannot set the nodes; parameters are only data"],
    );
}

#[test]
fn invalid_parameter_uses_and_declarations_are_reported() {
    check(
        "id: g-{{ list }}-{{ other }}
params: {date: x, list: [], a b: 1, n: {$required: integer}}
nodes:
  a: {tool: t, args: [{$param: data}, {$param: date, x: 1}, {$param:date}, {$param: 1}]}
",
        &expect![[r#"
            1:5: id: the parameter "list" is a list, which cannot be part of an id
            1:5: id: no parameter is named "other"; declared: a b, date, list, n
            2:29: params["a b"]: a parameter's name consists of A-Z, a-z, 0-9, '_' and '-'
            2:52: params.n.$required: must be one of string, number, boolean, list, map, not "integer"
            4:32: nodes.a.args[0].$param: no parameter is named "data"; did you mean "date"?
            4:39: nodes.a.args[1]: $param must be the only key in its map
            4:73: nodes.a.args[2]["$param:date"]: a space is missing after "$param:"
            4:85: nodes.a.args[3].$param: must be a string; put it in quotes: "1""#]],
    );
    check("id: {{ date }}\n", &expect!["1:6: id: a key must be a string; quote a string that starts with {{"]);
}

#[test]
fn dollar_param_is_plain_data_inside_dollar_literal_or_in_a_graph_without_parameters() {
    for (params, args) in [("", "{$param: p}"), ("params: {p: 1},", "{$ref: {$literal: {$param: p}}}")] {
        let graph = read(&format!("{{id: g, {params} nodes: {{a: {{tool: t, args: {args}}}}}}}"), &[]);
        assert_eq!(&*graph.expect("it is valid").nodes[0].args.json, r#"{"$param":"p"}"#);
    }
}

#[test]
fn expanded_parameters_count_against_the_size_and_depth_limits() {
    let graph = |args: &str| format!("id: g\nparams: {{p: []}}\nnodes: {{a: {{tool: t, args: [{args}]}}}}");
    let long = format!("[\"{}\"]", "x".repeat(1 << 20));
    let error = read(&graph(&"{$param: p},".repeat(1_000)), &[("p", &long)]).expect_err("it is too large");
    assert!(error.contains("expand to more than 33554432 bytes") && error.lines().count() == 1, "{error}");
    let deep = format!("{}{}", "[".repeat(62), "]".repeat(62));
    assert!(read(&graph("{$param: p}"), &[("p", &deep)]).is_err_and(|error| error.contains("64 deep")));
    assert!(read(&graph("{$param: p}"), &[("p", &deep[1..deep.len() - 1])]).is_ok());
}

#[test]
fn different_parameter_values_give_different_graph_ids() {
    let id = |date| read(GRAPH, &[("date", date)]).expect("it is valid").id.to_string();
    expect![[r#"
        etl-2026-12-01
        etl-2026-12-01-676301ac
        etl-2026-12-01-d654acef
        etl-2026-12-01T06-00-00Z-8d3e63ad"#]]
    .assert_eq(&["2026-12-01", "2026/12/01", "2026 12 01", "2026-12-01T06:00:00Z"].map(id).join("\n"));
}

#[test]
fn a_suffix_is_appended_to_the_graph_id_and_a_long_id_is_truncated_to_make_room() {
    let mut options = options(&[("date", "1")]);
    options.id_suffix = Name::new("abc").ok();
    let id = |options: &ReadOptions| read_with(GRAPH, options).expect("it is valid").id.to_string();
    assert_eq!(id(&options), "etl-1-abc");
    options.id = Name::new(&"x".repeat(128)).ok();
    assert_eq!(id(&options), format!("{}-abc", "x".repeat(124)));
}

#[test]
fn top_level_keys_prefixed_with_x_dash_are_ignored_but_can_hold_yaml_anchors() {
    let shared = "$schema: s\nx-base: &base {tool: t, retries: 1}\nid: g\nnodes: {a: *base, b: {<<: *base, after: a}}";
    let written_out = "{id: g, nodes: {a: {tool: t, retries: 1}, b: {tool: t, retries: 1, after: [a]}}}";
    assert_eq!(read(shared, &[]), Ok(accept(written_out)));
}

#[test]
fn parameters_are_interpolated_into_strings_but_refused_in_run_commands() {
    let graph = |node: &str| format!("{{id: g, params: {{d: null, n: 2, l: []}}, nodes: {{a: {{{node}}}}}}}");
    let filled =
        read(&graph("tool: t, args: ['s-{{ d }}.{{n}}', '{{{ n }}} {{ .Id }} {{ other }}']"), &[("d", "{{ n }}")]);
    assert_eq!(&*filled.expect("it is valid").nodes[0].args.json, r#"["s-{{ n }}.2","{2} {{ .Id }} {{ other }}"]"#);
    for (node, error) in
        [("tool: t, args: 'x{{ l }}'", "a list cannot be part"), ("run: 'rm {{ d }}'", "never inserted")]
    {
        assert!(read(&graph(node), &[("d", "x")]).expect_err(node).contains(error));
    }
}
