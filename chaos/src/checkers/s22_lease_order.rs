//! S22: an incarnation's leases have expired and its guarded programs have ended before its loss is committed.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Evidence, Line, LineKind, Tool, What};
use crate::work::GRACE_MS;

const PROPERTY: &str = "S22 lease order";

/// The tolerance between a ledger line's timestamp and the time at which the program actually wrote it.
const CLOCK_SLACK_MS: u64 = 50;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    leases_end_before_losses(evidence)?;
    programs_are_dead_when_a_loss_is_read(evidence)
}

/// Checks the leases from all leaders, whether they were granted before or after the loss.
fn leases_end_before_losses(evidence: &Evidence) -> Result<(), Violation> {
    let mut leases = BTreeMap::new();
    for record in &evidence.records {
        let What::Granted { queen, epoch, forager, incarnation, until_us } = &record.what else { continue };
        let last = leases.entry((forager, incarnation)).or_insert((*until_us, *queen, *epoch));
        *last = (*until_us, *queen, *epoch).max(*last);
    }
    for record in &evidence.records {
        let What::Lost { forager, incarnation } = &record.what else { continue };
        let Some((until, queen, epoch)) = leases.get(&(forager, incarnation)) else { continue };
        if *until > record.at_us {
            let what = format!(
                "incarnation {incarnation} of {forager} was lost at {} us, and queen-{queen} had granted it a lease until {until} us in epoch {epoch}",
                record.at_us
            );
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// Checks that no guarded program assigned before a loss writes to the ledger after the committed loss was read.
/// The keeper must kill such programs even if their forager is paused.
fn programs_are_dead_when_a_loss_is_read(evidence: &Evidence) -> Result<(), Violation> {
    for (read_at_ms, index, forager) in losses(evidence) {
        let alive = evidence.ledger.iter().find(|line| {
            line.forager == forager
                && line.fence < index
                && line.event != LineKind::Start
                && line.at > read_at_ms + CLOCK_SLACK_MS
                && must_be_dead(evidence, line, read_at_ms, index)
        });
        if let Some(line) = alive {
            let what = format!(
                "{forager} was lost at index {index}, which was read at {read_at_ms} ms, and its {}/{} (fence {}) was still running at {} ms",
                line.graph, line.node, line.fence, line.at
            );
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// Whether the program that wrote `line` should already have been killed. A program with a disconnect grace may run for
/// that long after the loss, and continues if its forager registers again.
fn must_be_dead(evidence: &Evidence, line: &Line, lost_at_ms: u64, lost_index: u64) -> bool {
    let tool = evidence.tool(&line.graph, &line.node);
    if tool != Some(&Tool::Graced) {
        return matches!(
            tool,
            Some(Tool::Work | Tool::Labour | Tool::Capped | Tool::Paced | Tool::Train | Tool::Instant)
        );
    }
    let mut grants = evidence.records.iter().filter(|record| matches!(record.what, What::Granted { .. })).peekable();
    // Only simulations record lease grants. Grants identify foragers by number, not by name, so any grant to a later
    // incarnation may mean that this forager has registered again.
    line.at > lost_at_ms + GRACE_MS + CLOCK_SLACK_MS
        && grants.peek().is_some()
        && !grants.any(|record| {
            matches!(record.what, What::Granted { incarnation, .. } if incarnation > lost_index)
                && evidence.wall_ms(record.at_us) <= Some(line.at)
        })
}

/// Each loss as the wall time at which it was first read, its log index and the forager.
fn losses(evidence: &Evidence) -> Vec<(u64, u64, &str)> {
    let mut read = BTreeMap::new();
    for record in &evidence.records {
        let What::Entry { index, events } = &record.what else { continue };
        let Some(at_ms) = evidence.wall_ms(record.at_us) else { continue };
        let lost = events.iter().filter(|event| event.r#type == "forager" && event.state.as_deref() == Some("lost"));
        for forager in lost.filter_map(|event| event.forager.as_deref()) {
            read.entry((*index, forager)).or_insert(at_ms);
        }
    }
    read.into_iter().map(|((index, forager), at_ms)| (at_ms, index, forager)).collect()
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, lost, sample_with};
    use crate::history::{FaultKind, LineKind, What};

    #[test]
    fn a_lease_still_valid_after_its_forager_is_lost_violates_s22() {
        assert_violates(
            "S22",
            &sample_with(|sample| {
                let (forager, incarnation) = ("forager-1".to_owned(), 4);
                let until_us = 3_600_000_000;
                sample.add("inside", What::Lost { forager: forager.clone(), incarnation });
                sample.add("inside", What::Granted { queen: 1, epoch: 1, forager, incarnation, until_us });
            }),
        );
    }

    #[test]
    fn a_guarded_program_still_running_after_its_forager_is_lost_violates_s22() {
        assert_violates(
            "S22",
            &sample_with(|sample| {
                let (kind, on) = (FaultKind::Stop, "forager-1".to_owned());
                sample.add_early("nemesis", What::FaultOn { fault: 1, kind, on, confirmed_by: None });
                sample.add_event(25, &lost("forager-1"));
                let end = sample.line("after", LineKind::End);
                sample.ledger[end].at = 9_000;
            }),
        );
    }
}
