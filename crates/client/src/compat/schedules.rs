//! Released requests about schedules.

use antfarm_api::Operation;
use antfarm_api::requests::Page;
use antfarm_api::views::{AppliedSchedule, BlockerView, ScheduleDetails, SchedulePage, ScheduleReport, ScheduleView};
use antfarm_model::ContentDigest;
use bytes::Bytes;
use serde_json::json;

use super::convert;
use crate::address::path;
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::transport::Ask;

impl Client {
    /// Creates or replaces a schedule. The document contains its graph; `kind` is `application/json` or
    /// `application/yaml`.
    #[deprecated(since = "0.3.0", note = "use `put_schedule`")]
    pub async fn apply_schedule(
        &self,
        id: &str,
        document: impl Into<Bytes>,
        kind: &'static str,
    ) -> Result<AppliedSchedule, ClientError> {
        self.put_schedule(id, document, kind, None).await.map(|change| convert(&change))
    }

    /// Like [`apply_schedule`](Self::apply_schedule), for a graph whose files are in a bundle that the cluster has.
    #[deprecated(since = "0.3.0", note = "use `put_schedule`")]
    pub async fn apply_schedule_with_bundle(
        &self,
        id: &str,
        document: impl Into<Bytes>,
        kind: &'static str,
        digest: ContentDigest,
    ) -> Result<AppliedSchedule, ClientError> {
        self.put_schedule(id, document, kind, Some(digest)).await.map(|change| convert(&change))
    }

    /// Lists schedules by id. The state filter is `active` or `paused`.
    #[deprecated(since = "0.3.0", note = "use `list_schedules`")]
    pub async fn schedules(&self, page: &Page) -> Result<SchedulePage, ClientError> {
        self.read(paged(page, Operation::ListSchedules.path())).await.map_err(ClientError::or_unknown_route)
    }

    /// Returns a schedule with its graph and recent runs. [`schedule_report`](Self::schedule_report) also returns the
    /// runs that block the next one.
    #[deprecated(since = "0.3.0", note = "use `show_schedule`")]
    pub async fn schedule(&self, id: &str) -> Result<ScheduleDetails, ClientError> {
        self.read(path(Operation::ShowSchedule, &[id])).await.map_err(ClientError::or_unknown_route)
    }

    /// Returns a schedule with its graph, its recent runs and the runs that block the next one.
    #[deprecated(since = "0.3.0", note = "use `show_schedule`")]
    pub async fn schedule_report(&self, id: &str) -> Result<ScheduleReport, ClientError> {
        // The fields beside the details. They are decoded separately, because serde cannot flatten the raw JSON of the graph.
        #[derive(serde::Deserialize)]
        struct Rest {
            #[serde(default)]
            blocked_by: Vec<BlockerView>,
            bundle: Option<String>,
        }
        let answer =
            self.ask(&Ask::read(path(Operation::ShowSchedule, &[id]))).await.map_err(ClientError::or_unknown_route)?;
        let Rest { blocked_by, bundle } = answer.json()?;
        Ok(ScheduleReport { details: answer.json()?, blocked_by, bundle })
    }

    /// Stops scheduled runs and drops queued ones. Graphs that have started continue.
    #[deprecated(since = "0.3.0", note = "use `set_schedule_paused`")]
    pub async fn pause_schedule(&self, id: &str) -> Result<ScheduleView, ClientError> {
        self.post(path(Operation::PauseSchedule, &[id]), &json!({})).await.map_err(ClientError::or_unknown_route)
    }

    /// Resumes a paused schedule. Runs that were due during the pause do not start.
    #[deprecated(since = "0.3.0", note = "use `set_schedule_paused`")]
    pub async fn resume_schedule(&self, id: &str) -> Result<ScheduleView, ClientError> {
        self.post(path(Operation::ResumeSchedule, &[id]), &json!({})).await.map_err(ClientError::or_unknown_route)
    }
}
