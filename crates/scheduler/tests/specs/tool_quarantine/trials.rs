//! From feature level 4, a forager is quarantined only for work that succeeds elsewhere, and only for that work.

use antfarm_model::{ContentDigest, FeatureLevel, ForagerNo, SHELL_TOOL, Span};
use antfarm_scheduler::{Command, Instances, Refusal};
use proptest::prelude::*;

use super::{FAILURES, fail_until_idle};
use crate::cluster::Cluster;
use crate::files;
use crate::restores::copy;

const HOLE: ForagerNo = ForagerNo(0);
const GOOD: ForagerNo = ForagerNo(1);
const SWEEP: &str = "n: {run: x, array: {count: 100}}";

/// Two foragers with one slot each. Only the first has a GPU.
fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
    for (name, capacity) in [("hole", "cpus=1, gpus=1"), ("good", "cpus=1")] {
        let forager = cluster.forager(name, 1, &[SHELL_TOOL, "noop"]);
        cluster.offer(forager, capacity);
    }
    cluster
}

fn submit(cluster: &mut Cluster, id: &str, nodes: &str) {
    let graph = format!("{{id: {id}, on_failure: continue, defaults: {{retries: 0}}, nodes: {{{nodes}}}}}");
    cluster.submit(&graph).expect("it is valid");
}

/// A cluster in which the graph `g` has failed on the first forager until its trial began.
fn on_trial(nodes: &str) -> Cluster {
    let mut cluster = cluster();
    submit(&mut cluster, "g", nodes);
    assert_eq!(fail_until_idle(&mut cluster, HOLE).len(), FAILURES);
    assert_eq!(quarantines(&mut cluster), (0, 0));
    cluster
}

fn succeed_elsewhere(cluster: &mut Cluster) {
    cluster.succeed(GOOD, cluster.open(GOOD)[0], "1").expect("it is open");
    cluster.work();
}

/// The numbers of quarantined tools and commands on the first forager, after a round trip through a snapshot.
fn quarantines(cluster: &mut Cluster) -> (usize, usize) {
    let loaded = copy(&cluster.state);
    assert_eq!(loaded.forager(HOLE), cluster.state.forager(HOLE));
    cluster.state = loaded;
    let standing = &cluster.state.forager(HOLE).expect("it has registered").standing;
    (standing.quarantined_tools().count(), standing.quarantined_commands().count())
}

fn nodes(count: usize, command: fn(usize) -> String) -> String {
    (0..count).map(|at| format!("n{at}: {{run: {}}}", command(at))).collect::<Vec<_>>().join(", ")
}

#[test]
fn a_command_that_succeeds_elsewhere_is_quarantined_in_all_graphs_whatever_its_arguments() {
    let mut cluster = on_trial(SWEEP);
    succeed_elsewhere(&mut cluster);
    assert_eq!(quarantines(&mut cluster), (0, 1));
    submit(&mut cluster, "h", "same: {run: x, args: {A: 1}, pin: hole}, other: {run: y}");
    assert_eq!(cluster.work(), ["h/other to hole"]);
    assert!(cluster.explain("h", "same").contains("gets no such work for 30 s"));
    let (incarnation, instances) = (cluster.incarnation(HOLE), Instances::one(cluster.id("h", "same")));
    assert_eq!(
        cluster.apply_one(Command::Assign { forager: HOLE, incarnation, instances }),
        Err(Refusal::ToolQuarantined)
    );
    cluster.apply_one(Command::Undrain { forager: HOLE }).expect("it has registered");
    assert_eq!(quarantines(&mut cluster), (0, 0));
}

#[test]
fn the_same_command_with_another_bundle_is_other_work() {
    let (mut cluster, bundle) = (on_trial(SWEEP), ContentDigest([7; 32]));
    succeed_elsewhere(&mut cluster);
    cluster.apply(vec![files::put_bundle(bundle), files::submit("{id: h, nodes: {n: {run: x}}}", Some(bundle))]);
    assert_eq!(cluster.work(), ["h/n to hole"]);
}

#[test]
fn each_python_task_is_work_of_its_own() {
    let task = |call: &str| format!("run: exec python3 _py/_start.py, persistent: true, args: [{call}]");
    let mut cluster = on_trial(&format!("n: {{{}, array: {{count: 100}}}}", task("train, [1]")));
    succeed_elsewhere(&mut cluster);
    submit(&mut cluster, "h", &format!("same: {{{}}}, other: {{{}}}", task("train, [2]"), task("report, [1]")));
    assert_eq!(cluster.work(), ["h/other to hole"]);
}

#[test]
fn work_that_no_other_forager_could_run_gets_no_trial() {
    for node in ["run: x, resources: {gpus: 1}", "tool: noop, pin: hole"] {
        let mut cluster = cluster();
        submit(&mut cluster, "g", &format!("n: {{{node}, array: {{count: 40}}}}"));
        assert_eq!(fail_until_idle(&mut cluster, HOLE).len(), 40);
    }
}

#[test]
fn work_that_also_fails_elsewhere_runs_on_without_a_quarantine() {
    for nodes in [SWEEP.to_owned(), nodes(100, |at| format!("x{at}"))] {
        let mut cluster = on_trial(&nodes);
        cluster.fail(GOOD, cluster.open(GOOD)[0]).expect("it is open");
        assert_eq!(fail_until_idle(&mut cluster, HOLE).len(), 100 - FAILURES - 2);
        succeed_elsewhere(&mut cluster);
        assert_eq!(quarantines(&mut cluster), (0, 0));
    }
}

#[test]
fn the_trial_of_one_graphs_failures_holds_up_no_other_graph() {
    let of_tool = "n: {tool: noop, array: {count: 100}}".to_owned();
    for (failing, other) in [(of_tool, "n: {tool: noop}"), (nodes(400, |at| format!("x{at}")), "n: {run: y}")] {
        let mut cluster = on_trial(&failing);
        submit(&mut cluster, "h", other);
        assert_eq!(cluster.work(), ["h/n to hole"]);
    }
}

#[test]
fn a_forager_that_fails_one_small_graph_after_another_is_quarantined_once_one_succeeds_elsewhere() {
    let mut cluster = cluster();
    for at in 0..=FAILURES {
        submit(&mut cluster, &format!("g{at}"), "n: {tool: noop}");
        assert_eq!(fail_until_idle(&mut cluster, HOLE).len(), usize::from(at < FAILURES));
    }
    succeed_elsewhere(&mut cluster);
    assert_eq!(quarantines(&mut cluster), (1, 0));
}

#[test]
fn a_forager_that_fails_every_command_is_quarantined_for_the_shell_tool() {
    let mut repeated = on_trial(&nodes(100, |at| format!("x{}", at.max(1))));
    succeed_elsewhere(&mut repeated);
    assert_eq!(quarantines(&mut repeated), (1, 0));

    let mut distinct = on_trial(&nodes(100, |at| format!("x{at}")));
    succeed_elsewhere(&mut distinct);
    assert_eq!(quarantines(&mut distinct), (0, 0), "that command has not failed here");
    distinct.advance_time(Span::from_secs(30));
    assert_eq!(fail_until_idle(&mut distinct, HOLE).len(), 1);
    succeed_elsewhere(&mut distinct);
    assert_eq!(quarantines(&mut distinct), (1, 0));
}

#[test]
fn after_a_quarantine_a_single_failure_starts_a_trial_twice_as_long() {
    let mut cluster = on_trial(SWEEP);
    for seconds in [30, 60, 120] {
        succeed_elsewhere(&mut cluster);
        cluster.advance_time(Span(seconds * 1_000 - 1));
        assert_eq!((fail_until_idle(&mut cluster, HOLE).len(), quarantines(&mut cluster)), (0, (0, 1)));
        cluster.advance_time(Span(1));
        assert_eq!((fail_until_idle(&mut cluster, HOLE).len(), quarantines(&mut cluster)), (1, (0, 0)));
    }
}

#[test]
fn a_trial_holds_nothing_back_once_the_other_forager_is_gone() {
    let mut cluster = on_trial(SWEEP);
    cluster.apply_one(Command::Drain { forager: GOOD }).expect("it has registered");
    assert_eq!(fail_until_idle(&mut cluster, HOLE).len(), 100 - FAILURES - 1);
}

#[test]
fn a_quarantine_from_level_3_uses_no_newer_format_and_survives_the_upgrade() {
    let (mut cluster, ..) = super::cluster();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    submit(&mut cluster, "g", "n: {tool: work, array: {count: 100}}");
    fail_until_idle(&mut cluster, HOLE);
    assert!(cluster.state.snapshot().records().all(|record| record[1] <= 3));
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
    assert_eq!(quarantines(&mut cluster), (1, 0));
    cluster.advance_time(Span::from_secs(30));
    assert_eq!(fail_until_idle(&mut cluster, HOLE).len(), 1);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]
    #[test]
    #[ignore = "needs an optimized build"]
    fn a_forager_that_fails_only_mistyped_commands_is_never_quarantined(
        steps in prop::collection::vec(0..20_u8, 300),
        is_hole_broken: bool,
    ) {
        let mut cluster = cluster();
        submit(&mut cluster, "typo", "n: {run: typo, array: {count: 60}}");
        submit(&mut cluster, "g", "a: {run: x, array: {count: 60}}, b: {tool: noop, array: {count: 200}}");
        let typo = cluster.id("typo", "n").graph;
        for step in steps {
            cluster.advance_time(Span::from_secs(if step == 0 { 20 } else { 0 }));
            cluster.heartbeat_all();
            cluster.work();
            let forager = if step < 4 { GOOD } else { HOLE };
            for attempt in cluster.open(forager) {
                let fails = attempt.instance.graph == typo || (forager == HOLE && is_hole_broken);
                if fails { cluster.fail(forager, attempt) } else { cluster.succeed(forager, attempt, "1") }.expect("open");
            }
            let (tools, commands) = quarantines(&mut cluster);
            prop_assert!(tools.max(commands) <= usize::from(is_hole_broken));
        }
    }
}
