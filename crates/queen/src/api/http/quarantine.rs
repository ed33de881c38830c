//! Refuses the requests that a diverged queen, or a cluster that started empty by accident, must not handle.

use antfarm_api::Operation;
use antfarm_replication::health::Flaw;

use super::problem::Problem;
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
        match NEW_WORK.contains(&operation).then(|| self.accidental_start()).flatten() {
            Some(cause) => Err(Problem::not_ready(format!(
                "this cluster seems to have started without its data, and accepts no work until a forager joins it: {cause}"
            ))),
            None => Ok(()),
        }
    }

    /// Why this cluster seems to have started empty by accident. A stray forager must not take a cluster that is in use
    /// out of service, so this holds only while none has joined.
    pub(crate) fn accidental_start(&self) -> Option<String> {
        let alarm = self.shared.alarms.refusal()?;
        self.shared.replica.read(|state| state.foragers().next().is_none()).then_some(alarm.message)
    }
}
