//! Drill requests. Status and fault requests apply to the queen that responds, so use a client with only that queen.

use antfarm_api::requests::{DrillReportRequest, DrillRequest, FaultRequest};
use antfarm_api::views::{DrillResultView, DrillResults, DrillStatus, DrillView, FaultView};
use antfarm_api::{DrillState, Operation};
use antfarm_model::DrillId;
use hyper::StatusCode;

use crate::address::path;
use crate::client::Client;
use crate::error::ClientError;

impl Client {
    /// The responding queen's readiness for a drill.
    pub async fn drill_status(&self) -> Result<DrillStatus, ClientError> {
        let status = self.read(path(Operation::ShowDrill, &[])).await;
        status.map_err(|error| error.or_old_queen(StatusCode::NOT_FOUND.as_u16()))
    }

    /// Starts a drill, which expires unless it is renewed every few seconds. Needs feature level 2.
    pub async fn start_drill(&self, id: DrillId, plan: &str) -> Result<DrillView, ClientError> {
        self.put_drill(id, Some(plan.to_owned())).await
    }

    /// Postpones the expiry of the running drill.
    pub async fn renew_drill(&self, id: DrillId) -> Result<DrillView, ClientError> {
        self.put_drill(id, None).await
    }

    /// Ends a drill, after which the leader removes its canaries. The cluster keeps the `results`, which need feature
    /// level 3 unless there are none.
    pub async fn report_drill(
        &self,
        id: DrillId,
        state: DrillState,
        results: Vec<DrillResultView>,
    ) -> Result<DrillView, ClientError> {
        self.post(path(Operation::EndDrill, &[&id.to_string()]), &DrillReportRequest { state, results }).await
    }

    /// The results of recent drills, and when each drill last passed.
    pub async fn drill_results(&self) -> Result<DrillResults, ClientError> {
        let results = self.read(path(Operation::ListDrills, &[])).await;
        results.map_err(|error| error.or_old_queen(StatusCode::NOT_FOUND.as_u16()))
    }

    /// Makes the responding queen inject a fault into itself.
    pub async fn inject_fault(&self, id: DrillId, fault: &FaultRequest) -> Result<FaultView, ClientError> {
        self.post(path(Operation::InjectFault, &[&id.to_string()]), fault).await
    }

    /// Ends the responding queen's fault early.
    pub async fn heal_fault(&self, id: DrillId) -> Result<(), ClientError> {
        self.delete(path(Operation::HealFault, &[&id.to_string()])).await
    }

    async fn put_drill(&self, id: DrillId, plan: Option<String>) -> Result<DrillView, ClientError> {
        self.put(path(Operation::PutDrill, &[&id.to_string()]), &DrillRequest { plan }).await
    }
}
