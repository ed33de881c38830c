//! Requests for what the queens know outside the replicated state.

use antfarm_api::Operation;
use antfarm_api::views::Diagnostics;
use hyper::StatusCode;

use crate::address::path;
use crate::client::Client;
use crate::error::ClientError;

impl Client {
    /// The configuration and recent events of the queen that responds. Needs no quorum.
    pub async fn diagnostics(&self) -> Result<Diagnostics, ClientError> {
        let diagnostics = self.read(path(Operation::ShowDiagnostics, &[])).await;
        diagnostics.map_err(|error| error.or_old_queen(StatusCode::NOT_FOUND.as_u16()))
    }
}
