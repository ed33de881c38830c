//! The catalogue of faults, each with the capabilities it needs, the faults it may overlap with, and the function that
//! injects it.

use super::injection::{Confirmation, Injection};
use super::{
    clock, connections, cpu, damage, disk_failure, kill, link, membership, partition, power, repair, rollback,
    settings, stop, store, sync,
};
use crate::history::FaultKind as Kind;
use crate::real::capability::Capability;
use Overlap::{Network, Never, Process};

/// A fault that the harness can inject into real processes.
#[derive(Debug)]
pub(in crate::real) struct Fault {
    pub(super) name: &'static str,
    pub(in crate::real) kind: Kind,
    pub(in crate::real) capabilities: &'static [Capability],
    pub(super) overlap: Overlap,
    /// Applies the fault, keeps it active for its duration, and undoes it.
    pub(super) inject: fn(&mut Injection<'_>) -> Confirmation,
}

impl Fault {
    /// Whether the fault uses up a spare queen.
    pub(in crate::real) fn takes_spare(&self) -> bool {
        [Kind::Membership, Kind::DeadVoter].contains(&self.kind)
    }
}

/// A fault's category. Only a network fault and a process fault may be active together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Overlap {
    Network,
    Process,
    /// The fault expects a specific reaction, so it starts on a healthy cluster and runs alone.
    Never,
}

const fn fault(
    name: &'static str,
    kind: Kind,
    capabilities: &'static [Capability],
    overlap: Overlap,
    inject: fn(&mut Injection<'_>) -> Confirmation,
) -> Fault {
    Fault { name, kind, capabilities, overlap, inject }
}

const HOSTS: &[Capability] = &[Capability::Hosts];
const SOCKETS: &[Capability] = &[Capability::SocketDestruction];
const SYNCS: &[Capability] = &[Capability::SyncDelay];
const FUSE: &[Capability] = &[Capability::Fuse];

pub(in crate::real) const KILL: Fault = fault("kill", Kind::Kill, &[], Process, kill::kill);
pub(in crate::real) const STOP: Fault = fault("stop", Kind::Stop, &[], Process, stop::stop);
pub(in crate::real) const ISOLATE: Fault = fault("isolate", Kind::Partition, HOSTS, Network, partition::isolate);
pub(in crate::real) const CUT: Fault = fault("cut between", Kind::Partition, HOSTS, Network, partition::cut);
pub(in crate::real) const DROP_OUTGOING: Fault = fault("mute", Kind::OneWay, HOSTS, Network, partition::drop_outgoing);
pub(in crate::real) const DROP_INCOMING: Fault =
    fault("deafen", Kind::OneWay, HOSTS, Network, partition::drop_incoming);
pub(in crate::real) const FLAP: Fault = fault("flap links of", Kind::Flapping, HOSTS, Network, partition::flap);
pub(in crate::real) const DELAY: Fault = fault("delay", Kind::Delay, &[Capability::PacketQueue], Network, link::delay);
pub(in crate::real) const LOSS: Fault =
    fault("drop packets of", Kind::Loss, &[Capability::RandomDrop], Network, link::lose);
pub(in crate::real) const THROTTLE: Fault =
    fault("limit bandwidth of", Kind::Bandwidth, &[Capability::TrafficShaper], Network, link::throttle);
pub(in crate::real) const HALF_OPEN: Fault =
    fault("forget connections of", Kind::HalfOpen, SOCKETS, Never, connections::make_half_open);
pub(in crate::real) const STORM: Fault = fault("storm", Kind::ReconnectStorm, SOCKETS, Network, connections::storm);
pub(in crate::real) const SLOW_DISK: Fault = fault("slow disk of", Kind::SlowDisk, SYNCS, Process, sync::slow);
pub(in crate::real) const STALL_DISK: Fault = fault("stall disk of", Kind::DiskStall, SYNCS, Never, sync::stall);
pub(in crate::real) const FAIL_DISK: Fault = fault("fail disk of", Kind::DiskError, FUSE, Never, disk_failure::fail);
pub(in crate::real) const FILL_DISK: Fault = fault("fill disk of", Kind::DiskFull, FUSE, Never, disk_failure::fill);
pub(in crate::real) const EXHAUST_DISK: Fault =
    fault("exhaust disk of", Kind::DiskFull, FUSE, Never, disk_failure::exhaust);
pub(in crate::real) const POWER_LOSS: Fault =
    fault("cut power of", Kind::PowerLoss, &[Capability::Fuse, Capability::SyncDelay], Process, power::cut);
pub(in crate::real) const DAMAGE: Fault = fault("damage data of", Kind::Damage, &[], Never, damage::damage);
pub(in crate::real) const ROLLBACK: Fault = fault("roll back", Kind::Rollback, &[], Never, rollback::roll_back);
pub(in crate::real) const STEP_CLOCK: Fault =
    fault("step clock of", Kind::ClockJump, &[Capability::ClockOffset], Process, clock::step);
pub(in crate::real) const STARVE: Fault =
    fault("starve", Kind::CpuStarvation, &[Capability::CpuQuota], Process, cpu::starve);
pub(in crate::real) const REPLACE: Fault = fault("replace", Kind::Membership, &[], Never, membership::replace);
pub(in crate::real) const RECONFIGURE: Fault =
    fault("reconfigure", Kind::Reconfiguration, &[], Never, settings::reconfigure);
pub(in crate::real) const WIPE: Fault = fault("wipe", Kind::LostDisk, &[], Never, repair::wipe);
pub(in crate::real) const KILL_VOTER: Fault = fault("kill for good", Kind::DeadVoter, &[], Never, repair::kill_voter);
pub(in crate::real) const HANG_STORE: Fault =
    fault("stop", Kind::StoreOutage, &[Capability::S3Server], Process, store::hang);
pub(in crate::real) const REFUSE_STORE: Fault = fault(
    "reset connections to",
    Kind::StoreOutage,
    &[Capability::S3Server, Capability::Hosts],
    Network,
    store::refuse,
);
