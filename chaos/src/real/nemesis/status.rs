//! Reads what queens report about the cluster, to confirm that faults took effect and that they ended.

use anyhow::{Context, ensure};
use serde_json::Value;

use crate::real::cluster::Cluster;
use crate::real::harness::TIMEOUT;

/// Succeeds if every member has a leader and has caught up.
pub(super) fn all_ready(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.queens().into_iter().try_for_each(|queen| {
        let answer = cluster.http(queen).within(TIMEOUT).get("/readyz")?;
        ensure!(answer.status == 200, "queen-{queen} is not ready: {}", answer.body);
        Ok(())
    })
}

/// The cluster status as one queen sees it.
pub(super) fn cluster_status(cluster: &Cluster, queen: u16) -> anyhow::Result<Value> {
    cluster.http(queen).within(TIMEOUT).get("/v1/cluster?consistency=stale")?.ok()
}

/// Whether a cluster status shows an alarm about a member.
pub(super) fn has_alarm(status: &Value, name: &str, member: u16) -> bool {
    status["alarms"].as_array().into_iter().flatten().any(|alarm| alarm["name"] == name && alarm["member"] == member)
}

/// The last index in a queen's own log.
pub(super) fn last_index(cluster: &Cluster, queen: u16) -> Option<u64> {
    let status = cluster_status(cluster, queen).ok()?;
    status["members"].as_array()?.iter().find(|member| member["id"] == queen)?["last_log_index"].as_u64()
}

/// The index up to which a queen has applied the log.
pub(super) fn applied(cluster: &Cluster, queen: u16) -> anyhow::Result<u64> {
    cluster_status(cluster, queen)?["applied_index"].as_u64().context("the status lacks applied_index")
}
