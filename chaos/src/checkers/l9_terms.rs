//! L9: terms do not rise needlessly. Each fault may cause about one term without a leader.

use std::collections::{BTreeMap, BTreeSet};

use super::Violation;
use crate::history::{Evidence, FaultKind, QueenStatus, What};

/// The leaderless terms allowed per fault. Two queens that time out together may split the vote.
const TERMS_PER_FAULT: u64 = 1;

/// A flapping link gets the allowance of this many faults, because it breaks and heals every second or two.
const FLAPS: u64 = 5;

/// Message loss gets the allowance of one more fault for each interval of this length. A retransmitted vote arrives
/// after its election has timed out, and the next election may lose messages too.
const LOSS_US: u64 = 500_000;

/// The leaderless terms allowed for the first election, which needs no fault.
const FIRST_TERMS: u64 = 1;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let (mut seen, mut led, mut allowed) = (BTreeSet::new(), BTreeSet::new(), FIRST_TERMS);
    let mut losing = BTreeMap::new();
    for record in &evidence.records {
        if let What::Status(QueenStatus { epoch, leads, .. }) = &record.what {
            seen.insert(*epoch);
            led.extend(leads.then_some(*epoch));
        } else if let What::Leads { epoch, .. } = &record.what {
            seen.insert(*epoch);
            led.insert(*epoch);
        } else if let What::FaultOn { fault, kind, .. } = &record.what {
            allowed += TERMS_PER_FAULT * if *kind == FaultKind::Flapping { FLAPS } else { 1 };
            if *kind == FaultKind::Loss {
                losing.insert(*fault, record.at_us);
            }
        } else if let What::FaultOff { fault, .. } = &record.what {
            let began = losing.remove(fault).unwrap_or(record.at_us);
            allowed += TERMS_PER_FAULT * (record.at_us - began) / LOSS_US;
        }
    }
    let (Some(first), Some(last)) = (seen.first(), seen.last()) else { return Ok(()) };
    let leaderless = last - first + 1 - led.len() as u64;
    if leaderless > allowed {
        let what =
            format!("{leaderless} of the terms from {first} to {last} had no leader; these faults allow {allowed}");
        return Err(Violation::new("L9 terms", what));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{QueenStatus, What};

    #[test]
    fn a_term_increase_with_no_fault_and_no_new_leader_violates_l9() {
        assert_violates(
            "L9",
            &sample_with(|sample| {
                sample.add("poll-2", What::Status(QueenStatus { queen: 2, life: 1, epoch: 5, leads: false }));
            }),
        );
    }
}
