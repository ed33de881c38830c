//! Without a cgroup, programs get their own GPUs, and one that exceeds its memory fails alone.

use antfarm_testkit::{Cluster, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::GRAPH_TIMEOUT;

const FORAGER: &str = "allow_shell = true\n[resources]\ncpus = 8\nmemory = '1GiB'\ngpus = [4, 'GPU-9f']\n";

/// Takes another 4 MiB every 10 ms. It stops at 1 GiB, so that a broken watch cannot harm the machine.
const HOG: &str = "for n in $(seq 256); do dd if=/dev/zero bs=4M count=1 | sleep 600 & sleep 0.01; done; wait";

fn show(cluster: &Cluster, node: &str) -> Value {
    cluster.antfarm(&["node", "show", node, "--json"]).exits(0).json()
}

#[test]
fn a_program_that_keeps_allocating_fails_alone_and_gpus_stay_apart_across_a_forager_crash() {
    let cluster = Cluster::spec().foragers(1).forager_settings(FORAGER).start();
    let folder = cluster.scratch().folder().display();
    let start_neighbor = |id: &str, expected: &str| {
        let run = format!(
            "cd {folder}; echo $CUDA_VISIBLE_DEVICES $ANTFARM_CPUS >> {id}; until [ -e go ]; do sleep 0.05; done"
        );
        let resources = json!({"cpus": 1.5, "memory": "64MiB", "gpus": 1});
        let node = json!({"run": run, "args": {"CUDA_VISIBLE_DEVICES": "0"}, "resources": resources});
        cluster.submit(&json!({"id": id, "nodes": {"a": node}}));
        wait_until("the program to start", GRAPH_TIMEOUT, || {
            let written = std::fs::read_to_string(cluster.scratch().path(id))?;
            ensure!(written == expected, "{written}");
            Ok(())
        });
    };
    start_neighbor("first", "4 2\n");
    cluster.foragers()[0].kill_and_restart();
    start_neighbor("second", "GPU-9f 2\n");

    cluster.submit(&json!({"id": "hog", "nodes": {"a": {"run": HOG, "retries": 0, "resources": {"memory": "48MiB"}}}}));
    let _ = cluster.antfarm(&["graph", "wait", "hog"]).exits(1);
    let hog = show(&cluster, "hog/a");
    assert!(hog.to_string().contains("killed at its limit of 48MiB (resources.memory), with a peak of "), "{hog}");
    assert!(cluster.antfarm(&["node", "explain", "hog/a", "--json"]).exits(0).stdout.contains("the same limit"));
    let summary = cluster.antfarm(&["graph", "show", "hog", "--json"]).exits(0).json();
    assert_eq!(summary["flow"]["out_of_memory"], json!(["a"]));
    let used = &hog["resources"]["used"];
    assert!(used["out_of_memory"] == 1 && used["peak_memory_bytes"].as_u64() > Some(48 << 20), "{hog}");

    cluster.scratch().write("go", "");
    for id in ["first", "second"] {
        cluster.wait_for_success(id, GRAPH_TIMEOUT);
        let used = &show(&cluster, &format!("{id}/a"))["resources"]["used"];
        assert!(used["attempts"] == 1 && used["out_of_memory"] == 0 && used["run_ms"].as_u64() > Some(0), "{used}");
    }
    let shown = cluster.antfarm(&["forager", "show", cluster.foragers()[0].name()]).exits(0);
    assert!(shown.stdout.contains("watch"), "{shown:?}");
}

#[test]
fn dev_offers_the_declared_resources() {
    let (scratch, threads) = (Scratch::new(), std::env::var("OMP_NUM_THREADS").unwrap_or_else(|_| "900".to_owned()));
    let node = json!({"run": format!("test $OMP_NUM_THREADS = {threads}"), "resources": {"cpus": 900, "seats": 1}});
    let graph = scratch.write("large.json", &json!({"id": "large", "nodes": {"a": node}}).to_string());
    let graph = graph.to_str().expect("UTF-8");
    let dev = Dev::start(&["--allow-shell", "--resource", "cpus=900", "--resource", "seats=1", "--exec", graph]);
    let _ = dev.running.finish().exits(0);
}
