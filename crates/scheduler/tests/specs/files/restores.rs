//! A restored cluster keeps bundles and references to files, and owns none of the previous cluster's objects.

use antfarm_model::{Fence, Span};
use antfarm_scheduler::{AttemptId, Command, InstanceState, Refusal};

use super::{
    BUNDLE, NAMESPACE, activate, committed, key, key_in, pipeline, put_bundle, reload, restore, stored, submit,
};
use crate::pipeline::{FORAGER, GRAPH};

#[test]
fn a_restore_keeps_bundles_and_outputs_and_clears_the_stores_marker() {
    let mut pipeline = pipeline("nodes: {a: {tool: note, outputs: x}, b: {tool: note, inputs: a, outputs: y}}");
    let (of_a, b) = (pipeline.store("a", "1"), pipeline.attempt("b"));
    pipeline.cluster.apply(vec![put_bundle(BUNDLE), submit("{id: h, nodes: {a: {run: x}}}", Some(BUNDLE))]);
    restore(&mut pipeline.cluster);
    let state = &pipeline.cluster.state;
    assert_eq!((state.namespace(), state.store_marker()), (None, None));
    assert!(state.may_need(&key(b)));

    let own = activate(&mut pipeline.cluster);
    pipeline.cluster.advance_time(Span::from_secs(3_600));
    pipeline.cluster.apply_one(Command::Resume { graph: GRAPH, deadlines: None }).expect("it is paused");
    pipeline.settle();
    let state = &pipeline.cluster.state;
    assert_eq!(state.bundle(&BUNDLE).map(|bundle| bundle.read(0, 9)), Some(b"archive".to_vec()));
    assert!(own != NAMESPACE && state.may_need(&key(b)), "the previous cluster may have committed it");
    let (sources, _) = pipeline.graph().inputs(b.instance.node, 0, 9);
    assert_eq!(sources[0].outputs.map(|outputs| outputs.key), Some(of_a));

    pipeline.fail("b").retry(Some("a"));
    assert_eq!(pipeline.store("a", "1").namespace, own, "a producer whose files are gone can run again");
    assert!(pipeline.cluster.state.may_need(&of_a));
}

#[test]
fn a_success_from_before_a_restore_commits_its_files_in_the_previous_namespace() {
    let mut pipeline = pipeline("nodes: {a: {tool: pay, outputs: x}}");
    let backed_up = pipeline.attempt("a");
    let later = AttemptId { fence: Fence(backed_up.fence.0 + 50), ..backed_up };
    let cluster = &mut pipeline.cluster;
    restore(cluster);
    let own = activate(cluster);
    assert_eq!(cluster.end(FORAGER, later, stored(key_in(own, later), "1")), Err(Refusal::UnknownAttempt));
    assert_eq!(cluster.succeed(FORAGER, later, "1"), Err(Refusal::UnknownAttempt), "it lacks its outputs");
    assert_eq!(cluster.instance(later.instance).state, InstanceState::NeedsDecision);
    cluster.end(FORAGER, later, stored(key(later), "1")).expect("nobody has decided");
    reload(cluster);
    assert_eq!(committed(cluster, later.instance), Some(key(later)));
}

#[test]
fn a_log_is_looked_for_in_the_namespace_that_assigned_its_attempt_and_in_all_later_ones() {
    let mut cluster = pipeline("nodes: {a: {tool: work}}").cluster;
    let mut clusters = vec![(NAMESPACE, cluster.state.fence(cluster.state.applied().index))];
    for _ in 0..2 {
        restore(&mut cluster);
        clusters.push((activate(&mut cluster), cluster.state.fence(cluster.state.applied().index)));
    }
    reload(&mut cluster);
    let (namespaces, fences): (Vec<_>, Vec<_>) = clusters.into_iter().unzip();
    assert_eq!(cluster.state.inherited_namespaces(), namespaces[..2]);
    for (at, fence) in fences.into_iter().enumerate() {
        assert_eq!(cluster.state.log_namespaces(fence), namespaces[at..]);
    }
}
