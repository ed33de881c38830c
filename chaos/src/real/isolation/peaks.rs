//! The highest values of each queen's memory and counters, over all its restarts.

use std::collections::BTreeMap;
use std::sync::Mutex;

use anyhow::ensure;

use super::cluster::{Cluster, QUEENS};
use super::supervisor::lock;
use crate::history::metric;

const RESIDENT: &str = "VmHWM:";
/// What `RLIMIT_DATA` limits.
const DATA: &str = "VmData:";
const STATE: &str = "antfarm_state_bytes";
const LIMIT: &str = "antfarm_state_limit_bytes";

/// The metrics that show a snapshot, a backup and an archived graph.
const COVERAGE: [&str; 3] =
    ["antfarm_snapshot_seconds_count", "antfarm_backups", "antfarm_archived_total{kind=\"graphs\"}"];

/// The highest samples, by queen and name. Sizes are in bytes.
#[derive(Default)]
pub(super) struct Peaks(Mutex<BTreeMap<(u16, &'static str), u64>>);

impl Peaks {
    pub(super) fn sample_memory(&self, cluster: &Cluster) {
        for id in QUEENS {
            let Some(pid) = cluster.queen(id).pid() else { continue };
            let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
            for name in [RESIDENT, DATA] {
                let kib = status.lines().find_map(|line| line.strip_prefix(name)?.trim().strip_suffix(" kB"));
                self.raise(id, name, kib.and_then(|kib| kib.parse().ok()).map(|kib: u64| kib << 10));
            }
        }
    }

    pub(super) fn sample_metrics(&self, cluster: &Cluster) {
        for id in QUEENS {
            let metrics = cluster.metrics(id);
            for name in [STATE, LIMIT].into_iter().chain(COVERAGE) {
                self.raise(id, name, metric(&metrics, name));
            }
        }
    }

    /// Fails unless the cluster has written a snapshot, taken a backup and archived a graph.
    pub(super) fn check_coverage(&self) -> anyhow::Result<()> {
        for name in COVERAGE {
            ensure!(QUEENS.into_iter().any(|id| self.peak(id, name) > 0), "{name} stayed 0 on every queen");
        }
        Ok(())
    }

    pub(super) fn print_table(&self) {
        println!("\n| Queen | Peak resident (MiB) | Peak data (MiB) | Peak state (MiB) | State limit (MiB) |");
        println!("| ---: | ---: | ---: | ---: | ---: |");
        for id in QUEENS {
            let sizes = [RESIDENT, DATA, STATE, LIMIT].map(|name| self.peak(id, name).div_ceil(1 << 20).to_string());
            println!("| {id} | {} |", sizes.join(" | "));
        }
    }

    fn raise(&self, id: u16, name: &'static str, sample: Option<u64>) {
        let mut peaks = lock(&self.0);
        let peak = peaks.entry((id, name)).or_default();
        *peak = sample.unwrap_or(0).max(*peak);
    }

    fn peak(&self, id: u16, name: &'static str) -> u64 {
        lock(&self.0).get(&(id, name)).copied().unwrap_or(0)
    }
}
