//! L6: a leader whose disk fails or stalls steps down within a time limit, and the cluster serves requests again.

use std::collections::BTreeMap;

use super::Violation;
use super::l1_leader::{self, check_goal};
use crate::history::{Claim, DiskStep, Evidence, Goal, QueenStatus, What, split_identity};

const PROPERTY: &str = "L6 a leader without a disk";

/// How long a disk may stall before its leader must step down. It exceeds the slowest sync of a busy disk, which
/// must not cause a failover. By default, a leader checks every 500 ms and treats 3 s without progress as a stall.
const MAX_STALL_MS: u64 = 5_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut broken = BTreeMap::new();
    for record in &evidence.records {
        if let What::Disk { queen, life, step } = &record.what {
            let (queen, _) = &split_identity(*queen);
            match step {
                DiskStep::Failed { .. } => {
                    broken.entry((*queen, *life)).or_insert(record.at_us);
                }
                // A repeated `Stalled` record restarts the timer, because the queen itself was paused meanwhile.
                DiskStep::Stalled => drop(broken.insert((*queen, *life), record.at_us)),
                DiskStep::Resumed => drop(broken.remove(&(*queen, *life))),
                DiskStep::Found { .. }
                | DiskStep::Refused { .. }
                | DiskStep::Voted(_)
                | DiskStep::Kept { .. }
                | DiskStep::Truncated { .. }
                | DiskStep::Purged { .. }
                | DiskStep::Snapshot { .. }
                | DiskStep::RolledBack
                | DiskStep::Damaged { .. } => {}
            }
        }
        let Some(leader) = leader(&record.what) else { continue };
        if let Some(since) = broken.get(&leader).filter(|since| **since + MAX_STALL_MS * 1_000 < record.at_us) {
            let (queen, life) = leader;
            let lasted = (record.at_us - since) / 1_000;
            let what = format!("queen-{queen} (life {life}) still leads {lasted} ms after its disk failed or stalled");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    check_goal(evidence, Goal::ServesAgain, l1_leader::LIMIT_MS + MAX_STALL_MS, PROPERTY)
}

/// The queen's id and start count, if the record shows the queen acting as leader or reporting that it leads.
fn leader(what: &What) -> Option<(u16, u32)> {
    if let What::Status(QueenStatus { queen, life, leads: true, .. }) = what {
        Some((*queen, *life))
    } else if let What::Claim { queen, life, claim: Claim::Committed { .. } | Claim::Dispatched { .. } } = what {
        Some((split_identity(*queen).0, *life))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, disk, sample_with};
    use crate::history::{DiskStep, Goal, QueenStatus, What};

    #[test]
    fn keeping_leadership_with_a_stalled_disk_violates_l6() {
        assert_violates(
            "L6",
            &sample_with(|sample| {
                sample.add("queen-1", disk(1, DiskStep::Stalled));
                sample.wait_ms(super::MAX_STALL_MS + 1);
                sample.add("poll-1", What::Status(QueenStatus { queen: 1, life: 1, epoch: 2, leads: true }));
            }),
        );
    }

    #[test]
    fn a_cluster_that_stays_unavailable_after_a_disk_failure_violates_l6() {
        assert_violates(
            "L6",
            &sample_with(|sample| {
                let last_look = "no leader".into();
                sample.add("inside", What::Reached { goal: Goal::ServesAgain, after_ms: None, last_look });
            }),
        );
    }
}
