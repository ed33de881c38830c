//! Tests that each ledger check detects its violation and accepts a valid ledger.

use std::panic::{AssertUnwindSafe, catch_unwind};

use serde_json::json;

use super::*;
use crate::Scratch;

/// A ledger line for the graph `g`: event, node, fence, epoch and time.
type LedgerLine<'a> = (&'a str, &'a str, u64, u64, u64);

const VALID: [LedgerLine<'_>; 6] = [
    ("start", "a", 1, 1, 100),
    ("end", "a", 1, 1, 150),
    ("start", "b", 2, 1, 153),
    ("start", "c", 3, 2, 157),
    ("end", "c", 3, 2, 200),
    ("end", "b", 2, 1, 210),
];

const EDGES: [(&str, &str); 2] = [("a", "b"), ("a", "c")];

fn with_ledger<T>(lines: &[LedgerLine<'_>], inspect: impl FnOnce(&Ledger) -> T) -> T {
    let scratch = Scratch::new();
    let lines = lines.iter().map(|(event, node, fence, epoch, at)| {
        json!({"event": event, "graph": "g", "node": node, "index": 0, "attempt": 1, "fence": fence, "epoch": epoch, "forager": "f", "at": at})
            .to_string()
    });
    let text = lines.map(|line| line + "\n").collect::<Vec<_>>().concat();
    inspect(&Ledger::at(&scratch.write("ledger", &text)))
}

/// The panic message of `check` on a ledger with these lines.
fn panic_message(lines: &[LedgerLine<'_>], check: impl FnOnce(&Ledger)) -> String {
    let panic_message =
        catch_unwind(AssertUnwindSafe(|| with_ledger(lines, check))).expect_err("the check finds the fault");
    panic_message.downcast::<String>().map_or_else(|_| "no text".to_owned(), |text| *text)
}

fn check_started_once(ledger: &Ledger) {
    ledger.each_node_started_exactly_once("g", ["a", "b", "c"]);
}

#[test]
fn a_valid_ledger_passes_every_check() {
    with_ledger(&VALID, |ledger| {
        check_started_once(ledger);
        ledger.no_overlapping_attempts();
        ledger.children_after_parents("g", EDGES);
        ledger.nothing_started_in_epoch_after(1, 153);
        assert_eq!(ledger.ready_to_start_ms("g", EDGES), [3, 7]);
        assert_eq!(ledger.first_start_above_epoch(1), Some(157));
        assert_eq!(ledger.len(), 6);
    });
}

#[test]
fn a_node_that_starts_twice_is_detected() {
    let twice = [&VALID[..], &[("start", "b", 9, 2, 300), ("end", "b", 9, 2, 310)]].concat();
    assert!(panic_message(&twice, check_started_once).contains("g/b[0] was started 2 times"));
    assert!(panic_message(&[&VALID[..], &VALID[2..3]].concat(), check_started_once).contains("line 6 of the ledger"));
}

#[test]
fn ledger_checks_detect_nodes_that_never_ended_never_started_or_are_not_in_the_graph() {
    assert!(panic_message(&VALID[..5], check_started_once).contains("g/b[0] never ended"));
    assert!(panic_message(&VALID[..2], check_started_once).contains("never started [\"b\", \"c\"]"));
    let foreign = [&VALID[..], &[("start", "x", 7, 1, 1), ("end", "x", 7, 1, 2)]].concat();
    assert!(panic_message(&foreign, check_started_once).contains("not of the graph [\"x\"]"));
}

#[test]
fn overlapping_attempts_and_decreasing_fences_are_detected() {
    let overlapping = [("start", "a", 1, 1, 1), ("start", "a", 2, 1, 2), ("end", "a", 1, 1, 3), ("end", "a", 2, 1, 4)];
    assert!(panic_message(&overlapping, Ledger::no_overlapping_attempts).contains("overlapped"));
    let falling = [("start", "a", 2, 1, 1), ("end", "a", 2, 1, 2), ("start", "a", 1, 1, 3)];
    assert!(panic_message(&falling, Ledger::no_overlapping_attempts).contains("fall"));
}

#[test]
fn a_child_that_starts_before_its_parent_ends_is_detected() {
    let early = [VALID[0], VALID[2], VALID[1], VALID[3], VALID[4], VALID[5]];
    assert!(
        panic_message(&early, |ledger| ledger.children_after_parents("g", EDGES)).contains("b began at line Some(1)")
    );
}

#[test]
fn an_attempt_that_starts_after_its_epoch_has_ended_is_detected() {
    assert!(
        panic_message(&VALID, |ledger| ledger.nothing_started_in_epoch_after(1, 152)).contains("started in epoch 1")
    );
}
