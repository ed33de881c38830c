//! Checks S13 on the applied log: no instance of a cancelled graph is assigned until the graph is retried.

use std::collections::BTreeMap;

use antfarm_scheduler::Command;

use super::Applied;
use crate::checkers::Violation;

pub(super) fn check(applied: &Applied) -> Result<(), Violation> {
    let mut cancelled = BTreeMap::new();
    for (index, command) in applied.accepted_commands() {
        if let Command::Cancel { graph, cleanup: _ } = command {
            cancelled.entry(*graph).or_insert(index);
        }
        if let Command::Retry(retry) = command
            && applied.retries().any(|retried| retried == (index, retry.graph))
        {
            cancelled.remove(&retry.graph);
        }
        if let Command::Assign { instances, .. } = command
            && let Some(at) = cancelled.get(&instances.graph)
        {
            let what =
                format!("graph {} had an assignment at index {index}, but was cancelled at {at}", instances.graph);
            return Err(Violation::new("S13 cancel wins", what));
        }
    }
    Ok(())
}
