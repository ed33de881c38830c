//! Refuses the requests that a diverged queen, or a cluster that started empty by accident, must not handle.

use antfarm_api::Operation;
use antfarm_replication::health::{Acceptance, Flaw};

use super::problem::Problem;
use crate::alarms::NEEDS_ACCEPTANCE;
use crate::api::Api;

/// What a diverged queen still serves. These routes describe the queen itself, or only pass bytes on.
const WITHOUT_STATE: [Operation; 13] = [
    Operation::FrontPage,
    Operation::OpenApi,
    Operation::GraphSchema,
    Operation::Health,
    Operation::Readiness,
    Operation::Metrics,
    Operation::ShowCluster,
    Operation::ShowClusterHealth,
    Operation::ShowDiagnostics,
    Operation::ShowDrill,
    Operation::HealFault,
    Operation::ForagerSession,
    Operation::ForagerTunnel,
];

/// The routes that bring work into an empty cluster.
const NEW_WORK: [Operation; 3] = [Operation::SubmitGraph, Operation::SubmitBatch, Operation::PutSchedule];

impl Api {
    /// A diverged queen does not even forward a request, because it would check the token against its own state.
    pub(super) fn check_quarantine(&self, operation: Operation) -> Result<(), Problem> {
        let health = self.shared.replica.health();
        if health.is_barred() && health.finding(Flaw::Diverged).is_some() && !WITHOUT_STATE.contains(&operation) {
            return Err(Problem::not_ready(format!("this queen {}: try another queen", Flaw::Diverged)));
        }
        if NEW_WORK.contains(&operation) && health.acceptance() == Acceptance::Needed {
            return Err(Problem::conflict(NEEDS_ACCEPTANCE));
        }
        Ok(())
    }
}
