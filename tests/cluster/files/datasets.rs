//! Local inputs of YAML graphs and schedules travel through the store.

use std::fs;

use antfarm_testkit::{Cluster, Finished, Scratch, wait_until};
use serde_json::{Value, json};

use super::s3_server::S3Server;
use super::site::{Site, utf8};
use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

/// More than a bundle may have.
const BIG_BYTES: usize = 17 << 20;

const GRAPH: &str = r#"
id: g
files: [.]
nodes:
  big: {run: wc -c < data/big.bin, inputs: ./data/big.bin, output: text}
  each:
    for_each: [a, b]
    args: {part: {$item: ""}}
    graph:
      result: {$ref: read}
      nodes:
        read: {run: cat parts/*, inputs: ["./parts/{{ part }}"], output: text}
  whole: {run: cat all/*, inputs: {all: ./parts/}, output: text}
  last: {run: sh check.sh, after: [big, each, whole]}
"#;

fn project() -> Scratch {
    let project = Scratch::new();
    for directory in ["data", "parts"] {
        fs::create_dir(project.path(directory)).expect("a directory");
    }
    fs::write(project.path("data/big.bin"), vec![7; BIG_BYTES]).expect("a file");
    for (name, text) in [("parts/a", "1"), ("parts/b", "2"), ("check.sh", "exit 1"), ("g.yaml", GRAPH)] {
        project.write(name, text);
    }
    project
}

fn run(cluster: &Cluster, arguments: &[&str]) -> Finished {
    cluster.command(arguments).within(GRAPH_TIMEOUT).run()
}

fn get(cluster: &Cluster, path: &str) -> Value {
    wait_until(path, GRAPH_TIMEOUT, || cluster.get(path)?.ok())
}

fn results(cluster: &Cluster, graph: &str) -> Value {
    json!(["big", "each", "whole"].map(|node| get(cluster, &format!("/v1/graphs/{graph}/nodes/{node}/result"))))
}

#[test]
fn nodes_get_only_their_local_inputs_and_a_revision_repeats_the_readers_of_changed_ones() {
    let (shared, project) = (Scratch::new(), project());
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    let file = project.path("g.yaml");
    let submitted = run(&cluster, &["submit", "--wait", utf8(&file)]).exits(1);
    assert!(submitted.stderr.contains("and 2 local inputs (17.0 MiB)"), "{}", submitted.stderr);
    assert!(submitted.stderr.contains("only the nodes that name them in `inputs` get"), "{}", submitted.stderr);
    assert_eq!(results(&cluster, "g"), json!([BIG_BYTES.to_string(), ["1", "2"], "12"]));
    let shown = run(&cluster, &["graph", "show", "g"]).exits(0).stdout;
    assert!(shown.contains("3 files, 17.0 MiB"), "{shown}");

    project.write("parts/b", "3");
    project.write("check.sh", "exit 0");
    cluster.leader().kill();
    let _ = run(&cluster, &["graph", "retry", "g", "--with", utf8(&file), "--wait"]).exits(0);
    assert_eq!(results(&cluster, "g"), json!([BIG_BYTES.to_string(), ["1", "3"], "13"]));
    let attempts =
        |node| get(&cluster, &format!("/v1/graphs/g/nodes/{node}/attempts"))["attempts"].as_array().map(Vec::len);
    assert_eq!(["big", "whole"].map(attempts), [Some(1), Some(2)]);
    assert_eq!(get(&cluster, "/v1/datasets")["count"], 3);

    let small = "{id: h, files: parts, nodes: {a: {run: cat parts/a, inputs: ./parts/a}, b: {run: test -f parts/a}}}";
    let _ = run(&cluster, &["submit", "--wait", utf8(&project.write("h.yaml", small))]).exits(0);
}

#[test]
fn a_schedule_runs_with_the_local_inputs_that_were_applied_and_a_lost_one_can_be_sent_again() {
    let (shared, project) = (Scratch::new(), project());
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    project.write("check.sh", "exit 0");
    let file = project.write("s.yaml", "{id: s, cron: '0 0 29 2 *', graph: g.yaml}");
    let _ = run(&cluster, &["schedule", "apply", utf8(&file)]).exits(0);
    let namespace = get(&cluster, "/v1/store")["namespace"].as_str().expect("an id").to_owned();
    fs::remove_file(shared.path(&format!("store/{namespace}/graphs/1/files/0-0-0/2"))).expect("the last block");
    assert_eq!(get(&cluster, "/v1/store/adopt")["lost_datasets"], 1);

    let graph = run(&cluster, &["schedule", "trigger", "s", "--json"]).exits(0).json()["graph"].clone();
    let graph = graph.as_str().expect("an id");
    let failed = run(&cluster, &["graph", "wait", graph]).exits(1);
    assert!(format!("{}{}", failed.stdout, failed.stderr).contains("gone from the store; it is a local input"));
    let _ = run(&cluster, &["schedule", "apply", utf8(&file)]).exits(0);
    project.write("parts/a", "not applied");
    let _ = run(&cluster, &["graph", "retry", graph, "--wait"]).exits(0);
    assert_eq!(results(&cluster, graph), json!([BIG_BYTES.to_string(), ["1", "2"], "12"]));
}

#[test]
fn a_local_input_that_cannot_be_sent_is_refused_with_the_cause() {
    let (shared, project) = (Scratch::new(), project());
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    fs::File::create(project.path("sparse")).and_then(|file| file.set_len(1 << 39)).expect("a sparse file");
    std::os::unix::fs::symlink("../check.sh", project.path("parts/link")).expect("a link");
    for (fields, words) in [
        ("nodes: {a: {run: x, inputs: ./parts}}", "it leaves the directory"),
        ("nodes: {a: {run: x, inputs: ./sparse}}", "it has 512.0 GiB, but `limits.dataset_bytes` on the queens allows"),
        ("nodes: {a: {run: x, inputs: ./absent}}", "absent: No such file"),
        ("nodes: {a: {run: x, inputs: ../up}}", "needs a place"),
        ("nodes: {a: {run: x, inputs: './parts/*'}}", "not a glob"),
        ("files: data, nodes: {a: {run: x}}", "as in `inputs: [./data.csv]`"),
    ] {
        let file = project.write("bad.yaml", &format!("{{id: g, {fields}}}"));
        let refused = run(&cluster, &["submit", utf8(&file)]);
        assert!(refused.code != Some(0) && refused.stderr.contains(words), "{fields}: {}", refused.stderr);
    }
    assert_eq!(get(&cluster, "/v1/datasets")["count"], 0);
}

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn a_local_input_reaches_a_forager_that_shares_nothing() {
    let (_turn, s3, project) = (antfarm_testkit::Turn::take(), S3Server::start(), project());
    let site = Site::start(&s3, 3, 2);
    project.write("check.sh", "exit 0");
    let _ = site.antfarm(&["submit", "--wait", utf8(&project.path("g.yaml"))]).exits(0);
    assert_eq!(s3.keys("/graphs/1/files/").len(), 4, "three blocks and the listing");
}
