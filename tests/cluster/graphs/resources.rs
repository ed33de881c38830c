//! Requests decide where nodes run, and commands and metrics show them beside what was used.

use antfarm_testkit::{Cluster, Scratch, wait_until};
use anyhow::ensure;
use serde_json::json;

use super::limits::{WAIT_FOR_FILE, wait_for_running};
use crate::commands::explain::wait_for_explanation;
use crate::support::dev_cluster::Dev;
use crate::support::fixtures::{SHORT_TIMEOUT, array};
use crate::support::output::{wait_for_output, wait_for_text};

const TOO_LARGE: &str = "nodes:
  a: {tool: fit, resources: {gpus: 9}}
  d: {tool: fit, resources: {seat: 1}}
  e: {tool: fit, requires: {zone: north}}
  b: {graph: {nodes: {c: {tool: fit, resources: {cpus: 5}}}}}";

#[test]
fn a_foragers_capacity_holds_through_a_failover_and_is_shown_with_demand_and_usage() {
    let settings = "prefetch = 4\nresources = {cpus = 4, memory = '1GiB', gpus = 0, seats = 1}\n";
    let cluster = Cluster::spec().script("fit", WAIT_FOR_FILE).foragers(1).slots(8).forager_settings(settings).start();
    let manifest = "name = 'fit'\ncost_class = 'cpu'\nresources = {cpus = 1.5, memory = '256MiB'}";
    let _ = cluster.command(&["tool", "apply", "-"]).stdin(manifest).run().exits(0);
    let exports = |parts: &[&str]| wait_for_text(parts, || Ok(cluster.get("/metrics")?.body));
    let gate = cluster.scratch().path("gate");
    cluster.submit(&array("g", "fit", 5, &json!(gate)));
    wait_for_running(&cluster, "g", 2);
    cluster.leader().kill();
    wait_for_explanation(&cluster, "g/each[4]", "no_free_resources");
    wait_for_output(&cluster, &["forager", "show", "forager-1"], &["3 of 4 cpus", "enforcement"]);
    exports(&[
        "antfarm_resource_allocated{resource=\"cpus\"} 3\n",
        "antfarm_resource_waiting{resource=\"cpus\"} 4.5\n",
    ]);

    let schedule = format!("id: s\ncron: 0 0 29 2 *\ngraph:\n  {}", TOO_LARGE.replace('\n', "\n  "));
    for (command, text) in
        [(&["submit", "-"][..], format!("id: h\n{TOO_LARGE}")), (&["schedule", "apply", "-"], schedule)]
    {
        let warnings = cluster.command(command).stdin(&text).run().exits(0).stderr;
        let parts = ["nodes.a.resources", "has only gpus=0", "nodes.b.graph.nodes.c.resources", "has only cpus=4"];
        assert!(parts.iter().all(|part| warnings.contains(part)), "{warnings}");
        assert!(warnings.contains("did you mean \"seats\"?") && warnings.contains("nodes.e.requires"), "{warnings}");
    }
    wait_for_explanation(&cluster, "h/a", "no_forager_with_resources");

    std::fs::write(gate, "").expect("the file can be written");
    cluster.wait_for_success("g", SHORT_TIMEOUT);
    wait_for_output(&cluster, &["node", "show", "g/each[0]"], &["cpus=1.5, memory=256MiB", "peak memory", "MEMORY"]);
    wait_for_output(&cluster, &["tool", "show", "fit"], &["cpus=1.5, memory=256MiB", "requested CPUs"]);
    let node = cluster.antfarm(&["node", "show", "g/each", "--json"]).exits(0).json();
    assert!(node["resources"]["used"]["attempts"].as_u64() >= Some(5), "{node}");
    let series = ["cpu_seconds_total", "requested_cpu_seconds_total", "out_of_memory_total", "peak_memory_bytes"];
    exports(&series.map(|name| format!("antfarm_tool_{name}{{tool=\"fit\"}}")).each_ref().map(String::as_str));
    exports(&["antfarm_tool_requested_memory_bytes{tool=\"fit\"} 268435456\n"]);
}

#[test]
fn dev_exec_says_why_a_node_that_is_too_large_does_not_start() {
    let scratch = Scratch::new();
    let graph = scratch.write("g.yaml", "{id: g, nodes: {a: {tool: noop, resources: {seats: 1}}}}");
    let dev = Dev::start(&["--queens", "1", "--exec", graph.to_str().expect("UTF-8")]);
    wait_until("the warning", SHORT_TIMEOUT, || {
        let text = dev.running.stderr();
        ensure!(text.contains("g/a cannot start: no forager is large enough") && text.contains("--resource"), "{text}");
        Ok(())
    });
    dev.running.interrupt();
    let _ = dev.running.finish().exits(1);
}
