//! Confines one process to a share of a core with a cgroup of its own, on cgroup v1 or v2.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_testkit::is_alive;
use anyhow::Context;

const ROOT_V1: &str = "/sys/fs/cgroup/cpu";
const ROOT_V2: &str = "/sys/fs/cgroup";

/// The cgroup's name is this prefix followed by the owner's pid.
const NAME_PREFIX: &str = "antfarm-chaos-";

/// The kernel's default CPU bandwidth period, to which the quota applies.
pub(super) const PERIOD: Duration = Duration::from_millis(100);

/// A cgroup with a CPU quota. On drop, its processes return to their original cgroup and it is removed. The harness can
/// have only one at a time.
pub(super) struct CpuQuota {
    group: PathBuf,
    /// The harness's own cgroup, in which its child processes start.
    origin: PathBuf,
}

impl CpuQuota {
    /// Creates an empty cgroup that may run for `quota` in each [`PERIOD`].
    pub(super) fn new(quota: Duration) -> anyhow::Result<Self> {
        let is_v1 = Path::new(ROOT_V1).join("cpu.cfs_quota_us").exists();
        let (root, limit) = if is_v1 { (ROOT_V1, "cpu.cfs_quota_us") } else { (ROOT_V2, "cpu.max") };
        let root = Path::new(root);
        remove_leftovers(root);
        let origin = root.join(own_group(is_v1)?);
        let group = root.join(format!("{NAME_PREFIX}{}", std::process::id()));
        fs::create_dir(&group).with_context(|| format!("cannot create {}", group.display()))?;
        let created = Self { group, origin };
        fs::write(created.group.join(limit), quota.as_micros().to_string()).context("cannot set a CPU quota")?;
        Ok(created)
    }

    /// Moves all threads of a process into the cgroup.
    pub(super) fn confine(&self, pid: i32) -> anyhow::Result<()> {
        fs::write(self.group.join("cgroup.procs"), pid.to_string()).with_context(|| format!("cannot confine pid {pid}"))
    }

    /// The number of periods in which the kernel throttled the cgroup.
    pub(super) fn throttled_periods(&self) -> anyhow::Result<u64> {
        let statistics = fs::read_to_string(self.group.join("cpu.stat"))?;
        let count = statistics.lines().find_map(|line| line.strip_prefix("nr_throttled ")?.parse().ok());
        count.context("cpu.stat lacks nr_throttled")
    }
}

impl Drop for CpuQuota {
    fn drop(&mut self) {
        for pid in fs::read_to_string(self.group.join("cgroup.procs")).unwrap_or_default().lines() {
            let _ = fs::write(self.origin.join("cgroup.procs"), pid); // the process may have exited
        }
        if let Err(error) = fs::remove_dir(&self.group) {
            eprintln!("cannot remove {}: {error}", self.group.display());
        }
    }
}

/// The path of this process's cgroup below the root.
fn own_group(is_v1: bool) -> anyhow::Result<String> {
    let controller = if is_v1 { "cpu" } else { "" };
    let groups = fs::read_to_string("/proc/self/cgroup")?;
    let own = groups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        controllers.split(',').any(|name| name == controller).then(|| path.trim_start_matches('/').to_owned())
    });
    own.context("this process is in no CPU cgroup")
}

/// Removes the cgroups of processes that were killed.
fn remove_leftovers(root: &Path) {
    for entry in fs::read_dir(root).into_iter().flatten().flatten() {
        let owner = entry.file_name().to_str().and_then(|name| name.strip_prefix(NAME_PREFIX)?.parse().ok());
        if owner.is_some_and(|pid| !is_alive(pid)) {
            let _ = fs::remove_dir(entry.path()); // another run may remove the cgroup first
        }
    }
}
