//! The measurements and violations of one trial.

use std::ops::Range;
use std::time::Duration;

use antfarm_report::{Write, format_ms, longest_gap, millis};
use serde::Serialize;

use crate::restore::Restored;
use crate::scenario::Scenario;
use crate::sightings::{Kind, Sighting};

/// The result of one trial. All times are on this host's monotonic clock.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) scenario: Scenario,
    pub(crate) number: u32,
    pub(crate) time: Range<Duration>,
    /// Whether the fault was confirmed, the cluster recovered, and the canaries were checked.
    pub(crate) complete: bool,
    /// How the fault was confirmed, or why it was not.
    pub(crate) evidence: String,
    pub(crate) faults: Vec<Fault>,
    /// When the leader's fault began, and when a forager received the next epoch's first assignment.
    pub(crate) failover: Option<Range<Duration>>,
    /// Pairs of term and leader: one from before the fault and, if the cluster recovered, one from afterwards.
    pub(crate) leaders: Vec<(u64, u64)>,
    pub(crate) writes: Vec<Write>,
    /// The write that was still unacknowledged when the trial ended, if any.
    pub(crate) unacknowledged: Option<Write>,
    pub(crate) sightings: Vec<Sighting>,
    /// The number of attempts that the cluster correctly started again after a lease had ended.
    pub(crate) reissued: usize,
    pub(crate) violations: Vec<Violation>,
    pub(crate) restored: Option<Restored>,
}

#[derive(Debug, Clone)]
pub(crate) struct Fault {
    /// A description of the fault, such as `kill queen 2`.
    pub(crate) label: String,
    pub(crate) time: Range<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Violation {
    pub(crate) kind: ViolationKind,
    pub(crate) drill: Scenario,
    pub(crate) trial: u32,
    pub(crate) message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ViolationKind {
    LostWrite,
    DuplicateStart,
    StaleEpochAccepted,
    WriteWithoutQuorum,
    CanaryFailed,
    BudgetMissed,
    RestoreFailed,
}

impl ViolationKind {
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::LostWrite => "lost write",
            Self::DuplicateStart => "duplicate start",
            Self::StaleEpochAccepted => "stale epoch accepted",
            Self::WriteWithoutQuorum => "write without quorum",
            Self::CanaryFailed => "canary failed",
            Self::BudgetMissed => "budget missed",
            Self::RestoreFailed => "unusable backup",
        }
    }
}

pub(crate) fn length(time: &Range<Duration>) -> Duration {
    time.end.saturating_sub(time.start)
}

impl Outcome {
    pub(crate) fn new(scenario: Scenario, number: u32, start: Duration) -> Self {
        Self {
            scenario,
            number,
            time: start..start,
            complete: false,
            evidence: String::new(),
            faults: Vec::new(),
            failover: None,
            leaders: Vec::new(),
            writes: Vec::new(),
            unacknowledged: None,
            sightings: Vec::new(),
            reissued: 0,
            violations: Vec::new(),
            restored: None,
        }
    }

    pub(crate) fn violate(&mut self, kind: ViolationKind, message: String) {
        self.violations.push(Violation { kind, drill: self.scenario, trial: self.number, message });
    }

    pub(crate) fn count(&self, kind: ViolationKind) -> usize {
        self.violations.iter().filter(|violation| violation.kind == kind).count()
    }

    /// Whether the trial broke a safety guarantee, as opposed to only exceeding a time budget or lacking a backup.
    pub(crate) fn is_unsafe(&self) -> bool {
        self.violations.len() > self.count(ViolationKind::BudgetMissed) + self.count(ViolationKind::RestoreFailed)
    }

    /// The longest wait for a write, from the first fault to the end of the recovery.
    pub(crate) fn gap(&self) -> Option<Range<Duration>> {
        let writes: Vec<Write> = self.writes.iter().chain(&self.unacknowledged).copied().collect();
        longest_gap(&writes, &(self.faults.first()?.time.start..self.time.end))
    }

    /// The longest time without an acknowledgement, whether or not a write was waiting.
    pub(crate) fn longest_ack_interval(&self) -> Duration {
        let acks = || self.writes.iter().map(|write| write.acked);
        let intervals = std::iter::once(self.time.start).chain(acks()).zip(acks().chain([self.time.end]));
        intervals.map(|(start, end)| end.saturating_sub(start)).max().unwrap_or_default()
    }

    pub(crate) fn write_gap(&self) -> Option<Duration> {
        self.gap().as_ref().map(length)
    }

    pub(crate) fn first_assignment(&self) -> Option<Duration> {
        self.failover.as_ref().map(length)
    }

    pub(crate) fn terms(&self) -> u64 {
        self.leaders.first().zip(self.leaders.last()).map_or(0, |(first, last)| last.0.saturating_sub(first.0))
    }

    pub(crate) fn rejections(&self) -> impl Iterator<Item = &Sighting> {
        self.sightings.iter().filter(|sighting| matches!(sighting.kind, Kind::Rejected { .. }))
    }

    pub(crate) fn check_budget(&mut self, budget: Duration) {
        let times =
            [("the write gap", self.write_gap()), ("the time to the first assignment", self.first_assignment())];
        let worst = times.into_iter().filter_map(|(what, time)| Some((time?, what))).max();
        if let Some((time, what)) = worst.filter(|(time, _)| *time > budget) {
            let (time, budget) = (format_ms(millis(time)), format_ms(millis(budget)));
            self.violate(ViolationKind::BudgetMissed, format!("{what} was {time}, and the budget is {budget}"));
        }
    }

    /// Summarizes the trial in one line, for progress output.
    pub(crate) fn line(&self) -> String {
        let times = [("write gap", self.write_gap()), ("first assignment", self.first_assignment())];
        let mut parts: Vec<String> =
            times.iter().filter_map(|(what, time)| Some(format!("{what} {}", format_ms(millis((*time)?))))).collect();
        parts.extend(self.violations.iter().map(|violation| violation.kind.title().to_uppercase()));
        parts.dedup();
        if parts.is_empty() { self.evidence.clone() } else { format!("{}; {}", parts.join(", "), self.evidence) }
    }
}
