//! A node is ready when all nodes that it refers to have succeeded. A node fails if one of its references cannot be
//! resolved.

use antfarm_model::{CostClass, EffectClass, Limits, NodeNo, document};
use expect_test::expect;

use crate::cluster::Cluster;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.forager("f", 10, &["work"]);
    cluster
}

#[test]
fn a_node_becomes_ready_only_after_its_dependencies_succeed() {
    let mut cluster = cluster();
    let text = "{id: g, nodes: {c: {tool: work, after: [b]}, b: {tool: work, args: {$ref: a}}, a: {tool: work}}}";
    cluster.submit(text).expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    for expected in ["g/a to f", "g/b to f", "g/c to f"] {
        assert_eq!(cluster.work(), [expected]);
        let attempt = cluster.open(forager)[0];
        cluster.succeed(forager, attempt, "[1]").expect("open");
    }
    expect![[r#"
        graph g succeeded
          c[0] succeeded [1]
          b[0] succeeded [1]
          a[0] succeeded [1]
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn a_node_that_refers_to_one_array_instance_waits_only_for_that_instance() {
    let mut cluster = cluster();
    let text = r#"{"id": "g", "nodes": {"fan": {"tool": "work", "array": {"count": 3}},
        "one": {"tool": "work", "args": {"$ref": "fan[1]"}}, "all": {"tool": "work", "args": {"$ref": "fan"}}}}"#;
    cluster.submit(text).expect("accepted");
    assert_eq!(cluster.work(), ["g/fan[0..3] to f"]);
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let open = cluster.open(forager);
    cluster.succeed(forager, open[1], "10").expect("open");
    assert_eq!(cluster.work(), ["g/one to f"]);
    cluster.succeed(forager, open[0], "0").expect("open");
    cluster.succeed(forager, open[2], "20").expect("open");
    assert_eq!(cluster.work(), ["g/all to f"]);
    let graph = cluster.state.graph_named("g").expect("submitted");
    assert_eq!(graph.arguments(NodeNo(1)).as_deref(), Ok("10"));
    assert_eq!(graph.arguments(NodeNo(2)).as_deref(), Ok("[0,10,20]"));
}

#[test]
fn a_json_pointer_that_matches_nothing_fails_the_node_with_a_message() {
    let mut cluster = cluster();
    cluster.submit(
        r#"{"id": "g", "nodes": {"a": {"tool": "work"}, "b": {"tool": "work", "args": {"x": {"$ref": "a#/rows/0"}}}}}"#,
    )
    .expect("accepted");
    cluster.run_all(r#"{"rows":[]}"#);
    expect![[r#"
        graph g failed
          a[0] succeeded {"rows":[]}
          b[0] failed the result of a has nothing at /rows/0, which the arguments refer to: look at that result, and mend the reference
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn when_an_unresolvable_reference_fails_the_graph_sibling_nodes_are_skipped() {
    let mut cluster = cluster();
    let text = r#"{"id": "g", "nodes": {"a": {"tool": "work"}, "b": {"tool": "work", "args": {"$ref": "a#/x"}},
        "c": {"tool": "work", "after": ["a"]}, "d": {"tool": "work", "args": {"$ref": "a"}}}}"#;
    cluster.submit(text).expect("accepted");
    cluster.run_all("1");
    expect![[r#"
        graph g failed
          a[0] succeeded 1
          b[0] failed the result of a has nothing at /x, which the arguments refer to: look at that result, and mend the reference
          c[0] skipped
          d[0] skipped
    "#]]
    .assert_eq(&graphs(&cluster));
}

#[test]
fn oversized_arguments_fail_the_node_with_a_message() {
    let mut cluster = cluster();
    let text = r#"{"id": "g", "nodes": {"fan": {"tool": "work", "array": {"count": 20}}, "all": {"tool": "work", "args": {"$ref": "fan"}}}}"#;
    cluster.submit(text).expect("accepted");
    cluster.run_all(&format!("\"{}\"", "x".repeat(60_000)));
    let graph = cluster.state.graph_named("g").expect("submitted");
    let why = graph.instance(NodeNo(1), 0).and_then(|all| all.text.as_deref()).expect("it failed");
    assert!(why.contains("more than 1048576 bytes"), "{why}");
}

#[test]
fn a_large_graph_of_dependency_chains_runs_to_completion() {
    let mut cluster = cluster();
    let nodes: Vec<String> = (0..500)
        .map(|n| {
            if n % 10 == 0 {
                format!("n{n}: {{tool: work}}")
            } else {
                format!("n{n}: {{tool: work, after: [n{}]}}", n - 1)
            }
        })
        .collect();
    let text = format!("{{id: g, nodes: {{{}}}}}", nodes.join(", "));
    document::graph(text.as_bytes(), &Limits::default()).expect("a good graph");
    cluster.submit(&text).expect("accepted");
    cluster.run_all("null");
    assert_eq!(cluster.state.graph_named("g").expect("submitted").state().as_str(), "succeeded");
}

pub(crate) fn graphs(cluster: &Cluster) -> String {
    let text = cluster.state.render();
    text.find("graph").map_or_default(|at| text[at..].to_owned())
}
