//! Schedule requests, which need feature level 2.

use std::collections::BTreeMap;

use antfarm_api::Operation;
use antfarm_api::requests::{BackfillRequest, Page, RerunRequest, TriggerRunRequest};
use antfarm_api::views::{Backfilled, Reruns, Schedule, ScheduleChange, ScheduleList, TriggeredRun};
use antfarm_model::ContentDigest;
use bytes::Bytes;
use hyper::{Method, StatusCode};
use serde_json::json;

use crate::address::path;
use crate::bundles::naming;
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::transport::Ask;

impl Client {
    /// Creates or replaces a schedule. The document contains its graph; `kind` is `application/json` or
    /// `application/yaml`. `bundle` names an uploaded bundle that holds the graph's `files`.
    pub async fn put_schedule(
        &self,
        id: &str,
        document: impl Into<Bytes>,
        kind: &'static str,
        bundle: Option<ContentDigest>,
    ) -> Result<ScheduleChange, ClientError> {
        let ask = Ask::change(Method::PUT, naming(&path(Operation::PutSchedule, &[id]), bundle));
        self.ask(&ask.with_body(document, kind)).await.map_err(ClientError::or_unknown_route)?.json()
    }

    /// Lists schedules by id. The state filter is `active` or `paused`.
    pub async fn list_schedules(&self, page: &Page) -> Result<ScheduleList, ClientError> {
        self.read(paged(page, Operation::ListSchedules.path())).await.map_err(ClientError::or_unknown_route)
    }

    /// Returns a schedule with its graph, its recent runs and the runs that block the next one.
    pub async fn show_schedule(&self, id: &str) -> Result<Schedule, ClientError> {
        self.read(path(Operation::ShowSchedule, &[id])).await.map_err(ClientError::or_unknown_route)
    }

    /// Pauses or resumes a schedule. A pause drops the queued runs, and graphs that have started continue. Runs that
    /// were due during a pause do not start afterwards.
    pub async fn set_schedule_paused(&self, id: &str, paused: bool) -> Result<Schedule, ClientError> {
        let operation = if paused { Operation::PauseSchedule } else { Operation::ResumeSchedule };
        self.post(path(operation, &[id]), &json!({})).await.map_err(ClientError::or_unknown_route)
    }

    /// Runs a schedule's graph now. Choose `request_id` at random, and use it again after an unknown outcome.
    pub async fn trigger_schedule(&self, id: &str, request_id: u64) -> Result<TriggeredRun, ClientError> {
        self.trigger_schedule_with(id, request_id, BTreeMap::new()).await
    }

    /// Like [`trigger_schedule`](Self::trigger_schedule), with values that replace the schedule's parameters for this
    /// run. Each is the text that `--param` would take. Any need feature level 4.
    pub async fn trigger_schedule_with(
        &self,
        id: &str,
        request_id: u64,
        params: BTreeMap<String, String>,
    ) -> Result<TriggeredRun, ClientError> {
        let request = TriggerRunRequest { request_id: Some(request_id), params };
        self.post(path(Operation::TriggerSchedule, &[id]), &request).await.map_err(|error| {
            let is_old = matches!(&error, ClientError::Refused(it) if it.detail.contains("unknown field `params`"));
            if is_old { error.or_old_queen(StatusCode::BAD_REQUEST.as_u16()) } else { error.or_unknown_route() }
        })
    }

    /// Queues a run for each past scheduled time in the requested range that has no graph.
    pub async fn backfill_schedule(&self, id: &str, request: &BackfillRequest) -> Result<Backfilled, ClientError> {
        self.post(path(Operation::BackfillSchedule, &[id]), request).await.map_err(ClientError::or_unknown_route)
    }

    /// Continues a past run with the schedule's current definition, or lists the runs in a range.
    pub async fn rerun_schedule(&self, id: &str, request: &RerunRequest) -> Result<Reruns, ClientError> {
        self.post(path(Operation::RerunSchedule, &[id]), request).await.map_err(ClientError::or_unknown_route)
    }

    /// Deletes a schedule. Its graphs remain.
    pub async fn delete_schedule(&self, id: &str) -> Result<(), ClientError> {
        self.delete(path(Operation::DeleteSchedule, &[id])).await.map_err(ClientError::or_unknown_route)
    }
}
