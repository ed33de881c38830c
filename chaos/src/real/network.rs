//! The network of a run: one namespace (a host) for each process, or loopback for all.

use std::net::SocketAddr;
use std::process::Command;

use antfarm_testkit::{Hosts, Ports, binary};

/// A queen's HTTP port in its own network namespace.
pub(super) const HTTP_PORT: u16 = 7_101;
pub(super) const RAFT_PORT: u16 = 7_201;

/// The number of queens that share one block of loopback ports.
const BLOCK: u16 = 4;

/// The host on which clients and event readers run. No fault cuts it off.
pub(super) const CLIENTS: &str = "clients";

/// The network on which the processes run.
pub(super) enum Network {
    /// Each process has its own network namespace.
    Hosts(Hosts),
    /// All processes share the loopback interface.
    Loopback([Ports; 2]),
}

impl Network {
    /// Creates a host for each name and one for clients. Falls back to loopback if namespaces are unavailable.
    pub(super) fn new(names: &[String]) -> Self {
        if Hosts::available().is_err() {
            return Self::Loopback([Ports::take(), Ports::take()]);
        }
        let names: Vec<&str> = names.iter().map(String::as_str).chain([CLIENTS]).collect();
        Self::Hosts(Hosts::new(&names))
    }

    /// A queen's HTTP address.
    pub(super) fn http(&self, queen: u16) -> SocketAddr {
        match self {
            Self::Hosts(hosts) => (hosts.address(&format!("queen-{queen}")), HTTP_PORT).into(),
            Self::Loopback(ports) => ports[usize::from((queen - 1) / BLOCK)].http((queen - 1) % BLOCK + 1),
        }
    }

    /// A queen's Raft address.
    pub(super) fn raft(&self, queen: u16) -> SocketAddr {
        match self {
            Self::Hosts(hosts) => (hosts.address(&format!("queen-{queen}")), RAFT_PORT).into(),
            Self::Loopback(ports) => ports[usize::from((queen - 1) / BLOCK)].raft((queen - 1) % BLOCK + 1),
        }
    }

    /// A command that runs the `antfarm` binary on the named host.
    pub(super) fn command(&self, name: &str) -> Command {
        match self {
            Self::Hosts(hosts) => hosts.command(name, &binary().to_string_lossy()),
            Self::Loopback(_) => Command::new(binary()),
        }
    }

    /// The network namespaces, or `None` on loopback.
    pub(super) fn hosts(&self) -> Option<&Hosts> {
        match self {
            Self::Hosts(hosts) => Some(hosts),
            Self::Loopback(_) => None,
        }
    }

    /// Runs a closure on the clients' host. Threads that it spawns inherit that namespace.
    pub(super) fn on_client_host<T: Send>(&self, run: impl FnOnce() -> T + Send) -> T {
        match self {
            Self::Hosts(hosts) => hosts.inside(CLIENTS, run),
            Self::Loopback(_) => run(),
        }
    }
}
