//! The routes that define, read, pause and delete schedules.

mod rerun;
mod runs;
mod view;

use std::sync::Arc;

use antfarm_api::requests::{BundleQuery, NoQuery, Page};
use antfarm_api::views::{self, ScheduleChange, ScheduleList, WarningView};
use antfarm_api::{ScheduleFilter, view};
use antfarm_model::document::{self, Format, ReadOptions, ScheduleFile};
use antfarm_model::{
    ContentDigest, Fault, FeatureLevel, Limits, Name, Schedule, ScheduledTime, Span, Timing, WallTime,
};
use antfarm_scheduler::{Command, HealthStatus, Refusal, Reply, ScheduleCommand, ScheduleRecord};
use axum::Json;
use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode, header};
use bytes::Bytes;

pub(crate) use self::rerun::rerun;
pub(crate) use self::runs::{backfill, trigger};
use self::view::Snapshot;
use crate::api::Api;
use crate::api::http::extract::{Params, page_limit, state_filter};
use crate::api::http::problem::Problem;
use crate::api::resources::bundles::query_digest;
use crate::api::resources::graphs::approvers::Approvers;
use crate::api::resources::graphs::requests::Requests;
use crate::api::resources::graphs::submit::{unknown_tools_in_graph, unknown_tools_in_tree};
use crate::api::resources::store::requirements::first_producer;
use crate::capacity::watermarks::Demand;
use crate::leader::schedules::build_graph;

/// Lists schedules by id. The `after` cursor is a schedule id.
pub(crate) async fn list(api: Api, Params(page): Params<Page>) -> Result<Json<ScheduleList>, Problem> {
    let limit = page_limit(&page)?;
    let (filter, now) = (state_filter(&page, ScheduleFilter::ALL)?, api.wall_time());
    let is_wanted = |record: &&ScheduleRecord| {
        filter.is_none_or(|filter| record.is_paused() == (filter == ScheduleFilter::Paused))
            && (filter != Some(ScheduleFilter::Unhealthy) || record.health(now).status != HealthStatus::Ok)
    };
    let (shown, has_more) = api.shared.replica.read(|state| {
        let mut records = state.schedules_after(page.after.as_deref().unwrap_or_default()).filter(is_wanted);
        let shown: Vec<Snapshot> = records.by_ref().take(limit).map(|record| Snapshot::new(state, record)).collect();
        (shown, records.next().is_some())
    });
    let views = move || shown.iter().map(|schedule| schedule.view(now)).collect::<Vec<_>>();
    let schedules = api.shared.env.blocking(views).await;
    let next = schedules.last().filter(|_| has_more).map(|last| last.id.clone());
    Ok(Json(view!(ScheduleList { schedules, next })))
}

pub(crate) async fn show(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<Json<views::Schedule>, Problem> {
    Ok(Json(api.schedule(&schedule_id(&id)?)?.full_view(api.wall_time())))
}

/// Creates a schedule (201) or replaces an existing one (200).
pub(crate) async fn put(
    api: Api,
    Path(id): Path<String>,
    Params(query): Params<BundleQuery>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<(StatusCode, Json<ScheduleChange>), Problem> {
    let id = Name::new(&id).map_err(|why| Problem::bad_request(format!("invalid id: {why}")))?;
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let mut options = ReadOptions::new(content_type.map_or(Format::Detect, Format::of_media_type));
    let bundle = query.bundle.as_deref().map(query_digest).transpose()?;
    (options.id, options.bundle) = (Some(id.clone()), bundle);
    let (limits, tools, now) = (api.shared.settings.current().limits, api.known_tools(), api.wall_time());
    let (may_expand, _room) = (document::may_expand(&body), api.reserve_for_document(&body).await?);
    let read = move || read(&body, &options, &limits, &tools, now);
    let read = if may_expand { api.run_with_parse_permit(read).await? } else { api.shared.env.blocking(read).await };
    let Checked { schedule, expect_within, mut warnings, producer, datasets, newest_feature, requests, approvers } =
        read.map_err(Problem::invalid)?;
    if let Some((level, feature)) = newest_feature {
        api.require_level(level, &feature).await?;
    }
    let about_timing = antfarm_calendar::warnings(&schedule.timing, &schedule.timezone, now);
    warnings.extend(api.approver_warnings(&approvers));
    warnings.extend(api.shared.replica.read(|state| requests.warnings(state, &api.shared.store)));

    let is_same = |old: &ScheduleRecord| {
        **old.definition() == schedule && (old.bundle(), old.expect_within()) == (bundle, expect_within)
    };
    let is_stored = api.shared.replica.read(|state| state.schedule(&id).is_some_and(is_same));
    if bundle.is_some() || producer.is_some() {
        api.require_files_level().await?;
    }
    if let Some(producer) = &producer
        && !is_stored
        && api.earlier_reply().is_none()
    {
        api.require_store(producer)?;
    }
    api.require_listed(bundle, datasets)?;
    let command = ScheduleCommand::Apply { definition: Arc::new(schedule), bundle, expect_within };
    let bytes = command.size() as u64;
    let _reservation = match api.shared.capacity.admit(Demand { state_bytes: bytes, log_bytes: bytes }).await {
        Err(shortage) if !is_stored => {
            return Err(api.no_room(&format!("schedule {id}"), shortage));
        }
        reservation => reservation.ok(),
    };
    let Reply::SchedulePut { created, changed } = api.propose(Command::Schedule(command)).await? else {
        return Err(Problem::outcome_unknown());
    };
    let warnings = about_timing.into_iter().chain(warnings.into_iter().map(ScheduleFile::in_graph));
    let warnings = warnings.map(|Fault { path, message, .. }| WarningView { path, message }).collect();
    let applied =
        view!(ScheduleChange { schedule: api.schedule(&id)?.view(api.wall_time()), created, changed, warnings });
    Ok((if created { StatusCode::CREATED } else { StatusCode::OK }, Json(applied)))
}

pub(crate) async fn pause(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<Json<views::Schedule>, Problem> {
    api.change_schedule(&id, ScheduleCommand::Pause).await
}

pub(crate) async fn resume(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<Json<views::Schedule>, Problem> {
    api.change_schedule(&id, ScheduleCommand::Resume).await
}

pub(crate) async fn delete(api: Api, Path(id): Path<String>, _: NoQuery) -> Result<StatusCode, Problem> {
    api.propose(Command::Schedule(ScheduleCommand::Delete(schedule_id(&id)?))).await?;
    Ok(StatusCode::NO_CONTENT)
}

impl Api {
    async fn change_schedule(
        &self,
        id: &str,
        change: fn(Name) -> ScheduleCommand,
    ) -> Result<Json<views::Schedule>, Problem> {
        let id = schedule_id(id)?;
        self.propose(Command::Schedule(change(id.clone()))).await?;
        Ok(Json(self.schedule(&id)?.view(self.wall_time())))
    }

    fn schedule(&self, id: &Name) -> Result<Snapshot, Refusal> {
        let found = self.shared.replica.read(|state| state.schedule(id).map(|record| Snapshot::new(state, record)));
        found.ok_or_else(|| Refusal::UnknownSchedule(id.clone()))
    }

    /// The leader's wall time, or this queen's own clock during a stale read on a follower.
    fn wall_time(&self) -> WallTime {
        self.shared.published_liveness().map_or_else(|| WallTime(self.shared.env.wall_ms()), |(_, now)| now.wall)
    }
}

fn schedule_id(text: &str) -> Result<Name, Problem> {
    Name::new(text).map_err(|why| Problem::not_found(format!("there is no schedule with that id: {why}")))
}

/// A validated schedule, ready to propose.
struct Checked {
    schedule: Schedule,
    expect_within: Option<Span>,
    /// Warnings about the schedule's graph, with paths relative to the graph.
    warnings: Vec<Fault>,
    requests: Requests,
    /// The first node with `outputs`.
    producer: Option<Name>,
    /// Each dataset that a node takes.
    datasets: Vec<(Name, ContentDigest)>,
    /// Describes text in the schedule that an older leader could not parse, with the level that it needs.
    newest_feature: Option<(FeatureLevel, String)>,
    approvers: Approvers,
}

/// Parses and validates a schedule. The graph of its next run gets the same checks as a submission.
fn read(
    body: &[u8],
    options: &ReadOptions,
    limits: &Limits,
    tools: &[String],
    now: WallTime,
) -> Result<Checked, Vec<Fault>> {
    let file = ScheduleFile::parse(body, limits, options.format)?;
    let next_time = |timing: &Timing, zone: &str| antfarm_calendar::next_time(timing, zone, now);
    let checked = file.compile(limits, options, &next_time);
    let mut unknown = file.graph().map_or_default(|graph| unknown_tools_in_tree(graph, tools));
    if let Ok((_, graph)) = &checked
        && unknown.is_empty()
    {
        unknown = unknown_tools_in_graph(graph, tools);
    }
    let (schedule, graph) = match checked {
        Ok(checked) if unknown.is_empty() => checked,
        checked => {
            let unknown = unknown.into_iter().map(ScheduleFile::in_graph);
            return Err(checked.err().into_iter().flatten().chain(unknown).collect());
        }
    };
    if options.bundle.is_none() {
        schedule.check_without_bundle(limits)?;
    }
    let time = next_time(&schedule.timing, &schedule.timezone).unwrap_or(ScheduledTime::utc(now));
    let invalid = |message| vec![Fault { path: "graph".to_owned(), position: None, message }];
    build_graph(&schedule, options.bundle, time, limits).map_err(invalid)?;
    let expect_within = file.expect_within();
    let command =
        ScheduleCommand::Apply { definition: Arc::new(schedule.clone()), bundle: options.bundle, expect_within };
    let (bytes, most) = (command.size(), limits.entry_bytes as usize / 2);
    if bytes > most {
        return Err(invalid(format!("the schedule takes {bytes} bytes, more than {most}, half of limits.entry_bytes")));
    }
    let spelling = antfarm_calendar::basic_spelling(&schedule.timing)
        .map(|basic| (FeatureLevel::V3, format!("this spelling of the cron expression (write {basic:?} instead)")));
    let field = expect_within.map(|_| (FeatureLevel::V4, "expect_within")).or_else(|| schedule.newest_field(limits));
    let field = field.map(|(level, field)| (level, format!("`{field}` in a schedule")));
    let newest_feature = field.into_iter().chain(spelling).max_by_key(|(level, _)| *level);
    let warnings = [file.graph_warnings(), graph.warnings(time.at)].concat();
    Ok(Checked {
        schedule,
        expect_within,
        warnings,
        producer: first_producer(&graph),
        datasets: graph
            .nodes
            .iter()
            .flat_map(|node| node.datasets().iter().map(|it| (node.id.clone(), it.dataset)))
            .collect(),
        newest_feature,
        requests: Requests::of(&graph),
        approvers: Approvers::of(&graph),
    })
}
