//! The routes that request runs of a schedule: trigger and backfill.

use std::time::Duration;

use antfarm_api::requests::{BackfillRequest, NoQuery, TriggerRequest};
use antfarm_api::views::{Backfilled, TriggeredRun};
use antfarm_calendar::Calendar;
use antfarm_model::{Overlap, ScheduledTime, WallTime};
use antfarm_scheduler::{Command, Reply, ScheduleCommand, ScheduleRecord};
use axum::Json;
use axum::extract::Path;
use bytes::Bytes;
use tokio::time::{Instant, timeout_at};

use super::schedule_id;
use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::problem::Problem;

/// How long a trigger waits for its run to start, so that the client can read the graph immediately.
const START_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn trigger(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<TriggeredRun>, Problem> {
    let (id, TriggerRequest { request_id }) = (schedule_id(&id)?, json(&body)?);
    let request = request_id.unwrap_or_else(|| api.shared.env.random());
    let command = Command::Schedule(ScheduleCommand::Trigger { id: id.clone(), request });
    let Reply::Triggered { run, new } = api.propose(command).await? else { return Err(Problem::outcome_unknown()) };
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

pub(crate) async fn backfill(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<Backfilled>, Problem> {
    let (id, request): (_, BackfillRequest) = (schedule_id(&id)?, json(&body)?);
    let (record, now, dry_run) = (api.schedule(&id)?.record, api.wall_time(), request.dry_run);
    let calendar = Calendar::of(record.definition()).map_err(|error| Problem::conflict(error.to_string()))?;
    let times = api.shared.env.blocking(move || past_times(&calendar, &request, now)).await?;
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

fn past_times(calendar: &Calendar, request: &BackfillRequest, now: WallTime) -> Result<Vec<ScheduledTime>, Problem> {
    const MAX_TIMES: usize = ScheduleRecord::MAX_BACKFILL;
    let from = calendar.start_of(&request.from).map_err(|why| Problem::bad_request(format!("from: {why}")))?;
    let to = calendar.end_of(&request.to).map_err(|why| Problem::bad_request(format!("to: {why}")))?;
    if from > to {
        return Err(Problem::bad_request(format!("the range starts at {from}, after its end at {to}")));
    }
    let times = calendar.times_after(WallTime(from.0.saturating_sub(1))).take_while(|time| time.at <= to.min(now));
    let times: Vec<ScheduledTime> = times.take(MAX_TIMES + 1).collect();
    if times.len() > MAX_TIMES {
        let last = times[MAX_TIMES - 1].local_time();
        return Err(Problem::bad_request(format!("a backfill has at most {MAX_TIMES} times; end this one at {last}")));
    }
    Ok(times)
}
