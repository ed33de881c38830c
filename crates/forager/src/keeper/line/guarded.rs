//! The last line of defense: the forager kills guarded programs itself, in case both keeper and sentry are paused.

use std::collections::BTreeSet;
use std::io;

use crate::process::{Held, Search, children, kill_below, lease_sentry_mark, sentry_mark, sum_all};

/// The maximum number of kill rounds. Processes that are stuck in the kernel are then left to the keeper.
const ROUNDS: u32 = 40;

/// Kills the descendants of the sentries with these marks, of the sentries for attempts without a grace, and of the
/// keeper where they have no sentry. The sentries themselves are left to their keeper. The lease must have ended.
pub(super) async fn end(keeper: &Held, marks: &BTreeSet<u64>) {
    let mut search = Search::new();
    let mut rounds = 0;
    while rounds < ROUNDS {
        let left = children(keeper.id()).and_then(|ids| sum_all(ids.into_iter().map(|id| end_one(id, keeper, marks))));
        // A failed round may have signalled nothing, so it does not count.
        rounds += u32::from(left.is_ok());
        let Some(pause) = search.saw(&left) else { return };
        tokio::time::sleep(pause).await;
    }
    tracing::error!("guarded programs were killed when the lease expired, but are stuck in the kernel");
}

/// Applies `end` to one child of the keeper. Returns how many of the targeted processes were running.
fn end_one(child: u32, keeper: &Held, marks: &BTreeSet<u64>) -> io::Result<usize> {
    let Some(held) = Held::open(child)? else { return Ok(0) };
    if !held.is_child_of(keeper)? {
        return Ok(0);
    }
    match sentry_mark(child)? {
        Some(mark) if !marks.contains(&mark) => Ok(0),
        Some(_) => kill_below(child),
        None if lease_sentry_mark(child)?.is_some() => kill_below(child),
        None => {
            held.kill();
            // Descendants that this misses become the keeper's children, and are killed in the next round.
            Ok(1 + kill_below(child).unwrap_or(0))
        }
    }
}
