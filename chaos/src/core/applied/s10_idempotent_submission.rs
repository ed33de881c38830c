//! Checks S10 on the applied log: while an id is in use, resubmitting it creates no second graph.

use std::collections::BTreeMap;

use antfarm_scheduler::{Command, GraphSource, Reply};

use super::Applied;
use crate::checkers::Violation;

/// Assumes that no id is ever released, because the simulation's dedupe window is longer than any run.
pub(super) fn check(applied: &Applied) -> Result<(), Violation> {
    let mut made = BTreeMap::new();
    for (index, seen) in &applied.seen {
        for (command, answer) in seen.commands.iter().zip(&seen.outcome.answers) {
            let (Command::Submit(GraphSource::Inline(bytes)), Ok(Reply::Submitted { new: true, .. })) =
                (command, answer)
            else {
                continue;
            };
            if let Some(first) = made.insert(bytes, *index) {
                let what =
                    format!("the graph that was submitted at index {first} was reported as new again at {index}");
                return Err(Violation::new("S10 idempotent submission", what));
            }
        }
    }
    Ok(())
}
