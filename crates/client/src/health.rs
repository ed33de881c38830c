//! Requests about the health of the queens.

use antfarm_api::Operation;
use antfarm_api::views::{ClusterHealth, History, NotificationTest, Scrubbed};

use crate::address::path;
use crate::client::Client;
use crate::error::ClientError;

impl Client {
    /// Which queen reaches which, and why the leader last changed. `None` if the responding queen is older than 0.3.0.
    pub async fn cluster_health(&self) -> Result<Option<ClusterHealth>, ClientError> {
        if_supported(self.read(path(Operation::ShowClusterHealth, &[])).await)
    }

    /// The recent leaders, drills and throughput. `None` if the responding queen is too old.
    pub async fn cluster_history(&self) -> Result<Option<History>, ClientError> {
        if_supported(self.read(path(Operation::ShowHistory, &[])).await)
    }

    /// Lets the cluster take work although it seems to have started empty by accident. `None` if the responding queen is
    /// older than 0.3.0.
    pub async fn accept_cluster(&self) -> Result<Option<ClusterHealth>, ClientError> {
        if_supported(self.post(path(Operation::AcceptCluster, &[]), &serde_json::Map::new()).await)
    }

    /// Makes the leader send a test message to each receiver of notifications. `None` if it is older than 0.3.0.
    pub async fn test_notifications(&self) -> Result<Option<NotificationTest>, ClientError> {
        if_supported(self.post(path(Operation::TestNotifications, &[]), &serde_json::Map::new()).await)
    }

    /// Makes the responding queen verify its files. `None` if it is older than 0.3.0.
    pub async fn scrub(&self) -> Result<Option<Scrubbed>, ClientError> {
        if_supported(self.post(path(Operation::Scrub, &[]), &serde_json::Map::new()).await)
    }
}

fn if_supported<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match result {
        Err(ClientError::Refused(problem)) if problem.status == 404 => Ok(None),
        other => other.map(Some),
    }
}
