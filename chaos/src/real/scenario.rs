//! The named scenarios, each a set of faults and their targets.

use std::collections::BTreeMap;

use super::capability::Capability;
use super::nemesis::Target::{
    self, AllForagers, AllQueens, Follower, Forager, ForagerAndLeader, Leader, LeaderAndFollower, Majority, Minority,
    Store,
};
use super::nemesis::TargetedFault;
use super::nemesis::faults::{self, Fault};
use super::setup::Setup;
use crate::history::{FaultKind, Workload};

/// The number of spare queens, which can replace members during a run.
const SPARE_QUEENS: u16 = 2;

/// A named set of faults and their targets.
#[derive(Debug)]
pub(super) struct Scenario {
    pub(super) name: &'static str,
    /// The description that `--list` prints.
    pub(super) about: &'static str,
    source: Source,
    /// Whether faults are drawn at random, some in pairs. Otherwise they run one at a time in a fixed order.
    pub(super) in_pairs: bool,
}

/// How a scenario's faults and targets are listed.
#[derive(Debug)]
enum Source {
    /// Every combination of these faults and targets.
    Product(&'static [&'static Fault], &'static [Target]),
    /// The targeted faults that pass this filter, taken from all scenarios whose `in_pairs` is false.
    Others(fn(&TargetedFault) -> bool),
}

const fn one(
    name: &'static str,
    about: &'static str,
    faults: &'static [&'static Fault],
    targets: &'static [Target],
) -> Scenario {
    Scenario { name, about, source: Source::Product(faults, targets), in_pairs: false }
}

const EITHER: &[Target] = &[Leader, Follower];
const ANY: &[Target] = &[Leader, Follower, Forager];

/// All scenarios.
#[rustfmt::skip]
pub(super) const SCENARIOS: &[Scenario] = &[
    one("leader-killed", "the leader is killed and restarted, at once or later", &[&faults::KILL], &[Leader]),
    one("leader-stopped", "the leader is paused and resumed", &[&faults::STOP], &[Leader]),
    one("majority-killed", "a majority of queens is killed, including the leader", &[&faults::KILL], &[Majority]),
    one("all-killed", "all queens are killed at once", &[&faults::KILL], &[AllQueens]),
    one("forager-killed", "a forager is killed", &[&faults::KILL], &[Forager]),
    one("foragers-killed", "all foragers are killed at once", &[&faults::KILL], &[AllForagers]),
    one("forager-stopped", "a forager is paused, often beyond its lease", &[&faults::STOP], &[Forager]),
    one("leader-isolated", "the leader is cut off, alone or with a minority", &[&faults::ISOLATE], &[Leader, Minority]),
    one("follower-isolated", "a follower is cut off", &[&faults::ISOLATE], &[Follower]),
    one("one-way", "the leader can only send, or only receive", &[&faults::DROP_OUTGOING, &faults::DROP_INCOMING], &[Leader]),
    one("bridge", "the link between the leader and one follower is cut", &[&faults::CUT], &[LeaderAndFollower]),
    one("flapping", "the leader's links go down and up", &[&faults::FLAP], &[Leader]),
    one("forager-cut-from-leader", "a forager reaches every queen but the leader", &[&faults::CUT], &[ForagerAndLeader]),
    one("delay", "packets are delayed by 10 to 200 ms in each direction", &[&faults::DELAY], ANY),
    one("loss", "1 to 30 % of packets are dropped", &[&faults::LOSS], ANY),
    one("bandwidth", "the leader can send 100 to 500 kbit/s to its peers", &[&faults::THROTTLE], &[Leader]),
    one("half-open", "a host forgets its connections without notifying the peers", &[&faults::HALF_OPEN], ANY),
    one("reconnect-storm", "connections are reset in waves while new ones arrive", &[&faults::STORM], &[Leader, AllQueens]),
    one("slow-disk", "syncs take 20 to 600 ms longer", &[&faults::SLOW_DISK], &[Leader, Follower, AllQueens]),
    one("disk-stall", "no sync of a queen returns for 6 s", &[&faults::STALL_DISK], EITHER),
    one("disk-error", "a queen's writes fail with EIO", &[&faults::FAIL_DISK], EITHER),
    one("disk-full", "a queen's disk runs out of space", &[&faults::FILL_DISK, &faults::EXHAUST_DISK], EITHER),
    one("power-loss", "queens lose power and their unsynced data", &[&faults::POWER_LOSS], &[Leader, Majority, AllQueens]),
    one("damage", "a queen is started on a damaged log or snapshot", &[&faults::DAMAGE], EITHER),
    one("rollback", "a follower is started from an old copy of its data", &[&faults::ROLLBACK], &[Follower]),
    one("clock-step", "wall clocks step by 10 s to a year", &[&faults::STEP_CLOCK], &[Leader, Follower, Majority]),
    one("cpu-starvation", "a process gets 1 to 2 % of a core", &[&faults::STARVE], ANY),
    one("membership", "a queen is replaced by a new one", &[&faults::REPLACE], EITHER),
    one("lost-disk", "a minority of the queens starts with empty disks", &[&faults::WIPE], &[Minority, Follower]),
    one("dead-voter", "a voter dies beside a spare", &[&faults::KILL_VOTER], EITHER),
    one("store-outage", "the S3 server hangs, or resets connections", &[&faults::HANG_STORE, &faults::REFUSE_STORE], &[Store]),
    one("reconfiguration", "a rolling restart changes the settings", &[&faults::RECONFIGURE], &[AllQueens]),
    one("sampler", "delay, a disk error and a power loss hit the leader", &[&faults::DELAY, &faults::FAIL_DISK, &faults::POWER_LOSS], &[Leader]),
    Scenario {
        name: "queens",
        about: "kills, pauses and partitions of queens, sometimes two at a time",
        source: Source::Others(is_basic_fault_of_queens),
        in_pairs: true,
    },
    Scenario {
        name: "random-no-cgroups",
        about: "like random, but without cpu-starvation, so that it creates no cgroup",
        source: Source::Others(|one| one.fault.kind != FaultKind::CpuStarvation),
        in_pairs: true,
    },
    Scenario { name: "random", about: "all faults, sometimes two at a time", source: Source::Others(|_| true), in_pairs: true },
];

fn is_basic_fault_of_queens(one: &TargetedFault) -> bool {
    let kinds = [FaultKind::Kill, FaultKind::Stop, FaultKind::Partition, FaultKind::OneWay, FaultKind::Flapping];
    kinds.contains(&one.fault.kind) && ![Forager, ForagerAndLeader, AllForagers].contains(&one.target)
}

/// Looks up a scenario by name.
pub(super) fn named(name: &str) -> anyhow::Result<&'static Scenario> {
    let found = SCENARIOS.iter().find(|scenario| scenario.name == name);
    found.ok_or_else(|| anyhow::anyhow!("there is no scenario {name:?}: --list shows them"))
}

/// The `random` scenario, which draws from the faults of all other scenarios.
pub(super) fn random() -> &'static Scenario {
    &SCENARIOS[SCENARIOS.len() - 1]
}

impl Scenario {
    /// All of the scenario's targeted faults, including those that this machine cannot inject.
    pub(super) fn targeted_faults(&self) -> Vec<TargetedFault> {
        match self.source {
            Source::Product(faults, targets) => targets
                .iter()
                .flat_map(|&target| faults.iter().map(move |&fault| TargetedFault { fault, target }))
                .collect(),
            Source::Others(filter) => SCENARIOS
                .iter()
                .filter(|other| !other.in_pairs)
                .flat_map(Self::targeted_faults)
                .filter(filter)
                .collect(),
        }
    }

    /// The targeted faults that this machine can inject.
    pub(super) fn possible_faults(&self) -> Vec<TargetedFault> {
        self.targeted_faults().into_iter().filter(|one| missing_capability(one).is_none()).collect()
    }

    /// The kinds of fault that this machine cannot inject, and why.
    pub(super) fn impossible_kinds(&self) -> BTreeMap<FaultKind, String> {
        self.targeted_faults().iter().filter_map(|one| Some((one.fault.kind, missing_capability(one)?))).collect()
    }

    /// The machine capabilities that the faults from `possible_faults` need.
    pub(super) fn capabilities(&self) -> Vec<Capability> {
        self.possible_faults().iter().flat_map(|one| one.fault.capabilities).copied().collect()
    }

    /// Whether the seed decides the cluster and the workload, because the scenario has faults for all of them.
    pub(super) fn is_random(&self) -> bool {
        self.name.starts_with(random().name)
    }

    /// The default cluster for a scenario that is not random.
    pub(super) fn setup(&self) -> Setup {
        let has = |kind| self.targeted_faults().iter().any(|one| one.fault.kind == kind);
        let workload = if has(FaultKind::StoreOutage) { Workload::Files } else { Setup::DEFAULT.workload };
        Setup { workload, repairs: has(FaultKind::LostDisk) || has(FaultKind::DeadVoter), ..Setup::DEFAULT }
    }

    pub(super) fn spare_queens(&self) -> u16 {
        if self.targeted_faults().iter().any(|one| one.fault.takes_spare()) { SPARE_QUEENS } else { 0 }
    }

    /// Whether the scenario can freeze a forager, so that its tools may outlive their lease. The `append` tool must
    /// then check its fence before it writes.
    pub(super) fn needs_guard(&self) -> bool {
        let freezes = |kind| [FaultKind::Stop, FaultKind::CpuStarvation].contains(&kind);
        self.targeted_faults().iter().any(|one| one.target == Forager && freezes(one.fault.kind))
    }
}

fn missing_capability(one: &TargetedFault) -> Option<String> {
    one.fault.capabilities.iter().find_map(|capabilities| capabilities.check().err())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_scenarios_that_freeze_a_forager_make_tools_check_their_fences() {
        let guarded: Vec<&str> = SCENARIOS.iter().filter(|one| one.needs_guard()).map(|one| one.name).collect();
        assert_eq!(guarded, ["forager-stopped", "cpu-starvation", "random-no-cgroups", "random"]);
    }

    #[test]
    fn the_default_cluster_of_a_scenario_allows_all_its_faults() {
        for scenario in SCENARIOS.iter().filter(|one| !one.is_random()) {
            let is_allowed = |one: &TargetedFault| scenario.setup().allows(one.fault.kind);
            assert!(scenario.targeted_faults().iter().all(is_allowed), "{}", scenario.name);
        }
    }

    #[test]
    fn the_random_scenario_includes_the_faults_of_every_other_scenario() {
        let key = |one: TargetedFault| (one.fault.kind, one.target);
        let all: Vec<_> = random().targeted_faults().into_iter().map(key).collect();
        assert_eq!(random().name, "random");
        assert!(SCENARIOS.iter().flat_map(Scenario::targeted_faults).all(|one| all.contains(&key(one))));
    }
}
