//! Classifies a run as sound, property violated, coverage missing or harness broken.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use super::coverage;
use super::occurrence::occurrences;
use super::tally::Tally;
use crate::checkers::{Agreement, Violation, check_evidence, compare_linearizability};
use crate::history::{Call, Evidence, Line, LineKind, Phase, Step, Tool, What, When};

/// This many submissions must be acknowledged before the first fault, so that the fault can affect existing data.
pub(super) const MIN_CALM_SUBMISSIONS: usize = 12;

/// The result of a run.
pub(super) enum Verdict {
    /// Every property held, and every planned fault was confirmed.
    Sound(Tally),
    /// At least one property was violated.
    Violated { violations: Vec<Violation>, tally: Tally },
    /// Every property held, but a fault was missing or unconfirmed, or some property had no evidence to check.
    Uncovered { missing: Vec<String>, tally: Tally },
    /// The run could not be completed, or the two linearizability checks disagree.
    Broken(anyhow::Error),
}

/// Checks the history saved in a directory.
pub(super) fn judge(folder: &Path) -> Verdict {
    let evidence = match Evidence::load(folder) {
        Ok(evidence) => evidence,
        Err(error) => return Verdict::Broken(error),
    };
    let agreement = match compare_linearizability(&evidence) {
        Ok(agreement) => agreement,
        Err(disagreement) => return Verdict::Broken(anyhow::anyhow!(disagreement)),
    };
    let tally = Tally::of(&evidence, agreement);
    let violations = check_evidence(&evidence);
    if !violations.is_empty() {
        return Verdict::Violated { violations, tally };
    }
    let missing = missing(&evidence, agreement);
    if missing.is_empty() { Verdict::Sound(tally) } else { Verdict::Uncovered { missing, tally } }
}

/// Lists the gaps in a run's coverage.
fn missing(evidence: &Evidence, agreement: Agreement) -> Vec<String> {
    let mut missing = Vec::new();
    let faults = occurrences(evidence);
    let unconfirmed = faults.iter().filter(|fault| fault.confirmed_by.is_none());
    missing.extend(unconfirmed.map(|fault| format!("not confirmed: {}", fault.on)));
    let planned = evidence.plan().map_or_default(|plan| plan.faults.clone());
    let never = planned.into_iter().filter(|kind| !faults.iter().any(|fault| fault.kind == *kind));
    missing.extend(never.map(|kind| format!("there was no {kind}")));
    let calm = calm_submissions(evidence);
    if calm < MIN_CALM_SUBMISSIONS {
        missing
            .push(format!("{calm} submissions before the first fault, but at least {MIN_CALM_SUBMISSIONS} are needed"));
    }
    let coverage_counts = coverage_counts(evidence)
        .into_iter()
        .chain(operator_coverage_counts(evidence))
        .filter(|(_, number)| *number == 0);
    missing.extend(coverage_counts.map(|(subject, _)| format!("the run has no {subject}, so that was not checked")));
    let absent = coverage::counts(evidence).into_iter().filter(|(_, number)| *number == 0);
    missing.extend(absent.map(|(subject, _)| format!("the run has no {subject}, so that was not checked")));
    if agreement.witnessed == 0 {
        missing.push("no graph was covered by both linearizability checks".to_owned());
    }
    missing
}

/// Counts the kinds of evidence that the properties need. With a count of zero, a property holds only vacuously.
fn coverage_counts(evidence: &Evidence) -> [(&'static str, usize); 8] {
    let mut queens = BTreeMap::<u64, BTreeSet<u16>>::new();
    for record in &evidence.records {
        if let What::Position { applied, queen, .. } = &record.what {
            queens.entry(*applied).or_default().insert(*queen);
        }
    }
    let successes = |wanted: fn(&Call) -> bool| evidence.succeeded().filter(|one| wanted(&one.op.call)).count();
    let count_records =
        |wanted: fn(&What) -> bool| evidence.records.iter().filter(|record| wanted(&record.what)).count();
    let irrevocable = evidence.ledger.iter().filter(|line| {
        let node = evidence.graphs.get(&line.graph).and_then(|graph| graph.node(&line.node));
        line.event == LineKind::Start && node.is_some_and(|node| node.tool.is_irrevocable())
    });
    [
        ("leadership in a queen's log", count_records(|what| matches!(what, What::Leads { .. }))),
        ("epoch in a forager's log", count_records(|what| matches!(what, What::Learnt { .. }))),
        ("digest of two queens at one index", queens.values().filter(|queens| queens.len() > 1).count()),
        ("cancellation that was acknowledged", successes(|call| matches!(call, Call::Cancel { .. }))),
        ("linearizable read", successes(|call| matches!(call, Call::Read { stale: false, .. }))),
        ("stale read", successes(|call| matches!(call, Call::Read { stale: true, .. }))),
        ("irrevocable attempt", irrevocable.count()),
        ("entry that readers of events saw", evidence.log.entries.len()),
    ]
}

/// Like `coverage_counts`, for S30 to S37 in a run with operators.
fn operator_coverage_counts(evidence: &Evidence) -> Vec<(&'static str, usize)> {
    let schedules = evidence.schedules();
    if schedules.is_empty() {
        return Vec::new();
    }
    let starts = |wanted: &dyn Fn(&Line) -> bool| {
        evidence.ledger.iter().filter(|line| line.event == LineKind::Start && wanted(line)).count()
    };
    let of_step =
        |wanted: fn(&Step) -> bool| starts(&|line| evidence.step(&line.graph, &line.node).is_some_and(wanted));
    let of_tool = |tool: Tool| starts(&|line| evidence.tool(&line.graph, &line.node) == Some(&tool));
    let zone = |line: &Line| evidence.graphs.get(&line.graph)?.node(&line.node)?.zone.as_ref();
    let closed = schedules.iter().filter(|schedule| schedule.end.is_some());
    let exclusive = closed.clone().filter(|schedule| schedule.overlap != "allow" && schedule.graphs.len() > 1);
    vec![
        ("attempt of a for_each", of_step(|step| step.for_each.is_some())),
        ("attempt of a conditional node", of_step(|step| step.when != When::Success)),
        ("retried run that finished", evidence.workflows.values().filter(|one| one.ends().count() > 1).count()),
        ("final read of a schedule", closed.count()),
        ("second run of a schedule that forbids overlap", exclusive.count()),
        ("attempt under max_concurrent", of_tool(Tool::Capped)),
        ("attempt under a rate", of_tool(Tool::Paced)),
        ("attempt that requires a label", starts(&|line| zone(line).is_some())),
    ]
}

/// The number of submissions that were acknowledged before the first fault.
fn calm_submissions(evidence: &Evidence) -> usize {
    let faults = evidence.records.iter().position(|record| record.what == What::Phase { phase: Phase::Faults });
    let calm = evidence.succeeded().filter(|success| Some(success.returned) < faults);
    calm.filter(|success| matches!(success.op.call, Call::Submit { .. })).count()
}

impl Verdict {
    /// A short label for the verdict.
    pub(super) fn label(&self) -> &'static str {
        match self {
            Self::Sound(_) => "sound",
            Self::Violated { .. } => "property violated",
            Self::Uncovered { .. } => "coverage missing",
            Self::Broken(_) => "harness broken",
        }
    }

    /// The reasons why the run is not `Sound`. Empty for a sound run.
    pub(super) fn problems(&self) -> Vec<String> {
        match self {
            Self::Sound(_) => Vec::new(),
            Self::Violated { violations, .. } => violations.iter().map(ToString::to_string).collect(),
            Self::Uncovered { missing, .. } => missing.clone(),
            Self::Broken(error) => vec![format!("{error:#}")],
        }
    }

    /// The run's counts; `None` if the harness failed.
    pub(super) fn tally(&self) -> Option<&Tally> {
        match self {
            Self::Sound(tally) | Self::Violated { tally, .. } | Self::Uncovered { tally, .. } => Some(tally),
            Self::Broken(_) => None,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.label().to_uppercase())?;
        let mut lines = self.problems().into_iter().chain(self.tally().map(Tally::to_string));
        lines.try_for_each(|line| write!(f, "\n  {line}"))
    }
}
