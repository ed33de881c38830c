//! S24: each start of an instance has a higher fence than the previous start, unless its attempts may overlap.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Evidence, LineKind, Tool, What};

const PROPERTY: &str = "S24 fences rise";

/// Checks starts in ledger order. An equal fence is a second start of one attempt, which S5 reports.
pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut last = BTreeMap::new();
    for line in evidence.ledger.iter().filter(|line| line.event == LineKind::Start) {
        if evidence.tool(&line.graph, &line.node).is_some_and(Tool::may_overlap) {
            continue;
        }
        let former = last.insert(line.instance(), line.fence);
        if let Some(former) = former.filter(|former| *former > line.fence) {
            let (graph, node, index) = line.instance();
            let what = format!("{graph}/{node}[{index}] started with fence {} after fence {former}", line.fence);
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// Checks that a rebuilt cluster's epochs and fences start above all earlier ones in the ledger.
pub(super) fn check_restores(evidence: &Evidence) -> Result<(), Violation> {
    for record in &evidence.records {
        let (What::Restored(restored), Some(at)) = (&record.what, evidence.wall_ms(record.at_us)) else { continue };
        let mut earlier = evidence.ledger.iter().filter(|line| line.at < at);
        if let Some(line) = earlier.find(|line| line.fence.max(line.epoch) >= restored.base) {
            return Err(Violation::new(
                PROPERTY,
                format!("{line:?} precedes a restore that counts from {}", restored.base),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, change, sample_with};

    #[test]
    fn a_later_start_with_a_lower_fence_violates_s24() {
        assert_violates(
            "S24",
            &sample_with(|sample| {
                sample.add_event(6, &change("g1", "write", "assigned", Some(6)));
                sample.run_again("write", 6);
            }),
        );
    }
}
