//! Tests the placement policies and the `requires` field of nodes.

use antfarm_model::{Order, Placement, Span};
use antfarm_scheduler::{Command, Instances, Refusal, recalls};
use expect_test::expect;

use crate::farm::Farm;
use crate::policies::TOOLS;

const ALL: [Placement; 3] = [Placement::RegistryOrder, Placement::LeastLoaded, Placement::Spread];

fn farm(placement: Placement, slots: &[u32]) -> Farm {
    let mut farm = Farm::with_policies(Order::Deadline, placement);
    for (name, slots) in ["x", "y", "z"].into_iter().zip(slots) {
        farm.worker(name, *slots, 0);
    }
    farm
}

fn loads(farm: &Farm) -> Vec<u32> {
    farm.state.foragers().map(antfarm_scheduler::Forager::open_count).collect()
}

#[test]
fn each_placement_policy_distributes_an_array_differently() {
    let divided = ALL.map(|placement| {
        let mut farm = farm(placement, &[4, 16, 8]);
        farm.array("g", "work", 14, "");
        farm.work();
        loads(&farm)
    });
    assert_eq!(divided, [[4, 10, 0], [2, 8, 4], [4, 5, 5]]);
}

#[test]
fn spread_placement_rotates_among_idle_foragers_across_scheduling_rounds() {
    let mut farm = farm(Placement::Spread, &[1, 1, 1]);
    let assigned = ["g", "h", "i", "j"].map(|graph| {
        farm.array(graph, "work", 1, "");
        let assigned = farm.work().concat();
        farm.run_all("1");
        assigned
    });
    assert_eq!(assigned, ["g/a to x", "h/a to y", "i/a to z", "j/a to x"]);
}

#[test]
fn every_placement_policy_retries_on_another_forager_that_has_the_tool() {
    for placement in ALL {
        let mut farm = Farm::with_policies(Order::Deadline, placement);
        farm.forager("idle", 99, &["call"]);
        let x = farm.worker("x", 9, 0);
        farm.array("g", "work", 1, "");
        assert_eq!(farm.work(), ["g/a to x"]);
        farm.worker("y", 1, 0);
        farm.fail(x, farm.open(x)[0]).expect("it is open");
        assert_eq!(farm.pass_and_work(Span(1_000)), ["g/a to y"], "{placement:?}");
    }
}

#[test]
fn a_node_waits_for_a_forager_with_all_required_labels_without_blocking_other_nodes() {
    for placement in ALL {
        let mut farm = farm(placement, &[1, 1, 1]);
        let [x, y, z] = ["x", "y", "z"].map(|name| farm.state.forager_named(name).expect("it registered").no);
        farm.label(y, &[("gpu", "a100")]);
        farm.submit("{id: g, nodes: {a: {tool: work, requires: {gpu: a100, zone: b}}, b: {tool: work}}}")
            .expect("valid");
        assert_eq!(farm.work(), ["g/b to x"]);
        let instances = Instances::one(farm.id("g", "a"));
        let forced = Command::Assign { forager: y, incarnation: farm.incarnation(y), instances };
        assert_eq!(farm.one(forced), Err(Refusal::LabelsNotMet));
        farm.succeed(x, farm.open(x)[0], "1").expect("it is open");
        farm.label(z, &[("gpu", "a100"), ("rack", "7"), ("zone", "b")]);
        farm.fail_over();
        assert_eq!(farm.work(), ["g/a to z"], "{placement:?}");
    }
}

#[test]
fn a_new_registration_clears_the_foragers_labels() {
    let mut farm = Farm::with_policies(Order::Deadline, Placement::RegistryOrder);
    let x = farm.worker("x", 1, 0);
    farm.label(x, &[("gpu", "a100")]);
    farm.forager_again("x", 1, &TOOLS);
    assert_eq!(farm.state.forager_labels(x), None);
}

#[test]
fn prefetched_work_is_recalled_only_if_another_forager_has_the_required_labels() {
    let mut farm = Farm::with_policies(Order::Deadline, Placement::RegistryOrder);
    let (x, y) = (farm.worker("x", 1, 1), farm.worker("y", 1, 0));
    farm.label(x, &[("gpu", "a100")]);
    farm.submit("{id: g, nodes: {a: {tool: work, requires: {gpu: a100}, array: {count: 2}}}}").expect("it is valid");
    assert_eq!(farm.work(), ["g/a[0..2] to x"]);
    assert_eq!(recalls(&farm.state, &farm.liveness), []);
    farm.label(y, &[("gpu", "a100")]);
    assert_eq!(recalls(&farm.state, &farm.liveness).len(), 1);
}

#[test]
fn explain_names_the_missing_labels() {
    let mut farm = farm(Placement::RegistryOrder, &[1]);
    let requires = "tool: work, requires: {gpu: a100}";
    farm.submit(&format!("{{id: g, nodes: {{a: {{{requires}}}, b: {{{requires}, pin: x}}}}}}")).expect("it is valid");
    assert_eq!(farm.work(), [""; 0]);
    expect![[r#"
        no_forager_with_labels: no forager with the tool work has the required labels: gpu="a100"
          → set them under `[labels]` on a forager with the tool and restart it
        pin_not_met: it is pinned to forager x, which lacks a label that the node requires
          → set the required `[labels]` on x and restart it
    "#]]
    .assert_eq(&["a", "b"].map(|node| farm.explain("g", node)).concat());
}
