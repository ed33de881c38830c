//! A graph that waits for the archive can give up its outputs, so that a full store can be emptied.

use antfarm_model::{FeatureLevel, Span};
use antfarm_scheduler::{ArchiveCommand, Command, Refusal, Reply};

use super::{pipeline, reload};
use crate::pipeline::Pipeline;

const DAY: Span = Span::from_secs(24 * 3_600);

/// A graph whose node `a` has outputs, in a cluster with an archive that keeps failed graphs for a week.
fn started() -> Pipeline {
    let mut pipeline = pipeline("nodes: {a: {tool: work, outputs: x}, b: {tool: work, after: a}}");
    let failed = ArchiveCommand::SetFailedRetention { configured: Some(Span(7 * DAY.0)), default: None };
    let level = Command::RaiseFeatureLevel { level: FeatureLevel::V4 };
    pipeline.cluster.apply(vec![level, ArchiveCommand::SetRetention(DAY).into(), failed.into()]);
    pipeline
}

fn expire_after(pipeline: &mut Pipeline, span: Span) {
    pipeline.cluster.advance_time(span);
    pipeline.cluster.apply_one(ArchiveCommand::ExpireOutputs.into()).expect("the level allows it");
    reload(&mut pipeline.cluster);
}

#[test]
fn outputs_expire_only_after_their_graphs_retention_and_then_it_cannot_be_retried() {
    for (fails, days) in [(false, 0), (true, 6)] {
        let mut pipeline = started();
        let key = pipeline.store("a", "1");
        expire_after(&mut pipeline, Span(1));
        let _ = if fails { pipeline.fail("b") } else { pipeline.succeed("b", "2") };
        expire_after(&mut pipeline, Span(1 + days * DAY.0));
        assert!(pipeline.cluster.state.may_need(&key), "fails: {fails}");

        expire_after(&mut pipeline, Span(2 * DAY.0));
        let longer = ArchiveCommand::SetFailedRetention { configured: Some(Span(99 * DAY.0)), default: None };
        pipeline.cluster.apply_one(longer.into()).expect("the level allows it");
        expire_after(&mut pipeline, Span(1));
        assert!(!pipeline.cluster.state.may_need(&key), "a longer retention brings nothing back; fails: {fails}");
        assert_eq!(pipeline.send(pipeline.request(Some("b"))), Err(Refusal::RetentionEnded));
    }
}

#[test]
fn a_retry_before_the_command_keeps_the_outputs() {
    let mut pipeline = started();
    let key = pipeline.store("a", "1");
    pipeline.fail("b").cluster.advance_time(Span(8 * DAY.0));
    assert_eq!(pipeline.send(pipeline.request(None)), Ok(Reply::Retried { new: true }));
    expire_after(&mut pipeline, Span(1));
    assert!(pipeline.cluster.state.may_need(&key));
}

#[test]
fn outputs_cannot_expire_below_level_4() {
    let mut pipeline = pipeline("nodes: {a: {tool: work, outputs: x}}");
    let refusal = pipeline.cluster.state.permits(&ArchiveCommand::ExpireOutputs.into());
    assert!(matches!(refusal, Err(Refusal::UpgradeRequired { .. })), "{refusal:?}");
    let key = pipeline.store("a", "1");
    assert!(pipeline.cluster.state.may_need(&key));
}
