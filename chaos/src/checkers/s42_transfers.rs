//! S42: a transfer neither repeats nor fails a program. Only the loss of its forager or of its machine does.
//!
//! The workflows with files have no retries and a short timeout, so a transfer that used up either would fail its node.

use anyhow::ensure;

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{Evidence, FaultKind, InstanceEnd, Line, LineKind, Tool, What};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    // A restore closes every attempt. An earlier cluster's history covers the attempts that ended before it.
    let base = evidence.restores().last().map_or(0, |restored| restored.base);
    check_each(evidence, "S42 transfers repeat nothing", |run| {
        for (step, instance) in run.instances().filter(|(step, _)| run.spec.bundle.is_some() && step.is_program()) {
            let is_own = |line: &&Line| (&line.node, line.index) == (&instance.node, instance.index.unwrap_or(0));
            let lines: Vec<&Line> =
                run.lines.iter().copied().filter(is_own).filter(|line| run.has(line.fence)).collect();
            let is_kept = step.flow.optional && run.previous.is_some_and(|it| it.instances.contains(instance));
            let needs_start = instance.state == "failed" && !is_kept && run.verdict(step, instance.index).is_some();
            ensure!(
                !needs_start || !lines.is_empty() || may_lack_inputs(evidence, run, base),
                "{} failed without a start of its program",
                instance.id
            );
            for end in lines.iter().filter(|line| line.event == LineKind::End && line.exit.is_none()) {
                if end.fence >= base {
                    check_success(evidence, run, instance, end, &lines)?;
                }
            }
        }
        Ok(())
    })
}

/// Whether a producer may have no files: an operator decided its outcome, or the files predate a restore.
fn may_lack_inputs(evidence: &Evidence, run: &Run<'_>, base: u64) -> bool {
    let is_inherited = evidence.ledger.iter().any(|line| line.graph == run.spec.id && line.fence < base);
    is_inherited || evidence.decisions().any(|decision| decision.graph == run.spec.id)
}

/// Checks that the program that wrote `end` was the instance's last, and that the instance did not fail.
fn check_success(
    evidence: &Evidence,
    run: &Run<'_>,
    instance: &InstanceEnd,
    end: &Line,
    lines: &[&Line],
) -> anyhow::Result<()> {
    let next = lines.iter().filter(|line| line.fence > end.fence).min_by_key(|line| line.fence);
    if next.is_none() && instance.state != "failed" {
        return Ok(());
    }
    let (until_index, until_ms) = next.map_or((run.end.index, u64::MAX), |next| (next.fence, next.at));
    // Stopping a graph or a missed deadline cancels an upload. An irrevocable instance then needs a decision.
    let is_decided = evidence.decisions().any(|it| (it.graph, it.fence) == (&end.graph, end.fence));
    let may_be_stopped = run.end.state != "succeeded"
        || run.history.graphs().flat_map(|graph| &graph.steps).any(|step| step.deadline_ms.is_some())
        || run.failures().next().is_some();
    ensure!(
        (is_decided && may_be_stopped)
            || may_be_lost(evidence, end, until_index)
            || machine_failed(evidence, end, until_ms),
        "the program of {} (fence {}) succeeded on {}, which was not lost, and yet the instance {}",
        instance.id,
        end.fence,
        end.forager,
        next.map_or_else(|| "failed".to_owned(), |next| format!("ran again with fence {}", next.fence))
    );
    Ok(())
}

/// Whether the events allow that the attempt's forager was lost by `until`. A pure tool is repeated as soon as its
/// forager is suspect, unless its upload is committed, which no event shows.
fn may_be_lost(evidence: &Evidence, line: &Line, until: u64) -> bool {
    let (log, may_overlap) = (&evidence.log, evidence.tool(&line.graph, &line.node).is_some_and(Tool::may_overlap));
    let events = || log.entries.range(line.fence..=until).flat_map(|(_, events)| events);
    let assignment = events().find(|event| {
        let first = event.first.unwrap_or(0);
        (event.graph.as_ref(), event.node.as_ref(), event.fence)
            == (Some(&line.graph), Some(&line.node), Some(line.fence))
            && (first..first + event.count.unwrap_or(1)).contains(&line.index)
    });
    let mut changes = events().filter(|event| event.r#type == "forager");
    !log.coverage.has_all(line.fence, until)
        || changes.any(|event| {
            let state = event.state.as_deref();
            assignment.is_some_and(|assignment| assignment.forager == event.forager)
                && (state == Some("lost") || (may_overlap && state == Some("suspect")))
        })
}

/// Whether the attempt's machine lost power or had a failing disk between the program's end and `until_ms`.
fn machine_failed(evidence: &Evidence, line: &Line, until_ms: u64) -> bool {
    evidence.records.iter().any(|record| {
        let What::FaultOn { fault, kind: FaultKind::PowerLoss | FaultKind::DiskError, on, .. } = &record.what else {
            return false;
        };
        let is_off = |what: &What| matches!(what, What::FaultOff { fault: off, .. } if off == fault);
        let off = evidence.records.iter().find(|record| is_off(&record.what));
        on.contains(&line.forager)
            && evidence.wall_ms(record.at_us) <= Some(until_ms)
            && off.is_none_or(|off| evidence.wall_ms(off.at_us) >= Some(line.at))
    })
}
