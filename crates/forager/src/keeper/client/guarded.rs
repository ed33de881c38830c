//! Kills guarded programs from the forager when the lease has expired, in case both the keeper and the sentry are
//! paused.

use std::collections::BTreeMap;
use std::io;

use antfarm_model::Span;

use crate::process::{
    PinnedProcess, Search, children, kill_descendants, lease_sentry_mark, sentry_grace_ms, sentry_mark, sum_all,
};

/// The maximum number of kill rounds. Processes that are stuck in the kernel are then left to the keeper.
const MAX_ROUNDS: u32 = 40;

/// Kills guarded programs after the lease has ended. The keeper kills their sentries.
///
/// Three sets of processes are killed: those of the attempts whose identifying numbers are in `marks`, those under
/// sentries that guarded attempts reuse, and any of the keeper's descendants that have no sentry.
/// `marks` also has each attempt's disconnect grace, and a worker with a longer grace than all of them is spared.
pub(super) async fn kill(keeper: &PinnedProcess, marks: &BTreeMap<u64, Span>) {
    let mut search = Search::new();
    let mut rounds = 0;
    while rounds < MAX_ROUNDS {
        let left =
            children(keeper.id()).and_then(|ids| sum_all(ids.into_iter().map(|id| kill_child(id, keeper, marks))));
        // A round whose scan failed may have killed nothing, so it does not count toward the limit.
        rounds += u32::from(left.is_ok());
        let Some(pause) = search.record(&left) else { return };
        tokio::time::sleep(pause).await;
    }
    tracing::error!("guarded programs were killed when the lease expired, but are stuck in the kernel");
}

/// Does the work of `kill` for one child of the keeper and its descendants. Returns how many of the killed processes
/// were running.
fn kill_child(child: u32, keeper: &PinnedProcess, marks: &BTreeMap<u64, Span>) -> io::Result<usize> {
    let Some(pinned) = PinnedProcess::open(child)? else { return Ok(0) };
    if !pinned.is_child_of(keeper)? {
        return Ok(0);
    }
    match sentry_mark(child)? {
        Some(mark) if !marks.contains_key(&mark) => Ok(0),
        Some(_) => kill_descendants(child),
        None if lease_sentry_mark(child)?.is_some() => {
            let grace = Span(sentry_grace_ms(child)?);
            if marks.values().any(|over| *over >= grace) { kill_descendants(child) } else { Ok(0) }
        }
        None => {
            pinned.kill();
            // Descendants that this misses become the keeper's children, and are killed in the next round.
            Ok(1 + kill_descendants(child).unwrap_or(0))
        }
    }
}
