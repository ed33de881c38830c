//! Requests for reviewing a restore and resuming restored graphs.

use antfarm_api::requests::RestoreQuery;
use antfarm_api::views::{GraphView, RestoreReview};
use antfarm_api::{Deadlines, Operation};
use serde_json::json;

use crate::address::{path, with_query};
use crate::client::Client;
use crate::error::ClientError;

impl Client {
    /// Returns what happened between the backup and the latest restore. Fails if the cluster was never restored.
    pub async fn restore_review(&self, query: &RestoreQuery) -> Result<RestoreReview, ClientError> {
        let pairs = [("graph", query.graph.clone()), ("foragers", query.foragers.map(|asks| asks.to_string()))];
        let review = self.read(with_query(Operation::ShowRestore.path(), &pairs)).await;
        review.map_err(|error| error.or_old_queen(hyper::StatusCode::NOT_FOUND.as_u16()))
    }

    /// Like [`Client::resume`], for a graph that a restore paused. `deadlines` selects whether deadlines that passed
    /// during the pause are waived or expire their nodes.
    pub async fn resume_restored(&self, id: &str, deadlines: Option<Deadlines>) -> Result<GraphView, ClientError> {
        let pairs = [("deadlines", deadlines.map(String::from))];
        self.post(with_query(&path(Operation::ResumeGraph, &[id]), &pairs), &json!({})).await
    }
}
