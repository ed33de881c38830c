//! The result of a run, as JSON and as a table.

mod html;

use std::fmt::Write as _;
use std::time::Duration;

use antfarm_cli_support::table::Table;
use antfarm_client::api::DrillState;
use antfarm_client::views::DrillResultView;
use antfarm_model::WallTime;
use antfarm_report::{Spread, format_ms, millis};
use serde::Serialize;

use crate::outcome::{Outcome, Violation, ViolationKind};
use crate::plan::Step;
use crate::restore::Restored;
use crate::scenario::Scenario;
use crate::session::Session;
use crate::sightings::Kind;

/// The maximum number of violations in the text and HTML reports. The JSON report lists all violations.
const MAX_LISTED: usize = 20;

const COLUMNS: [&str; 9] =
    ["drill", "result", "trials", "write gap", "first assignment", "terms", "lost", "duplicates", "stale"];

const LEGEND: &str = "Times are median / maximum. Lost: acknowledged writes that are gone. Duplicates: tasks that started \
                      twice. Stale: messages from a deposed leader that a forager rejected.";

#[derive(Debug, Serialize)]
pub(crate) struct Report {
    pub(crate) passed: bool,
    id: String,
    cluster: String,
    queens: usize,
    version: &'static str,
    started_at: String,
    budget_ms: Option<f64>,
    #[serde(flatten)]
    totals: Totals,
    violations: Vec<Violation>,
    /// Why the run stopped early.
    error: Option<String>,
    pub(crate) warnings: Vec<String>,
    drills: Vec<DrillReport>,
    #[serde(skip)]
    budget: Option<Duration>,
    #[serde(skip)]
    outcomes: Vec<Outcome>,
}

#[derive(Debug, Serialize)]
struct DrillReport {
    name: Scenario,
    passed: bool,
    planned_trials: u32,
    #[serde(flatten)]
    totals: Totals,
    runs: Vec<RunReport>,
}

/// Totals over the trials. Times come from complete trials only; counts include incomplete trials, so that no violation
/// is hidden.
#[derive(Debug, Serialize)]
struct Totals {
    trials: usize,
    acknowledged_writes: usize,
    lost_writes: usize,
    duplicate_starts: usize,
    reissued_attempts: usize,
    rejected_stale_messages: usize,
    terms: u64,
    write_gap: Option<Spread>,
    first_assignment: Option<Spread>,
}

#[derive(Debug, Serialize)]
struct RunReport {
    trial: u32,
    complete: bool,
    faults: Vec<String>,
    evidence: String,
    write_gap_ms: Option<f64>,
    first_assignment_ms: Option<f64>,
    terms: u64,
    rejected: Vec<Rejection>,
    #[serde(skip_serializing_if = "Option::is_none")]
    restore: Option<Restored>,
}

#[derive(Debug, Serialize)]
struct Rejection {
    message: String,
    epoch: u64,
    forager_epoch: u64,
}

impl Report {
    pub(crate) fn new(
        session: &Session<'_>,
        started_at: WallTime,
        outcomes: Vec<Outcome>,
        error: Option<String>,
    ) -> Self {
        let drills: Vec<_> = session.plan.drills.iter().map(|step| DrillReport::new(*step, &outcomes)).collect();
        Self {
            passed: error.is_none() && drills.iter().all(|drill| drill.passed),
            id: session.id.to_string(),
            cluster: session.queens.cluster.cluster_id.clone(),
            queens: session.queens.cluster.members.len(),
            version: env!("CARGO_PKG_VERSION"),
            started_at: started_at.to_string(),
            budget_ms: session.plan.budget.map(millis),
            totals: Totals::of(&outcomes.iter().collect::<Vec<_>>()),
            violations: outcomes.iter().flat_map(|outcome| outcome.violations.clone()).collect(),
            error,
            warnings: Vec::new(),
            drills,
            budget: session.plan.budget,
            outcomes,
        }
    }

    /// The drill's final state, as recorded in the cluster's event log.
    pub(crate) fn state(&self) -> DrillState {
        match (self.passed, self.violations.is_empty()) {
            (true, _) => DrillState::Passed,
            (false, true) => DrillState::Aborted,
            (false, false) => DrillState::Failed,
        }
    }

    /// The result of each drill that began, for the cluster to keep.
    pub(crate) fn results(&self) -> Vec<DrillResultView> {
        let result = |drill: &DrillReport| {
            let (state, detail) = self.verdict(drill)?;
            let complete = self.outcomes.iter().filter(|outcome| outcome.scenario == drill.name && outcome.complete);
            let write_gap = complete.filter_map(Outcome::write_gap).max();
            Some(DrillResultView {
                name: drill.name.to_string(),
                state,
                trials: drill.totals.trials.try_into().unwrap_or(u32::MAX),
                write_gap_ms: write_gap.and_then(|gap| gap.as_millis().try_into().ok()),
                detail: detail[..detail.floor_char_boundary(DrillResultView::MAX_DETAIL_BYTES)].to_owned(),
            })
        };
        self.drills.iter().filter_map(result).collect()
    }

    /// How a drill ended, with its last evidence, its worst violation or the run's error. `None` if it did not begin.
    fn verdict<'a>(&'a self, drill: &'a DrillReport) -> Option<(DrillState, &'a str)> {
        if drill.passed {
            return Some((DrillState::Passed, drill.runs.last().map_or("", |run| &run.evidence)));
        }
        let violations = self.violations.iter().filter(|violation| violation.drill == drill.name);
        if let Some(worst) = violations.min_by_key(|violation| violation.kind == ViolationKind::BudgetMissed) {
            return Some((DrillState::Failed, &worst.message));
        }
        let stopped = self.drills.iter().find(|drill| drill.totals.trials < drill.planned_trials as usize)?;
        self.error.as_deref().filter(|_| stopped.name == drill.name).map(|error| (DrillState::Aborted, error))
    }

    pub(crate) fn text(&self) -> String {
        let mut table = Table::new(&COLUMNS);
        self.rows().for_each(|row| table.row(row));
        let mut text = format!("\n{}\n{}\n\n", table.render(), LEGEND.replace(". ", ".\n"));
        let restores = self.outcomes.iter().filter(|outcome| outcome.restored.is_some());
        for line in restores.map(|outcome| format!("restore: {}", outcome.evidence)).chain(self.problems()) {
            let _ = writeln!(text, "{line}"); // writing to a String cannot fail
        }
        let Totals { trials, acknowledged_writes, lost_writes, duplicate_starts, .. } = self.totals;
        let verdict = self.state().as_str().to_uppercase();
        let _ = writeln!(
            text,
            "{verdict}. Trials: {trials}. Acknowledged writes: {acknowledged_writes}. Lost: {lost_writes}. Duplicate starts: \
             {duplicate_starts}."
        );
        text
    }

    fn rows(&self) -> impl Iterator<Item = [String; COLUMNS.len()]> {
        let times = |spread: Option<Spread>| {
            spread.map_or("-".to_owned(), |spread| {
                format!("{} / {}", format_ms(spread.median_ms), format_ms(spread.max_ms))
            })
        };
        self.drills.iter().map(move |drill| {
            let result = match self.verdict(drill) {
                Some((DrillState::Failed, _)) => "FAILED",
                Some((state, _)) => state.as_str(),
                None => "not run",
            };
            let totals = &drill.totals;
            [
                drill.name.to_string(),
                result.to_owned(),
                totals.trials.to_string(),
                times(totals.write_gap),
                times(totals.first_assignment),
                totals.terms.to_string(),
                totals.lost_writes.to_string(),
                totals.duplicate_starts.to_string(),
                totals.rejected_stale_messages.to_string(),
            ]
        })
    }

    fn problems(&self) -> Vec<String> {
        let describe = |Violation { kind, drill, trial, message }: &Violation| {
            format!("{} in {drill}, trial {trial}: {message}", kind.title())
        };
        let mut violations: Vec<&Violation> = self.violations.iter().collect();
        violations.sort_by_key(|violation| violation.kind == ViolationKind::BudgetMissed);
        let mut problems: Vec<String> = violations.into_iter().take(MAX_LISTED).map(describe).collect();
        if self.violations.len() > MAX_LISTED {
            problems.push(format!("and {} more; --json lists all violations", self.violations.len() - MAX_LISTED));
        }
        problems.extend(self.error.iter().map(|error| format!("aborted: {error}")));
        problems.extend(self.warnings.iter().map(|warning| format!("warning: {warning}")));
        problems
    }
}

impl DrillReport {
    fn new(step: Step, outcomes: &[Outcome]) -> Self {
        let own: Vec<&Outcome> = outcomes.iter().filter(|outcome| outcome.scenario == step.name).collect();
        let totals = Totals::of(&own);
        Self {
            name: step.name,
            passed: totals.trials == step.trials as usize && own.iter().all(|outcome| outcome.violations.is_empty()),
            planned_trials: step.trials,
            totals,
            runs: own.into_iter().map(RunReport::new).collect(),
        }
    }
}

impl Totals {
    fn of(outcomes: &[&Outcome]) -> Self {
        let complete = || outcomes.iter().copied().filter(|outcome| outcome.complete);
        let spread =
            |time: fn(&Outcome) -> Option<Duration>| Spread::of(&complete().filter_map(time).collect::<Vec<_>>());
        let sum = |count: fn(&Outcome) -> usize| outcomes.iter().copied().map(count).sum();
        Self {
            trials: complete().count(),
            acknowledged_writes: sum(|outcome| outcome.writes.len()),
            lost_writes: sum(|outcome| outcome.count(ViolationKind::LostWrite)),
            duplicate_starts: sum(|outcome| outcome.count(ViolationKind::DuplicateStart)),
            reissued_attempts: sum(|outcome| outcome.reissued),
            rejected_stale_messages: sum(|outcome| outcome.rejections().count()),
            terms: outcomes.iter().map(|outcome| outcome.terms()).sum(),
            write_gap: spread(Outcome::write_gap),
            first_assignment: spread(Outcome::first_assignment),
        }
    }
}

impl RunReport {
    fn new(outcome: &Outcome) -> Self {
        let rejected = outcome.sightings.iter().filter_map(|sighting| {
            let Kind::Rejected { message, seen } = &sighting.kind else { return None };
            Some(Rejection { message: message.clone(), epoch: sighting.epoch, forager_epoch: *seen })
        });
        Self {
            trial: outcome.number,
            complete: outcome.complete,
            faults: outcome.faults.iter().map(|fault| fault.label.clone()).collect(),
            evidence: outcome.evidence.clone(),
            write_gap_ms: outcome.write_gap().map(millis),
            first_assignment_ms: outcome.first_assignment().map(millis),
            terms: outcome.terms(),
            rejected: rejected.collect(),
            restore: outcome.restored.clone(),
        }
    }
}
