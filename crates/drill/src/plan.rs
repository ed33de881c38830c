//! The plan of a drill run, and the safety checks that must pass before the run changes anything.

use std::fmt::Write as _;
use std::time::Duration;

use antfarm_cli_support::exit::Stop;
use antfarm_cli_support::table::Table;
use antfarm_client::api::DrillState;
use antfarm_report::{format_ms, millis};
use serde::Serialize;

use crate::canaries::FORAGERS;
use crate::health::{Healthy, Scope};
use crate::queens::Queens;
use crate::scenario::Scenario;

/// How long to wait for a healthy cluster; enough for a queen that is a few entries behind, or a connecting forager.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Serialize)]
pub(crate) struct Plan {
    pub(crate) drills: Vec<Step>,
    #[serde(skip)]
    pub(crate) budget: Option<Duration>,
    /// How long the cluster may take to recover from a fault.
    #[serde(skip)]
    pub(crate) recovery: Duration,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Step {
    pub(crate) name: Scenario,
    pub(crate) trials: u32,
}

impl Plan {
    pub(crate) fn has(&self, scenario: Scenario) -> bool {
        self.drills.iter().any(|step| step.name == scenario)
    }

    pub(crate) fn has_faults(&self) -> bool {
        self.drills.iter().any(|step| step.name != Scenario::Restore)
    }

    /// Whether the cluster has to do without a queen at some point.
    pub(crate) fn removes_redundancy(&self) -> bool {
        self.drills
            .iter()
            .any(|step| step.name.injects() || matches!(step.name, Scenario::Manual | Scenario::LoseQuorum))
    }

    pub(crate) fn scope(&self) -> Scope {
        if self.has_faults() { Scope::Everything } else { Scope::Consensus }
    }

    /// The drills' names, for the event log.
    pub(crate) fn summary(&self) -> String {
        self.drills.iter().map(|step| step.name.to_string()).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn describe(&self, cluster: &str) -> String {
        let mut table = Table::new(&["drill", "trials", "what it does"]);
        self.drills
            .iter()
            .for_each(|step| table.row([step.name.to_string(), step.trials.to_string(), step.name.about()]));
        let mut text = format!("Plan for {cluster}:\n\n{}\n", table.render());
        // Writing to a String cannot fail.
        if self.has_faults() {
            let _ =
                writeln!(text, "Canaries run on {FORAGERS} temporary foragers on this host. Your foragers get none.");
        }
        if self.has(Scenario::Restore) {
            let _ = writeln!(text, "The backup is loaded on this host, which needs a queen's memory. No work runs.");
        }
        if self.has(Scenario::KillLeader) {
            let _ = writeln!(text, "A killed queen stays down unless a supervisor, such as systemd, restarts it.");
        }
        if self.has(Scenario::LoseDisk) {
            let _ = writeln!(text, "The leader's data is set aside, and deleted once that queen votes again.");
        }
        if let Some(budget) = self.budget {
            let has_outage = self.has(Scenario::LoseQuorum);
            let exempt = if has_outage { ", except in lose-quorum" } else { "" };
            let _ = writeln!(text, "Each failover must take at most {}{exempt}.", format_ms(millis(budget)));
        }
        text
    }

    /// Refuses, with exit status 4, unless every drill of the plan is safe on this cluster now.
    pub(crate) async fn check(&self, queens: &Queens) -> anyhow::Result<Healthy> {
        let latest = queens.client.drill_status().await?.drill;
        if let Some(other) = latest.filter(|drill| drill.state == DrillState::Running || drill.has_canaries) {
            let doing = if other.state == DrillState::Running { "is running" } else { "still has canaries" };
            return Err(Stop::refused(format!(
                "another drill {doing}: {} ({}); wait for it; if its command has exited, the leader clears it within 30 s",
                other.id, other.plan
            )));
        }
        let healthy = queens.healthy(self.scope(), "unhealthy", HEALTHY_TIMEOUT).await.map_err(|error| {
            Stop::refused(format!("the cluster is not healthy: {}; see `antfarm cluster status`", error.root_cause()))
        })?;
        if self.has(Scenario::LoseDisk) {
            check_self_repair(queens, &healthy).await?;
        }
        if let Some(step) = self.drills.iter().find(|step| step.name.is_half_broken()) {
            check_health_reports(queens, &healthy, step.name).await?;
        }
        if self.has(Scenario::LoseStore) && queens.client.store().await?.url.is_none() {
            return Err(Stop::refused("cannot run lose-store: the cluster has no `[store]`. Nothing was changed"));
        }
        let voters = queens.cluster.members.iter().filter(|member| member.voter).count();
        match self.drills.iter().find_map(|step| Some((step.name, unmet_requirement(step.name, &healthy, voters)?))) {
            Some((scenario, unmet_requirement)) => {
                Err(Stop::refused(format!("cannot run {scenario}: {unmet_requirement}. Nothing was changed")))
            }
            None => Ok(healthy),
        }
    }
}

async fn check_health_reports(queens: &Queens, healthy: &Healthy, scenario: Scenario) -> anyhow::Result<()> {
    for (queen_index, status) in healthy.queens.iter().enumerate() {
        if queens.at(queen_index).cluster_health().await?.is_none() {
            let member = status.member;
            return Err(Stop::refused(format!(
                "cannot run {scenario}: queen {member} is older than 0.3.0. Nothing was changed"
            )));
        }
    }
    Ok(())
}

async fn check_self_repair(queens: &Queens, healthy: &Healthy) -> anyhow::Result<()> {
    for (queen_index, status) in healthy.queens.iter().enumerate() {
        if !queens.at(queen_index).find_cluster().await?.redundancy.is_some_and(|it| it.self_repair) {
            return Err(Stop::refused(format!(
                "cannot run lose-disk: self-repair is off on queen {}; it needs `[repair]` with `enabled = true` on each \
                 queen, and feature level 3. Nothing was changed",
                status.member
            )));
        }
    }
    Ok(())
}

fn unmet_requirement(scenario: Scenario, healthy: &Healthy, voters: usize) -> Option<String> {
    if voters < scenario.min_voters() {
        return Some(format!(
            "it needs {} voting queens, and the cluster has {voters}; name only drills that `antfarm drill list` allows for it",
            scenario.min_voters()
        ));
    }
    if !scenario.injects() {
        return None;
    }
    let disabled = healthy.queens.iter().filter(|status| !status.enabled);
    let disabled: Vec<String> = disabled.map(|status| format!("queen {}", status.member)).collect();
    if !disabled.is_empty() {
        return Some(format!(
            "faults are not enabled on {}; add `[drills]` with `enabled = true` to each configuration and restart one queen \
             at a time. The drills transfer, lose-forager and manual work without it",
            disabled.join(", ")
        ));
    }
    let (failover, limit) = (healthy.expected_failover(), healthy.fault_duration());
    (failover >= limit).then(|| {
        format!(
            "a failover can take {failover:.1?}, and guarded work is only safe for {limit:.1?}; raise lease.ttl or lower \
             raft.election_timeout_max"
        )
    })
}
