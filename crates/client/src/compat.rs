//! Requests of earlier releases, whose replacements return more fields.

use antfarm_api::Operation;
use antfarm_api::requests::Page;
use antfarm_model::document::ManifestDocument;

use crate::address::path;
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::schedules::or_unknown_route;
use crate::views::{ScheduleDetails, ToolPage, ToolView};

impl Client {
    /// Lists tool manifests by name. [`tool_definitions`](Self::tool_definitions) also returns their limits.
    pub async fn tools(&self, page: &Page) -> Result<ToolPage, ClientError> {
        self.read(paged(page, Operation::ListTools.path())).await
    }

    /// Returns a tool's manifest. [`tool_definition`](Self::tool_definition) also returns its limits.
    pub async fn tool(&self, name: &str) -> Result<ManifestDocument, ClientError> {
        self.read(path(Operation::ShowTool, &[name])).await.map(|ToolView(manifest)| manifest)
    }

    /// Returns a schedule with its graph and recent runs. [`schedule_report`](Self::schedule_report) also returns the
    /// runs that block the next one.
    pub async fn schedule(&self, id: &str) -> Result<ScheduleDetails, ClientError> {
        self.read(path(Operation::ShowSchedule, &[id])).await.map_err(or_unknown_route)
    }
}
