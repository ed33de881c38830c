//! Floats keep their values from a document to conditions, arguments and printed results.

use antfarm_testkit::{Random, Scratch};
use serde_json::json;

use crate::support::dev_cluster::Dev;

#[test]
fn random_floats_are_the_same_in_yaml_parameters_results_items_and_literals() {
    let mut random = Random::named("floats");
    let mut draw = || f64::from(u32::try_from(random.in_range(1..1_000_000)).expect("it is small"));
    let floats: Vec<f64> = (0..60).map(|_| draw() / draw()).collect();
    let graph = format!(
        "id: g
params: {{given: {{$required: list}}}}
nodes:
  written: {{tool: echo, args: {floats:?}}}
  each:
    tool: echo
    for_each: {{$ref: written}}
    if: item in {floats:?} && item in params.given && item in results.written
    args: {{$item: ''}}
  all: {{tool: echo, args: {{$ref: each}}}}
"
    );
    let files = Scratch::new();
    let (graph, given) = (files.write("g.yaml", &graph), format!("given={floats:?}"));
    let dev = Dev::start(&["--queens", "1", "--json", "--param", &given, "--exec", graph.to_str().expect("UTF-8")]);
    assert_eq!(dev.running.finish().exits(0).json()["graphs"][0]["results"]["all"], json!(floats));
}

#[test]
fn a_workflows_runtime_is_rounded_as_in_released_versions_so_that_its_digest_stays() {
    let workflow = r#"{"name": "w", "schemaVersion": "1.5", "workflow": {"specification": {"tasks": [{"id": "a"}]},
        "execution": {"tasks": [{"id": "a", "runtimeInSeconds": 90.49999999999999}]}}}"#;
    let (one, other) = (Scratch::new(), Scratch::new());
    let paths = [one.write("w.json", workflow), other.write("w.json", &workflow.replace("90.49999999999999", "91"))];
    let [first, second] = paths.each_ref().map(|path| path.to_str().expect("UTF-8"));
    let dev = Dev::start(&["--queens", "1", "--json", "--exec", first, second]);
    let report = dev.running.finish().exits(0).json();
    let [first, second] = [0, 1].map(|graph| report["graphs"][graph]["graph"]["digest"].as_str().expect("a digest"));
    assert_eq!(first, second);
}
