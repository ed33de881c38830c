//! Recovery after a restart. Attempts that the keeper still has continue, and so do uploads; the others have an unknown
//! outcome.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::{AttemptEnd, Ending};

use crate::error::StartError;
use crate::journal::{Journal, JournalState, OpenAttempt};
use crate::keeper::{Connection, KeeperKind};
use crate::process::Leftover;

/// Removes from `journaled.open` every attempt that cannot continue. Each of those attempts is journaled as interrupted,
/// after its remaining processes have been killed.
pub(crate) async fn recover(
    journal: &mut Journal,
    journaled: &mut JournalState,
    (keeper_kind, found): (&KeeperKind, Option<&Connection>),
    data: &Path,
    rebooted: bool,
) -> Result<(), StartError> {
    let at_keeper: BTreeSet<_> =
        found.iter().flat_map(|found| &found.inventory.attempts).map(|entry| entry.attempt).collect();
    // A program's files are not synced, so they may be incomplete after a reboot.
    let is_lost = |attempt: &AttemptRef, open: &mut OpenAttempt| match open.success {
        Some(_) => rebooted,
        None => !at_keeper.contains(attempt),
    };
    let lost: BTreeMap<_, _> = journaled.open.extract_if(.., is_lost).collect();
    // After a reboot no process remains, and the journaled pids belong to unrelated processes.
    if !rebooted {
        let left: Vec<_> = lost.values().map(|open| Leftover { mark: open.mark, program: open.process }).collect();
        let processes = keeper_kind.kill_leftovers(&left, found.is_none().then_some(data)).await?;
        if processes > 0 {
            tracing::warn!(processes, "killed processes left running by a previous forager process");
        }
    }
    if !lost.is_empty() {
        tracing::warn!(attempts = lost.len(), "attempts of a previous forager process were interrupted");
    }
    for attempt in lost.into_keys() {
        let report = AttemptEnd::new(attempt, Ending::Interrupted);
        journal.append_report_synced(report.clone())?;
        journaled.reports.insert(attempt, report);
    }
    Ok(journal.commit()?)
}

/// The attempts that are running under the keeper, although the journal does not list them as running.
pub(crate) fn unjournaled(journaled: &JournalState, found: Option<&Connection>) -> Vec<AttemptRef> {
    let running = found.iter().flat_map(|found| &found.inventory.attempts).filter(|entry| !entry.has_ended);
    running.map(|entry| entry.attempt).filter(|attempt| !journaled.open.contains_key(attempt)).collect()
}
