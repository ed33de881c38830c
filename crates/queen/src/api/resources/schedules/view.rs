//! Builds the API views of a schedule, with times in the schedule's time zone.

use antfarm_api::view;
use antfarm_api::views::{BlockerView, JsonText, RunTotalsView, RunView, Schedule, ScheduleHealth};
use antfarm_calendar::Calendar;
use antfarm_model::{Timing, WallTime};
use antfarm_scheduler::{Blocker, Run, RunKind, RunOutcome, RunRecord, ScheduleRecord, State, Times};

/// The number of upcoming times in a view.
const NEXT_TIMES: usize = 5;

/// A copy of a schedule, so that its calendar is evaluated without holding the state lock.
pub(super) struct Snapshot {
    pub(super) record: ScheduleRecord,
    /// The number of the schedule's unfinished graphs.
    pub(super) running: usize,
    blockers: Vec<Blocker>,
}

/// Formats times in a schedule's time zone, or in UTC if this queen's time zone database lacks that zone.
struct Zone(Option<Calendar>);

impl Snapshot {
    pub(super) fn new(state: &State, record: &ScheduleRecord) -> Self {
        let id = &record.definition().id;
        Self {
            record: record.clone(),
            running: state.unfinished_runs(id).count(),
            blockers: state.schedule_blockers(id),
        }
    }

    pub(super) fn view(&self, now: WallTime) -> Schedule {
        let (record, definition, zone) = (&self.record, self.record.definition(), self.zone());
        let (cron, every) = match &definition.timing {
            Timing::Cron(expression) => (Some(expression.to_string()), None),
            Timing::Every(span) => (None, Some(span.to_string())),
        };
        let next = zone.0.iter().flat_map(|calendar| calendar.times_after(now.max(record.cursor())));
        let (totals, health) = (record.totals(), record.health(now));
        let health = view!(ScheduleHealth {
            status: health.status.as_str().to_owned(),
            last_success: health.streak.last_success.map(|at| at.to_string()),
            failures_in_a_row: health.streak.failures,
            detail: health.detail,
        });
        view!(Schedule {
            id: definition.id.to_string(),
            paused: record.is_paused(),
            paused_by_restore: record.is_paused_by_restore(),
            cron,
            every,
            timezone: definition.timezone.to_string(),
            overlap: definition.overlap.as_str().to_owned(),
            catch_up: definition.catch_up.as_str().to_owned(),
            next: next.take(NEXT_TIMES).map(antfarm_model::ScheduledTime::local_time).collect(),
            running: self.running as u64,
            queued: record.queue().len() as u64,
            totals: RunTotalsView { started: totals.started, skipped: totals.skipped, refused: totals.failed },
            last: record.history().next_back().map(|entry| zone.entry(entry)),
            expect_within: record.expect_within().map(|span| span.to_string()),
            health: Some(health),
            created_at: record.created_at().to_string(),
            updated_at: record.updated_at().to_string(),
        })
    }

    /// The view with all fields.
    pub(super) fn full_view(&self, now: WallTime) -> Schedule {
        let blocker = |blocker: &Blocker| BlockerView {
            graph: blocker.graph.to_string(),
            node: blocker.node.clone(),
            forager: blocker.forager.as_ref().map(ToString::to_string),
            detail: blocker.to_string(),
        };
        let (definition, zone, mut view) = (self.record.definition(), self.zone(), self.view(now));
        view.params = Some(definition.params.clone());
        view.graph = Some(JsonText::shared(definition.graph.clone()));
        view.history = Some(self.record.history().rev().map(|entry| zone.entry(entry)).collect());
        view.tzdb = Some(antfarm_calendar::tzdb_version().to_owned());
        view.blocked_by = self.blockers.iter().map(blocker).collect();
        view.queue = self.record.queue().map(|run| run.graph_id(definition).to_string()).collect();
        view.bundle = self.record.bundle().map(|digest| digest.to_string());
        view
    }

    pub(super) fn is_queued(&self, run: Run) -> bool {
        self.record.queue().any(|queued| queued == run)
    }

    /// The state of one run. It is `unknown` once the run has left both the queue and the history.
    pub(super) fn run(&self, run: Run) -> RunView {
        let zone = self.zone();
        let covers =
            |entry: &&RunRecord| entry.kind == run.kind && (entry.times.first..=entry.times.last).contains(&run.time);
        if let Some(entry) = self.record.history().rev().find(covers) {
            return zone.entry(&RunRecord { times: Times::one(run.time), ..entry.clone() });
        }
        let state = if self.is_queued(run) { "queued" } else { "unknown" };
        let graph = Some(run.graph_id(self.record.definition()).to_string());
        RunView { graph, ..zone.run(Times::one(run.time), run.kind, state) }
    }

    fn zone(&self) -> Zone {
        Zone(Calendar::of(self.record.definition()).ok())
    }
}

impl Zone {
    fn entry(&self, RunRecord { times, kind, outcome }: &RunRecord) -> RunView {
        let run = |state| self.run(*times, *kind, state);
        match outcome {
            RunOutcome::Started { id, at, end, .. } => RunView {
                graph: Some(id.to_string()),
                started_at: Some(at.to_string()),
                finished_at: end.map(|(_, at)| at.to_string()),
                ..run(end.map_or("running", |(state, _)| state.as_str()))
            },
            RunOutcome::Skipped(reason) => RunView { reason: Some(reason.as_str().to_owned()), ..run("skipped") },
            RunOutcome::Failed(cause) => RunView { reason: Some(cause.to_string()), ..run("refused") },
        }
    }

    fn run(&self, times: Times, kind: RunKind, state: &str) -> RunView {
        RunView {
            time: self.format(times.first),
            until: (times.count > 1).then(|| self.format(times.last)),
            count: times.count,
            count_is_exact: times.is_exact,
            kind: kind.as_str().to_owned(),
            state: state.to_owned(),
            graph: None,
            reason: None,
            started_at: None,
            finished_at: None,
        }
    }

    fn format(&self, at: WallTime) -> String {
        self.0.as_ref().map_or_else(|| at.to_string(), |calendar| calendar.localize(at).local_time())
    }
}
