//! Tests the placement policies and the `requires` field of nodes.

use antfarm_model::{Order, Placement, Span};
use antfarm_scheduler::{Command, Instances, LeaseCommand, Refusal, Registration, recalls};
use expect_test::expect;

use crate::cluster::{Cluster, name};
use crate::policies::TOOLS;

const ALL: [Placement; 3] = [Placement::RegistryOrder, Placement::LeastLoaded, Placement::Spread];

fn cluster(placement: Placement, slots: &[u32]) -> Cluster {
    let mut cluster = Cluster::with_policies(Order::Deadline, placement);
    for (name, slots) in ["x", "y", "z"].into_iter().zip(slots) {
        cluster.worker(name, *slots, 0);
    }
    cluster
}

fn loads(cluster: &Cluster) -> Vec<u32> {
    cluster.state.foragers().map(antfarm_scheduler::Forager::open_count).collect()
}

#[test]
fn each_placement_policy_distributes_an_array_across_foragers_differently() {
    let divided = ALL.map(|placement| {
        let mut cluster = cluster(placement, &[4, 16, 8]);
        cluster.array("g", "work", 14, "");
        cluster.work();
        loads(&cluster)
    });
    assert_eq!(divided, [[4, 10, 0], [2, 8, 4], [4, 5, 5]]);
}

#[test]
fn spread_placement_rotates_among_idle_foragers_across_scheduling_rounds() {
    let mut cluster = cluster(Placement::Spread, &[1, 1, 1]);
    let assigned = ["g", "h", "i", "j"].map(|graph| {
        cluster.array(graph, "work", 1, "");
        let assigned = cluster.work().concat();
        cluster.run_all("1");
        assigned
    });
    assert_eq!(assigned, ["g/a to x", "h/a to y", "i/a to z", "j/a to x"]);
}

#[test]
fn every_placement_policy_retries_on_another_forager_that_has_the_tool() {
    for placement in ALL {
        let mut cluster = Cluster::with_policies(Order::Deadline, placement);
        cluster.forager("idle", 99, &["call"]);
        let x = cluster.worker("x", 9, 0);
        cluster.array("g", "work", 1, "");
        assert_eq!(cluster.work(), ["g/a to x"]);
        cluster.worker("y", 1, 0);
        cluster.fail(x, cluster.open(x)[0]).expect("it is open");
        assert_eq!(cluster.advance_and_work(Span(1_000)), ["g/a to y"], "{placement:?}");
    }
}

#[test]
fn a_node_waits_for_a_forager_with_all_required_labels_without_blocking_other_nodes() {
    for placement in ALL {
        let mut cluster = cluster(placement, &[1, 1, 1]);
        let [x, y, z] = ["x", "y", "z"].map(|name| cluster.state.forager_named(name).expect("it registered").no);
        cluster.label(y, &[("gpu", "a100")]);
        cluster
            .submit("{id: g, nodes: {a: {tool: work, requires: {gpu: a100, zone: b}}, b: {tool: work}}}")
            .expect("valid");
        assert_eq!(cluster.work(), ["g/b to x"]);
        let instances = Instances::one(cluster.id("g", "a"));
        let forced = Command::Assign { forager: y, incarnation: cluster.incarnation(y), instances };
        assert_eq!(cluster.apply_one(forced), Err(Refusal::LabelsNotMet));
        cluster.succeed(x, cluster.open(x)[0], "1").expect("it is open");
        cluster.label(z, &[("gpu", "a100"), ("rack", "7"), ("zone", "b")]);
        cluster.fail_over();
        assert_eq!(cluster.work(), ["g/a to z"], "{placement:?}");
    }
}

#[test]
fn a_new_registration_clears_the_foragers_labels() {
    let mut cluster = Cluster::with_policies(Order::Deadline, Placement::RegistryOrder);
    let x = cluster.worker("x", 1, 0);
    cluster.label(x, &[("gpu", "a100")]);
    cluster.forager_again("x", 1, &TOOLS);
    assert_eq!(cluster.state.forager_labels(x), None);
}

#[test]
fn prefetched_work_is_recalled_only_if_another_forager_has_the_required_labels() {
    let mut cluster = Cluster::with_policies(Order::Deadline, Placement::RegistryOrder);
    let (x, y) = (cluster.worker("x", 1, 1), cluster.worker("y", 1, 0));
    cluster.label(x, &[("gpu", "a100")]);
    cluster.submit("{id: g, nodes: {a: {tool: work, requires: {gpu: a100}, array: {count: 2}}}}").expect("it is valid");
    assert_eq!(cluster.work(), ["g/a[0..2] to x"]);
    assert_eq!(recalls(&cluster.state, &cluster.liveness), []);
    cluster.label(y, &[("gpu", "a100")]);
    assert_eq!(recalls(&cluster.state, &cluster.liveness).len(), 1);
    cluster.submit("{id: h, nodes: {a: {tool: work, requires: {gpu: none}}}}").expect("it is valid");
    assert_eq!(recalls(&cluster.state, &cluster.liveness).len(), 1, "no forager can take that node instead");
}

#[test]
fn explain_names_the_missing_labels() {
    let mut cluster = cluster(Placement::RegistryOrder, &[1]);
    let requires = "tool: work, requires: {gpu: a100}";
    cluster
        .submit(&format!("{{id: g, nodes: {{a: {{{requires}}}, b: {{{requires}, pin: x}}}}}}"))
        .expect("it is valid");
    assert_eq!(cluster.work(), [""; 0]);
    expect![[r#"
        no_forager_with_labels: no forager with the tool work has the required labels: gpu="a100"
          → set them under `[labels]` on a forager with the tool and reload it
        pin_not_met: it is pinned to forager x, which lacks a label that the node requires
          → set the required `[labels]` on x and reload it
    "#]]
    .assert_eq(&["a", "b"].map(|node| cluster.explain("g", node)).concat());
}

#[test]
fn explain_names_a_lost_forager_if_only_that_one_has_the_required_labels() {
    let mut cluster = cluster(Placement::RegistryOrder, &[1, 1, 1]);
    let [y, z] = ["y", "z"].map(|name| cluster.state.forager_named(name).expect("it registered").no);
    cluster.label(y, &[("gpu", "a100")]);
    cluster.label(z, &[("zone", "b")]);
    for forager in [y, z] {
        cluster.lose(forager);
    }
    let nodes = "a: {tool: work, requires: {gpu: a100}}, b: {tool: work, requires: {gpu: a100, zone: b}}";
    cluster.submit(&format!("{{id: g, nodes: {{{nodes}, c: {{tool: work}}}}}}")).expect("it is valid");
    cluster.fail_over();
    expect![[r#"
        no_forager_available: no forager with the tool work can take it: y is lost
          → start y, or repair its connection to the queens
        no_forager_with_labels: no forager with the tool work has the required labels: gpu="a100" zone="b"
          → set them under `[labels]` on a forager with the tool and reload it
        about_to_be_assigned: it is about to be assigned
          → nothing needs to be done
    "#]]
    .assert_eq(&["a", "b", "c"].map(|node| cluster.explain("g", node)).concat());
}

#[test]
fn explain_names_the_missing_labels_after_the_forager_that_had_them_has_stopped() {
    let mut cluster = cluster(Placement::RegistryOrder, &[1]);
    let registration = Registration { process: Some(7), ..Cluster::registration("y", 1, &TOOLS) };
    let y = cluster.register(registration).expect("the name is free");
    cluster.label(y, &[("gpu", "a100")]);
    let leave = LeaseCommand::Leave { name: name("y"), process: 7, unconfirmed: Vec::new() };
    cluster.apply_one(Command::Lease(leave)).expect("it is idle");
    cluster.submit("{id: g, nodes: {a: {tool: work, requires: {gpu: a100}}}}").expect("it is valid");
    let explained = cluster.explain("g", "a");
    assert!(explained.starts_with("no_forager_with_labels"), "{explained}");
}
