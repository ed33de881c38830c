//! The request for the review of a restore.

use antfarm_api::Operation;
use antfarm_api::requests::RestoreQuery;
use antfarm_api::views::RestoreReview;

use crate::address::with_query;
use crate::client::Client;
use crate::error::ClientError;

impl Client {
    /// Returns what happened between the backup and the latest restore. Fails if the cluster was never restored.
    pub async fn restore_review(&self, query: &RestoreQuery) -> Result<RestoreReview, ClientError> {
        let pairs = [("graph", query.graph.clone()), ("foragers", query.foragers.map(|asks| asks.to_string()))];
        let review = self.read(with_query(Operation::ShowRestore.path(), &pairs)).await;
        review.map_err(|error| error.or_old_queen(hyper::StatusCode::NOT_FOUND.as_u16()))
    }
}
