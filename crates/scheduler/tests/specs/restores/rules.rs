//! A restored graph respects its `for_each` lists, dependency order and deadlines, regardless of late reports and
//! operator decisions.

use antfarm_model::{FeatureLevel, ForagerNo, GraphNo, LogIndex, Span};
use antfarm_scheduler::InstanceState::{Expired, NeedsDecision, Ready, Skipped, Succeeded, Waiting};
use antfarm_scheduler::{
    AttemptId, Command, GraphState, InstanceId, InstanceState, PassedDeadlines, Refusal, RestoreCommand, RestorePause,
    RestorePlan, Retry, Verdict,
};

use super::{
    LEASE, NOW, RETRY, activated, copy, decide, restored, restored_by_0_1_1, resume, running_at, state_of, work_after,
};
use crate::cluster::Cluster;

const G: GraphNo = GraphNo(1);
const FOR_EACH: &str = "list: {tool: note}, pay: {tool: pay, for_each: {$ref: list}, args: {$item: ''}}";
const CHAIN: &str = "a: {tool: note}, pay: {tool: pay, after: [a]}, c: {tool: note, after: [pay]}";
const UNDO: &str = "a: {tool: note, deadline: 1m}, b: {tool: note, after: [a], deadline: 1h}, \
                    undo: {tool: note, after: [b], when: failure}";

/// The old cluster at the time of its backup, and the restored cluster after the old leases have expired.
fn old_and_restored(nodes: &str) -> (Cluster, Cluster, ForagerNo) {
    let (old, forager) = running_at(FeatureLevel::V2, nodes);
    let mut cluster = restored(&old, NOW, 0);
    work_after(&mut cluster, Span(LEASE.0 + 1));
    (old, cluster, forager)
}

/// An attempt that the old cluster assigned after the backup.
fn post_backup_attempt(old: &Cluster, node: &str, index: u32) -> AttemptId {
    AttemptId { instance: InstanceId { index, ..old.id("g", node) }, fence: old.state.fence(LogIndex(900)) }
}

fn succeed(result: &str) -> Verdict {
    Verdict::Succeed { result: result.into() }
}

fn states(cluster: &Cluster, node: &str) -> Vec<InstanceState> {
    let (first, graph) = (cluster.id("g", node), cluster.state.graph(G).expect("it is kept"));
    (0..graph.instance_count(first.node)).map(|index| cluster.instance(InstanceId { index, ..first }).state).collect()
}

fn decide_item(cluster: &mut Cluster, node: &str, index: u32, verdict: Verdict) {
    let instance = InstanceId { index, ..cluster.id("g", node) };
    let fence = cluster.instance(instance).closed.last().expect("there is an attempt to decide about").fence;
    cluster.decide(AttemptId { instance, fence }, verdict).expect("it needs one");
}

/// Reloads the state from a snapshot, which must change nothing.
fn reload(cluster: &mut Cluster) {
    let digest = cluster.state.snapshot().digest();
    cluster.state = copy(&cluster.state);
    assert_eq!(cluster.state.snapshot().digest(), digest);
}

fn graph_state(cluster: &Cluster) -> GraphState {
    cluster.state.graph(G).expect("it is kept").state()
}

fn resume_with(cluster: &mut Cluster, deadlines: PassedDeadlines) {
    cluster.apply_one(Command::Resume { graph: G, deadlines: Some(deadlines) }).expect("it is paused");
}

#[test]
fn each_irrevocable_item_needs_a_decision_if_its_list_is_computed_only_after_the_restore() {
    let (old, mut cluster, forager) = old_and_restored(FOR_EACH);
    let report = post_backup_attempt(&old, "pay", 0);
    assert_eq!(cluster.succeed(forager, report, "\"ann\""), Err(Refusal::UnknownAttempt));
    assert_eq!(decide(&mut cluster, "pay", succeed("1")), Err(Refusal::ListUnknown));
    resume(&mut cluster);
    cluster.run_all(r#"["bob", "cy", "ann"]"#);
    reload(&mut cluster);
    assert_eq!(cluster.succeed(forager, report, "\"ann\""), Err(Refusal::UnknownAttempt), "index 0 is now bob");
    assert_eq!(states(&cluster, "pay"), [NeedsDecision; 3]);

    decide_item(&mut cluster, "pay", 2, succeed("1"));
    decide_item(&mut cluster, "pay", 0, RETRY);
    assert_eq!(states(&cluster, "pay"), [Ready, NeedsDecision, Succeeded]);
    let mut again = restored(&cluster, NOW + 1, 0);
    assert_eq!(again.succeed(forager, report, "1"), Err(Refusal::UnknownAttempt), "nor after another restore");
    decide_item(&mut cluster, "pay", 1, RETRY);
    cluster.run_all("1");
    assert_eq!(graph_state(&cluster), GraphState::Succeeded);

    cluster
        .apply_one(Command::from(Retry {
            graph: G,
            run: 1,
            from: Some(old.id("g", "list").node),
            repeat_irrevocable: true,
        }))
        .expect("it has finished");
    assert_eq!(states(&cluster, "pay"), [Waiting]);
}

#[test]
fn a_for_each_node_awaiting_a_decision_does_not_use_up_max_parallel_before_its_list_is_computed() {
    let (mut old, _) = running_at(FeatureLevel::V2, "a: {tool: note}");
    old.run_all("1");
    old.submit(&format!("{{id: one, max_parallel: 1, nodes: {{{FOR_EACH}}}}}")).expect("it is valid");
    let mut cluster = restored(&old, NOW, 0);
    let InstanceId { graph, node, .. } = cluster.id("one", "pay");
    cluster.apply_one(Command::Resume { graph, deadlines: None }).expect("it is paused");
    cluster.run_all("[1, 2]");
    assert_eq!(cluster.state.graph(graph).map(|graph| graph.instance_count(node)), Some(2));
}

#[test]
fn a_late_result_resolves_an_item_of_a_computed_list_only_if_the_backup_has_the_attempt() {
    let (mut old, forager) = running_at(FeatureLevel::V2, FOR_EACH);
    old.succeed(forager, old.open(forager)[0], "[1, 2, 3]").expect("it is open");
    old.work();
    let known = old.open(forager)[0];
    let mut cluster = restored(&old, NOW, 0);
    // The old cluster may have retried the graph, and given index 1 another item.
    assert_eq!(cluster.succeed(forager, post_backup_attempt(&old, "pay", 1), "2"), Err(Refusal::UnknownAttempt));
    let first_lost = old.state.fence(LogIndex(old.state.applied().index.0 + 1));
    let at_first_lost = AttemptId { fence: first_lost, ..post_backup_attempt(&old, "pay", 1) };
    assert_eq!(cluster.succeed(forager, at_first_lost, "2"), Err(Refusal::UnknownAttempt));
    cluster.succeed(forager, known, "1").expect("it had this item");
    assert_eq!(states(&cluster, "pay"), [Succeeded, NeedsDecision, NeedsDecision]);
}

#[test]
fn a_late_result_resolves_an_item_of_a_literal_list_even_if_the_backup_lacks_the_attempt() {
    let (old, mut cluster, forager) = old_and_restored("pay: {tool: pay, for_each: [1, 2, 3], args: {$item: ''}}");
    cluster.succeed(forager, post_backup_attempt(&old, "pay", 1), "2").expect("a literal list never changes");
    assert_eq!(states(&cluster, "pay"), [NeedsDecision, Succeeded, NeedsDecision]);
}

#[test]
fn a_late_result_counts_as_an_attempt_only_if_the_backup_lacks_it() {
    for (level, counts) in [(FeatureLevel::V3, [1, 0]), (FeatureLevel::V4, [1, 1])] {
        let (old, forager) = running_at(level, "first: {tool: pay}, second: {tool: pay, after: [first]}");
        let mut cluster = restored(&old, NOW, 0);
        work_after(&mut cluster, Span(LEASE.0 + 1));
        let attempts = [old.open(forager)[0], post_backup_attempt(&old, "second", 0)];
        for attempt in attempts {
            cluster.succeed(forager, attempt, "1").expect("it needs a decision");
        }
        let graph = cluster.state.graph(G).expect("it is kept");
        let instances = attempts.map(|attempt| graph.instance(attempt.instance.node, 0).expect("it exists"));
        assert_eq!(instances.map(|instance| instance.attempts), counts);
        assert_eq!(instances[1].closed[0].closed_at == cluster.state.wall(), level == FeatureLevel::V4);
    }
}

#[test]
fn after_a_restore_a_for_each_node_needs_no_item_decisions_if_retried_early_or_if_its_list_is_empty() {
    for (list, retries) in [("[1, 2]", true), ("[]", false)] {
        let (_, mut cluster, _) = old_and_restored(FOR_EACH);
        if retries {
            decide(&mut cluster, "pay", RETRY).expect("it needs one");
        }
        resume(&mut cluster);
        cluster.run_all(list);
        assert_eq!(graph_state(&cluster), GraphState::Succeeded, "{list}");
    }
}

#[test]
fn successors_of_a_node_resolved_as_succeeded_still_wait_for_that_nodes_dependencies() {
    let longer = "a: {tool: note}, pay: {tool: pay, after: [a]}, more: {tool: pay, after: [pay]}, \
                  c: {tool: note, after: [more]}";
    let single = "a: {tool: note}, pay: {tool: pay, after: [a], array: {count: 2}}, c: {tool: note, after: ['pay[0]']}";
    for (nodes, is_reported) in [(CHAIN, true), (CHAIN, false), (longer, true), (single, false)] {
        let (old, mut cluster, forager) = old_and_restored(nodes);
        if is_reported {
            cluster.succeed(forager, post_backup_attempt(&old, "pay", 0), "1").expect("it is awaited");
        } else {
            decide(&mut cluster, "pay", succeed("1")).expect("it needs one");
        }
        if nodes == longer {
            decide(&mut cluster, "more", succeed("1")).expect("it needs one");
        }
        reload(&mut cluster);
        resume(&mut cluster);
        assert_eq!(cluster.work(), ["g/a to f"], "{nodes}");
        assert!(cluster.explain("g", "c").contains("waits for everything before"), "{}", cluster.explain("g", "c"));
        cluster.succeed(forager, cluster.open(forager)[0], "1").expect("it is open");
        assert_eq!(cluster.work(), ["g/c to f"], "{nodes}");
    }
}

#[test]
fn successors_of_a_node_resolved_as_succeeded_still_wait_for_that_nodes_not_before() {
    let (_, mut cluster, _) = old_and_restored("pay: {tool: pay, not_before: 1h}, c: {tool: note, after: [pay]}");
    decide(&mut cluster, "pay", succeed("1")).expect("it needs one");
    resume(&mut cluster);
    assert_eq!([Span(1), Span(3_600_000)].map(|span| work_after(&mut cluster, span)), [0, 1]);
}

#[test]
fn a_restored_graph_keeps_dependency_order_when_a_dependency_fails_and_the_graph_is_retried() {
    for nodes in [CHAIN.to_owned(), format!("{CHAIN}, tidy: {{tool: note, after: [c], when: always}}")] {
        let (_, mut cluster, forager) = old_and_restored(&nodes);
        decide(&mut cluster, "pay", succeed("1")).expect("it needs one");
        resume(&mut cluster);
        while state_of(&cluster, "a") != InstanceState::Failed {
            work_after(&mut cluster, Span(3_600_000));
            cluster.fail(forager, cluster.open(forager)[0]).expect("it is open");
        }
        cluster.run_all("1");
        assert_eq!(
            (graph_state(&cluster), ["pay", "c"].map(|node| state_of(&cluster, node))),
            (GraphState::Failed, [Succeeded, Skipped])
        );
        cluster
            .apply_one(Command::from(Retry { graph: G, run: 1, from: None, repeat_irrevocable: false }))
            .expect("it repeats no payment");
        assert_eq!(cluster.work(), ["g/a to f"]);
        cluster.run_all("1");
        assert_eq!((graph_state(&cluster), state_of(&cluster, "c")), (GraphState::Succeeded, Succeeded));
    }
}

#[test]
fn resuming_a_restored_graph_requires_choosing_whether_to_waive_or_enforce_passed_deadlines() {
    for (choice, expected_state, undo) in [
        (PassedDeadlines::Waive, GraphState::Succeeded, Skipped),
        (PassedDeadlines::Expire, GraphState::Expired, Succeeded),
    ] {
        let (_, mut cluster, _) = old_and_restored(UNDO);
        assert_eq!(work_after(&mut cluster, Span(120_000)), 0);
        reload(&mut cluster);
        let refusal = cluster.apply_one(Command::Resume { graph: G, deadlines: None });
        assert!(
            matches!(&refusal, Err(Refusal::DeadlinePassedInRestore { node, .. }) if node.as_str() == "a"),
            "{refusal:?}"
        );
        assert!(cluster.explain("g", "a").contains("--deadlines waive|expire"), "{}", cluster.explain("g", "a"));
        resume_with(&mut cluster, choice);
        reload(&mut cluster);
        cluster.run_all("1");
        assert_eq!((graph_state(&cluster), state_of(&cluster, "undo")), (expected_state, undo));
    }
}

#[test]
fn waiving_passed_deadlines_on_resume_keeps_future_deadlines() {
    for (pause, overdue) in [(Span(1), "a"), (Span(120_000), "b")] {
        let (_, mut cluster, _) = old_and_restored(UNDO);
        cluster.advance_time(pause);
        resume_with(&mut cluster, PassedDeadlines::Waive);
        cluster.advance_time(Span(3_600_000));
        assert_eq!(state_of(&cluster, overdue), Expired);
    }
}

#[test]
fn a_retry_decision_does_not_expire_a_node_whose_deadline_passed_during_the_restore_pause() {
    let (_, mut cluster, _) =
        old_and_restored("pay: {tool: pay, deadline: 1m}, undo: {tool: note, after: [pay], when: failure}");
    cluster.advance_time(Span(120_000));
    decide(&mut cluster, "pay", RETRY).expect("it needs one");
    resume_with(&mut cluster, PassedDeadlines::Waive);
    cluster.run_all("1");
    assert_eq!(["pay", "undo"].map(|node| state_of(&cluster, node)), [Succeeded, Skipped]);
}

#[test]
fn a_graph_without_conditional_nodes_expires_at_its_deadline_even_while_paused_by_a_restore() {
    let (_, mut cluster, _) = old_and_restored("a: {tool: note, deadline: 1m}");
    cluster.advance_time(Span(120_000));
    assert_eq!(graph_state(&cluster), GraphState::Expired);
}

#[test]
fn a_graph_records_whether_the_restore_or_an_operator_paused_it() {
    let pause = |cluster: &Cluster| cluster.state.graph(G).and_then(antfarm_scheduler::GraphRecord::restore_pause);
    let (mut old, mut cluster, _) = old_and_restored(CHAIN);
    assert_eq!([pause(&cluster), pause(&restored(&cluster, NOW + 1, 0))], [Some(RestorePause::ByRestore); 2]);
    for one in [&mut old, &mut cluster] {
        one.apply_one(Command::PauseGraph { graph: G }).expect("it is open");
    }
    assert_eq!([pause(&cluster), pause(&restored(&old, NOW, 0))], [Some(RestorePause::ByOperator); 2]);
    resume(&mut cluster);
    cluster.apply_one(Command::PauseGraph { graph: G }).expect("it is open");
    assert_eq!(pause(&cluster), None);
}

#[test]
fn after_a_restore_guarded_work_waits_for_the_longest_assumed_or_reported_old_lease() {
    let (old, _) = running_at(FeatureLevel::V2, "a: {tool: lock}");
    let plan = RestorePlan { seed: [1, 2], fence_above: 0 };
    let corrected = activated(&old, &copy(&old.state).into_restored_assuming(plan, Span(100_000)), NOW);
    let mut reported = restored(&old, NOW, 0);
    for ttl in [Span(100_000), Span(5)] {
        reported.apply_one(Command::Restore(RestoreCommand::PreviousLease { ttl })).expect("it is level 3");
    }
    for mut cluster in [restored(&corrected, NOW + 1, 0), corrected, reported] {
        resume(&mut cluster);
        assert_eq!([Span(101_000), Span(1_011)].map(|span| work_after(&mut cluster, span)), [0, 1]);
    }
}

#[test]
fn a_cluster_restored_by_0_1_1_follows_the_0_1_1_restore_rules_until_feature_level_3() {
    for (level, pay, c) in [(FeatureLevel::V2, Succeeded, Ready), (FeatureLevel::V3, NeedsDecision, Waiting)] {
        let (old, forager) = running_at(FeatureLevel::V2, &format!("{FOR_EACH}, c: {{tool: note, after: [pay]}}"));
        let mut cluster = restored_by_0_1_1(&old);
        cluster.apply_one(Command::RaiseFeatureLevel { level }).expect("it is never refused");
        let report = post_backup_attempt(&old, "pay", 0);
        assert!(!cluster.state.accepts_late_result(&report), "a leader of this version does not propose it");
        let _ = cluster.succeed(forager, report, "1");
        assert_eq!(["pay", "c"].map(|node| state_of(&cluster, node)), [pay, c]);
        assert!(cluster.state.snapshot().records().all(|record| record[1] <= 2), "0.1.1 can read the state");
    }
}

/// Restores a graph at level 3, resumes it, and lets the leader evaluate once.
fn restored_and_evaluated(nodes: &str, before: impl Fn(&mut Cluster)) -> (Cluster, Cluster, ForagerNo) {
    let (old, forager) = running_at(FeatureLevel::V3, nodes);
    let mut cluster = restored(&old, NOW, 0);
    work_after(&mut cluster, Span(LEASE.0 + 1));
    before(&mut cluster);
    assert!(!cluster.state.has_evaluations(), "it is paused");
    resume(&mut cluster);
    evaluate(&mut cluster);
    (old, cluster, forager)
}

fn evaluate(cluster: &mut Cluster) {
    let done = cluster.state.evaluations(G, |_, _| false).run(&antfarm_model::Limits::default());
    cluster.apply(done.into_iter().map(|one| Command::Flow(Box::new(one.command))).collect());
    reload(cluster);
}

#[test]
fn an_irrevocable_node_needs_a_decision_if_its_child_starts_only_after_the_restore() {
    let (old, mut cluster, forager) = restored_and_evaluated("sub: {graph: {nodes: {pay: {tool: pay}}}}", |_| {});
    assert_eq!(states(&cluster, "sub.pay"), [NeedsDecision]);
    let report = AttemptId { instance: cluster.id("g", "sub.pay"), fence: old.state.fence(LogIndex(900)) };
    assert_eq!(
        cluster.succeed(forager, report, "1"),
        Err(Refusal::UnknownAttempt),
        "its number may have been another's"
    );
    decide_item(&mut cluster, "sub.pay", 0, RETRY);
    cluster.run_all("1");
    assert_eq!(graph_state(&cluster), GraphState::Succeeded);
}

#[test]
fn a_late_decision_does_not_settle_the_child_that_a_retry_has_started() {
    let (_, mut cluster, _) = restored_and_evaluated("sub: {graph: {nodes: {pay: {tool: pay}}}}", |_| {});
    let fence = cluster.instance(cluster.id("g", "sub.pay")).closed.last().expect("it has a placeholder").fence;
    decide_item(&mut cluster, "sub.pay", 0, succeed("1"));
    let retry = Retry { graph: G, run: 1, from: Some(cluster.id("g", "sub").node), repeat_irrevocable: true };
    cluster.apply_one(Command::from(retry)).expect("it has finished");
    evaluate(&mut cluster);
    let late = AttemptId { instance: cluster.id("g", "sub.pay"), fence };
    assert_eq!(cluster.decide(late, succeed("1")), Err(Refusal::WrongFence));
    decide_item(&mut cluster, "sub.pay", 0, RETRY);
    cluster.run_all("1");
    assert_eq!(graph_state(&cluster), GraphState::Succeeded);
}

#[test]
fn a_decision_to_retry_does_not_bypass_a_condition() {
    let nodes = "pay: {tool: pay, if: false}, each: {tool: pay, for_each: [1], if: item > 1}";
    let (_, cluster, _) = restored_and_evaluated(nodes, |cluster| {
        decide_item(cluster, "pay", 0, RETRY);
        decide_item(cluster, "each", 0, RETRY);
    });
    assert_eq!(["pay", "each"].map(|node| states(&cluster, node)), [[InstanceState::Skipped]; 2]);
}
