//! L7: whatever happens to queens, a healthy forager is never declared lost and never registers again.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Evidence, What};

/// How long after a fault ends its victim may still be declared lost. The window covers a lease, clock drift, an
/// election, and committing and reading the loss.
///
/// An election restarts the window, because each leader restarts the heartbeat timeout. Also, if a power loss
/// interrupted a registration, the name is free only after a leader has declared that incarnation lost.
const RECOVERY_WINDOW_US: u64 = 10_000_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let faults = faults(evidence);
    let is_healthy = |forager: &str, at_us| {
        !faults.iter().any(|fault| fault.on.contains(forager) && fault.from <= at_us && at_us <= fault.upto)
    };
    // Sort by log index. The records can be out of order, because a reader that skips entries gets ahead of the other
    // readers.
    let mut entries = BTreeMap::new();
    for record in &evidence.records {
        if let What::Entry { index, events } = &record.what {
            entries.entry(*index).or_insert((record.at_us, events)); // keep the time of the first read
        }
    }
    let mut states: BTreeMap<&str, &str> = BTreeMap::new();
    for (index, (at_us, events)) in entries {
        for event in events.iter().filter(|event| event.r#type == "forager") {
            let (Some(forager), Some(state)) = (event.forager.as_deref(), event.state.as_deref()) else { continue };
            let before = states.insert(forager, state);
            let how = match (before, state) {
                (_, "lost") => "is lost",
                (Some("ready"), "ready") => "registered again",
                _ => continue,
            };
            if is_healthy(forager, at_us) {
                let what = format!("at index {index} {forager} {how}, although no fault affected it");
                return Err(Violation::new("L7 no false loss", what));
            }
        }
    }
    Ok(())
}

/// The period in which a fault excuses the loss of its victims: from its start until they must have recovered.
struct Fault<'a> {
    on: &'a str,
    from: u64,
    upto: u64,
}

fn faults(evidence: &Evidence) -> Vec<Fault<'_>> {
    let mut faults: BTreeMap<u64, Fault<'_>> = BTreeMap::new();
    // When a leader was last seen. Foragers cannot recover without a leader.
    let mut led_at_us = 0;
    for record in &evidence.records {
        if let What::FaultOn { fault, on, .. } = &record.what {
            faults.insert(*fault, Fault { on, from: record.at_us, upto: u64::MAX });
        } else if let What::FaultOff { fault, .. } = &record.what
            && let Some(fault) = faults.get_mut(fault)
        {
            fault.upto = record.at_us + RECOVERY_WINDOW_US;
        } else if let What::Status(status) = &record.what
            && status.leads
        {
            led_at_us = record.at_us;
        } else if let What::Leads { .. } = &record.what {
            for fault in faults.values_mut().filter(|fault| fault.upto >= led_at_us) {
                fault.upto = fault.upto.max(record.at_us + RECOVERY_WINDOW_US);
            }
        }
    }
    faults.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::{RECOVERY_WINDOW_US, check};
    use crate::checkers::sample::{Sample, assert_violates, lost, registered, sample_with};
    use crate::history::{FaultKind, What};

    #[test]
    fn declaring_a_healthy_forager_lost_violates_l7() {
        assert_violates("L7", &sample_with(|sample| sample.add_event(25, &lost("forager-1"))));
    }

    #[test]
    fn a_healthy_forager_that_registers_again_violates_l7() {
        assert_violates("L7", &sample_with(|sample| sample.add_event(25, &registered("forager-1"))));
    }

    #[test]
    fn an_election_extends_the_time_in_which_a_killed_forager_may_be_declared_lost() {
        let recovers = |sample: &mut Sample, leads: bool| {
            let on = "Kill(Forager) forager-1".to_owned();
            sample.add("nemesis-1", What::FaultOn { fault: 1, kind: FaultKind::Kill, on, confirmed_by: None });
            sample.add("nemesis-1", What::FaultOff { fault: 1, confirmed_by: None });
            sample.wait_ms(RECOVERY_WINDOW_US / 1_000 - 100);
            if leads {
                sample.add("logs", What::Leads { queen: 1, life: 1, epoch: 3 });
            }
            sample.wait_ms(1_000);
            sample.add("watch-1", What::Entry { index: 25, events: vec![lost("forager-1")] });
        };
        assert!(check(&sample_with(|sample| recovers(sample, false))).is_err());
        assert!(check(&sample_with(|sample| recovers(sample, true))).is_ok());
    }
}
