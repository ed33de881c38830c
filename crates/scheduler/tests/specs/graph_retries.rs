//! A retry of a graph reruns what did not succeed, and repeats no irrevocable effect without a confirmation.

use std::collections::BTreeMap;

use antfarm_model::{Elapsed, Epoch, NodeNo, Span, WallTime, When};
use antfarm_scheduler::{
    Activation, AttemptOutcome, Command, Entry, FailureKind, GraphState, InstanceState, Refusal, Reply, Retry,
};
use expect_test::expect;
use proptest::collection::vec;
use proptest::prelude::*;

use crate::cluster::{cancelled, name, submission};
use crate::pipeline::{FORAGER, GRAPH, Pipeline};

const CHAIN: &str =
    "nodes: {a: {tool: pay}, b: {tool: work, array: {count: 2}, args: {$ref: a}}, c: {tool: work, args: {$ref: b}}}";

fn repeats(node: &str) -> Result<Reply, Refusal> {
    Err(Refusal::RepeatsIrrevocable { first: vec![name(node)], count: 1 })
}

#[test]
fn a_graph_retry_keeps_succeeded_results_and_issues_higher_fences() {
    let mut pipeline = Pipeline::new(CHAIN);
    let before = pipeline.succeed("a", "1").succeed("b[0]", "2").attempt("b[1]");
    assert_eq!(pipeline.fail("b[1]").retry(None).running(), ["b[1] 1"]);
    let after = pipeline.attempt("b[1]");
    assert!(after.instance == before.instance && after.fence > before.fence);
    assert_eq!((pipeline.cluster.instance(after.instance).attempts, pipeline.graph().run()), (2, 2));
    assert_eq!(pipeline.cluster.succeed(FORAGER, before, "9"), Err(Refusal::UnknownAttempt));
    assert_eq!(pipeline.succeed("b[1]", "3").running(), ["c [2,3]"]);
    assert_eq!(pipeline.succeed("c", "0").graph().state(), GraphState::Succeeded);
    assert_eq!(pipeline.send(pipeline.request(None)), Ok(Reply::Retried { new: false }));
}

#[test]
fn a_duplicate_retry_request_changes_nothing_even_after_the_graph_fails_again() {
    let mut pipeline = Pipeline::new(CHAIN);
    pipeline.fail("a");
    let request = Retry { repeat_irrevocable: true, ..pipeline.request(None) };
    assert_eq!(pipeline.send(request), Ok(Reply::Retried { new: true }));
    assert_eq!(pipeline.send(request), Ok(Reply::Retried { new: false }));
    assert_eq!(pipeline.fail("a").send(request), Ok(Reply::Retried { new: false }));
    assert_eq!(pipeline.send(Retry { run: 3, ..request }), Err(Refusal::UnknownRun { current: 2 }));
    assert_eq!(pipeline.states(), "failed: a=failed b=skipped,skipped c=skipped");
}

#[test]
fn a_graph_retry_is_refused_until_the_graph_and_all_its_attempts_have_ended() {
    let mut pipeline = Pipeline::new(CHAIN);
    let request = pipeline.request(None);
    assert_eq!(pipeline.send(request), Err(Refusal::GraphUnfinished));
    assert_eq!(pipeline.succeed("a", "1").fail("b[0]").send(request), Err(Refusal::AttemptsStopping));
    assert_eq!(pipeline.confirm_cancel("b[1]").retry(None).running(), ["b[0] 1", "b[1] 1"]);
}

#[test]
fn retrying_an_irrevocable_node_needs_confirmation_only_if_its_side_effect_may_have_happened() {
    for (kind, answer) in
        [(FailureKind::Exit, repeats("a")), (FailureKind::Temporary, Ok(Reply::Retried { new: true }))]
    {
        let mut pipeline = Pipeline::new(CHAIN);
        let (attempt, request) = (pipeline.attempt("a"), pipeline.request(None));
        pipeline
            .cluster
            .end(FORAGER, attempt, AttemptOutcome::Failed { kind, message: "x".into() })
            .expect("it is open");
        assert_eq!(pipeline.send(request), answer);
    }
    let mut never_ran = Pipeline::new("nodes: {a: {tool: work}, b: {tool: pay, after: [a]}}");
    assert_eq!(never_ran.fail("a").retry(None).succeed("a", "0").running(), ["b"]);
}

#[test]
fn retrying_an_irrevocable_node_of_a_restored_graph_needs_confirmation_even_if_it_was_skipped() {
    let mut pipeline = Pipeline::new("nodes: {a: {tool: work}, b: {tool: pay, after: [a]}}");
    let cluster = &mut pipeline.fail("a").cluster;
    cluster.restore();
    cluster
        .apply_one(Command::Activate(Activation { now: WallTime(1 << 40), random: 1, lease_wait: Span(1) }))
        .expect("level 2");
    let request = pipeline.request(None);
    assert_eq!(pipeline.cluster.apply_one(Command::from(request)), repeats("b"));
}

#[test]
fn retrying_a_graph_from_a_given_node_reruns_that_node_and_its_descendants() {
    let mut pipeline = Pipeline::new(
        r#"nodes: {a: {tool: pay}, list: {tool: work, after: [a]}, other: {tool: work},
            map: {tool: work, for_each: {$ref: list}, args: {$item: ""}}, sum: {tool: work, args: {$ref: map}}}"#,
    );
    pipeline.succeed("a", "0").succeed("other", "0").succeed("list", "[1,2]");
    pipeline.succeed("map[0]", "10").succeed("map[1]", "20").succeed("sum", "30");
    assert_eq!(pipeline.send(pipeline.request(Some("a"))), repeats("a"));
    pipeline.retry(Some("list"));
    assert_eq!(pipeline.states(), "running: a=succeeded list=assigned other=succeeded map=waiting sum=waiting");
    assert_eq!(pipeline.succeed("list", "[3]").succeed("map[0]", "33").running(), ["sum [33]"]);
}

#[test]
fn conditional_nodes_are_reevaluated_when_an_upstream_node_is_retried() {
    let mut pipeline = Pipeline::new(
        "on_failure: continue, nodes: {a: {tool: work}, b: {tool: work}, alert: {tool: work, when: failure},
            clean_a: {tool: work, when: always, after: [a]}, clean_b: {tool: work, when: always, after: [b]},
            later: {tool: work, after: [clean_a]}}",
    );
    pipeline.fail("a").succeed("b", "0").succeed("clean_a", "0").succeed("clean_b", "0");
    assert_eq!(pipeline.succeed("later", "0").succeed("alert", "0").retry(None).running(), ["a"]);
    pipeline.succeed("a", "0").succeed("clean_a", "0");
    expect!["succeeded: a=succeeded b=succeeded alert=skipped clean_a=succeeded clean_b=succeeded later=succeeded"]
        .assert_eq(&pipeline.states());
}

#[test]
fn a_retry_restarts_relative_deadlines_and_drops_absolute_deadlines_that_have_passed() {
    let mut pipeline = Pipeline::new(
        "nodes: {a: {tool: work, deadline: 1970-01-01T00:16:41Z}, b: {tool: work, deadline: 5s},
            c: {tool: work, deadline: 1970-01-01T00:16:50Z}}",
    );
    pipeline.cluster.advance_time(Span(2_000));
    pipeline.confirm_cancel("a").confirm_cancel("b").confirm_cancel("c").retry(None);
    let deadlines: Vec<_> = pipeline.graph().shape().nodes().map(|(_, node)| node.deadline).collect();
    assert_eq!(deadlines, [None, Some(WallTime(1_007_000)), Some(WallTime(1_010_000))]);
    pipeline.cluster.advance_time(Span(4_999));
    assert_eq!(pipeline.states(), "running: a=assigned b=assigned c=assigned");
    pipeline.cluster.advance_time(Span(1));
    assert_eq!(pipeline.states(), "expired: a=cancelled b=expired c=cancelled");
}

#[test]
fn graph_retry_commands_and_records_encode_to_their_golden_bytes() {
    let nodes = r#"nodes: {a: {tool: work, for_each: [7], not_before: 0s, deadline: 1s},
        b: {tool: work, when: always, for_each: {$ref: a}, args: [{$item: ""}, {$failures: /0}]}}"#;
    let mut pipeline = Pipeline::new(nodes);
    let request = pipeline.fail("a[0]").succeed("b[0]", "0").request(Some("b"));
    pipeline.retry(None).fail("a[0]");
    let commands = vec![submission(&format!("{{id: g, {nodes}}}")), Command::from(request)];
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
    let snapshot = pipeline.cluster.state.snapshot();
    let stored = std::iter::once(entry.encode()).chain(snapshot.records().filter(|record| record[1..4] == [2, 0, 9]));
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    expect![[r#"
        010200010203020003005b0302000167000002016104776f726b027b7d000000000000000101016204776f726b0b5b6e756c6c2c6e756c6c5d0001000000000000000002000001000101370001fbe803010001020101000000020100000601022f30000000000b0101010100
        020200090002000001000101370001fbe803010001020101000000020100000601022f300000
        020200090102fc40420f00
        02020009020101020101000000011100000000
        0202000903020001000001010000"#]].assert_eq(&stored.map(hex).collect::<Vec<_>>().join("\n"));
    assert_eq!(pipeline.graph().digest, pipeline.cluster.state.submitted_digest("g").expect("it exists"));
    expect!["c36f1282ca34de93f7989cc4d04fdfeb5558d5229292a29c1729154b1a351e71"]
        .assert_eq(&hex(pipeline.graph().digest.to_vec()));
}

/// A randomly generated node: its condition, its kind, and two numbers that select its dependencies among earlier
/// nodes.
type RandomNode = (usize, usize, [usize; 2]);

fn node_text(at: usize, &(when, kind, needs): &RandomNode) -> String {
    let [after, used] = needs.map(|choice| (choice % (at + 1)).checked_sub(1));
    let fields = [
        Some(format!("when: {}", ["success", "success", "success", "failure", "always"][when])),
        after.map(|node| format!("after: [n{node}]")),
        match (kind, used) {
            (0, _) => Some("array: {count: 2}".to_owned()),
            (1, Some(node)) => Some(format!("for_each: {{$ref: n{node}}}, args: {{$item: \"\"}}")),
            (2, Some(node)) => Some(format!("args: {{$ref: n{node}}}")),
            _ => None,
        },
    ];
    format!("n{at}: {{tool: work, {}}}", fields.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

/// Checks that the dependencies and `when` condition of each open attempt are met, without using the scheduler's
/// counts.
fn check_open_attempts(pipeline: &Pipeline) {
    let graph = pipeline.graph();
    let instances = |node| (0..graph.instance_count(node)).filter_map(move |index| graph.instance(node, index));
    let needs = |node| {
        let spec = graph.shape().node(node).expect("it exists");
        spec.after().chain(spec.references().map(|reference| reference.of)).map(|of| of.node).collect::<Vec<NodeNo>>()
    };
    for attempt in pipeline.cluster.open(FORAGER) {
        let (node, mut before) = (attempt.instance.node, needs(attempt.instance.node));
        if graph.shape().when(node) == When::Success {
            assert!(before.into_iter().flat_map(instances).all(|one| one.state == InstanceState::Succeeded));
            continue;
        }
        let mut has_failure = false;
        while let Some(earlier) = before.pop() {
            assert!(instances(earlier).all(|one| one.state.is_final() && one.open.is_empty()), "{}", pipeline.states());
            has_failure |= instances(earlier).any(|one| one.state != InstanceState::Succeeded);
            before.extend(needs(earlier));
        }
        assert!(
            graph.shape().when(node) == When::Always || (has_failure && graph.counts().of(InstanceState::Failed) > 0)
        );
    }
}

/// Ends attempts with the outcomes that `choices` selects, then with successes, until the graph has finished.
fn finish(pipeline: &mut Pipeline, choices: &mut impl Iterator<Item = u8>) {
    loop {
        let is_busy = pipeline.step();
        check_open_attempts(pipeline);
        let open = pipeline.cluster.open(FORAGER);
        if open.is_empty() && !is_busy {
            return assert!(pipeline.graph().finished_at.is_some(), "stuck: {}", pipeline.states());
        }
        let choice = usize::from(choices.next().unwrap_or(1));
        let Some(&attempt) = open.get(choice % open.len().max(1)) else { continue };
        let is_cancelled = pipeline.cluster.instance(attempt.instance).state.is_final();
        let cluster = &mut pipeline.cluster;
        match choice % 23 {
            _ if is_cancelled => drop(cluster.end(FORAGER, attempt, cancelled())),
            0 | 5 | 10 | 15 => drop(cluster.fail(FORAGER, attempt)),
            22 => drop(cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None })),
            other => drop(cluster.succeed(FORAGER, attempt, ["[]", "[1,2]", "[3]"][other % 3])),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::histories::cases() / 2, ..ProptestConfig::default() })]

    #[test]
    fn a_random_graph_eventually_succeeds_through_retries_that_keep_earlier_results(
        nodes in vec((0..5_usize, 0..4_usize, any::<[u8; 2]>().prop_map(|two| two.map(usize::from))), 1..8),
        policy in prop::sample::select(&["fail_graph", "continue"][..]),
        budget in prop::sample::select(&[1, 40, 100_000][..]),
        choices in vec(any::<u8>(), 0..30),
    ) {
        let nodes: Vec<String> = nodes.iter().enumerate().map(|(at, node)| node_text(at, node)).collect();
        let mut pipeline = Pipeline::with_budget(&format!("on_failure: {policy}, nodes: {{{}}}", nodes.join(", ")), budget);
        let (mut choices, mut kept) = (choices.into_iter(), BTreeMap::new());
        for _ in 0..32 {
            finish(&mut pipeline, &mut choices);
            let graph = pipeline.graph();
            // A node before the first conditional node cannot depend on a conditional node, so retries keep its
            // results.
            for (node, _) in graph.shape().nodes().take_while(|(node, _)| graph.shape().when(*node) == When::Success) {
                for index in 0..graph.instance_count(node) {
                    let one = graph.instance(node, index).expect("it exists");
                    if one.state == InstanceState::Succeeded || kept.contains_key(&(node, index)) {
                        prop_assert_eq!(&*kept.entry((node, index)).or_insert_with(|| one.clone()), one);
                    }
                }
            }
            let request = pipeline.request(None);
            pipeline.cluster.apply_one(Command::from(request)).expect("it has finished");
        }
        prop_assert_eq!(pipeline.graph().state(), GraphState::Succeeded, "{}", pipeline.states());
    }
}
