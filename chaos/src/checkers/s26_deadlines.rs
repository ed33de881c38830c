//! S26: no node expires before its deadline, starts after it, or starts before its `not_before`.

use std::collections::BTreeSet;

use super::Violation;
use crate::history::{AttemptStep, Evidence, FaultKind, LineKind, NodeSpec, What, When, is_within};

const PROPERTY: &str = "S26 deadlines";

/// The maximum error of a queen's measurement of another queen's clock offset over a slow link.
const MEASURING_ERROR_MS: u64 = 250;

/// How long after its deadline a program may write its first line. This covers the delivery of the assignment and the
/// delay between the forager's deadline check and the start on a loaded machine.
const START_SLACK_MS: u64 = 2_000;

/// Checks S26, except for the parts that need not hold after a fault has stepped a wall clock.
///
/// Cluster time starts from the lower median of the voters' clocks and advances with the leader's monotonic clock. One
/// stepped clock cannot move cluster time ahead. It can hold cluster time back, because a silent voter counts as the
/// earliest clock in that median. With two stepped clocks, nothing is guaranteed.
pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let set = stepped_clocks(evidence);
    if set <= 1 {
        nothing_expires_early(evidence)?;
        nothing_starts_early(evidence)?;
    }
    if set == 0 { nothing_starts_late(evidence).and_then(|()| relative_deadlines_hold(evidence)) } else { Ok(()) }
}

/// The number of queens whose wall clock a fault has stepped.
fn stepped_clocks(evidence: &Evidence) -> usize {
    let jumps = evidence.records.iter().filter_map(|record| {
        if let What::FaultOn { kind: FaultKind::ClockJump, on, .. } = &record.what { Some(on.as_str()) } else { None }
    });
    let names = jumps.flat_map(|on| on.split(|c: char| !(c.is_alphanumeric() || c == '-')));
    names.filter(|name| name.starts_with("queen-")).collect::<BTreeSet<_>>().len()
}

fn node<'a>(evidence: &'a Evidence, graph: &str, node: &str) -> Option<&'a NodeSpec> {
    evidence.graphs.get(graph)?.node(node)
}

/// Checks that no expiry event is read before the node's deadline. The expiry itself precedes the read.
fn nothing_expires_early(evidence: &Evidence) -> Result<(), Violation> {
    for record in &evidence.records {
        let (What::Entry { index, events }, Some(now)) = (&record.what, evidence.wall_ms(record.at_us)) else {
            continue;
        };
        for event in events.iter().filter(|event| event.state.as_deref() == Some("expired")) {
            let (Some(graph), Some(node)) = (&event.graph, &event.node) else { continue };
            let what = match self::node(evidence, graph, node).and_then(|node| node.deadline_ms) {
                Some(deadline) if now + evidence.clock_error_ms() + MEASURING_ERROR_MS < deadline => {
                    format!(
                        "{graph}/{node} expired at index {index}, read at {now} ms, and its deadline is {deadline} ms"
                    )
                }
                None if evidence.graphs.contains_key(graph) => {
                    format!("{graph}/{node} expired at index {index}, and has no deadline")
                }
                Some(_) | None => continue,
            };
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// A start of an attempt, from the ledger or an `Attempt` record.
struct Start<'a> {
    graph: &'a str,
    node: &'a str,
    fence: u64,
    at_ms: u64,
}

fn starts(evidence: &Evidence) -> impl Iterator<Item = Start<'_>> {
    let lines = evidence.ledger.iter().filter(|line| line.event == LineKind::Start);
    let seen = lines.map(|line| Start { graph: &line.graph, node: &line.node, fence: line.fence, at_ms: line.at });
    let inside = evidence.records.iter().filter_map(|record| {
        let What::Attempt { attempt, step: AttemptStep::Starts { .. }, .. } = &record.what else { return None };
        let at_ms = evidence.wall_ms(record.at_us)?;
        Some(Start { graph: &attempt.graph, node: &attempt.node, fence: attempt.fence, at_ms })
    });
    seen.chain(inside)
}

fn nothing_starts_late(evidence: &Evidence) -> Result<(), Violation> {
    let late_ms = START_SLACK_MS + evidence.clock_error_ms();
    for Start { graph, node, fence, at_ms } in starts(evidence) {
        let deadline = self::node(evidence, graph, node).and_then(|node| node.deadline_ms);
        if let Some(deadline) = deadline.filter(|deadline| deadline + late_ms < at_ms) {
            let what =
                format!("{graph}/{node} (fence {fence}) started at {at_ms} ms, and its deadline is {deadline} ms");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

fn nothing_starts_early(evidence: &Evidence) -> Result<(), Violation> {
    let early_ms = MEASURING_ERROR_MS + evidence.clock_error_ms();
    for Start { graph, node, fence, at_ms } in starts(evidence) {
        let moment = self::node(evidence, graph, node).and_then(|node| node.not_before_ms);
        if let Some(moment) = moment.filter(|moment| at_ms + early_ms < *moment) {
            let what = format!("{graph}/{node} (fence {fence}) started at {at_ms} ms, and waits until {moment} ms");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// Checks relative deadlines. The exact time from which such a deadline counts is unknown, but lies between the first
/// request for the run and the run's first attempt in the node's graph or child.
fn relative_deadlines_hold(evidence: &Evidence) -> Result<(), Violation> {
    // A relative deadline involves two clock readings, perhaps by different leaders, so double the error.
    let error_ms = 2 * (evidence.clock_error_ms() + MEASURING_ERROR_MS);
    for (id, workflow) in &evidence.workflows {
        let steps = || workflow.graphs().flat_map(|graph| &graph.steps);
        let starts = evidence.ledger.iter().filter(|line| line.event == LineKind::Start && line.graph == *id);
        let starts: Vec<_> = starts.collect();
        for ((position, run), step) in
            workflow.runs.iter().enumerate().flat_map(|run| steps().map(move |step| (run, step)))
        {
            let Some((seen_at_us, end)) = &run.end else { continue };
            let elapsed_ms = (seen_at_us - run.requested_at_us) / 1_000;
            // A retry keeps an expiry that was tolerated.
            let is_kept = |instance| {
                workflow.around(&step.id).any(|it| it.flow.optional)
                    && workflow.ends().take(position).last().is_some_and(|it| it.instances.contains(instance))
            };
            let is_early = end.instances_of(&step.id).any(|instance| instance.state == "expired" && !is_kept(instance))
                && workflow.deadlines(&step.id).all(|deadline| elapsed_ms + error_ms < deadline);
            let child = step.id.rfind('.').map_or("", |dot| &step.id[..=dot]);
            let is_bound = |node: &str| {
                node == step.id
                    || (is_within(node, &step.id)
                        && workflow.step(node).is_some_and(|it| it.when == When::Success || it.when.is_join()))
            };
            let starts = starts.iter().filter(|line| line.node.starts_with(child));
            let mut starts = starts.filter(|line| workflow.run_at(line.fence) == position).peekable();
            let due = starts.peek().zip(step.deadline_ms).map(|(first, deadline)| first.at + deadline);
            let is_late = due.is_some_and(|due| {
                starts.any(|line| is_bound(&line.node) && line.at > due + error_ms + START_SLACK_MS)
            });
            if is_early || is_late {
                let how = if is_early { "expired before" } else { "started after" };
                return Err(Violation::new(
                    PROPERTY,
                    format!("run {} of {id}: {} {how} its deadline", end.run, step.id),
                ));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{DEADLINE_MS, NOT_BEFORE_MS, assert_violates, change, sample_with};
    use crate::history::LineKind;

    #[test]
    fn expiring_before_the_deadline_violates_s26() {
        assert_violates("S26", &sample_with(|sample| sample.add_event(40, &change("g2", "write", "expired", None))));
    }

    #[test]
    fn starting_before_the_not_before_time_violates_s26() {
        assert_violates(
            "S26",
            &sample_with(|sample| {
                let start = sample.line("after", LineKind::Start);
                sample.ledger[start].at = NOT_BEFORE_MS - super::MEASURING_ERROR_MS - 11;
            }),
        );
    }

    #[test]
    fn starting_after_the_deadline_violates_s26() {
        assert_violates(
            "S26",
            &sample_with(|sample| {
                let start = sample.line("after", LineKind::Start);
                sample.ledger[start].at = DEADLINE_MS + super::START_SLACK_MS + 11;
            }),
        );
    }
}
