//! `antfarm check` needs no cluster, and reports all errors together with their paths.

use antfarm_testkit::Command;

#[test]
fn check_reports_all_errors_of_a_graph_with_their_paths() {
    let graph = "id: nightly\nnodes:\n  fetch: {tool: noop, timeout: soon}\n  clean: {tool: noop, after: [fetsh]}\n  \
                 score: {tool: noop, args: {of: {$ref: clean}}, retires: 3}\n  a: {tool: noop, after: [b]}\n  b: {tool: noop, after: [a]}\n";
    let checked = Command::antfarm(["check", "-", "--json"]).stdin(graph).run().exits(4);
    let report = checked.json();
    let faults = report["files"][0]["faults"].as_array().expect("a list of faults").clone();
    let paths: Vec<&str> = faults.iter().filter_map(|fault| fault["path"].as_str()).collect();
    for path in ["nodes.fetch.timeout", "nodes.clean.after[0]", "nodes.score.retires"] {
        assert!(paths.contains(&path), "{path} is missing among {paths:?}");
    }
    assert!(
        faults.iter().any(|fault| fault["message"].as_str().is_some_and(|message| message.contains("cycle"))),
        "{report}"
    );
    assert!(faults.iter().all(|fault| fault["message"].is_string()), "{report}");
}

#[test]
fn check_prints_the_node_and_instance_counts_of_a_valid_graph() {
    let graph = "id: sound\nnodes:\n  fan: {tool: noop, array: {count: 7}}\n  all: {tool: noop, after: [fan]}\n";
    let checked = Command::antfarm(["check", "-"]).stdin(graph).run().exits(0);
    assert!(checked.stdout.contains("2 nodes, 8 instances"), "{}", checked.stdout);
}

#[test]
fn checking_a_missing_file_is_a_usage_error() {
    let checked = Command::antfarm(["check", "no-such-file.yaml"]).run().exits(2);
    assert!(checked.stderr.contains("no-such-file.yaml"), "{}", checked.stderr);
}
