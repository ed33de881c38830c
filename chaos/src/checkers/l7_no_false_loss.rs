//! L7: whatever happens to queens, a forager to whom nothing happens is neither lost nor registered again.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Evidence, What};

/// A forager counts as healthy again so long after the last fault that named it, or after the last leader that came before
/// it was healthy: its lease, the allowance for clocks, and the time in which an election, the loss and its event come about.
/// Each leader judges silence anew; and where the power took a registration or its answer, the name is free only when one
/// of them has come to an end with that.
const RECOVERS_WITHIN_US: u64 = 10_000_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let faults = faults(evidence);
    let is_healthy = |forager: &str, at_us| {
        !faults.iter().any(|fault| fault.on.contains(forager) && fault.from <= at_us && at_us <= fault.upto)
    };
    // In the order of the log: a reader that missed some is ahead of those that did not.
    let mut entries = BTreeMap::new();
    for record in &evidence.records {
        if let What::Entry { index, events } = &record.what {
            entries.entry(*index).or_insert((record.at_us, events)); // as soon as anybody saw it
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
                let what = format!("at index {index} {forager} {how}, and nothing had happened to it");
                return Err(Violation::new("L7 no false loss", what));
            }
        }
    }
    Ok(())
}

/// A fault, from its beginning to when nobody suffers from it any more.
struct Fault<'a> {
    on: &'a str,
    from: u64,
    upto: u64,
}

fn faults(evidence: &Evidence) -> Vec<Fault<'_>> {
    let mut faults: BTreeMap<u64, Fault<'_>> = BTreeMap::new();
    // When a queen was last seen in office: nobody recovers while none is.
    let mut led_at_us = 0;
    for record in &evidence.records {
        if let What::FaultOn { fault, on, .. } = &record.what {
            faults.insert(*fault, Fault { on, from: record.at_us, upto: u64::MAX });
        } else if let What::FaultOff { fault, .. } = &record.what
            && let Some(fault) = faults.get_mut(fault)
        {
            fault.upto = record.at_us + RECOVERS_WITHIN_US;
        } else if let What::Status(status) = &record.what
            && status.leads
        {
            led_at_us = record.at_us;
        } else if let What::Leads { .. } = &record.what {
            for fault in faults.values_mut().filter(|fault| fault.upto >= led_at_us) {
                fault.upto = fault.upto.max(record.at_us + RECOVERS_WITHIN_US);
            }
        }
    }
    faults.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::{RECOVERS_WITHIN_US, check};
    use crate::checkers::sample::{Sample, finds, lost, registered, with};
    use crate::history::{FaultKind, What};

    #[test]
    fn a_healthy_forager_that_is_lost_is_found() {
        finds("L7", &with(|sample| sample.everyone_reads(25, &lost("forager-1"))));
    }

    #[test]
    fn a_healthy_forager_that_registers_again_is_found() {
        finds("L7", &with(|sample| sample.everyone_reads(25, &registered("forager-1"))));
    }

    #[test]
    fn a_leader_who_comes_while_a_forager_recovers_judges_its_silence_anew() {
        let recovers = |sample: &mut Sample, leads: bool| {
            let on = "Kill(Forager) forager-1".to_owned();
            sample.add("nemesis-1", What::FaultOn { fault: 1, kind: FaultKind::Kill, on, confirmed_by: None });
            sample.add("nemesis-1", What::FaultOff { fault: 1, confirmed_by: None });
            sample.wait_ms(RECOVERS_WITHIN_US / 1_000 - 100);
            if leads {
                sample.add("logs", What::Leads { queen: 1, life: 1, epoch: 3 });
            }
            sample.wait_ms(1_000);
            sample.add("watch-1", What::Entry { index: 25, events: vec![lost("forager-1")] });
        };
        assert!(check(&with(|sample| recovers(sample, false))).is_err());
        assert!(check(&with(|sample| recovers(sample, true))).is_ok());
    }
}
