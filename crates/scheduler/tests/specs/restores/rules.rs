//! A restored graph keeps its lists, its dependency order and its deadlines, whatever is reported or decided.

use antfarm_model::{FeatureLevel, ForagerNo, GraphNo, LogIndex, Span};
use antfarm_scheduler::InstanceState::{Expired, NeedsDecision, Ready, Skipped, Succeeded, Waiting};
use antfarm_scheduler::{
    AttemptId, Command, GraphState, InstanceId, InstanceState, PassedDeadlines, Refusal, RestoreCommand, RestorePause,
    RestorePlan, Retry, Verdict,
};

use super::{
    LEASE, NOW, RETRY, activated, copy, decide, restored, restored_by_0_1_1, resume, running_at, state_of, work_after,
};
use crate::farm::Farm;

const G: GraphNo = GraphNo(1);
const FOR_EACH: &str = "list: {tool: note}, pay: {tool: pay, for_each: {$ref: list}, args: {$item: ''}}";
const CHAIN: &str = "a: {tool: note}, pay: {tool: pay, after: [a]}, c: {tool: note, after: [pay]}";
const UNDO: &str = "a: {tool: note, deadline: 1m}, b: {tool: note, after: [a], deadline: 1h}, \
                    undo: {tool: note, after: [b], when: failure}";

/// The old cluster at the time of its backup, and the restored cluster after the old leases have expired.
fn both(nodes: &str) -> (Farm, Farm, ForagerNo) {
    let (old, forager) = running_at(FeatureLevel::V2, nodes);
    let mut farm = restored(&old, NOW, 0);
    work_after(&mut farm, Span(LEASE.0 + 1));
    (old, farm, forager)
}

/// An attempt that the old cluster assigned after the backup.
fn later(old: &Farm, node: &str, index: u32) -> AttemptId {
    AttemptId { instance: InstanceId { index, ..old.id("g", node) }, fence: old.state.fence(LogIndex(900)) }
}

fn succeed(result: &str) -> Verdict {
    Verdict::Succeed { result: result.into() }
}

fn states(farm: &Farm, node: &str) -> Vec<InstanceState> {
    let (first, graph) = (farm.id("g", node), farm.state.graph(G).expect("it is kept"));
    (0..graph.instance_count(first.node)).map(|index| farm.instance(InstanceId { index, ..first }).state).collect()
}

fn decide_item(farm: &mut Farm, node: &str, index: u32, verdict: Verdict) {
    let instance = InstanceId { index, ..farm.id("g", node) };
    let fence = farm.instance(instance).closed.last().expect("there is an attempt to decide about").fence;
    farm.decide(AttemptId { instance, fence }, verdict).expect("it needs one");
}

/// Reloads the state from a snapshot, which must change nothing.
fn reload(farm: &mut Farm) {
    let digest = farm.state.snapshot().digest();
    farm.state = copy(&farm.state);
    assert_eq!(farm.state.snapshot().digest(), digest);
}

fn fate(farm: &Farm) -> GraphState {
    farm.state.graph(G).expect("it is kept").state()
}

fn resume_with(farm: &mut Farm, deadlines: PassedDeadlines) {
    farm.one(Command::Restore(RestoreCommand::Resume { graph: G, deadlines })).expect("it is paused");
}

#[test]
fn a_for_each_list_computed_after_the_backup_needs_a_decision_for_each_item() {
    let (old, mut farm, forager) = both(FOR_EACH);
    let report = later(&old, "pay", 0);
    assert_eq!(farm.succeed(forager, report, "\"ann\""), Err(Refusal::UnknownAttempt));
    assert_eq!(decide(&mut farm, "pay", succeed("1")), Err(Refusal::ListUnknown));
    resume(&mut farm);
    farm.run_all(r#"["bob", "cy", "ann"]"#);
    reload(&mut farm);
    assert_eq!(farm.succeed(forager, report, "\"ann\""), Err(Refusal::UnknownAttempt), "index 0 is now bob");
    assert_eq!(states(&farm, "pay"), [NeedsDecision; 3]);

    decide_item(&mut farm, "pay", 2, succeed("1"));
    decide_item(&mut farm, "pay", 0, RETRY);
    assert_eq!(states(&farm, "pay"), [Ready, NeedsDecision, Succeeded]);
    let mut again = restored(&farm, NOW + 1, 0);
    assert_eq!(again.succeed(forager, report, "1"), Err(Refusal::UnknownAttempt), "nor after another restore");
    decide_item(&mut farm, "pay", 1, RETRY);
    farm.run_all("1");
    assert_eq!(fate(&farm), GraphState::Succeeded);

    farm.one(Command::RetryGraph(Retry {
        graph: G,
        run: 1,
        from: Some(old.id("g", "list").node),
        repeat_irrevocable: true,
    }))
    .expect("it has finished");
    assert_eq!(states(&farm, "pay"), [Waiting]);
}

#[test]
fn an_undecided_for_each_node_does_not_block_computing_its_list_under_max_parallel() {
    let (mut old, _) = running_at(FeatureLevel::V2, "a: {tool: note}");
    old.run_all("1");
    old.submit(&format!("{{id: one, max_parallel: 1, nodes: {{{FOR_EACH}}}}}")).expect("it is valid");
    let mut farm = restored(&old, NOW, 0);
    let InstanceId { graph, node, .. } = farm.id("one", "pay");
    farm.one(Command::ResumeGraph { graph }).expect("it is paused");
    farm.run_all("[1, 2]");
    assert_eq!(farm.state.graph(graph).map(|graph| graph.instance_count(node)), Some(2));
}

#[test]
fn a_late_result_resolves_an_item_of_a_computed_list_only_if_the_backup_has_the_attempt() {
    let (mut old, forager) = running_at(FeatureLevel::V2, FOR_EACH);
    old.succeed(forager, old.open(forager)[0], "[1, 2, 3]").expect("it is open");
    old.work();
    let known = old.open(forager)[0];
    let mut farm = restored(&old, NOW, 0);
    // The old cluster may have retried the graph, and given index 1 another item.
    assert_eq!(farm.succeed(forager, later(&old, "pay", 1), "2"), Err(Refusal::UnknownAttempt));
    let first_lost = old.state.fence(LogIndex(old.state.applied().index.0 + 1));
    let at_first_lost = AttemptId { fence: first_lost, ..later(&old, "pay", 1) };
    assert_eq!(farm.succeed(forager, at_first_lost, "2"), Err(Refusal::UnknownAttempt));
    farm.succeed(forager, known, "1").expect("it had this item");
    assert_eq!(states(&farm, "pay"), [Succeeded, NeedsDecision, NeedsDecision]);
}

#[test]
fn a_late_result_resolves_an_item_of_a_literal_list_even_if_the_backup_lacks_the_attempt() {
    let (old, mut farm, forager) = both("pay: {tool: pay, for_each: [1, 2, 3], args: {$item: ''}}");
    farm.succeed(forager, later(&old, "pay", 1), "2").expect("a literal list never changes");
    assert_eq!(states(&farm, "pay"), [NeedsDecision, Succeeded, NeedsDecision]);
}

#[test]
fn retrying_an_uncomputed_list_runs_every_item_and_an_empty_list_needs_no_decision() {
    for (list, retries) in [("[1, 2]", true), ("[]", false)] {
        let (_, mut farm, _) = both(FOR_EACH);
        if retries {
            decide(&mut farm, "pay", RETRY).expect("it needs one");
        }
        resume(&mut farm);
        farm.run_all(list);
        assert_eq!(fate(&farm), GraphState::Succeeded, "{list}");
    }
}

#[test]
fn successors_of_a_node_resolved_as_succeeded_still_wait_for_that_nodes_dependencies() {
    let longer = "a: {tool: note}, pay: {tool: pay, after: [a]}, more: {tool: pay, after: [pay]}, \
                  c: {tool: note, after: [more]}";
    let single = "a: {tool: note}, pay: {tool: pay, after: [a], array: {count: 2}}, c: {tool: note, after: ['pay[0]']}";
    for (nodes, is_reported) in [(CHAIN, true), (CHAIN, false), (longer, true), (single, false)] {
        let (old, mut farm, forager) = both(nodes);
        if is_reported {
            farm.succeed(forager, later(&old, "pay", 0), "1").expect("it is awaited");
        } else {
            decide(&mut farm, "pay", succeed("1")).expect("it needs one");
        }
        if nodes == longer {
            decide(&mut farm, "more", succeed("1")).expect("it needs one");
        }
        reload(&mut farm);
        resume(&mut farm);
        assert_eq!(farm.work(), ["g/a to f"], "{nodes}");
        assert!(farm.explain("g", "c").contains("waits for everything before"), "{}", farm.explain("g", "c"));
        farm.succeed(forager, farm.open(forager)[0], "1").expect("it is open");
        assert_eq!(farm.work(), ["g/c to f"], "{nodes}");
    }
}

#[test]
fn successors_of_a_node_resolved_as_succeeded_still_wait_for_that_nodes_not_before() {
    let (_, mut farm, _) = both("pay: {tool: pay, not_before: 1h}, c: {tool: note, after: [pay]}");
    decide(&mut farm, "pay", succeed("1")).expect("it needs one");
    resume(&mut farm);
    assert_eq!([Span(1), Span(3_600_000)].map(|span| work_after(&mut farm, span)), [0, 1]);
}

#[test]
fn a_restored_graph_keeps_dependency_order_when_a_dependency_fails_and_the_graph_is_retried() {
    for nodes in [CHAIN.to_owned(), format!("{CHAIN}, tidy: {{tool: note, after: [c], when: always}}")] {
        let (_, mut farm, forager) = both(&nodes);
        decide(&mut farm, "pay", succeed("1")).expect("it needs one");
        resume(&mut farm);
        while state_of(&farm, "a") != InstanceState::Failed {
            work_after(&mut farm, Span(3_600_000));
            farm.fail(forager, farm.open(forager)[0]).expect("it is open");
        }
        farm.run_all("1");
        assert_eq!(
            (fate(&farm), ["pay", "c"].map(|node| state_of(&farm, node))),
            (GraphState::Failed, [Succeeded, Skipped])
        );
        farm.one(Command::RetryGraph(Retry { graph: G, run: 1, from: None, repeat_irrevocable: false }))
            .expect("it repeats no payment");
        assert_eq!(farm.work(), ["g/a to f"]);
        farm.run_all("1");
        assert_eq!((fate(&farm), state_of(&farm, "c")), (GraphState::Succeeded, Succeeded));
    }
}

#[test]
fn a_deadline_that_passes_during_the_restore_pause_must_be_waived_or_expired_by_the_operator() {
    for (choice, fate_then, undo) in [
        (PassedDeadlines::Waive, GraphState::Succeeded, Skipped),
        (PassedDeadlines::Expire, GraphState::Expired, Succeeded),
    ] {
        let (_, mut farm, _) = both(UNDO);
        assert_eq!(work_after(&mut farm, Span(120_000)), 0);
        reload(&mut farm);
        let refusal = farm.one(Command::ResumeGraph { graph: G });
        assert!(
            matches!(&refusal, Err(Refusal::DeadlinePassedInRestore { node, .. }) if node.as_str() == "a"),
            "{refusal:?}"
        );
        assert!(farm.explain("g", "a").contains("--deadlines waive|expire"), "{}", farm.explain("g", "a"));
        resume_with(&mut farm, choice);
        reload(&mut farm);
        farm.run_all("1");
        assert_eq!((fate(&farm), state_of(&farm, "undo")), (fate_then, undo));
    }
}

#[test]
fn waiving_passed_deadlines_on_resume_keeps_future_deadlines() {
    for (pause, overdue) in [(Span(1), "a"), (Span(120_000), "b")] {
        let (_, mut farm, _) = both(UNDO);
        farm.pass(pause);
        resume_with(&mut farm, PassedDeadlines::Waive);
        farm.pass(Span(3_600_000));
        assert_eq!(state_of(&farm, overdue), Expired);
    }
}

#[test]
fn a_retry_decision_does_not_expire_a_node_whose_deadline_passed_during_the_restore_pause() {
    let (_, mut farm, _) = both("pay: {tool: pay, deadline: 1m}, undo: {tool: note, after: [pay], when: failure}");
    farm.pass(Span(120_000));
    decide(&mut farm, "pay", RETRY).expect("it needs one");
    resume_with(&mut farm, PassedDeadlines::Waive);
    farm.run_all("1");
    assert_eq!(["pay", "undo"].map(|node| state_of(&farm, node)), [Succeeded, Skipped]);
}

#[test]
fn a_graph_without_conditional_nodes_expires_during_the_restore_pause() {
    let (_, mut farm, _) = both("a: {tool: note, deadline: 1m}");
    farm.pass(Span(120_000));
    assert_eq!(fate(&farm), GraphState::Expired);
}

#[test]
fn a_graph_records_whether_the_restore_or_an_operator_paused_it() {
    let pause = |farm: &Farm| farm.state.graph(G).and_then(antfarm_scheduler::GraphRecord::restore_pause);
    let (mut old, mut farm, _) = both(CHAIN);
    assert_eq!([pause(&farm), pause(&restored(&farm, NOW + 1, 0))], [Some(RestorePause::ByRestore); 2]);
    for one in [&mut old, &mut farm] {
        one.one(Command::PauseGraph { graph: G }).expect("it is open");
    }
    assert_eq!([pause(&farm), pause(&restored(&old, NOW, 0))], [Some(RestorePause::ByOperator); 2]);
    resume(&mut farm);
    farm.one(Command::PauseGraph { graph: G }).expect("it is open");
    assert_eq!(pause(&farm), None);
}

#[test]
fn after_a_restore_guarded_work_waits_for_the_longest_assumed_or_reported_old_lease() {
    let (old, _) = running_at(FeatureLevel::V2, "a: {tool: lock}");
    let plan = RestorePlan { seed: [1, 2], fence_above: 0 };
    let corrected = activated(&old, &copy(&old.state).into_restored_assuming(plan, Span(100_000)), NOW);
    let mut reported = restored(&old, NOW, 0);
    for ttl in [Span(100_000), Span(5)] {
        reported.one(Command::Restore(RestoreCommand::PreviousLease { ttl })).expect("it is level 3");
    }
    for mut farm in [restored(&corrected, NOW + 1, 0), corrected, reported] {
        resume(&mut farm);
        assert_eq!([Span(101_000), Span(1_011)].map(|span| work_after(&mut farm, span)), [0, 1]);
    }
}

#[test]
fn a_cluster_restored_by_0_1_1_follows_the_0_1_1_restore_rules_until_feature_level_3() {
    for (level, pay, c) in [(FeatureLevel::V2, Succeeded, Ready), (FeatureLevel::V3, NeedsDecision, Waiting)] {
        let (old, forager) = running_at(FeatureLevel::V2, &format!("{FOR_EACH}, c: {{tool: note, after: [pay]}}"));
        let mut farm = restored_by_0_1_1(&old);
        farm.one(Command::RaiseFeatureLevel { level }).expect("it is never refused");
        let report = later(&old, "pay", 0);
        assert!(!farm.state.accepts_late_result(&report), "a leader of this version does not propose it");
        let _ = farm.succeed(forager, report, "1");
        assert_eq!(["pay", "c"].map(|node| state_of(&farm, node)), [pay, c]);
        assert!(farm.state.snapshot().records().all(|record| record[1] <= 2), "0.1.1 can read the state");
    }
}
