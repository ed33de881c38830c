//! The routes that request runs of a schedule: trigger and backfill.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use antfarm_api::requests::{BackfillRequest, NoQuery, TriggerRunRequest};
use antfarm_api::views::{Backfilled, TriggeredRun};
use antfarm_calendar::Calendar;
use antfarm_model::{Fault, Limits, Name, Overlap, ScheduledTime, WallTime};
use antfarm_scheduler::{Command, Reply, Rule, ScheduleCommand, ScheduleRecord};
use axum::Json;
use axum::extract::Path;
use bytes::Bytes;
use tokio::time::{Instant, timeout_at};

use super::schedule_id;
use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::submit::unknown_tools_in_graph;
use crate::capacity::Reservation;
use crate::capacity::watermarks::Demand;
use crate::leader::schedules::encode_run;

/// How long a trigger waits for its run to start, so that the client can read the graph immediately.
const START_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn trigger(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<TriggeredRun>, Problem> {
    let (id, TriggerRunRequest { request_id, params }) = (schedule_id(&id)?, json(&body)?);
    let request = request_id.unwrap_or_else(|| api.shared.env.random());
    let reservation = api.admit_params(&id, request, &params).await?;
    let command = Command::Schedule(ScheduleCommand::TriggerRun { id: id.clone(), request, params, repeats: None });
    let Reply::Triggered { run, new } = api.propose(command).await? else { return Err(Problem::outcome_unknown()) };
    drop(reservation);
    let (mut applied, deadline) = (api.shared.replica.applied(), Instant::now() + START_TIMEOUT);
    loop {
        applied.mark_unchanged();
        let schedule = api.schedule(&id)?;
        let is_blocked = schedule.running > 0 && schedule.record.definition().overlap != Overlap::Allow;
        let is_starting = schedule.is_queued(run) && !is_blocked && Instant::now() < deadline;
        if !is_starting || !matches!(timeout_at(deadline, applied.changed()).await, Ok(Ok(()))) {
            return Ok(Json(TriggeredRun { run: schedule.run(run), new }));
        }
    }
}

impl Api {
    /// Validates a trigger's parameters, and reserves room for them.
    async fn admit_params(
        &self,
        id: &Name,
        request: u64,
        params: &BTreeMap<String, String>,
    ) -> Result<Option<Reservation>, Problem> {
        if params.is_empty() || self.earlier_reply().is_some() {
            return Ok(None);
        }
        self.require_level(Rule::TriggerParams.since(), "parameters in a trigger").await?;
        ScheduleCommand::check_params(params)?;
        let record = self.schedule(id)?.record;
        // A resent request must get its run, even if the schedule has changed or the cluster has filled up since.
        if record.triggered_by(request).is_some() {
            return Ok(None);
        }
        let (limits, tools, now) = (self.shared.settings.current().limits, self.known_tools(), self.wall_time());
        let params = params.clone();
        let check = move || check_run(&record, &params, now, &limits, &tools);
        self.run_with_parse_permit(check).await?.map_err(Problem::invalid)?;
        let bytes = ScheduleRecord::MAX_PARAMS_BYTES as u64;
        let admitted = self.shared.capacity.admit(Demand { state_bytes: bytes, log_bytes: bytes }).await;
        admitted.map(Some).map_err(|shortage| self.no_room("the parameters of this run", shortage))
    }
}

/// Checks the graph that a run with `params` would submit at `now`.
fn check_run(
    record: &ScheduleRecord,
    params: &BTreeMap<String, String>,
    now: WallTime,
    limits: &Limits,
    tools: &[String],
) -> Result<(), Vec<Fault>> {
    // Positions would refer to the stored copy of the graph, which the caller does not have.
    let unplaced = |errors: Vec<Fault>| errors.into_iter().map(|it| Fault { position: None, ..it }).collect::<Vec<_>>();
    let schedule = record.definition().with_params(params, limits).map_err(unplaced)?;
    let time = Calendar::of(&schedule).map_or(ScheduledTime::utc(now), |calendar| calendar.localize(now));
    let graph = schedule.run_graph(schedule.manual_run_id(now), time, limits).map_err(unplaced)?;
    let unknown = unknown_tools_in_graph(&graph, tools);
    if !unknown.is_empty() {
        return Err(unknown);
    }
    let invalid = |message| vec![Fault { path: "params".to_owned(), position: None, message }];
    encode_run(graph, record.bundle(), limits).map(drop).map_err(invalid)
}

pub(crate) async fn backfill(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<Backfilled>, Problem> {
    let (id, request): (_, BackfillRequest) = (schedule_id(&id)?, json(&body)?);
    let (record, now, dry_run) = (api.schedule(&id)?.record, api.wall_time(), request.dry_run);
    let calendar = Calendar::of(record.definition()).map_err(|error| Problem::conflict(error.to_string()))?;
    let times = api
        .shared
        .env
        .blocking(move || past_times(&calendar, bounds(&calendar, &request.from, &request.to)?, now))
        .await?;
    let mut done = Backfilled { times: times.iter().map(|time| time.local_time()).collect(), queued: 0, existing: 0 };
    if !dry_run && !times.is_empty() {
        let times = times.iter().map(|time| time.at).collect();
        let command = Command::Schedule(ScheduleCommand::Backfill { id, version: record.version(), times });
        let Reply::Backfilled { queued, existing } = api.propose(command).await? else {
            return Err(Problem::outcome_unknown());
        };
        (done.queued, done.existing) = (queued as u64, existing as u64);
    }
    Ok(Json(done))
}

pub(super) fn bounds(calendar: &Calendar, from: &str, to: &str) -> Result<RangeInclusive<WallTime>, Problem> {
    let from = calendar.start_of(from).map_err(|why| Problem::bad_request(format!("from: {why}")))?;
    let to = calendar.end_of(to).map_err(|why| Problem::bad_request(format!("to: {why}")))?;
    if from > to {
        return Err(Problem::bad_request(format!("the range starts at {from}, after its end at {to}")));
    }
    Ok(from..=to)
}

pub(super) fn past_times(
    calendar: &Calendar,
    range: RangeInclusive<WallTime>,
    now: WallTime,
) -> Result<Vec<ScheduledTime>, Problem> {
    const MAX_TIMES: usize = ScheduleRecord::MAX_BACKFILL;
    let (from, to) = range.into_inner();
    let times = calendar.times_after(WallTime(from.0.saturating_sub(1))).take_while(|time| time.at <= to.min(now));
    let times: Vec<ScheduledTime> = times.take(MAX_TIMES + 1).collect();
    if times.len() > MAX_TIMES {
        let last = times[MAX_TIMES - 1].local_time();
        return Err(Problem::bad_request(format!("a backfill has at most {MAX_TIMES} times; end this one at {last}")));
    }
    Ok(times)
}
