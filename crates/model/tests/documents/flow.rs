//! `if`, `graph`, `approval` and the other node options, and sub-graphs from files.

use std::collections::BTreeSet;

use antfarm_model::document::{self, Format, Includes, ReadOptions, ScheduleFile};
use antfarm_model::{GraphDefinition, InstanceName, Limits, ScheduledTime, SubGraph, WallTime};
use expect_test::expect;

use crate::{check, json, lines};

pub(crate) fn read(text: &str) -> GraphDefinition {
    with_files(text, &[]).unwrap_or_else(|errors| panic!("{errors}"))
}

pub(crate) fn with_files(text: &str, files: &[(&str, &str)]) -> Result<GraphDefinition, String> {
    let (limits, mut options) = (Limits::default(), ReadOptions::default());
    let mut read_file = |path: &str| {
        files
            .iter()
            .find(|(name, _)| *name == path)
            .map(|(_, text)| text.as_bytes().to_vec())
            .ok_or(format!("no {path}"))
    };
    options.includes = Includes::of_document(text.as_bytes(), &limits, Format::Detect, &mut read_file);
    let graph = document::read_graph(text.as_bytes(), &limits, &options).map_err(|errors| lines(&errors))?;
    let sent = json(&document::expand(text.as_bytes(), &limits, &options).expect("it is valid"));
    assert_eq!(document::read_graph(sent.as_bytes(), &limits, &ReadOptions::default()).as_ref(), Ok(&graph));
    assert_eq!(graph.check_sound(), Ok(()));
    Ok(graph)
}

#[test]
fn errors_in_options_name_their_place() {
    check(
        "id: g
nodes:
  a: {tool: t, if: results.chek.rows > 0, optional: yes, backoff: {initial: 2m, max: 1m}}
  check: {tool: t, if: item > params.n, when: none_failed}
  c: {approval: {tokens: []}, timeout: 1h, if: 1 = 1}",
        &expect![[r#"
            3:20: nodes.a.if: line 1, column 1 of the condition: no node is named "chek"; did you mean "check"?
            3:53: nodes.a.optional: must be true or false, not a string
            3:67: nodes.a.backoff: initial must not be longer than max; 2m is longer than 1m
            4:10: nodes.check: when: none_failed joins branches; name them in after
            4:24: nodes.check.if: item needs for_each in the same node; a sub-graph gets it through args
            4:24: nodes.check.if: line 1, column 8 of the condition: no parameter is named "n"
            5:17: nodes.c.approval: is missing the required field prompt
            5:26: nodes.c.approval.tokens: must name 1 to 64 tokens; omit it to allow any
            5:40: nodes.c.timeout: does not apply to a node with approval; use deadline
            5:48: nodes.c.if: line 1, column 3 of the condition: compare with `==`, `!=`, `<=` or `>=`"#]],
    );
}

#[test]
fn a_parameter_is_only_data_for_conditions_approvals_and_sub_graphs() {
    check(
        "id: g
params: {p: x}
nodes:
  a: {tool: t, if: '{{ p }} == 1'}
  b: {approval: {prompt: x, tokens: {$param: p}}, if: params.q}
  c: {graph: {$param: p}, args: {$param: p}}
  d: {graph: {nodes: {e: {tool: t, args: '{{ p }}'}}}}",
        &expect![[r#"
            4:20: nodes.a.if: a parameter is never inserted into a condition; read it as params.NAME
            5:37: nodes.b.approval.tokens: a parameter cannot set who may answer; parameters are only data
            5:55: nodes.b.if: no parameter is named "q"; declared: p
            6:14: nodes.c.graph: a parameter cannot set graph; parameters are only data
            6:33: nodes.c.args: a parameter cannot set the names of a sub-graph's parameters; parameters are only data
            7:42: nodes.d.graph: a sub-graph sees only its node's args; add p: {$param: p} there"#]],
    );
}

#[test]
fn a_sub_graph_is_checked_at_submission() {
    check(
        "id: g
nodes:
  a: {for_each: [1], args: {s: {$item: ''}}, graph: {nodes: {x: {run: t, inputs: 'b/{{ s }}', timeout: {$param: s}}}}}
  b: {args: {n: x, m: 1}, graph: {params: {n: 1, r: }, max_parallel: 1, nodes: {x: {run: 'echo {{ n }}'}}}}
  b.x: {run: t, inputs: a}
  c: {graph: other.yaml, retries: 1}",
        &expect![[r#"
            3:82: nodes.a.graph.nodes.x.inputs: no node is named "b"; a sub-graph sees other nodes only through its node's args and inputs
            4:14: nodes.b.graph.params.n: must be a number, but the node's args give a string
            4:20: nodes.b.graph.params: the node's args give a value, but no parameter is named "m"; declared: n, r
            4:34: nodes.b.graph: its nodes are named b.NAME, so rename the node "b.x"
            4:50: nodes.b.graph.params.r: has no default; give it in the node's args
            4:56: nodes.b.graph.max_parallel: belongs in the submitted graph, where it covers all sub-graphs
            4:90: nodes.b.graph.nodes.x.run: a parameter is never inserted into a command; pass it in args and read it as "$NAME"
            5:25: nodes["b.x"].inputs: the sub-graph of "a" has no outputs; its result must be one $ref to a single node with outputs
            6:14: nodes.c.graph: "other.yaml" was not read: only the antfarm command reads files, so put the sub-graph here
            6:35: nodes.c.retries: does not apply to a node with graph; set it on the sub-graph's nodes"#]],
    );
}

#[test]
fn sub_graphs_nest_up_to_the_limit() {
    let nested = |depth| {
        format!("{{id: g, nodes: {{a: {}{{tool: t}}{}}}}}", "{graph: {nodes: {a: ".repeat(depth), "}}}".repeat(depth))
    };
    assert_eq!(read(&nested(SubGraph::MAX_DEPTH)).nodes[0].tools()[0].as_str(), "t");
    assert!(with_files(&nested(SubGraph::MAX_DEPTH + 1), &[]).is_err_and(|error| error.contains("at most 5 deep")));
}

#[test]
fn a_child_gets_arguments_as_data_and_inherits_defaults() {
    let graph = read(
        "{id: g, defaults: {retries: 7}, nodes: {a: {tool: t}, s: {args: {v: {$ref: a}, n: {$ref: a}},
        graph: {params: {v: , n: 3}, nodes: {x: {tool: t, args: [{$param: v}, {$param: n}]}}}}}}",
    );
    let (sub_graph, args) = (graph.nodes[1].sub_graph().expect("it has one"), r#"{"v":{"$ref":"x"},"n":null}"#);
    let node = &document::read_child(sub_graph, args, &Limits::default()).expect("it is valid").nodes[0];
    assert_eq!((&*node.args.json, node.retries), (r#"[{"$ref":"x"},3]"#, Some(7)));
}

#[test]
fn every_option_changes_the_digest() {
    let nodes = [
        "tool: t",
        "tool: t, optional: true",
        "tool: t, when: always",
        "tool: t, when: none_failed",
        "tool: t, when: any_succeeded",
        "tool: t, backoff: 1s",
        "tool: t, description: x",
        "tool: t, if: true",
        "run: x, optional: true",
        "run: x, optional: true, effects: pure",
        "run: x, optional: true, cost_class: io",
        "run: x, optional: true, persistent: true",
        "approval: {prompt: x}",
        "approval: {prompt: x, tokens: t}",
        "graph: {nodes: {c: {tool: t}}}",
        "graph: {nodes: {d: {tool: t}}}",
    ];
    let digest = |head: &str, node: &str| {
        read(&format!("{{id: g, {head} nodes: {{a: {{tool: t}}, b: {{after: a, {node}}}}}}}")).digest()
    };
    let mut digests: BTreeSet<_> = nodes.iter().map(|node| digest("", node)).collect();
    digests.extend(["params: {p: 1},", "params: {p: 2},"].map(|head| digest(head, "tool: t, if: params.p > 1")));
    digests.insert(digest("on_cancel: cleanup,", "tool: t"));
    assert_eq!(digests.len(), nodes.len() + 3);
    assert_eq!(digest("on_cancel: stop,", "tool: t, optional: false"), digest("", "tool: t"));
}

#[test]
fn a_file_is_relative_to_the_one_that_names_it_and_its_errors_name_both() {
    let (main, outer) =
        ("id: g\nnodes:\n  a: {graph: lib/a.yaml}", ("lib/a.yaml", "id: a\nnodes: {b: {graph: b.yaml}}"));
    let graph = with_files(main, &[outer, ("lib/b.yaml", "nodes: {c: {tool: t}}")]);
    assert_eq!(graph, Ok(read("{id: g, nodes: {a: {graph: {nodes: {b: {graph: {nodes: {c: {tool: t}}}}}}}}}")));
    let inner = [
        "\nnodes: {c: {tool: t, retires: 1}}",
        "nodes: {c: {graph: b.yaml}}",
        "nodes: {c: {graph: c.yaml}}",
        "{",
        "text",
    ];
    let errors = inner.map(|text| with_files(main, &[outer, ("lib/b.yaml", text)]).expect_err(text));
    expect![[r#"
        3:14: nodes.a.graph.nodes.b.graph.nodes.c.retires: in lib/b.yaml:2:22: unknown field "retires"; did you mean "retries"?
        3:14: in lib/b.yaml:1:20: sub-graphs may nest at most 5 deep; does "lib/b.yaml" include itself?
        3:14: in lib/b.yaml:1:20: no lib/c.yaml
        3:14: in lib/b.yaml:1:1: invalid YAML: unclosed bracket '{'
        3:14: in lib/a.yaml:2:20: "lib/b.yaml" must hold a graph, not a string"#]].assert_eq(&errors.join("\n"));
}

#[test]
fn yaml_cannot_drop_the_negation_of_a_condition() {
    let (limits, time) = (Limits::default(), ScheduledTime::utc(WallTime(0)));
    for fields in [
        "nodes: {a: {tool: t, if: ! true}}",
        "nodes: {args: {tool: t, if: ! true}}",
        "nodes: [{id: a, tool: t, if: {expression: ! true}}]",
        "x-a: &a {if: ! true}, nodes: {a: {<<: *a, tool: t}}",
        "params: {p: &p ! params.q, q: true}, nodes: {a: {tool: t, if: *p}}",
        "nodes: {inputs: {graph: {nodes: {params: {tool: t, if: ! true}}}}}",
    ] {
        let text = format!("{{id: g, {fields}}}");
        let of_schedule = |graph: &str| {
            let schedule = format!("{{id: s, every: 1h, graph: {graph}}}");
            let mut file = ScheduleFile::parse(schedule.as_bytes(), &limits, Format::Yaml).expect("it is YAML");
            if file.graph_path().is_some() {
                file.set_graph(text.as_bytes(), &limits, Format::Yaml).expect("it is YAML");
            }
            lines(&file.compile(&limits, &ReadOptions::default(), &|_, _| Ok(time)).expect_err(fields))
        };
        for error in [
            with_files(&text, &[]).expect_err(fields),
            with_files("{id: g, nodes: {a: {graph: g.yaml}}}", &[("g.yaml", &text)]).expect_err(fields),
            lines(&document::expand(text.as_bytes(), &limits, &ReadOptions::default()).expect_err(fields)),
            of_schedule(&text),
            of_schedule("g.yaml"),
        ] {
            assert!(error.contains("leading !"), "{fields}: {error}");
        }
    }
    assert_eq!(&*read("{id: g, nodes: {a: {tool: t, args: {if: ! x}}}}").nodes[0].args.json, r#"{"if":"x"}"#);
}

#[test]
fn a_condition_on_a_result_that_is_always_null_gets_a_warning() {
    for (node, count) in [("run: make", 1), ("graph: {nodes: {x: {tool: t}}}", 1), ("run: make, output: text", 0)] {
        let text = format!("{{id: g, nodes: {{a: {{{node}}}, b: {{tool: t, if: results.a == null}}}}}}");
        let read = document::read_graph_with_warnings(text.as_bytes(), &Limits::default(), &ReadOptions::default());
        assert_eq!(lines(&read.expect("it is valid").1).matches("the result of a is null").count(), count, "{node}");
    }
}

#[test]
fn errors_in_a_sub_graph_name_the_value_and_how_to_pass_it() {
    check(
        "id: g
params: {env: x}
nodes:
  a: {graph: {nodes: {x: {tool: t, args: {$param: env}, if: params.env}}}}
  b: {for_each: [1], graph: {nodes: {x: {tool: t, args: {$item: ''}}, y: {tool: t, for_each: [1]}}}}
  c: {args: {v: null}, graph: {nodes: {x: {tool: t, args: 'a{{ v }}'}}}}",
        &expect![[r#"
            4:51: nodes.a.graph.nodes.x.args.$param: no parameter is named "env"; a sub-graph sees only its node's args, so pass it there
            4:61: nodes.a.graph.nodes.x.if: no parameter is named "env"; a sub-graph sees only its node's args, so pass it there
            5:65: nodes.b.graph.nodes.x.args.$item: $item needs for_each in the same node; a sub-graph gets its item through its node's args
            6:59: nodes.c.graph.nodes.x.args: null cannot be part of a string, but is the value of the parameter v; write {$param: v} for the whole value"#]],
    );
}

#[test]
fn a_node_of_a_child_can_be_named_through_its_parents_instance() {
    for (text, name) in [("e[0].go", "e.0.go"), ("a.e[1].f[2].go[3]", "a.e.1.f.2.go[3]"), ("e[0]", "e[0]")] {
        assert_eq!(InstanceName::with_parents(text).expect(text).to_string(), name);
    }
    for text in ["e[x].go", "e[01].go", "[0].go", "e].go"] {
        assert!(InstanceName::with_parents(text).is_err(), "{text}");
    }
}

#[test]
fn unknown_tools_are_found_in_lists_and_sub_graphs() {
    let text = b"nodes: [{id: a, graph: {nodes: {b: {tool: x}, c: {tool: t}}}}]";
    let tree = document::parse(text, &Limits::default()).expect("it is YAML");
    let find = |listed| lines(&document::unknown_tools(&tree, listed, |tool| (tool != "t").then(|| tool.to_owned())));
    assert_eq!(find(document::Listed::ById), "1:43: nodes.a.graph.nodes.b.tool: x");
    assert_eq!(find(document::Listed::ByIndex), "1:43: nodes[0].graph.nodes.b.tool: x");
}

#[test]
fn a_persistent_node_takes_any_json_as_its_arguments() {
    let graph = read(
        "{id: g, params: {p: 1}, nodes: {a: {run: serve, persistent: true, args: {PATH: {$param: p}, a b: 2}},
            b: {run: serve, persistent: true, args: [{$ref: a}]}}}",
    );
    assert_eq!(&*graph.nodes[0].args.json, r#"{"worker":"serve","args":{"PATH":1,"a b":2}}"#);
    let args = &graph.nodes[1].args;
    assert_eq!(&args.json[args.references[0].at as usize..], "null]}");
}

#[test]
fn only_the_author_of_a_command_sets_its_classes() {
    check(
        "id: g
nodes:
  a: {tool: t, effects: pure, cost_class: io, persistent: true}
  b: {run: x, effects: pur, persistent: true, output: json}
  c: {graph: {nodes: {d: {run: x}}}, effects: pure}",
        &expect![[r#"
            3:25: nodes.a.effects: applies only to a node with run; a tool has it in its manifest
            3:43: nodes.a.cost_class: applies only to a node with run; a tool has it in its manifest
            3:59: nodes.a.persistent: applies only to a node with run; a tool sets it next to its command
            4:24: nodes.b.effects: must be one of pure, idempotent, guarded, irrevocable, not "pur"; did you mean "pure"?
            4:55: nodes.b.output: does not apply to a persistent node, whose worker replies with the result
            5:47: nodes.c.effects: does not apply to a node with graph; set it on the sub-graph's nodes"#]],
    );
    check(
        "{id: g, params: {e: pure}, nodes: {a: {run: x, effects: {$param: e}}}}",
        &expect!["1:57: nodes.a.effects: a parameter cannot set effects; parameters are only data"],
    );
}

#[test]
fn an_amount_in_requires_is_pointed_to_resources() {
    check(
        "{id: g, nodes: {a: {tool: t, requires: {gpus: 1}}}}",
        &expect!["1:47: nodes.a.requires.gpus: must be a string; to request an amount, write resources: {gpus: 1}"],
    );
}
