//! Requests for what the queens know outside the replicated state.

use antfarm_api::Operation;
use antfarm_api::requests::Page;
use antfarm_api::views::{Diagnostics, ForagerStatus, ForagerStatusPage};
use hyper::StatusCode;

use crate::address::path;
use crate::client::{Client, paged};
use crate::error::ClientError;

impl Client {
    /// The configuration and recent events of the queen that responds. Needs no quorum.
    pub async fn diagnostics(&self) -> Result<Diagnostics, ClientError> {
        let diagnostics = self.read(path(Operation::ShowDiagnostics, &[])).await;
        diagnostics.map_err(|error| error.or_old_queen(StatusCode::NOT_FOUND.as_u16()))
    }

    /// Like [`foragers_with_labels`](Self::foragers_with_labels), with their versions.
    pub async fn forager_statuses(&self, page: &Page) -> Result<ForagerStatusPage, ClientError> {
        self.read(paged(page, Operation::ListForagers.path())).await
    }

    /// Like [`forager_details`](Self::forager_details), with its version.
    pub async fn forager_status(&self, name: &str) -> Result<ForagerStatus, ClientError> {
        self.read(path(Operation::ShowForager, &[name])).await
    }
}
