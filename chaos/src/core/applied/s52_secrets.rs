//! Checks S52 on the applied log: an attempt is assigned only to a forager process that has its node's secrets.

use std::collections::BTreeMap;

use antfarm_scheduler::{Command, Reply};

use super::Applied;
use crate::checkers::Violation;
use crate::core::secrets;

/// Compares with what the processes really have, not with what the state records. Returns the number of assignments
/// with secrets.
pub(super) fn check(applied: &Applied) -> Result<u64, Violation> {
    let (mut processes, mut count) = (BTreeMap::new(), 0);
    for (index, seen) in &applied.seen {
        for answered in seen.commands.iter().zip(&seen.outcome.answers) {
            if let (Command::Register(registration), Ok(Reply::Registered { forager, .. })) = answered {
                processes.insert(*forager, registration.process.map_or(&[][..], secrets::of_process));
            }
            let (Command::Assign { forager, instances, .. }, Ok(_)) = answered else { continue };
            let used = secrets::of_node(instances.node);
            if let Some(name) = used.iter().find(|name| !processes[forager].contains(name)) {
                let what = format!("forager {forager} lacks {name}, but got {instances:?} at index {index}");
                return Err(Violation::new("S52 secrets", what));
            }
            count += u64::from(!used.is_empty());
        }
    }
    Ok(count)
}
