//! Tests of parsing `for_each`, `when` and relative times.

use antfarm_model::document::{self, ReadOptions};
use antfarm_model::{Limits, NodeNo, Span, WallTime, Workflow};
use expect_test::expect;

use crate::{accept, check, lines};

fn workflow(nodes: &str) -> Workflow {
    let text = format!("{{id: g, nodes: {{{nodes}}}}}");
    let read = document::graph_with(text.as_bytes(), &Limits::default(), &ReadOptions::default());
    let workflow = read.unwrap_or_else(|errors| panic!("{}", lines(&errors)));
    assert_eq!(workflow.check_sound(), Ok(()));
    workflow
}

#[test]
fn dollar_item_and_dollar_failures_are_plain_data_if_a_graph_has_no_for_each_or_when_field() {
    let nodes = r#"a: {tool: t, args: [{$item: ""}, {$failures: 1, x: 2}]}"#;
    let graph = accept(&format!("{{id: g, nodes: {{{nodes}}}}}"));
    assert_eq!(&*graph.nodes[0].args.json, r#"[{"$item":""},{"$failures":1,"x":2}]"#);
    assert_eq!(workflow(nodes).digest(), graph.digest());
}

#[test]
fn the_graph_digest_covers_relative_times_and_the_for_each_and_when_fields() {
    let fields =
        ["", "when: always", "when: failure", "for_each: []", "for_each: [1]", "for_each: [2]", "deadline: 1h"];
    let digests = fields.map(|field| workflow(&format!("a: {{tool: t, {field}}}")).digest());
    assert_eq!(std::collections::BTreeSet::from(digests).len(), fields.len());
}

#[test]
fn deadline_and_not_before_fields_accept_durations_and_warn_if_the_timeout_does_not_fit() {
    let workflow = workflow("a: {tool: t, not_before: 1h, deadline: 1h30m, timeout: 1h}");
    let control = &workflow.controls[&NodeNo(0)];
    assert_eq!((control.not_before, control.deadline), (Some(Span(3_600_000)), Some(Span(5_400_000))));
    assert!(lines(&workflow.warnings(WallTime(5))).contains("may miss it by 30m"));
}

#[test]
fn a_conditional_node_without_dependencies_waits_for_the_rest_of_the_graph() {
    let workflow = workflow(
        "a: {tool: t}, b: {tool: t, after: [a]}, c: {tool: t}, alert: {tool: t, when: failure},
        clean: {tool: t, when: always}, page: {tool: t, after: [alert, c]}",
    );
    let after = |at: usize| workflow.graph.nodes[at].after.iter().map(|of| of.node.0).collect::<Vec<_>>();
    assert_eq!([after(3), after(4)], [[1, 2], [1, 2]]);
}

#[test]
fn the_legacy_graph_reader_refuses_a_conditional_node() {
    check(
        "{id: g, nodes: {a: {tool: t, when: always}}}",
        &expect!["nodes.a: has for_each, when, requires or a relative time; read this document with `graph_with`"],
    );
}

#[test]
fn errors_in_relative_times_and_in_the_for_each_and_when_fields_are_reported() {
    let text = r#"
id: g
nodes:
  a: {tool: t, for_each: files, when: failed}
  b: {tool: t, for_each: [{$ref: a}], array: {count: 2}}
  c: {tool: t, args: [{$item: ""}, {$failures: ""}, {$ref: "a[0]"}]}
  d: {tool: t, for_each: [1], args: [{$item: name}, {$item: null}, {$item: "", x: 1}]}
  e: {tool: t, not_before: 2h, deadline: 1h}
  f: {tool: t, deadline: 90, not_before: [1]}
  g: {tool: t, for_each: {$ref: h}}
  h: {tool: t, after: [g]}
"#;
    check(
        text,
        &expect![[r#"
            4:26: nodes.a.for_each: must be a list, or a reference to one such as {$ref: files}, not a string
            4:39: nodes.a.when: must be one of success, failure, always, none_failed, any_succeeded, not "failed"
            5:6: nodes.b: a node has either array or for_each, not both
            5:27: nodes.b.for_each[0]: an item of a literal list cannot contain $ref; put it in args
            6:31: nodes.c.args[0].$item: $item needs for_each in the same node
            6:48: nodes.c.args[1].$failures: $failures needs when: failure or when: always in the same node
            6:60: nodes.c.args[2].$ref: "a[0]" may not exist, because the node has for_each; refer to a#/0
            7:46: nodes.d.args[0].$item: "name": a JSON pointer begins with '/', as in /rows/0
            7:61: nodes.d.args[1].$item: must be "" for the whole value, or a JSON pointer such as /name, not null
            7:68: nodes.d.args[2]: a map with $item must have no other key
            8:28: nodes.e.not_before: is not before the deadline, 1h, so the node could never run
            9:26: nodes.f.deadline: invalid duration "90": needs a unit, such as 90s or 90m
            9:42: nodes.f.not_before: must be a time such as 2026-12-01T06:00:00Z, or a duration such as 2h, not a list
            10:3: nodes.g: is in a cycle of 2 nodes, each waiting for the next: g → h → g"#]],
    );
}

#[test]
fn the_deadline_of_a_graph_applies_to_all_nodes_but_alerts_and_clean_up() {
    let read = |nodes: &str| {
        let text = format!("{{id: g, deadline: 2h, nodes: {{{nodes}}}}}");
        document::read_graph_with_warnings(text.as_bytes(), &Limits::default(), &ReadOptions::default())
    };
    let (graph, _) = read(
        "a: {tool: t}, early: {tool: t, deadline: 1h}, late: {tool: t, deadline: 3h}, \
         join: {tool: t, after: [a, early], when: none_failed}, alert: {tool: t, when: failure}, \
         page: {tool: t, after: alert}, tidy: {tool: t, when: always}",
    )
    .expect("it is valid");
    let hours: Vec<_> = graph.nodes.iter().map(|node| node.relative_deadline.map(|span| span.0 / 3_600_000)).collect();
    assert_eq!(hours, [Some(2), Some(1), Some(2), Some(2), None, None, None]);
    let errors = read("a: {tool: t, deadline: 2026-12-01T06:00:00Z}").expect_err("the kinds differ");
    assert!(lines(&errors).contains("deadline: cannot be compared with the deadline of a"), "{errors:?}");
}
