//! P1: every fault ends before the `Healed` phase begins. Otherwise the liveness measurements would be meaningless.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Evidence, Phase, What};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut active = BTreeMap::new();
    for record in &evidence.records {
        if let What::FaultOn { fault, kind, on, .. } = &record.what {
            active.insert(*fault, format!("{kind} of {on}"));
        } else if let What::FaultOff { fault, .. } = &record.what {
            active.remove(fault);
        } else if let (What::Phase { phase: Phase::Healed }, Some((_, fault))) =
            (&record.what, active.first_key_value())
        {
            return Err(Violation::new(
                "P1 faults end",
                format!("{fault} is still active after the run reported all faults healed"),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{FaultKind, Phase, What};

    #[test]
    fn a_fault_still_active_after_healing_violates_p1() {
        assert_violates(
            "P1",
            &sample_with(|sample| {
                let (kind, on) = (FaultKind::Kill, "queen-1".to_owned());
                sample.add("nemesis", What::FaultOn { fault: 1, kind, on, confirmed_by: None });
                sample.add("nemesis", What::Phase { phase: Phase::Healed });
            }),
        );
    }
}
