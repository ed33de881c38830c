//! Tests of slot accounting, memory limits and the record of confirmed attempts.

use antfarm_model::{Fence, GraphNo, NodeNo};
use antfarm_protocol::JsonText;
use antfarm_protocol::session::Ending;

use super::*;
use crate::runner::harness::assign_as;

fn attempt(fence: u64) -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(fence) }
}

#[test]
fn the_attempt_table_updates_its_counts_and_digest_when_attempts_are_added_and_removed() {
    let mut table = AttemptTable::default();
    table.enqueue(assign_as(1, EffectClass::Guarded, "null"), Duration::ZERO);
    table.enqueue(assign_as(1, EffectClass::Guarded, "null"), Duration::ZERO);
    assert_eq!(table.taken(CostClass::Io), (1, 1), "a repeated assignment is queued once");
    let queued = table.dequeue(&attempt(1)).expect("it was held");
    table.add_running(queued, None, 0, Duration::ZERO, false);
    table.add_running(assign_as(2, EffectClass::Pure, "null"), None, 0, Duration::ZERO, false);
    assert_eq!((table.taken(CostClass::Io), table.taken(CostClass::Cpu)), ((2, 2), (2, 0)));
    assert!(table.has_guarded());
    table.remove_running(&attempt(1));
    assert!(!table.has_guarded());
    table.remove_running(&attempt(2));
    assert_eq!((table.taken(CostClass::Io), table.digest()), ((0, 0), 0));
}

#[test]
fn unstarted_attempts_keep_the_order_of_their_first_arrival() {
    let mut table = AttemptTable::default();
    for (second, fence) in (0..).zip([7, 3, 7, 5]) {
        table.enqueue_as(assign_as(fence, EffectClass::Pure, "null"), Duration::from_secs(second), true);
    }
    let order: Vec<_> = table.unstarted().map(|(assign, since)| (assign.attempt.fence.0, since.as_secs())).collect();
    assert_eq!(order, [(7, 0), (3, 1), (5, 3)]);
}

/// Queues one attempt for each letter, which names its graph, and returns the queue. A capital is not prefetched.
fn queue_of(arrivals: &str) -> String {
    let mut table = AttemptTable::default();
    for (fence, letter) in (0..).zip(arrivals.bytes()) {
        let attempt = AttemptRef { graph: GraphNo(letter.into()), ..attempt(fence) };
        let assign = Assignment { attempt, ..assign_as(fence, EffectClass::Pure, "null") };
        table.enqueue_as(assign, Duration::ZERO, letter.is_ascii_lowercase());
    }
    let letters = table.unstarted().map(|(assign, _)| u8::try_from(assign.attempt.graph.0).expect("it is a letter"));
    letters.map(char::from).collect()
}

#[test]
fn a_few_prefetched_attempts_of_another_graph_take_every_second_place() {
    assert_eq!(queue_of("aaaaaabbc"), "ababacaaa");
    assert_eq!(queue_of("aaaXaaabY"), "aaaXbaaaY");
    let (many, overtaking) = ("a".repeat(20) + &"b".repeat(20), "ab".repeat(16));
    assert_eq!(queue_of(&many), format!("{overtaking}aaaabbbb"));
}

#[test]
fn the_attempt_table_is_bounded_by_attempt_count_and_by_report_bytes() {
    let mut table = AttemptTable::default();
    for fence in 0..MAX_ATTEMPTS as u64 {
        assert!(table.has_capacity());
        table.add_report(AttemptEnd::new(attempt(fence), Ending::Returned));
    }
    assert!(!table.has_capacity());
    assert!(table.remove_report(&attempt(0)) && table.has_capacity());

    let mut table = AttemptTable::default();
    let large = JsonText::new(format!("\"{}\"", "x".repeat(MAX_UNCONFIRMED_BYTES))).expect("a string is JSON");
    table.add_report(AttemptEnd::new(attempt(0), Ending::success(large)));
    assert!(!table.has_capacity());
    assert!(table.remove_report(&attempt(0)) && table.has_capacity());
}

#[test]
fn the_attempt_table_evicts_the_oldest_confirmed_attempt_when_it_holds_too_many() {
    let mut table = AttemptTable::default();
    for fence in 0..=MAX_RECENT as u64 {
        table.add_report(AttemptEnd::new(attempt(fence), Ending::Returned));
        assert!(table.remove_report(&attempt(fence)) && !table.remove_report(&attempt(fence)));
    }
    assert!(matches!(table.state_of(&attempt(0)), AttemptState::New));
    assert!(matches!(table.state_of(&attempt(1)), AttemptState::Confirmed));
}
