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

    /// Like [`Self::cluster_health`]. If the responding queen knows nothing of `leader`, as before it joins the cluster,
    /// prefers a queen that does.
    pub async fn find_health(&self, leader: Option<u64>) -> Result<Option<ClusterHealth>, ClientError> {
        let knows_leader = |health: &ClusterHealth| leader.is_none_or(|id| health.members.iter().any(|it| it.id == id));
        let first = self.cluster_health().await?;
        if first.as_ref().is_none_or(knows_leader) {
            return Ok(first);
        }
        Ok(self.other_views(Operation::ShowClusterHealth).await.into_iter().find(knows_leader).or(first))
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

#[cfg(test)]
mod tests {
    use antfarm_api::views::MemberHealth;

    use super::*;
    use crate::scripted::{MockQueens, MockResponse};

    #[tokio::test(start_paused = true)]
    async fn the_health_comes_from_a_queen_that_knows_the_leader() {
        let health = |ids: &[u64]| {
            let members = ids.iter().map(|&id| MemberHealth { id, ..MemberHealth::default() }).collect();
            ClusterHealth { members, ..ClusterHealth::default() }
        };
        let response = |ids| MockResponse::new(200, "", &serde_json::json!(health(ids)).to_string());
        let mock = MockQueens::default().respond("a:1", response(&[4])).respond("b:1", response(&[1, 2, 3]));
        assert_eq!(mock.client().find_health(Some(2)).await.expect("both respond"), Some(health(&[1, 2, 3])));
    }
}
