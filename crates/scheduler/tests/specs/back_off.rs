//! A forager that rejects a node does not get it again during a backoff. Other foragers can get it at once.

use antfarm_model::{CostClass, EffectClass, ForagerNo, Span};
use antfarm_scheduler::{Command, Instances, Refusal, RejectReason};

use crate::cluster::Cluster;

fn cluster() -> (Cluster, ForagerNo, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let one = cluster.forager("one", 1, &["work"]);
    let two = cluster.forager("two", 1, &["work"]);
    (cluster, one, two)
}

#[test]
fn a_rejected_instance_goes_to_another_forager_at_once() {
    let (mut cluster, one, two) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/a to one"]);
    let attempt = cluster.open(one)[0];
    cluster.reject(one, attempt, RejectReason::NoSlot);
    assert_eq!(cluster.work(), ["g/a to two"]);
    let attempt = cluster.open(two)[0];
    cluster.reject(two, attempt, RejectReason::NoSlot);
    assert_eq!(cluster.work(), Vec::<String>::new(), "nobody is asked twice within the back-off");
}

#[test]
fn consecutive_rejections_double_the_backoff_until_the_node_starts() {
    let (mut cluster, one, two) = cluster();
    cluster.apply_one(Command::Drain { forager: two }).expect("it is there");
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    for wait in [100, 200, 400] {
        cluster.heartbeat_all();
        assert_eq!(cluster.work(), ["g/a to one"]);
        let attempt = cluster.open(one)[0];
        cluster.reject(one, attempt, RejectReason::NoSlot);
        assert_eq!(cluster.advance_and_work(Span(wait - 1)), Vec::<String>::new());
        cluster.advance_time(Span(1));
    }
    assert_eq!(cluster.work(), ["g/a to one"]);
    let attempt = cluster.open(one)[0];
    cluster.start(one, attempt);
    cluster.apply_one(Command::Return { forager: one, attempts: attempt.into() }).expect("open");
    assert_eq!(cluster.work(), ["g/a to one"]);
    let attempt = cluster.open(one)[0];
    cluster.reject(one, attempt, RejectReason::NoSlot);
    assert_eq!(cluster.advance_and_work(Span(100)), ["g/a to one"], "the count began anew");
}

#[test]
fn a_large_array_in_backoff_does_not_block_other_nodes() {
    let (mut cluster, one, two) = cluster();
    cluster.apply_one(Command::Drain { forager: two }).expect("it is there");
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 100000}}, m: {tool: work}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/n to one"]);
    let attempt = cluster.open(one)[0];
    cluster.reject(one, attempt, RejectReason::NoSlot);
    assert_eq!(cluster.work(), ["g/m to one"]);
}

#[test]
fn an_assignment_during_a_rejection_backoff_is_refused() {
    let (mut cluster, one, _) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.reject(one, attempt, RejectReason::NoSlot);
    let incarnation = cluster.incarnation(one);
    let assign = Command::Assign { forager: one, incarnation, instances: Instances::one(attempt.instance) };
    assert_eq!(cluster.apply_one(assign.clone()), Err(Refusal::BacksOff));
    cluster.advance_time(Span(100));
    cluster.apply_one(assign).expect("the back-off is over");
}

#[test]
fn a_rejected_pinned_node_is_reassigned_only_after_the_backoff() {
    let (mut cluster, one, _) = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, pin: one}}}").expect("accepted");
    cluster.work();
    let attempt = cluster.open(one)[0];
    cluster.reject(one, attempt, RejectReason::Draining);
    assert_eq!(cluster.work(), Vec::<String>::new());
    assert_eq!(cluster.advance_and_work(Span(100)), ["g/a to one"]);
}
