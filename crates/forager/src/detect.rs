//! Detects the CPUs, memory and GPUs that this process may use.

use std::fs;
use std::io;
use std::path::Path;

use antfarm_env::{Env, cgroup_memory_limit};
use antfarm_model::{Enforcement, Name, Resource, Resources};
use rustix::fs::{Access, access};
use rustix::thread::sched_getaffinity;

use crate::attempt::GPU_VARIABLE;
use crate::cgroup::{self, Delegation};
use crate::config::{Capacity, ForagerOptions, is_gpu_id};

const MIB: u64 = 1 << 20;

/// The bounds of the tenth of the memory that is left to the host and the daemons.
const MIN_RESERVE_BYTES: u64 = 128 * MIB;
const MAX_RESERVE_BYTES: u64 = 4_096 * MIB;

impl ForagerOptions {
    /// Detects the amounts that `resources` omits, and moves this process into its delegated cgroup, if it has one.
    /// Fails if `enforcement` demands a cgroup that cannot be used.
    #[doc(hidden)]
    pub fn fit_to_machine(&mut self, env: &Env, forager: &Name) -> io::Result<()> {
        self.resources = self.resources.over(&Capacity::detect(env));
        self.shared_memory_limit = cgroup_memory_limit();
        self.cgroup = match self.enforcement {
            Some(Enforcement::Cgroup) => Some(Delegation::own(forager)?.enable()?),
            Some(Enforcement::None | Enforcement::Watch) => None,
            None => Delegation::own(forager).ok().filter(Delegation::is_granted).and_then(|delegation| {
                let warn =
                    |error: &_| tracing::warn!(%error, "cannot use the delegated cgroup; watching memory instead");
                delegation.enable().inspect_err(warn).ok()
            }),
        };
        Ok(())
    }

    /// The bytes that the watch allows all programs together. A configured capacity may use a part of the reserve. In a
    /// delegated cgroup, the kernel kills single programs, so none is needed.
    pub(crate) fn memory_budget(&self) -> Option<u64> {
        let limit = self.shared_memory_limit.filter(|_| self.enforcement_in_force() == Enforcement::Watch)?;
        let capacity = self.resources.amounts().memory_bytes.filter(|bytes| *bytes < limit);
        Some(without_reserve(limit).max(capacity.unwrap_or(0)))
    }
}

impl Capacity {
    /// The capacity of this machine, within the limits of this process, and without a reserve of memory.
    pub fn detect(env: &Env) -> Self {
        let affinity = sched_getaffinity(None).ok().map(|set| u64::from(set.count()));
        let cpus = affinity.or_else(|| Some(std::thread::available_parallelism().ok()?.get() as u64));
        let quota = quota_millicpus(|path| fs::read_to_string(path).ok());
        let millicpus = cpus.map(|cpus| cpus * 1_000).into_iter().chain(quota).min();
        let memory_bytes = env.memory_limit().map(without_reserve);
        let gpus = match std::env::var(GPU_VARIABLE) {
            Ok(visible) => visible_gpus(&visible),
            Err(_) => accessible_gpus(Path::new("/dev")),
        };
        Self::from(Resources { millicpus, memory_bytes, ..Resources::default() }).with_gpus(gpus)
    }

    /// This capacity, with `detected` for what it omits. A count of GPUs selects the first of the detected ones.
    fn over(&self, detected: &Self) -> Self {
        let amounts = self.amounts.or(&detected.amounts);
        let count = usize::try_from(amounts.amount(&Resource::Gpus)).unwrap_or(usize::MAX);
        let listed_gpus = self.listed_gpus.clone().or_else(|| Some(detected.gpu_ids().get(..count)?.to_vec()));
        if listed_gpus.is_none() {
            tracing::warn!(count, "resources.gpus exceeds the detected GPUs; numbering them from 0");
        }
        Self { amounts, listed_gpus }
    }
}

fn without_reserve(bytes: u64) -> u64 {
    let reserve = (bytes / 10).clamp(MIN_RESERVE_BYTES, MAX_RESERVE_BYTES).min(bytes / 2);
    (bytes - reserve).min(Resource::Memory.max_amount()) / MIB * MIB
}

/// The lowest CPU quota of this process's cgroup and its ancestors, in cgroup v1 or v2.
fn quota_millicpus(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let quota_in = |dir: &Path| {
        let v1 = || Some(format!("{} {}", read(&dir.join("cpu.cfs_quota_us"))?, read(&dir.join("cpu.cfs_period_us"))?));
        let text = read(&dir.join("cpu.max")).or_else(v1)?;
        let mut numbers = text.split_whitespace().map(|number| number.parse::<u64>().ok());
        numbers.next()??.checked_mul(1_000)?.checked_div(numbers.next()??)
    };
    let lowest = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let hierarchy = Path::new(cgroup::MOUNT).join(controllers.split(',').find(|name| ["", "cpu"].contains(name))?);
        Path::new(group).ancestors().filter_map(|group| quota_in(&hierarchy.join(group))).min()
    };
    read(Path::new("/proc/self/cgroup"))?.lines().filter_map(lowest).min()
}

/// The ids in a value of `CUDA_VISIBLE_DEVICES`, up to the first invalid one, such as `-1`.
fn visible_gpus(visible: &str) -> Vec<String> {
    let mut ids = Vec::new();
    for id in visible.split(',').map(|id| id.trim().to_owned()).take_while(|id| is_gpu_id(id)) {
        if !ids.contains(&id) && (ids.len() as u64) < Resource::Gpus.max_amount() {
            ids.push(id);
        }
    }
    ids
}

/// CUDA numbers the devices that a process can open from 0, whatever the numbers of their files.
fn accessible_gpus(devices: &Path) -> Vec<String> {
    let is_gpu = |name: &str| name.strip_prefix("nvidia").is_some_and(|minor| minor.parse::<u8>().is_ok());
    let files = fs::read_dir(devices).into_iter().flatten().flatten();
    let gpus = files.filter(|file| file.file_name().to_str().is_some_and(is_gpu));
    let count = gpus.filter(|file| access(file.path(), Access::READ_OK | Access::WRITE_OK).is_ok()).count();
    (0..count).map(|id| id.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_cpu_quota_of_all_ancestors_applies() {
        let files = [
            ("a/b/c/cpu.max", "max 100000\n"),
            ("a/b/cpu.max", "400000 100000\n"),
            ("a/cpu.max", "150000 100000\n"),
            ("cpu/d/cpu.cfs_quota_us", "-1\n"),
            ("cpu/d/cpu.cfs_period_us", "100000\n"),
            ("cpu/cpu.cfs_quota_us", "25000\n"),
            ("cpu/cpu.cfs_period_us", "50000\n"),
        ];
        let quotas = ["0::/a/b/c\n", "2:cpu,cpuacct:/d\n0::/\n", "3:cpuset:/a\n"].map(|own| {
            quota_millicpus(|path| match path.strip_prefix(cgroup::MOUNT) {
                Ok(path) => files.iter().find(|file| Path::new(file.0) == path).map(|file| file.1.to_owned()),
                Err(_) => Some(own.to_owned()),
            })
        });
        assert_eq!(quotas, [Some(1_500), Some(500), None]);
    }

    #[test]
    fn detected_memory_leaves_a_reserve_and_is_whole_mebibytes() {
        let left = [100, 512, 16_384, 100_000].map(|mib| without_reserve(mib * MIB + 7));
        assert_eq!(left, [50, 384, 14_745, 95_904].map(|mib| mib * MIB));
    }

    #[test]
    fn the_memory_budget_follows_the_shared_limit_and_a_larger_capacity_below_it() {
        let budget = |capacity_mib: u64, enforcement| {
            let resources = Resources { memory_bytes: Some(capacity_mib * MIB), ..Resources::default() }.into();
            let shared_memory_limit = Some(512 * MIB);
            ForagerOptions { resources, enforcement, shared_memory_limit, ..ForagerOptions::default() }.memory_budget()
        };
        assert_eq!([100, 450, 512].map(|mib| budget(mib, None)), [384, 450, 384].map(|mib| Some(mib * MIB)));
        assert_eq!(budget(100, Some(Enforcement::None)), None);
    }

    #[test]
    fn gpus_come_from_the_inherited_variable_or_from_device_files() {
        let visible = ["", "NoDevFiles", "2, GPU-9f,2,-1,3"].map(|text| visible_gpus(text).join(","));
        assert_eq!(visible, ["", "", "2,GPU-9f"]);
        let devices = tempfile::tempdir().expect("a temporary directory");
        for name in ["nvidia2", "nvidia5", "nvidiactl", "nvidia-uvm"] {
            fs::write(devices.path().join(name), "").expect("it is writable");
        }
        assert_eq!(accessible_gpus(devices.path()), ["0", "1"]);
    }

    #[test]
    fn configured_amounts_replace_detected_ones() {
        let capacity = |text: &str| Capacity::from(text.parse::<Resources>().expect(text));
        let detected = capacity("cpus=4,memory=1GiB").with_gpus(visible_gpus("4,5"));
        for (configured, amounts, gpus) in [
            ("seats=1", "cpus=4, memory=1GiB, gpus=2, seats=1", "4,5"),
            ("cpus=9,gpus=1", "cpus=9, memory=1GiB, gpus=1", "4"),
            ("memory=0,gpus=0", "cpus=4", ""),
            ("gpus=3", "cpus=4, memory=1GiB, gpus=3", "0,1,2"),
        ] {
            let merged = capacity(configured).over(&detected);
            assert_eq!([merged.amounts.to_string(), merged.gpu_ids().join(",")], [amounts, gpus]);
        }
    }
}
