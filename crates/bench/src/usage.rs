//! Samples the CPU, memory and disk use of a cluster's processes.

use std::fs;
use std::time::Duration;

use antfarm_client::{Ask, Client};
use anyhow::Context;

use super::cluster::Cluster;
use super::cpu::CpuTimes;

/// Resource use since the processes started, or between two samples.
#[derive(Debug, Clone, Copy)]
pub(super) struct Usage {
    pub(super) queens: Duration,
    /// The foragers' CPU time, including the programs that they ran.
    pub(super) foragers: Duration,
    /// The CPU time of the benchmark's own process.
    pub(super) client: Duration,
    /// The number of log syncs, summed over all queens.
    pub(super) fsyncs: f64,
    /// The log bytes synced, summed over all queens.
    pub(super) fsynced_bytes: f64,
}

impl Usage {
    pub(super) async fn now(cluster: &Cluster) -> anyhow::Result<Self> {
        let times = CpuTimes::now()?;
        let of = |pids: Vec<i32>| pids.into_iter().map(|pid| times.of(pid)).sum::<Duration>();
        let (queens, foragers) = (of(cluster.queen_pids()), of(cluster.forager_pids()));
        // The daemons are children of this process, so subtract their time.
        let client = times.of(std::process::id().cast_signed()).saturating_sub(queens + foragers);
        let (mut fsyncs, mut fsynced_bytes) = (0.0, 0.0);
        for client in &cluster.each {
            let page = metrics(client).await?;
            fsyncs += value(&page, "antfarm_fsync_seconds_count")?;
            fsynced_bytes += value(&page, "antfarm_fsync_bytes_total")?;
        }
        Ok(Self { queens, foragers, client, fsyncs, fsynced_bytes })
    }

    /// The resources used between the sample `before` and this sample.
    pub(super) fn since(&self, before: &Self) -> Self {
        Self {
            queens: self.queens.saturating_sub(before.queens),
            foragers: self.foragers.saturating_sub(before.foragers),
            client: self.client.saturating_sub(before.client),
            fsyncs: self.fsyncs - before.fsyncs,
            fsynced_bytes: self.fsynced_bytes - before.fsynced_bytes,
        }
    }
}

/// The resident memory of a process.
pub(super) fn resident_kib(pid: i32) -> anyhow::Result<u32> {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).context("cannot read the memory use of a process")?;
    let line = text.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("its status has no VmRSS")?;
    line.trim().trim_end_matches(" kB").parse().context("its VmRSS is not a number of kB")
}

/// Fetches a queen's metrics in the Prometheus text format.
pub(super) async fn metrics(client: &Client) -> anyhow::Result<String> {
    Ok(client.ask(&Ask::read("/metrics")).await?.text())
}

/// The value of the unlabeled metric `name` in a Prometheus text page.
pub(super) fn value(page: &str, name: &str) -> anyhow::Result<f64> {
    let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    let value = value.with_context(|| format!("a queen has no metric {name}"))?;
    value.parse().with_context(|| format!("the metric {name} is not a number"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_is_matched_by_its_full_name_and_not_by_a_prefix() {
        let page = "# TYPE syncs counter\nsyncs_total 7\nsyncs 2.5\n";
        assert!(value(page, "syncs").is_ok_and(|value| (value - 2.5).abs() < 1e-9));
        assert!(value(page, "sync").is_err());
    }
}
