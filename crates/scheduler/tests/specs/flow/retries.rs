//! Once retries have made a graph succeed, its nodes have the states of a run without failures.

use std::collections::BTreeSet;

use antfarm_model::FeatureLevel;
use antfarm_scheduler::{AttemptOutcome, Command, FailureKind, FlowCommand, GraphState, InstanceId};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::specify;
use crate::cluster::cancelled;
use crate::pipeline::{FORAGER, GRAPH, Pipeline};

#[test]
fn a_retry_resets_an_alert_whose_branch_was_halted_while_it_was_being_skipped() {
    let graph = "nodes: {a: {tool: work}, b: {tool: work},
        note: {tool: work, after: a, if: 'false'}, tell: {tool: work, after: note},
        alert: {tool: work, when: failure, after: tell}}";
    let p = &mut Pipeline::at_level(graph, 1, FeatureLevel::V3);
    p.cluster.succeed(FORAGER, p.attempt("a"), "0").expect("it is open");
    p.cluster.finish_backlog();
    let outcome = AttemptOutcome::Failed { kind: FailureKind::Exit, message: "exit code 1".into() };
    let failure = Command::End { forager: FORAGER, attempts: p.attempt("b").into(), outcome };
    p.cluster.apply(vec![p.evaluations().remove(0), failure]);
    p.settle();
    assert_eq!(
        p.succeed("alert", "0").retry(None).succeed("b", "0").states(),
        "succeeded: a=succeeded b=succeeded note=skipped tell=skipped alert=skipped"
    );
}

#[test]
fn a_retry_resets_an_alert_whose_branch_was_halted_before_its_condition_was_known() {
    let graph = "nodes: {a: {tool: work}, b: {tool: work},
        undo: {tool: work, when: always, after: a}, note: {tool: work, when: always, after: undo, if: 'false'},
        tell: {tool: work, after: note}, alert: {tool: work, when: failure, after: tell}}";
    specify(graph, |p| {
        p.succeed("a", "0").fail("b").succeed("undo", "0").succeed("alert", "0");
        assert_eq!(
            p.retry(None).succeed("b", "0").states(),
            "succeeded: a=succeeded b=succeeded undo=succeeded note=skipped tell=skipped alert=skipped"
        );
    });
}

/// The fields of a graph with up to `max` random nodes between a root and an alert, and one unrelated node.
fn graphs(actions: impl Strategy<Value = String>, max: usize) -> impl Strategy<Value = String> {
    let when = select(&["success", "success", "success", "failure", "always", "none_failed"]);
    let condition = prop_oneof![
        Just(""),
        Just("if: 'false', "),
        select(&["if: 'true', ", "for_each: [1, 2], if: item > 1, ", "for_each: [1, 2], if: item > 2, "]),
    ];
    let nodes = vec((when, condition, actions, any::<[Index; 2]>()), 1..=max);
    (select(&["fail_graph", "fail_graph", "continue"]), nodes).prop_map(|(policy, nodes)| {
        let alert = format!("alert: {{tool: work, retries: 0, when: failure, after: n{}}}", nodes.len());
        let nodes = (1..).zip(nodes).map(|(at, (when, condition, action, after))| {
            let after = BTreeSet::from(after.map(|choice| format!("n{}", choice.index(at))));
            format!("n{at}: {{when: {when}, after: {:?}, {condition}{action}}}", Vec::from_iter(after))
        });
        let roots = "other: {tool: work, retries: 0}, n0: {tool: work, retries: 0}";
        format!("on_failure: {policy}, nodes: {{{roots}, {}, {alert}}}", nodes.collect::<Vec<_>>().join(", "))
    })
}

fn actions() -> impl Strategy<Value = String> {
    let work = || Just("tool: work, retries: 0".to_owned());
    prop_oneof![5 => work(), 1 => graphs(work(), 3).prop_map(|child| format!("graph: {{{child}}}"))]
}

#[derive(Debug, Clone)]
enum Choice {
    Wait(usize),
    Succeed(Index),
    Fail(Index),
    Cancel { cleanup: bool },
    Outgrow(Index),
}

fn choices() -> impl Strategy<Value = Choice> {
    prop_oneof![
        8 => (1..6_usize).prop_map(Choice::Wait),
        8 => any::<Index>().prop_map(Choice::Succeed),
        4 => any::<Index>().prop_map(Choice::Fail),
        1 => any::<bool>().prop_map(|cleanup| Choice::Cancel { cleanup }),
        2 => any::<Index>().prop_map(Choice::Outgrow),
    ]
}

/// Follows the choices, and then lets every attempt succeed. Retries the graph until it succeeds.
fn final_states(graph: &str, budget: u32, choices: Vec<Choice>) -> BTreeSet<String> {
    let (p, mut choices) = (&mut Pipeline::at_level(graph, budget, FeatureLevel::V4), choices.into_iter());
    p.cluster.succeed(FORAGER, p.attempt("n0"), "0").expect("it is open");
    loop {
        let is_busy = p.step();
        let open = p.cluster.open(FORAGER);
        if open.is_empty() {
            if !is_busy {
                if p.graph().state() == GraphState::Succeeded {
                    return p.states().split(' ').map(str::to_owned).collect();
                }
                assert!(p.graph().run() < 50, "{}", p.states());
                let retried = p.cluster.apply_one(Command::from(p.request(None)));
                assert!(retried.is_ok(), "{retried:?}: {}", p.states());
            }
            continue;
        }
        let (attempt, fails) = match choices.next() {
            None => (open[0], false),
            Some(Choice::Succeed(which)) => (*which.get(&open), false),
            Some(Choice::Fail(which)) => (*which.get(&open), true),
            Some(Choice::Wait(steps)) => {
                for _ in 0..steps {
                    p.step();
                }
                continue;
            }
            Some(Choice::Outgrow(which)) => {
                for attempt in open {
                    p.cluster.end(FORAGER, attempt, cancelled()).expect("it is open");
                }
                let nodes: Vec<_> = p.graph().shape().nodes().map(|(node, _)| node).collect();
                let (instance, run) =
                    (InstanceId { graph: GRAPH, node: *which.get(&nodes), index: 0 }, p.graph().run());
                p.cluster.apply(vec![Command::Flow(Box::new(FlowCommand::Outgrown {
                    instance,
                    run,
                    needed: 2,
                    limit: 1,
                }))]);
                continue;
            }
            Some(Choice::Cancel { cleanup }) => {
                p.cluster.apply(vec![Command::Cancel { graph: GRAPH, cleanup: Some(cleanup) }]);
                continue;
            }
        };
        let ended = if p.cluster.instance(attempt.instance).state.is_final() {
            p.cluster.end(FORAGER, attempt, cancelled())
        } else if fails {
            p.cluster.fail(FORAGER, attempt)
        } else {
            p.cluster.succeed(FORAGER, attempt, "0")
        };
        ended.expect("it is open");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::histories::cases() / 4, ..ProptestConfig::default() })]

    #[test]
    fn retries_end_with_the_states_of_a_run_without_failures(
        graph in graphs(actions(), 5),
        budget in select(&[1, 1, 40, 100_000]),
        choices in vec(choices(), 1..12),
    ) {
        prop_assert_eq!(final_states(&graph, budget, choices), final_states(&graph, 100_000, Vec::new()));
    }
}
