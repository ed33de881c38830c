//! The report as a page: the summary, the distributions, the whole run's timeline, and each drill's trials.

use std::ops::Range;
use std::time::Duration;

use antfarm_report::{Block, Distribution, Lane, Mark, Page, Table, Timeline, Tone, format_ms, millis};

use super::{COLUMNS, DrillReport, LEGEND, Report};
use crate::outcome::{Outcome, length};
use crate::scenario::Scenario;
use crate::sightings::Kind;

/// A trial's timeline starts this long before its fault.
const LEAD_TIME: Duration = Duration::from_millis(100);

impl Report {
    pub(crate) fn page(&self) -> Page {
        let facts = [
            ("Cluster", self.cluster.clone()),
            ("Queens", self.queens.to_string()),
            ("Started", self.started_at.clone()),
            ("Acknowledged writes", self.totals.acknowledged_writes.to_string()),
            ("Budget", self.budget_ms.map_or("none".to_owned(), format_ms)),
            ("Antfarm", self.version.to_owned()),
            ("Drill id", self.id.clone()),
        ];
        let summary = Table { titles: COLUMNS.to_vec(), rows: self.rows().map(Vec::from).collect() };
        let mut blocks = vec![Block::Table(summary), Block::Paragraph(LEGEND.to_owned())];
        blocks.extend(self.distribution("Write gap", "The longest wait for a write.", Outcome::write_gap));
        let about = "From the leader's fault until a forager received work from the new epoch.";
        blocks.extend(self.distribution("First assignment", about, Outcome::first_assignment));
        blocks.extend(self.overview());
        self.drills.iter().for_each(|drill| blocks.extend(self.details(drill)));
        Page {
            title: "Antfarm drill".to_owned(),
            passed: self.passed,
            problems: self.problems(),
            facts: facts.map(|(name, value)| (name.to_owned(), value)).into(),
            blocks,
        }
    }

    fn outcomes_of(&self, drill: &DrillReport) -> impl Iterator<Item = &Outcome> {
        let name = drill.name;
        self.outcomes.iter().filter(move |outcome| outcome.scenario == name)
    }

    fn distribution(&self, heading: &str, about: &str, time: fn(&Outcome) -> Option<Duration>) -> Vec<Block> {
        let times = |drill| self.outcomes_of(drill).filter(|outcome| outcome.complete).filter_map(time).collect();
        let series: Vec<(String, Vec<Duration>)> =
            self.drills.iter().map(|drill| (drill.name.to_string(), times(drill))).collect();
        if series.iter().all(|(_, times)| times.is_empty()) {
            return Vec::new();
        }
        let budget = if self.budget.is_some() { " The dashed line is the budget." } else { "" };
        vec![
            Block::Heading(heading.to_owned()),
            Block::Paragraph(format!("{about} One dot per trial, and a bar at the median.{budget}")),
            Block::Distribution(Distribution { series, budget: self.budget }),
        ]
    }

    fn overview(&self) -> Vec<Block> {
        let Some((first, last)) = self.outcomes.first().zip(self.outcomes.last()) else { return Vec::new() };
        let faults = |drill: &DrillReport| lane(&drill.name.to_string(), self.outcomes_of(drill).flat_map(fault_marks));
        let mut lanes: Vec<Lane> = self.drills.iter().map(faults).collect();
        lanes.push(lane("write gaps", self.outcomes.iter().filter_map(gap_mark)));
        let timeline = Timeline { window: first.time.start..last.time.end, lanes };
        vec![Block::Heading("Timeline".to_owned()), Block::Timeline(timeline)]
    }

    fn details(&self, drill: &DrillReport) -> Vec<Block> {
        let worst = self.outcomes_of(drill).max_by_key(|outcome| (outcome.is_unsafe(), outcome.write_gap()));
        let Some(worst) = worst else { return Vec::new() };
        if drill.name == Scenario::Restore {
            let runs = drill.runs.iter().map(|run| Block::Paragraph(format!("Trial {}: {}", run.trial, run.evidence)));
            return std::iter::once(Block::Heading(drill.name.to_string())).chain(runs).collect();
        }
        let time = |ms: Option<f64>| ms.map_or("-".to_owned(), format_ms);
        let rows = drill.runs.iter().map(|run| {
            let times = [run.write_gap_ms, run.first_assignment_ms].map(time);
            [vec![run.trial.to_string()], times.into(), vec![run.terms.to_string(), run.evidence.clone()]].concat()
        });
        vec![
            Block::Heading(drill.name.to_string()),
            Block::Paragraph(format!("{}. The timeline shows trial {}, the worst.", drill.name.about(), worst.number)),
            Block::Timeline(trial_timeline(worst)),
            Block::Table(Table {
                titles: vec!["trial", "write gap", "first assignment", "terms", "evidence"],
                rows: rows.collect(),
            }),
        ]
    }
}

fn trial_timeline(outcome: &Outcome) -> Timeline {
    let start = outcome.faults.first().map_or(outcome.time.start, |fault| fault.time.start.saturating_sub(LEAD_TIME));
    let acks = outcome.writes.iter().map(|write| mark(write.acked..write.acked, "acknowledged".to_owned(), Tone::Good));
    let stale = outcome.sightings.iter().filter_map(|sighting| {
        let (verdict, tone) = match &sighting.kind {
            Kind::FirstAssignment => return None,
            Kind::Rejected { message, seen } => (format!("{message} rejected in epoch {seen}"), Tone::Good),
            Kind::AcceptedStale { seen } => (format!("assignment accepted in epoch {seen}"), Tone::Bad),
        };
        Some(mark(sighting.at..sighting.at, format!("from epoch {}: {verdict}", sighting.epoch), tone))
    });
    let lanes = [
        lane("fault", fault_marks(outcome)),
        lane("writes", acks.chain(gap_mark(outcome))),
        lane("assignments from", epoch_marks(outcome)),
        lane("stale messages", stale),
    ];
    Timeline {
        window: start..outcome.time.end,
        lanes: lanes.into_iter().filter(|lane| !lane.marks.is_empty()).collect(),
    }
}

/// Returns one timeline mark per leader. The old leader's mark ends at its fault, and each new leader's mark starts
/// with its first assignment.
fn epoch_marks(outcome: &Outcome) -> Vec<Mark> {
    let Some((old, _)) = outcome.leaders.first() else { return Vec::new() };
    let mut starts = vec![(outcome.time.start, *old)];
    for sighting in outcome.sightings.iter().filter(|sighting| sighting.kind == Kind::FirstAssignment) {
        if starts.iter().all(|(_, term)| *term < sighting.term) {
            starts.push((sighting.at, sighting.term));
        }
    }
    let marks = starts.iter().enumerate().map(|(position, (start, term))| {
        let next = starts.get(position + 1).map_or(outcome.time.end, |(next, _)| *next);
        let end =
            outcome.failover.as_ref().filter(|failover| failover.end == next).map_or(next, |failover| failover.start);
        let leader = outcome.leaders.iter().find(|(of, _)| of == term).map(|(_, leader)| format!(", queen {leader}"));
        mark(*start..end, format!("term {term}{}", leader.unwrap_or_default()), Tone::Neutral)
    });
    marks.collect()
}

fn fault_marks(outcome: &Outcome) -> impl Iterator<Item = Mark> {
    outcome.faults.iter().map(|fault| mark(fault.time.clone(), fault.label.clone(), Tone::Fault))
}

fn gap_mark(outcome: &Outcome) -> Option<Mark> {
    outcome.gap().map(|gap| mark(gap.clone(), format!("gap {}", format_ms(millis(length(&gap)))), Tone::Bad))
}

fn mark(time: Range<Duration>, label: String, tone: Tone) -> Mark {
    Mark { time, label, tone }
}

fn lane(name: &str, marks: impl IntoIterator<Item = Mark>) -> Lane {
    Lane { name: name.to_owned(), marks: marks.into_iter().collect() }
}
