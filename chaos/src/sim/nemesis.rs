//! Injects each fault of the plan at its time, and records a measurement that confirms its effect.

mod interference;
mod links;
mod spare_queens;

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

pub(super) use spare_queens::{MemberChange, remove_spare_queens};

use super::disk::FailureMode;
use super::harness::Harness;
use super::machine::Machine;
use super::plan::{Fault, FaultAction, Victim};
use crate::history::{FaultKind, What};

/// How long the disk is stalled before a torn write, so that a write is in progress when the power fails.
const BEFORE_A_TORN_WRITE: Duration = Duration::from_millis(60);

/// Injects all `faults`, and returns once each has ended. Restarted processes may still be recovering.
pub(super) async fn inject_all(harness: &Harness, faults: &[Fault]) {
    let began = Instant::now();
    let mut running = JoinSet::new();
    for fault in faults.iter().copied() {
        let harness = harness.clone();
        running.spawn(async move {
            sleep_until(began + fault.at).await;
            Injection { harness, fault }.inject().await;
        });
    }
    while running.join_next().await.is_some() {}
}

/// The injection of one fault.
struct Injection {
    harness: Harness,
    fault: Fault,
}

impl Injection {
    async fn inject(&self) {
        let targets = self.targets();
        let on: Vec<&str> = self.affected(&targets).iter().map(|machine| machine.name.as_str()).collect();
        let mut records = self.harness.collector.writer(format!("nemesis-{}", self.fault.number));
        let (fault, on) = (self.fault.number, format!("{:?} {}", self.fault.action, on.join(" ")));
        for kind in self.fault.action.kinds() {
            records.write(What::FaultOn { fault, kind: *kind, on: on.clone(), confirmed_by: None });
        }
        let confirmed_by = self.apply(&targets).await;
        records.write(What::FaultOff { fault, confirmed_by });
    }

    /// Applies the fault, waits for its duration and undoes it. Returns a measurement that confirms its effect, if any.
    async fn apply(&self, targets: &[Arc<Machine>]) -> Option<String> {
        let lasts = self.fault.lasts;
        match self.fault.action {
            FaultAction::Kill(_) => {
                let killed = kill(targets, lasts, Machine::kill).await;
                (killed > 0).then(|| format!("{killed} ended"))
            }
            FaultAction::PowerLoss(_) => {
                let unsynced: usize = targets.iter().map(|machine| machine.unsynced()).sum();
                let killed = kill(targets, lasts, Machine::cut_power).await;
                (killed > 0).then(|| format!("{killed} ended, with {unsynced} changes that were not synced"))
            }
            FaultAction::TornWrite(_) => {
                // Stall first, so that some writes are in progress when the power fails.
                stall(targets, BEFORE_A_TORN_WRITE).await;
                let torn: usize = targets.iter().map(|machine| machine.cut_power_in_a_write()).sum();
                sleep(lasts.max(Duration::from_millis(2))).await;
                for machine in targets {
                    machine.start();
                }
                (torn > 0).then(|| format!("{torn} writes were cut short"))
            }
            FaultAction::Stop(_) => self.stop(targets, false).await,
            FaultAction::Suspend(_) => self.stop(targets, true).await,
            FaultAction::Isolate(_)
            | FaultAction::Mute(_)
            | FaultAction::Deafen(_)
            | FaultAction::Bridge
            | FaultAction::Flap
            | FaultAction::CutForagerFromLeader => self.cut(targets).await,
            FaultAction::Slow | FaultAction::Lossy => self.degrade_links().await,
            FaultAction::Break => self.break_connections(),
            FaultAction::DiskStall(_) => stall(targets, lasts).await,
            FaultAction::DiskError(_) => fail_disks(targets, FailureMode::Error, lasts).await,
            FaultAction::DiskFull(_) => fail_disks(targets, FailureMode::Full, lasts).await,
            FaultAction::ClockJump(_) => Some(self.jump(targets)),
            FaultAction::Impostor => self.run_impostor().await,
            FaultAction::Garbage => self.send_garbage().await,
            FaultAction::Replay => self.replay().await,
            FaultAction::Transfer => self.transfer().await,
            FaultAction::SpareQueen => self.add_spare_queen().await,
            FaultAction::Store(trouble, _) => {
                let hosts = targets.iter().map(|machine| machine.host).collect();
                let requests =
                    self.harness.files.as_ref()?.store.disturb(self.fault.number, trouble, hosts, lasts).await;
                (requests > 0).then(|| format!("{requests} requests were affected"))
            }
        }
    }

    /// Chooses the machines that the fault targets.
    fn targets(&self) -> Vec<Arc<Machine>> {
        let queens = self.harness.queens();
        let any = self.number_below(queens.len());
        let leader = queens.iter().position(|queen| queen.leads()).unwrap_or(any);
        let other = (leader + 1 + self.number_below(queens.len() - 1)) % queens.len();
        let forager = || self.harness.foragers()[self.number_below(self.harness.foragers().len())].clone();
        let who = match self.fault.action {
            FaultAction::Kill(who)
            | FaultAction::PowerLoss(who)
            | FaultAction::TornWrite(who)
            | FaultAction::Stop(who)
            | FaultAction::Suspend(who)
            | FaultAction::Isolate(who)
            | FaultAction::Mute(who)
            | FaultAction::Deafen(who)
            | FaultAction::DiskStall(who)
            | FaultAction::DiskError(who)
            | FaultAction::DiskFull(who)
            | FaultAction::ClockJump(who)
            | FaultAction::Store(_, Some(who)) => who,
            FaultAction::Store(_, None) => return self.harness.all_machines().cloned().collect(),
            FaultAction::Flap => Victim::Follower,
            FaultAction::Bridge => return vec![queens[leader].clone(), queens[other].clone()],
            FaultAction::CutForagerFromLeader => return vec![queens[leader].clone(), forager()],
            FaultAction::Slow
            | FaultAction::Lossy
            | FaultAction::Break
            | FaultAction::Impostor
            | FaultAction::Garbage
            | FaultAction::Replay
            | FaultAction::SpareQueen => return Vec::new(),
            FaultAction::Transfer => Victim::Leader,
        };
        match who {
            Victim::Leader => vec![queens[leader].clone()],
            Victim::Follower => vec![queens[other].clone()],
            Victim::Majority => {
                let others = (0..queens.len()).map(|next| (other + next) % queens.len()).filter(|one| *one != leader);
                let all = std::iter::once(leader).chain(others.take(queens.len() / 2));
                all.map(|place| queens[place].clone()).collect()
            }
            Victim::AllQueens => queens.to_vec(),
            Victim::Forager => vec![forager()],
            Victim::AllForagers => self.harness.foragers().to_vec(),
        }
    }

    /// The machines that the fault may affect. The `FaultOn` record names them.
    fn affected<'a>(&'a self, targets: &'a [Arc<Machine>]) -> Vec<&'a Machine> {
        match self.fault.action {
            FaultAction::Slow | FaultAction::Lossy | FaultAction::Replay => {
                self.harness.machines.iter().map(Arc::as_ref).collect()
            }
            // No fault of the store excuses the loss of a forager.
            FaultAction::Store(..) => Vec::new(),
            FaultAction::Break => self.pair().map(|machine| &**machine).to_vec(),
            FaultAction::Impostor => vec![&*self.harness.foragers()[0]],
            FaultAction::Kill(_)
            | FaultAction::PowerLoss(_)
            | FaultAction::TornWrite(_)
            | FaultAction::Stop(_)
            | FaultAction::Suspend(_)
            | FaultAction::Isolate(_)
            | FaultAction::Mute(_)
            | FaultAction::Deafen(_)
            | FaultAction::Bridge
            | FaultAction::Flap
            | FaultAction::CutForagerFromLeader
            | FaultAction::DiskStall(_)
            | FaultAction::DiskError(_)
            | FaultAction::DiskFull(_)
            | FaultAction::ClockJump(_)
            | FaultAction::Garbage
            | FaultAction::Transfer
            | FaultAction::SpareQueen => targets.iter().map(Arc::as_ref).collect(),
        }
    }

    /// Two different machines, chosen by the fault's `pick`.
    fn pair(&self) -> [&Arc<Machine>; 2] {
        let machines = &self.harness.machines;
        let one = self.number_below(machines.len());
        let other = (one + 1 + self.number_below(machines.len() - 1)) % machines.len();
        [&machines[one], &machines[other]]
    }

    fn number_below(&self, bound: usize) -> usize {
        usize::try_from(self.fault.pick % (bound as u64).max(1)).unwrap_or(0)
    }

    async fn stop(&self, targets: &[Arc<Machine>], with_machine: bool) -> Option<String> {
        let paused = targets.iter().filter(|machine| machine.pause()).count();
        if with_machine {
            for machine in targets {
                machine.suspend();
            }
        }
        sleep(self.fault.lasts).await;
        for machine in targets {
            if with_machine {
                machine.wake(self.fault.lasts);
            }
            machine.resume();
        }
        (paused > 0).then(|| format!("{paused} paused for {} ms", self.fault.lasts.as_millis()))
    }

    fn jump(&self, targets: &[Arc<Machine>]) -> String {
        const SECOND: i64 = 1_000;
        let by = [-1, 1, -3_600, 3_600, 315_360_000][self.number_below(5)] * SECOND;
        for machine in targets {
            machine.clocks.jump(by);
        }
        let reading = targets.first().map_or(0, |machine| machine.clocks.wall_ms());
        format!("by {by} ms; it shows {reading}")
    }
}

/// Stops the targets with `how`, and restarts them after `lasts`. Returns how many were running.
async fn kill(targets: &[Arc<Machine>], lasts: Duration, how: fn(&Machine) -> bool) -> usize {
    let ended = targets.iter().filter(|machine| how(machine)).count();
    sleep(lasts.max(Duration::from_millis(2))).await;
    for machine in targets {
        machine.start();
    }
    ended
}

async fn stall(targets: &[Arc<Machine>], lasts: Duration) -> Option<String> {
    let stall = |stalled| {
        for machine in targets {
            machine.health.stall(stalled);
        }
    };
    stall(true);
    sleep(lasts).await;
    let waiting: usize = targets.iter().map(|machine| machine.unsynced()).sum();
    stall(false);
    (waiting > 0).then(|| format!("{waiting} changes waited for a sync"))
}

async fn fail_disks(targets: &[Arc<Machine>], failure_mode: FailureMode, lasts: Duration) -> Option<String> {
    let failed = || targets.iter().map(|machine| machine.health.failed()).sum::<u64>();
    let before = failed();
    let set = |failure_mode| {
        for machine in targets {
            machine.health.set(failure_mode);
        }
    };
    set(failure_mode);
    sleep(lasts).await;
    set(FailureMode::None);
    let operations = failed() - before;
    (operations > 0).then(|| format!("{operations} operations failed"))
}

/// All kinds of fault that a plan can contain.
pub(super) const KINDS: &[FaultKind] = &[
    FaultKind::Kill,
    FaultKind::Stop,
    FaultKind::Partition,
    FaultKind::OneWay,
    FaultKind::Flapping,
    FaultKind::Loss,
    FaultKind::Delay,
    FaultKind::Duplication,
    FaultKind::Reordering,
    FaultKind::DiskStall,
    FaultKind::DiskError,
    FaultKind::DiskFull,
    FaultKind::PowerLoss,
    FaultKind::TornWrite,
    FaultKind::ClockJump,
    FaultKind::Transfer,
    FaultKind::Membership,
    FaultKind::Impostor,
    FaultKind::Hostile,
    FaultKind::StoreOutage,
    FaultKind::SlowStore,
    FaultKind::LateWrite,
];
