//! `when: failure` and `when: always` nodes run after all their upstream nodes have ended, also under `fail_graph`.

use antfarm_model::document::json_string;
use antfarm_model::{FeatureLevel, MAX_ARGUMENT_BYTES, Span};
use antfarm_scheduler::{AttemptOutcome, Command, FailureKind, GraphRecord, State};
use expect_test::expect;

use crate::pipeline::{FORAGER, GRAPH, Pipeline};

const JOB: &str = r#"nodes: {
    a: {tool: work}, b: {tool: work}, c: {tool: work, after: [a, b]},
    alert: {tool: work, when: failure, args: {$failures: ""}}, page: {tool: work, after: [alert]},
    clean: {tool: work, when: always, after: [c], args: [{$ref: "a#/id"}, {$ref: c}, {$failures: /0/node}]},
    next: {tool: work, after: [clean]}}"#;

#[test]
fn a_when_failure_node_is_skipped_if_nothing_fails_and_the_graph_succeeds() {
    let mut pipeline = Pipeline::new(JOB);
    assert_eq!(
        pipeline.succeed("a", r#"{"id":1}"#).succeed("b", "2").succeed("c", "3").running(),
        ["clean [1,3,null]"]
    );
    expect![[r#"
        waits_for_end: it waits for next
          → it becomes ready when all nodes upstream of it have ended, if one of them failed
    "#]]
    .assert_eq(&pipeline.cluster.explain("g", "alert"));
    pipeline.succeed("clean", "0").succeed("next", "0");
    expect!["succeeded: a=succeeded b=succeeded c=succeeded alert=skipped page=skipped clean=succeeded next=succeeded"]
        .assert_eq(&pipeline.states());
    let why = "skipped: alert runs only after a failure, and nothing before it failed\n";
    assert_eq!(pipeline.cluster.explain("g", "page"), why);
}

#[test]
fn with_the_fail_graph_policy_failure_handlers_run_after_cancelled_attempts_stop() {
    let mut pipeline = Pipeline::new(JOB);
    assert_eq!(pipeline.fail("a").running(), ["b"]);
    expect!["running: a=failed b=cancelled c=skipped alert=waiting page=waiting clean=waiting next=skipped"]
        .assert_eq(&pipeline.states());
    assert_eq!(pipeline.confirm_cancel("b").running(), [r#"clean [null,null,"a"]"#]);
    expect![[r#"alert [{"node":"a","state":"failed","error":"exit code 1","cause":"exit code 1"},{"node":"clean","state":"failed","error":"exit code 1","cause":"exit code 1"}]"#]]
        .assert_eq(&pipeline.fail("clean").running().join("\n"));
    pipeline.succeed("alert", "0").succeed("page", "0");
    expect!["failed: a=failed b=cancelled c=skipped alert=succeeded page=succeeded clean=failed next=skipped"]
        .assert_eq(&pipeline.states());
    assert!(pipeline.cluster.explain("g", "b").starts_with("cancelled: a failed, which ended the graph"));
}

#[test]
fn a_failure_handler_receives_only_upstream_failures() {
    let mut pipeline = Pipeline::new(
        r#"on_failure: continue, nodes: {a: {tool: work, array: {count: 2}}, b: {tool: work},
            on_a: {tool: work, when: failure, after: [a], args: [{$ref: a}, {$failures: /0/node}]},
            on_b: {tool: work, when: failure, after: [b]}}"#,
    );
    assert_eq!(pipeline.fail("a[1]").running(), ["a[0]", "b"]);
    assert_eq!(pipeline.succeed("b", "0").succeed("a[0]", "5").running(), [r#"on_a [[5,null],"a[1]"]"#]);
    assert_eq!(
        pipeline.succeed("on_a", "0").states(),
        "failed: a=succeeded,failed b=succeeded on_a=succeeded on_b=skipped"
    );
}

#[test]
fn a_relative_deadline_counts_from_submission_and_its_expiry_triggers_failure_handlers() {
    let mut pipeline = Pipeline::new(
        "nodes: {a: {tool: work, not_before: 1s, deadline: 2s}, alert: {tool: work, when: failure, args: {$failures: /0}}}",
    );
    for (wait, states) in [(999, "a=waiting"), (1, "a=assigned"), (999, "a=assigned"), (1, "a=expired")] {
        pipeline.cluster.advance_time(Span(wait));
        pipeline.settle();
        assert_eq!(pipeline.states(), format!("running: {states} alert=waiting"));
    }
    let expected =
        r#"alert {"node":"a","state":"expired","error":"its deadline passed","cause":"its deadline passed"}"#;
    assert_eq!(pipeline.confirm_cancel("a").running(), [expected]);
    assert_eq!(pipeline.fail("alert").states(), "expired: a=expired alert=failed");
}

#[test]
fn cancelling_a_graph_also_cancels_its_when_always_nodes() {
    let mut pipeline = Pipeline::new("nodes: {a: {tool: work}, clean: {tool: work, when: always}}");
    pipeline.cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it runs");
    assert_eq!(pipeline.confirm_cancel("a").states(), "cancelled: a=cancelled clean=cancelled");
    assert_eq!(pipeline.running(), [""; 0]);
}

#[test]
fn a_for_each_cleanup_node_succeeds_without_running_if_the_node_that_computes_its_list_fails() {
    let text = r#"nodes: {a: {tool: work}, clean: {tool: work, when: always, for_each: {$ref: a}, args: {$item: ""}}}"#;
    assert_eq!(Pipeline::new(text).succeed("a", "[4]").running(), ["clean[0] 4"]);
    assert_eq!(Pipeline::new(text).fail("a").states(), "failed: a=failed clean=succeeded");
}

/// Fails these instances with `message`. Returns the arguments of `alert` as they are delivered and as `apply` measures
/// them.
fn alert_after(pipeline: &mut Pipeline, failing: &[&str], message: &str) -> [String; 2] {
    for name in failing {
        let outcome = AttemptOutcome::Failed { kind: FailureKind::Exit, message: message.into() };
        pipeline.cluster.end(FORAGER, pipeline.attempt(name), outcome).expect("it is open");
        pipeline.settle();
    }
    let (alert, limit) = (pipeline.cluster.id("g", "alert").node, pipeline.cluster.state.args_limit());
    let graph = pipeline.cluster.state.graph(GRAPH).expect("it exists");
    [graph.arguments_within(alert, Some(0), limit), graph.measured_arguments(alert, Some(0), limit)]
        .map(|args| args.expect("they fit"))
}

#[test]
fn a_failure_handler_receives_the_cause_and_the_end_of_a_long_message_even_from_a_sub_graph() {
    let message = format!("exit code 1: {}ERROR: disk full\nbye", "loaded ünits\n".repeat(200));
    for (node, failing, prefix) in
        [("{tool: work}", "a", ""), ("{graph: {nodes: {b: {tool: work}}}}", "a.b", "a.b failed: ")]
    {
        let nodes = format!("nodes: {{a: {node}, alert: {{tool: work, when: failure, args: {{$failures: /0}}}}}}");
        let mut pipeline = Pipeline::at_level(&nodes, State::DEFAULT_WORK_BUDGET, FeatureLevel::V3);
        let [delivered, measured] = alert_after(&mut pipeline, &[failing], &message);
        let whole: Vec<char> = format!("{prefix}{message}").chars().collect();
        let entry = |error: &[char], rest: &str| {
            format!(r#"{{"node":"a","state":"failed","error":{}{rest}}}"#, json_string(&String::from_iter(error)))
        };
        let cause = format!(r#","cause":"{prefix}exit code 1: ERROR: disk full""#);
        assert_eq!(delivered, entry(&[&whole[..100], &['…'], &whole[whole.len() - 899..]].concat(), &cause));
        assert_eq!(measured, entry(&whole[..1_000], ""));
    }
}

#[test]
fn the_longest_list_of_failures_fits_into_an_environment_variable() {
    let mut pipeline = Pipeline::new(
        r#"on_failure: continue, nodes: {a: {tool: work, array: {count: 10}},
            alert: {tool: work, when: failure, args: {$failures: ""}}}"#,
    );
    let names: Vec<String> = (0..10).map(|index| format!("a[{index}]")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let [delivered, _] = alert_after(&mut pipeline, &names, &"\u{1}".repeat(8_000));
    assert_eq!(delivered.matches("\"cause\"").count(), 10);
    assert!(delivered.len() < MAX_ARGUMENT_BYTES, "{}", delivered.len());
}

#[test]
fn causes_do_not_push_arguments_over_the_size_that_every_forager_accepts() {
    let copies = vec![r#"{$failures: ""}"#; 800].join(", ");
    let mut pipeline =
        Pipeline::new(&format!("nodes: {{a: {{tool: work}}, alert: {{tool: work, when: failure, args: [{copies}]}}}}"));
    let [delivered, measured] = alert_after(&mut pipeline, &["a"], &"x".repeat(2_000));
    assert!(delivered == measured && delivered.len() <= GraphRecord::MAX_ARGS_BYTES);
}
