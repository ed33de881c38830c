//! Submits several graphs in one request.

use antfarm_api::Operation;
use antfarm_api::views::SubmittedBatch;
use antfarm_model::ContentDigest;
use hyper::StatusCode;

use crate::Ask;
use crate::bundles::naming;
use crate::client::{Client, JSON};
use crate::error::ClientError;

impl Client {
    /// Submits all of these JSON graphs, or none if one is refused. For small graphs this is much faster than
    /// submitting each. `bundle` names an uploaded bundle that holds the `files` of all of them.
    pub async fn submit_batch(
        &self,
        documents: &[String],
        bundle: Option<ContentDigest>,
    ) -> Result<SubmittedBatch, ClientError> {
        let target = naming(Operation::SubmitBatch.path(), bundle);
        let answer = self.ask(&Ask::post(target, format!(r#"{{"graphs":[{}]}}"#, documents.join(",")), JSON)).await;
        answer.map_err(|error| error.or_old_queen(StatusCode::NOT_FOUND.as_u16()))?.json()
    }
}
