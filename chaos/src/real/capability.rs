//! The machine capabilities that faults and workloads need. Each is probed once, on a scratch namespace or directory.

use std::collections::BTreeMap;
use std::net::{TcpListener, TcpStream};
use std::sync::{Mutex, PoisonError};

use antfarm_testkit::{Hosts, Scratch};
use anyhow::{anyhow, ensure};

use super::cpu_quota::{CpuQuota, PERIOD};
use super::host::Host;
use super::packet_delay::PacketDelay;
use super::slow_disk::SlowDisk;
use super::store::Store;
use super::wall_clock::WallClock;
use crate::crash_states::Volume;

/// A capability of the machine that a fault needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Capability {
    Hosts,
    PacketQueue,
    RandomDrop,
    TrafficShaper,
    SocketDestruction,
    Fuse,
    SyncDelay,
    ClockOffset,
    CpuQuota,
    S3Server,
}

impl Capability {
    /// Succeeds if this machine has the capability. The error names what is missing.
    pub(super) fn check(self) -> Result<(), String> {
        static RESULTS: Mutex<BTreeMap<Capability, Result<(), String>>> = Mutex::new(BTreeMap::new());
        let mut results = RESULTS.lock().unwrap_or_else(PoisonError::into_inner);
        let probe = || self.probe().map_err(|error| format!("needs {}: {error:#}", self.description()));
        results.entry(self).or_insert_with(probe).clone()
    }

    fn description(self) -> &'static str {
        match self {
            Self::Hosts => "network namespaces",
            Self::PacketQueue => "netfilter queues",
            Self::RandomDrop => "the statistic match of iptables",
            Self::TrafficShaper => "tc with htb and u32",
            Self::SocketDestruction => "ss --kill",
            Self::Fuse => "FUSE",
            Self::SyncDelay => "a C compiler",
            Self::ClockOffset => "a C compiler and a writable vDSO on x86-64",
            Self::CpuQuota => "the cgroup CPU controller",
            Self::S3Server => "SeaweedFS (weed), curl and setpriv",
        }
    }

    fn probe(self) -> anyhow::Result<()> {
        match self {
            Self::Hosts => Hosts::available().map_err(|why| anyhow!(why)),
            Self::PacketQueue => on_a_host(|host| PacketDelay::bind().and(host.add_rule("INPUT --jump NFQUEUE"))),
            Self::RandomDrop => on_a_host(|host| host.add_rule("INPUT -m statistic --mode random --probability 0.5")),
            Self::TrafficShaper => on_a_host(|host| host.limit_rate(&[std::net::Ipv4Addr::LOCALHOST], 100)),
            Self::SocketDestruction => on_a_host(|host| {
                let listener = TcpListener::bind("127.0.0.1:0")?;
                let _connection = TcpStream::connect(listener.local_addr()?)?;
                ensure!(!host.destroy_connections("")?.is_empty(), "the kernel destroyed no socket");
                Ok(())
            }),
            Self::Fuse => Volume::mount(&Scratch::new().path("probe")).map(drop),
            Self::SyncDelay => SlowDisk::build(Scratch::new().folder(), "probe").map(drop),
            Self::ClockOffset => WallClock::probe(Scratch::new().folder()),
            Self::CpuQuota => CpuQuota::new(PERIOD).map(drop),
            Self::S3Server => Store::probe(),
        }
    }
}

fn on_a_host(probe: impl FnOnce(Host<'_>) -> anyhow::Result<()> + Send) -> anyhow::Result<()> {
    Hosts::available().map_err(|why| anyhow!(why))?;
    let hosts = Hosts::new(&["probe"]);
    hosts.inside("probe", || probe(Host::of(&hosts, "probe")))
}
