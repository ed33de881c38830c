//! A node's `resources`.

use antfarm_model::document::{self, ReadOptions};
use antfarm_model::{GraphDefinition, Limits, Resource, Resources};
use expect_test::expect;
use proptest::prelude::*;

use crate::check;

fn read(fields: &str) -> GraphDefinition {
    let text = format!("{{id: g, params: {{n: 3}}, nodes: {{a: {{{fields}}}}}}}");
    document::read_graph(text.as_bytes(), &Limits::default(), &ReadOptions::default()).expect(fields)
}

fn request(graph: &GraphDefinition) -> String {
    graph.nodes[0].options.as_ref().and_then(|it| it.resources.as_ref()).expect("it has one").to_string()
}

#[test]
fn amounts_have_several_spellings_and_only_their_values_identify_a_graph() {
    let graph = |amounts| read(&format!("tool: t, resources: {{{amounts}}}"));
    let (one, other) = (graph("cpus: 3, memory: 3GiB"), graph("memory: '{{ n }} GiB', cpus: {$param: n}"));
    assert_eq!((request(&other).as_str(), other.digest()), ("cpus=3, memory=3GiB", one.digest()));
    assert_ne!(graph("cpus: 3.001, memory: 3GiB").digest(), one.digest());
    assert_eq!(
        request(&graph("cpus: '.25', memory: 1.5GB, gpus: 2.0, seats: 0")),
        "cpus=0.25, memory=1500MB, gpus=2, seats=0"
    );
}

#[test]
fn each_item_of_a_sub_graph_can_have_its_own_size() {
    let inner = "{nodes: {b: {tool: t, resources: {cpus: {$param: size}, memory: '{{ size }}GiB'}}}}";
    let graph = read(&format!("for_each: [1, 8], args: {{size: {{$item: ''}}}}, graph: {inner}"));
    let child = |args| document::read_child(graph.nodes[0].sub_graph().expect("it has one"), args, &Limits::default());
    assert_eq!(request(&child(r#"{"size": 8}"#).expect("it is valid")), "cpus=8, memory=8GiB");
    assert!(child(r#"{"size": -1}"#).is_err());
}

#[test]
fn a_sub_graph_inherits_each_default_amount_that_it_does_not_set() {
    let text = "{id: g, defaults: {resources: {cpus: 2, memory: 80MiB}}, \
        nodes: {a: {graph: {defaults: {resources: {cpus: 1, gpus: 1}}, nodes: {b: {tool: t}}}}}}";
    let graph =
        document::read_graph(text.as_bytes(), &Limits::default(), &ReadOptions::default()).expect("it is valid");
    let child = document::read_child(graph.nodes[0].sub_graph().expect("it has one"), "null", &Limits::default());
    assert_eq!(request(&child.expect("it is valid")), "cpus=1, memory=80MiB, gpus=1");
}

#[test]
fn swapped_letters_in_a_built_in_name_are_refused() {
    for (name, meant) in [("cups", "cpus?"), ("gups", "gpus?"), ("memroy", "memory?")] {
        assert!(name.parse::<Resource>().is_err_and(|error| error.to_string().ends_with(meant)), "{name}");
    }
}

#[test]
fn errors_in_resources_name_their_place() {
    check(
        "id: g
nodes:
  a: {tool: t, resources: {cpu: 1, memory: 4, gpus: 0.5}}
  b: {tool: t, resources: {cpus: 500m, memory: 4G, gpus: 99999999999999999999, seats: -1}}
  c: {tool: t, resources: {requests: {cpus: 1}, cpus:1}, memory: 1GiB}
  d: {approval: {prompt: go}, resources: {cpus: 1}}",
        &expect![[r#"
            3:28: nodes.a.resources.cpu: cpu is not a resource; did you mean cpus?
            3:44: nodes.a.resources.memory: memory must be 0 or at least 1MiB, such as 512MiB; a bare number counts bytes
            3:53: nodes.a.resources.gpus: gpus must be a whole number of 0 or more, not "0.5"
            4:34: nodes.b.resources.cpus: cpus must be a number with at most three decimals, such as 2 or 0.5, not "500m"
            4:48: nodes.b.resources.memory: invalid size "4G": the unit could be binary or decimal; did you mean 4GiB or 4GB?
            4:58: nodes.b.resources.gpus: gpus must be at most 1024
            4:87: nodes.b.resources.seats: seats must be a whole number of 0 or more, not "-1"
            5:38: nodes.c.resources.requests: must be an amount, as in resources: {cpus: 2, memory: 4GiB}, not a map
            5:49: nodes.c.resources["cpus:1"]: a space is missing after "cpus:"
            5:58: nodes.c.memory: unknown field "memory"; did you mean "resources"?
            6:42: nodes.d.resources: does not apply to a node with approval"#]],
    );
}

proptest! {
    #[test]
    fn valid_amounts_survive_their_text_and_json_forms(
        cpus in 0..=Resource::Cpus.max_amount(),
        count in 1_u64 << 20..1 << 30,
        unit in prop::sample::select(vec![1, 1 << 10, 1_000_000, 1 << 20]),
    ) {
        let resources = Resources::from_iter([(Resource::Cpus, cpus), (Resource::Memory, count * unit)]);
        prop_assert_eq!(resources.to_string().parse(), Ok(resources.clone()));
        let json = serde_json::to_string(&resources).expect("it serializes");
        prop_assert_eq!(serde_json::from_str(&json).ok(), Some(resources));
    }
}
