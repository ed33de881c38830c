//! Tests of slot accounting, memory limits and the record of confirmed attempts.

use antfarm_model::{Epoch, Fence, GraphNo, Incarnation, Name, NodeNo};
use antfarm_protocol::{JsonText, Outcome, Work};

use super::*;

fn attempt(fence: u64) -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 0, fence: Fence(fence) }
}

fn assign(fence: u64, effects: EffectClass) -> Assign {
    let work = Work {
        graph_id: Name::new("g").expect("a name"),
        node_id: Name::new("n").expect("a name"),
        array: false,
        tool: Name::new("t").expect("a name"),
        effects,
        class: CostClass::Model,
        args: JsonText::null(),
        timeout_ms: 1,
    };
    Assign {
        epoch: Epoch(3),
        incarnation: Incarnation(3),
        attempt: attempt(fence),
        attempt_number: 1,
        deadline_ms: None,
        work: Arc::new(work),
    }
}

#[test]
fn slot_counts_guarded_count_and_digest_track_running_attempts() {
    let mut holdings = Holdings::default();
    holdings.hold(assign(1, EffectClass::Guarded), Duration::ZERO);
    holdings.hold(assign(1, EffectClass::Guarded), Duration::ZERO);
    assert_eq!(holdings.taken(CostClass::Model), (1, 1), "held once, however often it came");
    let held = holdings.release(&attempt(1)).expect("it was held");
    holdings.begin(held, 0, Duration::ZERO);
    holdings.begin(assign(2, EffectClass::Pure), 0, Duration::ZERO);
    assert_eq!((holdings.taken(CostClass::Model), holdings.taken(CostClass::Io)), ((2, 2), (2, 0)));
    assert!(holdings.runs_guarded());
    holdings.finish(&attempt(1));
    assert!(!holdings.runs_guarded());
    holdings.finish(&attempt(2));
    assert_eq!((holdings.taken(CostClass::Model), holdings.digest()), ((0, 0), 0));
}

#[test]
fn unstarted_attempts_keep_the_order_of_their_first_arrival() {
    let mut holdings = Holdings::default();
    for (second, fence) in (0..).zip([7, 3, 7, 5]) {
        holdings.hold(assign(fence, EffectClass::Pure), Duration::from_secs(second));
    }
    let order: Vec<_> = holdings.unstarted().map(|(assign, since)| (assign.attempt.fence.0, since.as_secs())).collect();
    assert_eq!(order, [(7, 0), (3, 1), (5, 3)]);
}

#[test]
fn held_attempts_are_bounded_by_count_and_by_bytes() {
    let mut holdings = Holdings::default();
    for fence in 0..MAX_ATTEMPTS as u64 {
        assert!(holdings.has_memory());
        holdings.end(Report::returned(attempt(fence)));
    }
    assert!(!holdings.has_memory());
    assert!(holdings.forget(&attempt(0)) && holdings.has_memory());

    let mut holdings = Holdings::default();
    let large = JsonText::new(format!("\"{}\"", "x".repeat(UNCONFIRMED_BYTES))).expect("a string is JSON");
    holdings.end(Report::result(attempt(0), Outcome::Succeeded { result: large }));
    assert!(!holdings.has_memory());
    assert!(holdings.forget(&attempt(0)) && holdings.has_memory());
}

#[test]
fn only_recently_confirmed_attempts_are_remembered() {
    let mut holdings = Holdings::default();
    for fence in 0..=RECENT as u64 {
        holdings.end(Report::returned(attempt(fence)));
        assert!(holdings.forget(&attempt(fence)) && !holdings.forget(&attempt(fence)));
    }
    assert!(matches!(holdings.know(&attempt(0)), Known::New));
    assert!(matches!(holdings.know(&attempt(1)), Known::Confirmed));
}
