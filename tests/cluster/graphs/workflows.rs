//! Graphs converted from workflow files run with the nodes and dependencies of those files.

use std::collections::BTreeMap;

use antfarm_testkit::{Cluster, Workflow};

use crate::support::fixtures::{GRAPH_TIMEOUT, MONTAGE, assert_ran_once_in_order, submit_workflow};

#[test]
#[ignore = "needs an optimized build"]
fn every_generated_workflow_succeeds_with_the_nodes_and_edges_of_its_file() {
    let cluster = Cluster::start();
    check_sizes(&cluster, &Workflow::generate_all(cluster.scratch()));
}

fn check_sizes(cluster: &Cluster, workflows: &[Workflow]) {
    assert!(!workflows.is_empty());
    for workflow in workflows {
        let submit = ["submit", "--format", "wfformat", "--wait", "--json", workflow.file()];
        let finished = cluster.command(&submit).within(GRAPH_TIMEOUT).run().exits(0);
        let submitted = &finished.json()["submitted"][0];
        assert_eq!(submitted["nodes"], workflow.tasks.len(), "{}", workflow.name());
        assert_eq!(submitted["edges"], workflow.edges.len(), "{}", workflow.name());
        let graph = cluster.graph(workflow.name()).expect("it is there");
        assert_eq!(graph["nodes"]["total"], workflow.tasks.len(), "{graph}");
        assert_eq!(graph["nodes"]["succeeded"], workflow.tasks.len(), "{graph}");
    }
}

#[test]
#[ignore = "needs an optimized build"]
fn no_task_of_any_workflow_begins_before_its_parents_have_ended() {
    let cluster = Cluster::start();
    check_order(&cluster, &Workflow::generate_all(cluster.scratch()));
}

fn check_order(cluster: &Cluster, workflows: &[Workflow]) {
    assert!(!workflows.is_empty());
    let ledger = cluster.ledger();
    let submissions: Vec<_> = workflows.iter().map(|workflow| submit_workflow(cluster, workflow, &ledger, 0)).collect();
    for submission in submissions {
        let _ = submission.finish().exits(0);
    }
    for workflow in workflows {
        assert_ran_once_in_order(workflow, &ledger);
    }
}

#[test]
fn each_task_depends_on_exactly_the_parents_listed_in_the_workflow_file() {
    let cluster = Cluster::start();
    let workflow = Workflow::generate("montage-small", cluster.scratch());
    let _ = cluster.antfarm(&["submit", "--time-scale", "0", workflow.file()]).exits(0);
    let mut parents: BTreeMap<&str, Vec<&str>> = workflow.nodes().map(|node| (node, Vec::new())).collect();
    for (parent, child) in workflow.links() {
        parents.get_mut(child).expect("edges join tasks").push(parent);
    }
    for (node, mut parents) in parents {
        let view = cluster.get(&format!("/v1/graphs/{}/nodes/{node}", workflow.name())).and_then(|answer| answer.ok());
        let view = view.expect("it is there");
        let mut needs: Vec<&str> =
            view["needs"].as_array().expect("a list").iter().filter_map(|need| need.as_str()).collect();
        needs.sort_unstable();
        parents.sort_unstable();
        assert_eq!(needs, parents, "{node}");
    }
}

#[test]
fn ready_tasks_start_without_waiting_for_the_scheduler_tick() {
    let cluster = Cluster::spec().slots(1_000).queen_settings("[scheduler]\ntick = \"10s\"\n").start();
    let workflow = Workflow::generate(MONTAGE, cluster.scratch());
    let ledger = cluster.ledger();
    let _ = submit_workflow(&cluster, &workflow, &ledger, 0).finish().exits(0);
    let latencies = ledger.ready_to_start_ms(workflow.name(), workflow.links());
    let percentile = |percent: usize| latencies[(latencies.len() - 1) * percent / 100];
    println!("from ready to started: p50 {} ms, p99 {} ms", percentile(50), percentile(99));
    assert!(percentile(50) < 4_000, "half of the tasks waited for {} ms or more", percentile(50));
}

mod outside_data {
    use antfarm_testkit::{Cluster, workflows};

    #[test]
    #[ignore = "needs WfFormat files in the directory ANTFARM_WORKFLOWS"]
    fn every_imported_wfformat_workflow_succeeds_with_the_nodes_and_edges_of_its_file() {
        super::check_sizes(&Cluster::start(), &workflows());
    }

    #[test]
    #[ignore = "needs WfFormat files in the directory ANTFARM_WORKFLOWS"]
    fn no_task_of_an_imported_wfformat_workflow_begins_before_its_parents_have_ended() {
        super::check_order(&Cluster::start(), &workflows());
    }
}
