//! S1: each epoch has at most one leader. A restarted queen counts as a different leader.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Claim, Evidence, QueenStatus, What, split_identity};

/// Identifies leaders from polled metrics, log messages and dispatched assignments.
pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut leaders = BTreeMap::new();
    for record in &evidence.records {
        let (queen, life, epoch) = if let What::Leads { queen, life, epoch } = &record.what {
            (*queen, *life, *epoch)
        } else if let What::Status(QueenStatus { queen, life, epoch, leads: true }) = &record.what {
            (*queen, *life, *epoch)
        } else if let What::Claim { queen, life, claim: Claim::Dispatched { epoch, .. } } = &record.what {
            (split_identity(*queen).0, *life, *epoch)
        } else {
            continue;
        };
        let leader = *leaders.entry(epoch).or_insert((queen, life));
        if leader != (queen, life) {
            let what = format!(
                "in epoch {epoch} both queen-{} (life {}) and queen-{queen} (life {life}) lead",
                leader.0, leader.1
            );
            return Err(Violation::new("S1 one leader", what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, claim, sample_with};
    use crate::history::{QueenStatus, What};

    #[test]
    fn two_leaders_in_one_epoch_violate_s1() {
        assert_violates(
            "S1",
            &sample_with(|sample| {
                sample.add("poll-2", What::Status(QueenStatus { queen: 2, life: 1, epoch: 2, leads: true }));
            }),
        );
    }

    #[test]
    fn dispatching_in_another_leaders_epoch_violates_s1() {
        let dispatched = crate::history::Claim::Dispatched { epoch: 2, fence: 10 };
        assert_violates("S1", &sample_with(|sample| sample.add("queen-2", claim(2, dispatched))));
    }

    #[test]
    fn leading_the_same_epoch_after_a_restart_violates_s1() {
        assert_violates("S1", &sample_with(|sample| sample.add("logs", What::Leads { queen: 1, life: 2, epoch: 2 })));
    }
}
