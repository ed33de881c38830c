//! Released requests about foragers, the cluster and drills.

use antfarm_api::requests::Page;
use antfarm_api::views::{
    BackupList, ClusterDetails, ClusterStatus, ClusterView, DrillView, ForagerDetails, ForagerDetailsPage, ForagerPage,
    ForagerStatus, ForagerStatusPage, ForagerView,
};
use antfarm_api::{DrillState, Operation};
use antfarm_model::DrillId;
use serde_json::json;

use super::convert;
use crate::address::path;
use crate::client::{Client, paged};
use crate::error::ClientError;

impl Client {
    /// Lists foragers in registration order.
    #[deprecated(since = "0.3.0", note = "use `list_foragers`")]
    pub async fn foragers(&self, page: &Page) -> Result<ForagerPage, ClientError> {
        self.read(paged(page, Operation::ListForagers.path())).await
    }

    /// Like [`foragers`](Self::foragers), with their labels.
    #[deprecated(since = "0.3.0", note = "use `list_foragers`")]
    pub async fn foragers_with_labels(&self, page: &Page) -> Result<ForagerDetailsPage, ClientError> {
        self.read(paged(page, Operation::ListForagers.path())).await
    }

    /// Like [`foragers_with_labels`](Self::foragers_with_labels), with their versions.
    #[deprecated(since = "0.3.0", note = "use `list_foragers`")]
    pub async fn forager_statuses(&self, page: &Page) -> Result<ForagerStatusPage, ClientError> {
        self.read(paged(page, Operation::ListForagers.path())).await
    }

    /// Returns a forager with its open attempts.
    #[deprecated(since = "0.3.0", note = "use `show_forager`")]
    pub async fn forager(&self, name: &str) -> Result<ForagerView, ClientError> {
        self.read(path(Operation::ShowForager, &[name])).await
    }

    /// Like [`forager`](Self::forager), with its labels.
    #[deprecated(since = "0.3.0", note = "use `show_forager`")]
    pub async fn forager_details(&self, name: &str) -> Result<ForagerDetails, ClientError> {
        self.read(path(Operation::ShowForager, &[name])).await
    }

    /// Like [`forager_details`](Self::forager_details), with its version.
    #[deprecated(since = "0.3.0", note = "use `show_forager`")]
    pub async fn forager_status(&self, name: &str) -> Result<ForagerStatus, ClientError> {
        self.read(path(Operation::ShowForager, &[name])).await
    }

    /// Stops assigning work to a forager.
    #[deprecated(since = "0.3.0", note = "use `drain_forager`")]
    pub async fn drain(&self, name: &str) -> Result<ForagerView, ClientError> {
        self.post(path(Operation::DrainForager, &[name]), &json!({})).await
    }

    /// Ends a forager's drain or quarantine.
    #[deprecated(since = "0.3.0", note = "use `undrain_forager`")]
    pub async fn undrain(&self, name: &str) -> Result<ForagerView, ClientError> {
        self.post(path(Operation::UndrainForager, &[name]), &json!({})).await
    }

    /// Returns the cluster status as the responding queen sees it.
    #[deprecated(since = "0.3.0", note = "use `show_cluster`")]
    pub async fn cluster(&self) -> Result<ClusterView, ClientError> {
        self.read(path(Operation::ShowCluster, &[])).await
    }

    /// Like [`Client::cluster`], with the feature level and each member's version.
    #[deprecated(since = "0.3.0", note = "use `show_cluster`")]
    pub async fn cluster_status(&self) -> Result<ClusterStatus, ClientError> {
        self.read(path(Operation::ShowCluster, &[])).await
    }

    /// Like [`Client::cluster_status`], with the cluster's redundancy. If the responding queen knows no leader, as after
    /// losing its disk, prefers a queen that knows one, and then a queen with data.
    #[deprecated(since = "0.3.0", note = "use `find_cluster`")]
    pub async fn cluster_details(&self) -> Result<ClusterDetails, ClientError> {
        self.find_cluster().await.map(|cluster| convert(&cluster))
    }

    /// Requests the cluster status from every queen, in the order of [`Client::servers`]. A failed request is `None`.
    #[deprecated(since = "0.3.0", note = "use `show_cluster_of_each`")]
    pub async fn cluster_of_each(&self) -> Vec<Option<ClusterView>> {
        convert(&self.show_cluster_of_each().await)
    }

    /// Lists the verified automatic backups.
    #[deprecated(since = "0.3.0", note = "use `list_backups`")]
    pub async fn backups(&self) -> Result<BackupList, ClientError> {
        self.list_backups().await.map(|backups| convert(&backups))
    }

    /// Ends a drill. The leader then removes its canaries.
    #[deprecated(since = "0.3.0", note = "use `report_drill`")]
    pub async fn end_drill(&self, id: DrillId, state: DrillState) -> Result<DrillView, ClientError> {
        self.report_drill(id, state, Vec::new()).await
    }
}
