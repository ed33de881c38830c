//! Searches for an order of the calls on one subject that explains their responses (Wing and Gong, with memoization).

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::model::{Change, Subject, Value};

#[derive(Debug, Clone, Copy)]
pub(super) struct Call {
    pub(super) invoked: u64,
    pub(super) returned: u64,
    pub(super) action: Action,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Action {
    Read(Value),
    Change(Change, Outcome),
}

/// The outcome of a change, as its caller saw it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Done,
    /// The subject's state did not allow the change.
    Refused,
    /// The request had no effect, for a reason unrelated to the subject, such as a missing leader.
    NotApplied,
    /// The change takes effect once, at any later time, or never.
    Unknown,
}

/// Checks that `calls` are linearizable. The first call must be a read, which gives the initial value.
pub(super) fn check(subject: Subject, calls: &[Call]) -> Result<(), String> {
    let Some(Action::Read(initial)) = calls.first().map(|call| call.action) else { panic!("no initial read") };
    assert!(calls.len() <= 128, "one bit for each call");
    let is_unknown = |call: &Call| matches!(call.action, Action::Change(_, Outcome::Unknown));
    let (mut seen, mut next) = (BTreeSet::new(), vec![(0_u128, initial)]);
    let mut furthest = 0;
    while let Some((placed, value)) = next.pop() {
        if !seen.insert((placed, value)) {
            continue;
        }
        let open = || calls.iter().enumerate().filter(|(number, _)| placed & (1 << number) == 0);
        let Some(due) = open().filter(|(_, call)| !is_unknown(call)).map(|(_, call)| call.returned).min() else {
            return Ok(());
        };
        furthest = furthest.max(due);
        next.extend(subject.by_itself(value).map(|value| (placed, value)));
        for (number, call) in open().filter(|(_, call)| call.invoked < due) {
            next.extend(after(call.action, value).map(|value| (placed | (1 << number), value)));
        }
    }
    let mut text = format!("no order of the calls on {subject:?} explains the one that returned at {furthest}:");
    for Call { invoked, returned, action } in calls.iter().filter(|call| call.invoked < furthest) {
        let _ = match action {
            Action::Read(value) => write!(text, "\n  {invoked}..{returned} read {value:?}"),
            Action::Change(Change { operation, number, .. }, outcome) => {
                write!(text, "\n  {invoked}..{returned} {operation:?} {number}: {outcome:?}")
            }
        }; // writing to a String cannot fail
    }
    Err(text)
}

/// The subject's state after `action`; `None` if the action is impossible in the state `value`.
fn after(action: Action, value: Value) -> Option<Value> {
    match action {
        Action::Read(read) => (read == value.visible()).then_some(value),
        Action::Change(change, Outcome::Done) => change.apply(value),
        Action::Change(change, Outcome::Refused) => {
            (change.may_conflict() || change.apply(value).is_none()).then_some(value)
        }
        Action::Change(_, Outcome::NotApplied) => Some(value),
        Action::Change(change, Outcome::Unknown) => change.apply(value).filter(|changed| *changed != value),
    }
}

#[cfg(test)]
mod tests {
    use antfarm_client::api::Operation::{self, DeleteTool, PutTool};

    use super::super::model::Phase;
    use super::*;

    fn read(version: u32) -> Action {
        Action::Read(Value::new(if version == 0 { Phase::Absent } else { Phase::Active }, version, 0))
    }

    fn change(operation: Operation, number: u32, outcome: Outcome) -> Action {
        Action::Change(Change { operation, number, seen: Value::default() }, outcome)
    }

    fn is_linearizable(actions: &[Action]) -> bool {
        let calls = (0..).zip(std::iter::once(read(0)).chain(actions.iter().copied()));
        let calls: Vec<_> = calls.map(|(at, action)| Call { invoked: 2 * at, returned: 2 * at + 1, action }).collect();
        check(Subject::Tool, &calls).is_ok()
    }

    #[test]
    fn a_write_may_take_effect_late_only_if_its_outcome_is_unknown_and_never_takes_effect_twice() {
        let second = change(PutTool, 2, Outcome::Done);
        assert!(is_linearizable(&[change(PutTool, 1, Outcome::Unknown), second, read(2), read(1)]));
        assert!(!is_linearizable(&[change(PutTool, 1, Outcome::Unknown), read(1), second, read(1)]));
        assert!(!is_linearizable(&[change(PutTool, 1, Outcome::Done), second, read(1)]));
        assert!(!is_linearizable(&[change(PutTool, 1, Outcome::NotApplied), read(1)]));
    }

    #[test]
    fn a_refused_write_is_linearizable_only_if_the_state_forbids_it_and_it_has_no_effect() {
        let (put, refused) = (change(PutTool, 1, Outcome::Done), change(DeleteTool, 2, Outcome::Refused));
        assert!(is_linearizable(&[refused, put, read(1)]));
        assert!(!is_linearizable(&[refused, put, read(0)]));
        assert!(!is_linearizable(&[put, refused]));
    }
}
