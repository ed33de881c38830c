//! `antfarm schedule list` and `show`: schedules with their next times and recent runs.

use antfarm_client::views::{RunView, Schedule, ScheduleHealth};
use antfarm_client::{Client, Page};
use clap::Args;
use serde_json::json;

use crate::console::Console;
use crate::output::words::{self, or_dash};
use crate::pages;
use crate::table::{self, Table};

/// List schedules
///
/// Shows each schedule's timing, its next time, the state of its last run and its health.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/schedule-list.txt"))]
pub(super) struct List {
    /// List only schedules in this state; `unhealthy` means active, and failing or late
    #[arg(long, value_name = "STATE", value_parser = ["active", "paused", "unhealthy"])]
    state: Option<String>,
}

/// Show a schedule, its next five times and its recent runs
///
/// Times are in the schedule's time zone. A skipped run has its reason. With --json, the result also contains the graph.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/schedule-show.txt"))]
pub(super) struct Show {
    /// The schedule
    id: String,
    /// Maximum number of history entries to print; --json has all
    #[arg(long, value_name = "N", default_value_t = 10)]
    limit: usize,
}

impl List {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<()> {
        let schedules = all(client, self.state.clone()).await?;
        let mut table = Table::new(&[
            "schedule",
            "state",
            "timing",
            "timezone",
            "next",
            "running",
            "queued",
            "last",
            "health",
            "last success",
        ]);
        for schedule in &schedules {
            table.row([
                schedule.id.clone(),
                state(schedule),
                timing(schedule),
                schedule.timezone.clone(),
                or_dash(schedule.next.first().filter(|_| !schedule.paused)),
                schedule.running.to_string(),
                schedule.queued.to_string(),
                or_dash(schedule.last.as_ref().map(|run| &run.state)),
                or_dash(schedule.health.as_ref().map(health)),
                or_dash(schedule.health.as_ref().and_then(|health| health.last_success.as_ref())),
            ]);
        }
        console.result(&json!({"schedules": schedules}), || table.render())?;
        if schedules.is_empty() && self.state.is_none() {
            console.hint("no schedules; create one with `antfarm schedule apply FILE`");
        }
        Ok(())
    }
}

/// Reads every page of the schedules in `state`, or of all schedules.
pub(super) async fn all(client: &Client, state: Option<String>) -> anyhow::Result<Vec<Schedule>> {
    let fetch = async |page: &Page| client.list_schedules(page).await.map(|list| (list.schedules, list.next));
    Ok(pages::all(Page { state, ..Page::default() }, fetch).await?)
}

impl Show {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<()> {
        let schedule = client.show_schedule(&self.id).await?;
        let runs = schedule.history.as_deref().unwrap_or_default();
        console.result(&schedule, || summary(&schedule) + &history(&runs[..runs.len().min(self.limit)]))
    }
}

/// Describes the schedule's next run for a message, such as `next run at TIME`.
pub(super) fn next_run(schedule: &Schedule) -> String {
    match schedule.next.first() {
        _ if schedule.paused => "it is paused".to_owned(),
        Some(time) => format!("next run at {time}"),
        None => "no further run is scheduled".to_owned(),
    }
}

fn summary(schedule: &Schedule) -> String {
    let Schedule { params, blocked_by, bundle, .. } = schedule;
    let mut fields = vec![
        ("schedule", schedule.id.clone()),
        ("state", state(schedule)),
        ("timing", timing(schedule)),
        ("timezone", schedule.timezone.clone()),
        ("overlap", schedule.overlap.clone()),
        ("catch_up", schedule.catch_up.clone()),
    ];
    fields.extend(schedule.expect_within.clone().map(|span| ("expect_within", span)));
    if let Some(ScheduleHealth { status, detail, last_success, .. }) = &schedule.health {
        fields.push(("health", detail.as_ref().map_or_else(|| status.clone(), |detail| format!("{status}: {detail}"))));
        fields.extend(last_success.clone().map(|at| ("last success", at)));
    }
    if let Some(params) = params.as_ref().filter(|params| !params.is_empty()) {
        let params = params.iter().map(|(name, value)| format!("{name}={}", table::shortened(value, 60)));
        fields.push(("params", params.collect::<Vec<_>>().join("\n")));
    }
    fields.extend(bundle.clone().map(|digest| ("bundle", digest)));
    let totals = schedule.totals;
    fields.push(("now", format!("{} running, {} queued", schedule.running, schedule.queued)));
    if !blocked_by.is_empty() {
        let blockers: Vec<&str> = blocked_by.iter().map(|blocker| blocker.detail.as_str()).collect();
        fields.push(("blocked by", blockers.join("\n")));
    }
    fields.extend([
        ("total", format!("{} started, {} skipped, {} refused", totals.started, totals.skipped, totals.refused)),
        (if schedule.paused { "next, if resumed" } else { "next" }, schedule.next.join("\n")),
    ]);
    table::fields(&fields)
}

fn history(runs: &[RunView]) -> String {
    if runs.is_empty() {
        return String::new();
    }
    let mut table = Table::new(&["time", "kind", "state", "graph or reason"]);
    for run in runs {
        table.row([
            run.time.clone(),
            run.kind.clone(),
            run.state.clone(),
            run.graph.clone().unwrap_or_else(|| reason(run)),
        ]);
    }
    format!("\n{}", table.render())
}

fn reason(run: &RunView) -> String {
    let reason = match run.reason.as_deref().unwrap_or_default() {
        "overlap" => "overlap: an earlier run was unfinished",
        "queue_full" => "queue_full: too many runs were waiting",
        "missed" => "missed: the cluster was unavailable",
        "restored" => "restored: the previous cluster may have run it",
        other => other,
    };
    let Some(until) = &run.until else { return reason.to_owned() };
    let at_least = if run.count_is_exact { "" } else { "at least " };
    format!("{reason} ({at_least}{}, through {until})", words::count(run.count, "run"))
}

fn health(ScheduleHealth { status, failures_in_a_row, .. }: &ScheduleHealth) -> String {
    if *failures_in_a_row > 1 { format!("{status} ({failures_in_a_row} failures)") } else { status.clone() }
}

fn state(schedule: &Schedule) -> String {
    let paused = if schedule.paused_by_restore { "paused by restore" } else { "paused" };
    if schedule.paused { paused } else { "active" }.to_owned()
}

fn timing(schedule: &Schedule) -> String {
    schedule.every.as_ref().map_or_else(|| or_dash(schedule.cron.as_ref()), |every| format!("every {every}"))
}
