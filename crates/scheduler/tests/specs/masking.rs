//! From feature level 3, the state records which results were changed by masking a secret.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, Span};
use antfarm_scheduler::{AttemptOutcome, Command, Ending, Refusal};

use crate::pipeline::{FORAGER, Pipeline};

fn masked(result: &str) -> AttemptOutcome {
    AttemptOutcome::SucceededMasked { result: result.into() }
}

/// A pipeline at feature level 3. It reloads the state from a snapshot at each step.
fn at_level_3(fields: &str) -> Pipeline {
    let mut pipeline = Pipeline::new(fields);
    pipeline.cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V3 }).expect("it is supported");
    pipeline
}

fn succeed_masked(pipeline: &mut Pipeline, name: &str, result: &str) {
    pipeline.cluster.end(FORAGER, pipeline.attempt(name), masked(result)).expect("it is open");
    pipeline.settle();
}

fn history(pipeline: &Pipeline, node: &str) -> (Vec<Ending>, bool) {
    let instance = pipeline.cluster.instance(pipeline.cluster.id("g", node));
    (instance.closed.iter().map(|closed| closed.ending).collect(), instance.has_masked_result())
}

#[test]
fn a_masked_result_reaches_successors_and_is_counted_as_masked_until_a_retry_replaces_it() {
    let mut pipeline = at_level_3("nodes: {a: {tool: work}, b: {tool: work, for_each: {$ref: a}, args: {$item: ''}}}");
    succeed_masked(&mut pipeline, "a", r#"["***",2]"#);
    assert_eq!(pipeline.running(), [r#"b[0] "***""#, "b[1] 2"]);
    succeed_masked(&mut pipeline, "b[0]", r#""***""#);
    assert_eq!(pipeline.succeed("b[1]", "2").graph().masked_results(), 2);
    assert_eq!(history(&pipeline, "b"), (vec![Ending::SucceededMasked], true));

    assert_eq!(pipeline.retry(Some("b")).graph().masked_results(), 1);
    pipeline.succeed("b[0]", "1").succeed("b[1]", "2").retry(Some("a")).succeed("a", "[]");
    assert_eq!(history(&pipeline, "a"), (vec![Ending::SucceededMasked, Ending::Succeeded], false));
    assert_eq!(pipeline.graph().masked_results(), 0);
}

#[test]
fn the_masked_flag_is_part_of_the_digest() {
    let digests = [masked("1"), AttemptOutcome::Succeeded { result: "1".into() }].map(|outcome| {
        let mut pipeline = at_level_3("nodes: {a: {tool: work}}");
        pipeline.cluster.end(FORAGER, pipeline.attempt("a"), outcome).expect("it is open");
        pipeline.cluster.state.snapshot().digest()
    });
    assert_ne!(digests[0], digests[1]);
}

#[test]
fn a_late_result_of_an_irrevocable_attempt_keeps_its_masked_flag() {
    let mut pipeline = at_level_3("nodes: {a: {tool: pay}}");
    let (attempt, incarnation) = (pipeline.attempt("a"), pipeline.cluster.incarnation(FORAGER));
    pipeline.cluster.apply_one(Command::Lose { forager: FORAGER, incarnation }).expect("it is registered");
    pipeline.cluster.end(FORAGER, attempt, masked("1")).expect("nobody has decided");
    assert_eq!(history(&pipeline, "a"), (vec![Ending::SucceededMasked], true));
}

#[test]
fn only_the_winning_attempt_sets_the_masked_flag() {
    let mut cluster = at_level_3("nodes: {a: {tool: work}}").cluster;
    cluster.tool("note", CostClass::Cpu, EffectClass::Pure);
    let slow = cluster.forager("slow", 1, &["note"]);
    cluster.submit("{id: h, nodes: {a: {tool: note}}}").expect("it is valid");
    cluster.work();
    let fast = cluster.forager("fast", 1, &["note"]);
    cluster.advance_time(Span(5_000));
    cluster.heartbeat(fast);
    cluster.work();
    let (loser, winner) = (cluster.open(slow)[0], cluster.open(fast)[0]);
    cluster.succeed(fast, winner, "1").expect("it is open");
    cluster.end(slow, loser, masked("2")).expect("it is open");
    assert!(!cluster.instance(winner.instance).has_masked_result());
}

#[test]
fn a_masked_result_is_refused_at_feature_level_2() {
    let mut pipeline = Pipeline::new("nodes: {a: {tool: work}}");
    let refusal = Refusal::UpgradeRequired { needed: FeatureLevel::V3, current: FeatureLevel::V2 };
    assert_eq!(pipeline.cluster.end(FORAGER, pipeline.attempt("a"), masked("1")), Err(refusal));
}
