//! Continues the past runs of a schedule with its current definition and their own dates.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_api::requests::{NoQuery, RerunRequest};
use antfarm_api::view;
use antfarm_api::views::{PastRun, Reruns, ScheduledAs};
use antfarm_calendar::Calendar;
use antfarm_model::{ScheduledTime, WallTime};
use antfarm_scheduler::{Command, GraphRecord, Reply, Rule, Run, RunKind, RunOutcome, ScheduleCommand, ScheduleRecord};
use axum::Json;
use axum::extract::Path;
use bytes::Bytes;

use super::runs::{bounds, past_times};
use super::schedule_id;
use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::problem::{Kind, Problem};

/// Continues the one run in a range, or lists all that are in it.
pub(crate) async fn rerun(api: Api, Path(id): Path<String>, _: NoQuery, body: Bytes) -> Result<Json<Reruns>, Problem> {
    let (id, request): (_, RerunRequest) = (schedule_id(&id)?, json(&body)?);
    api.require_level(Rule::Revisions.since(), "`schedule rerun`").await?;
    let (record, now) = (api.schedule(&id)?.record, api.wall_time());
    let calendar = Calendar::of(record.definition()).map_err(|error| Problem::conflict(error.to_string()))?;
    let range = bounds(&calendar, &request.from, &request.to)?;
    // The history also has the times of an earlier timing.
    let started = record.history().filter(|entry| entry.kind != RunKind::Manual).map(|entry| entry.times.first);
    let started: Vec<WallTime> = started.filter(|time| range.contains(time)).collect();
    let triggers = record.manual_runs().filter_map(|(run, repeats)| repeats.is_none().then_some(run));
    let triggers: Vec<Run> = triggers.collect();
    let (first, last) = (*range.start(), *range.end());
    let own = calendar.clone();
    let list = move || {
        let mut times: BTreeSet<ScheduledTime> = past_times(&own, range, now)?.into_iter().collect();
        times.extend(started.into_iter().map(|time| own.localize(time)));
        Ok::<_, Problem>(times)
    };
    let mut runs = Vec::new();
    for time in api.shared.env.blocking(list).await? {
        let run = Run { time: time.at, kind: RunKind::Scheduled };
        runs.extend(api.past_run(&record, time, run).await?.map(|run| (time, run)));
    }
    // A trigger's time has milliseconds. Without them, it matches if nothing else does.
    let is_exact = !runs.is_empty() || triggers.iter().any(|run| (first..=last).contains(&run.time));
    let rounded = |at: WallTime| if is_exact { at } else { WallTime(at.0 - at.0 % 1_000) };
    for run in triggers.into_iter().filter(|run| (first..=last).contains(&rounded(run.time))) {
        let time = calendar.localize(run.time);
        runs.extend(api.past_run(&record, time, run).await?.map(|run| (time, run)));
    }
    runs.sort_by_key(|(time, _)| time.at);
    match &mut runs[..] {
        _ if request.list_only => {}
        [(_, run)] if request.options.dry_run && matches!(run.state.as_str(), "queued" | "running" | "paused") => {}
        [(time, run)] => api.continue_run(&record, *time, run, &request).await?,
        [] => return Err(Problem::not_found(format!("the schedule {id} has no run at that time: backfill it"))),
        several => return Err(Problem::bad_request(format!("the range has {} runs: name one", several.len()))),
    }
    Ok(Json(view!(Reruns { runs: runs.into_iter().map(|(_, run)| run).collect() })))
}

impl Api {
    /// The schedule of a finished graph, and the time by which a rerun finds it.
    pub(crate) fn scheduled_as(&self, graph: &GraphRecord) -> Option<ScheduledAs> {
        graph.finished_at?;
        let (id, time) = self.shared.replica.read(|state| {
            let record = state.schedule(state.schedule_of(graph.no)?)?;
            Some((record.definition().id.to_string(), record.time_of(&graph.shape().graph().id)?))
        })?;
        Some(view!(ScheduledAs { id, time: time.to_string() }))
    }

    /// The latest graph with the dates of a run; `None` if it has had none.
    async fn past_run(
        &self,
        record: &ScheduleRecord,
        time: ScheduledTime,
        run: Run,
    ) -> Result<Option<PastRun>, Problem> {
        let repeat = record.repeat_of(time.at);
        let latest = repeat.unwrap_or(run);
        let id = latest.graph_id(record.definition());
        let view = |state: &str, run| {
            Some(view!(PastRun { time: time.local_time(), graph: id.to_string(), state: state.to_owned(), run }))
        };
        let current = self.shared.replica.read(|state| {
            let graph = state.graph_named(id.as_str())?;
            (state.schedule_of(graph.no) == Some(&record.definition().id)).then(|| (graph.state(), graph.run()))
        });
        if let Some((state, run)) = current {
            return Ok(view(state.as_str(), Some(run)));
        } else if latest.kind == RunKind::Manual && record.queue().any(|queued| queued == latest) {
            return Ok(view("queued", None));
        }
        let remembered = record.history().rev().find_map(|entry| match &entry.outcome {
            RunOutcome::Started { id: started, end, .. } if *started == id => Some(end.as_ref()?.0),
            RunOutcome::Started { .. } | RunOutcome::Skipped(_) | RunOutcome::Failed(_) => None,
        });
        let removed = || self.shared.replica.read(|state| state.removed_graph(&id).map(|summary| summary.state));
        Ok(match remembered.or_else(removed) {
            Some(state) => view(state.as_str(), None),
            None => match self.archived_state(id.as_str()).await? {
                Some(state) => view(&state, None),
                None => view("unknown", None).filter(|_| repeat.is_some() || record.has_run_for(time.at)),
            },
        })
    }

    async fn continue_run(
        &self,
        record: &ScheduleRecord,
        time: ScheduledTime,
        run: &mut PastRun,
        request: &RerunRequest,
    ) -> Result<(), Problem> {
        if run.run.is_none() {
            return self.repeat_run(record, time, run, request).await;
        }
        let (snapshot, limits) = (self.snapshot(&run.graph)?, self.shared.settings.current().limits);
        let (id, schedule) = (snapshot.graph.shape().graph().id.clone(), record.definition().clone());
        // A manual run keeps the values of its trigger. All others come from the schedule.
        let is_scheduled = id == schedule.run_id(time.at);
        let given = snapshot.graph.shape().params().filter(|_| !is_scheduled).map_or_default(|it| (**it).clone());
        let own = given.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect();
        let compile = move || schedule.with_params(&own, &limits)?.run_graph(id, time, &limits);
        let mut document = self.run_with_parse_permit(compile).await?.map_err(Problem::invalid)?;
        (document.bundle, document.params) = (record.bundle(), given);
        document.params.retain(|_, value| value.is_some());
        let retry = self.continue_graph(snapshot, &request.options, Some(document)).await?.view;
        (run.state, run.run, run.retry) = (retry.graph.state.clone(), retry.graph.run, Some(retry));
        Ok(())
    }

    /// Queues a manual run with the dates of one whose results are gone.
    async fn repeat_run(
        &self,
        record: &ScheduleRecord,
        time: ScheduledTime,
        run: &mut PastRun,
        request: &RerunRequest,
    ) -> Result<(), Problem> {
        if request.options.dry_run || run.state == "queued" {
            return Ok(());
        }
        if record.had_params(time.at) {
            return Err(Problem::conflict(format!(
                "{} has been archived or removed with the parameters of its trigger, so it cannot be repeated; \
                 `antfarm schedule trigger --param` starts a run with today's dates",
                run.graph
            )));
        } else if !request.repeat_all {
            let PastRun { graph, state, .. } = run;
            let detail = format!(
                "{graph} ({state}) has been archived or removed, so all its nodes would run again, including irrevocable \
                 ones, with new idempotency keys: confirm with --repeat-all"
            );
            return Err(Problem::new(Kind::ConfirmationRequired, detail));
        }
        let (id, request) = (record.definition().id.clone(), self.shared.env.random());
        let command = ScheduleCommand::TriggerRun { id, request, params: BTreeMap::new(), repeats: Some(time.at) };
        let Reply::Triggered { run: queued, .. } = self.propose(Command::Schedule(command)).await? else {
            return Err(Problem::outcome_unknown());
        };
        (run.graph, run.state) = (queued.graph_id(record.definition()).to_string(), "queued".to_owned());
        Ok(())
    }
}
