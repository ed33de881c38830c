//! Kills the processes that a previous forager or keeper left running.

use std::collections::BTreeSet;
use std::io;

use crate::keeper::KeeperError;
use crate::process::ProcessMark;
use crate::process::pinned::PinnedProcess;
use crate::process::proc_files::{attempt_mark, lease_sentry_mark, processes, sentry_mark, status};
use crate::process::search::{Search, sum_all};
use crate::process::tree::kill_descendants;

/// The maximum number of kill rounds. Several are needed because processes can fork meanwhile and take time to exit.
const MAX_ROUNDS: u32 = 40;

/// The number of initial kill rounds in which a sentry without descendants is left to exit by itself.
const GRACE_ROUNDS: u32 = 10;

/// Identifies the processes of an attempt that no keeper supervises.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Leftover {
    /// The number that identifies the attempt's processes, set in their environment.
    pub(crate) mark: u64,
    /// The program, which leads a process group.
    pub(crate) program: Option<ProcessMark>,
}

/// Kills every process of these attempts, and waits until they have exited. Unrelated processes are safe: a group is
/// killed only if its leader's start time matches, and any other process only if it or its sentry has the attempt's
/// identifying number in its environment.
///
/// Returns the largest number of processes found in one round.
pub(crate) async fn kill_leftovers(attempts: &[Leftover]) -> Result<usize, KeeperError> {
    let marks: BTreeSet<u64> = attempts.iter().map(|attempt| attempt.mark).collect();
    let (mut most, mut left, mut search) = (0, Ok(0), Search::new());
    for round in 0..MAX_ROUNDS {
        left = processes().and_then(|ids| {
            let groups = attempts.iter().filter_map(|attempt| attempt.program).map(|leader| kill_group(leader, &ids));
            sum_all(groups.chain(ids.iter().map(|id| kill_marked(*id, &marks, round < GRACE_ROUNDS))))
        });
        let Some(pause) = search.record(&left) else { return Ok(most) };
        most = most.max(*left.as_ref().unwrap_or(&0));
        tokio::time::sleep(pause).await;
    }
    Err(match left {
        Ok(left) => KeeperError::Unkillable(left),
        Err(source) => KeeperError::Kernel { what: "inspect the processes of earlier attempts", source },
    })
}

/// Kills the members of a group one by one. The leader goes last, because the group id can be reused once it has ended.
fn kill_group(leader: ProcessMark, ids: &[u32]) -> io::Result<usize> {
    let Some(leader) = PinnedProcess::marked(leader)? else { return Ok(0) };
    let is_member = |id| status(id).map(|status| status.is_some_and(|status| status.group == leader.id()));
    let members = sum_all(ids.iter().filter(|id| **id != leader.id()).map(|id| match PinnedProcess::open(*id)? {
        Some(member) if is_member(*id)? && !leader.has_ended() => {
            member.kill();
            Ok(1)
        }
        Some(_) | None => Ok(0),
    }))?;
    leader.kill();
    Ok(members + 1)
}

/// Kills a process whose environment has one of the identifying numbers in `marks`. The signal is sent through a pidfd
/// that was opened before the inspection, so it cannot reach another process that reuses the pid.
///
/// A sentry is killed last, because its descendants are found through it. Only the sentry can be sure that no
/// descendant remains, so at first it is just resumed in case it is paused; it then exits by itself, since its keeper
/// is gone.
fn kill_marked(id: u32, marks: &BTreeSet<u64>, may_exit_itself: bool) -> io::Result<usize> {
    let Some(pinned) = PinnedProcess::open(id)? else { return Ok(0) };
    let is_ours = |mark: Option<u64>| mark.is_some_and(|mark| marks.contains(&mark)) && !pinned.has_ended();
    if is_ours(sentry_mark(id)?) || is_ours(lease_sentry_mark(id)?) {
        let below = kill_descendants(id)?;
        if below == 0 && may_exit_itself {
            pinned.resume();
        } else if below == 0 {
            pinned.kill();
        }
        return Ok(below + 1);
    }
    if is_ours(attempt_mark(id)?) {
        pinned.kill();
        return Ok(1);
    }
    Ok(0)
}
