//! Schedule requests, which need feature level 2.

use antfarm_api::Operation;
use antfarm_api::requests::{BackfillRequest, Page, TriggerRequest};
use antfarm_api::views::{
    AppliedSchedule, Backfilled, BlockerView, SchedulePage, ScheduleReport, ScheduleView, TriggeredRun,
};
use bytes::Bytes;
use hyper::{Method, StatusCode};
use serde_json::json;

use crate::address::path;
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::transport::Ask;

impl Client {
    /// Creates or replaces a schedule. The document contains its graph; `kind` is `application/json` or
    /// `application/yaml`.
    pub async fn apply_schedule(
        &self,
        id: &str,
        document: impl Into<Bytes>,
        kind: &'static str,
    ) -> Result<AppliedSchedule, ClientError> {
        let ask = Ask::change(Method::PUT, path(Operation::PutSchedule, &[id])).with_body(document, kind);
        self.ask(&ask).await.map_err(or_unknown_route)?.json()
    }

    /// Lists schedules by id. The state filter is `active` or `paused`.
    pub async fn schedules(&self, page: &Page) -> Result<SchedulePage, ClientError> {
        self.read(paged(page, Operation::ListSchedules.path())).await.map_err(or_unknown_route)
    }

    /// Returns a schedule with its graph, its recent runs and the runs that block the next one.
    pub async fn schedule_report(&self, id: &str) -> Result<ScheduleReport, ClientError> {
        // The fields beside the details. They are decoded separately, because serde cannot flatten the raw JSON of the graph.
        #[derive(serde::Deserialize)]
        struct Rest {
            #[serde(default)]
            blocked_by: Vec<BlockerView>,
            bundle: Option<String>,
        }
        let answer = self.ask(&Ask::read(path(Operation::ShowSchedule, &[id]))).await.map_err(or_unknown_route)?;
        let Rest { blocked_by, bundle } = answer.json()?;
        Ok(ScheduleReport { details: answer.json()?, blocked_by, bundle })
    }

    /// Stops scheduled runs and drops queued ones. Graphs that have started continue.
    pub async fn pause_schedule(&self, id: &str) -> Result<ScheduleView, ClientError> {
        self.post(path(Operation::PauseSchedule, &[id]), &json!({})).await.map_err(or_unknown_route)
    }

    /// Resumes a paused schedule. Runs that were due during the pause do not start.
    pub async fn resume_schedule(&self, id: &str) -> Result<ScheduleView, ClientError> {
        self.post(path(Operation::ResumeSchedule, &[id]), &json!({})).await.map_err(or_unknown_route)
    }

    /// Runs a schedule's graph now. Choose `request_id` at random, and use it again after an unknown outcome.
    pub async fn trigger_schedule(&self, id: &str, request_id: u64) -> Result<TriggeredRun, ClientError> {
        let request = TriggerRequest { request_id: Some(request_id) };
        self.post(path(Operation::TriggerSchedule, &[id]), &request).await.map_err(or_unknown_route)
    }

    /// Queues a run for each past scheduled time in the requested range that has no graph.
    pub async fn backfill_schedule(&self, id: &str, request: &BackfillRequest) -> Result<Backfilled, ClientError> {
        self.post(path(Operation::BackfillSchedule, &[id]), request).await.map_err(or_unknown_route)
    }

    /// Deletes a schedule. Its graphs remain.
    pub async fn delete_schedule(&self, id: &str) -> Result<(), ClientError> {
        self.delete(path(Operation::DeleteSchedule, &[id])).await.map_err(or_unknown_route)
    }
}

/// Turns a 404 for an unknown route into an upgrade hint. A 404 for an unknown schedule is recognized by its text and
/// left unchanged.
pub(crate) fn or_unknown_route(error: ClientError) -> ClientError {
    let is_about_schedule = matches!(&error, ClientError::Refused(problem) if problem.detail.contains("no schedule"));
    if is_about_schedule { error } else { error.or_old_queen(StatusCode::NOT_FOUND.as_u16()) }
}
