//! Simulates separate machines with network namespaces, so that a test can partition and reconnect them.
//!
//! ```text
//!  antfarm-PID-N-host-a     antfarm-PID-N-host-b     …      a network namespace for each machine,
//!      eth0 10.0.0.1            eth0 10.0.0.2               whose iptables rules drop partitioned traffic
//!        │                        │
//!      port1 ─────── bridge ──── port2 ───────────── …      antfarm-PID-N-switch
//! ```
//!
//! The network is isolated from the real one. Every [`Hosts`] uses the addresses from 10.0.0.1 on, and separate
//! networks cannot reach each other. The machines have only IPv4. Creating them needs root, `ip` and `iptables`, so
//! tests that use this module are marked as ignored.

mod leftovers;
mod namespace;
mod rules;
mod system;
#[cfg(test)]
mod tests;

use std::io::Write;
use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use anyhow::{Context, ensure};

use namespace::Namespace;

/// The maximum number of machines in one network.
pub const MAX_HOSTS: usize = 250;

/// Simulated machines on one network. Dropping it kills their processes and removes the network.
#[derive(Debug)]
pub struct Hosts {
    // Drop order matters: the machines' processes are killed before the switch is removed.
    machines: Vec<Machine>,
    _switch: Namespace,
    /// The total packet count of the iptables rules that have already been removed.
    dropped: AtomicU64,
    /// Held while rules are changed or their counters are read, so that the packets of a rule being removed are not
    /// counted twice.
    rules: Mutex<()>,
}

#[derive(Debug)]
struct Machine {
    name: String,
    address: Ipv4Addr,
    namespace: Namespace,
}

impl Hosts {
    /// Checks whether hosts can be created here, and returns the reason if not. The result is cached.
    pub fn available() -> Result<(), String> {
        static TRIAL: OnceLock<Result<(), String>> = OnceLock::new();
        TRIAL.get_or_init(|| probe().map_err(|why| format!("{why:#}"))).clone()
    }

    /// Creates fully connected machines with these names, at 10.0.0.1, 10.0.0.2 and so on.
    ///
    /// Panics if hosts cannot be created; see [`Hosts::available`].
    pub fn new(names: &[&str]) -> Self {
        leftovers::remove_orphans();
        Self::build(names).unwrap_or_else(|why| panic!("cannot create hosts: {why:#}"))
    }

    /// Like `new`, but if hosts cannot be created, returns `None` and prints why, bypassing the test output capture.
    #[deprecated = "a skipped test counts as passed: use `Hosts::new` and mark the test as ignored"]
    pub fn or_skip(names: &[&str]) -> Option<Self> {
        match Self::available() {
            Ok(()) => Some(Self::new(names)),
            Err(why) => {
                let test = std::thread::current().name().unwrap_or("a test").to_owned();
                // Write the notice in one call, so that other tests' output cannot interleave with it.
                let notice = format!("\nSKIPPED {test}: cannot create hosts: {why}\n");
                let _ = std::io::stderr().write_all(notice.as_bytes());
                None
            }
        }
    }

    fn build(names: &[&str]) -> anyhow::Result<Self> {
        static NETWORKS: AtomicU32 = AtomicU32::new(0);
        ensure!(names.len() <= MAX_HOSTS, "{} hosts are wanted, and {MAX_HOSTS} fit into a network", names.len());
        let prefix = leftovers::prefix(std::process::id(), NETWORKS.fetch_add(1, Ordering::Relaxed));
        let switch = Namespace::create(format!("{prefix}switch"))?;
        switch.configure(&["link add bridge type bridge", "link set bridge up"])?;
        let mut machines = Vec::new();
        for (name, last) in names.iter().zip(1..) {
            let address = Ipv4Addr::new(10, 0, 0, last);
            let namespace = Namespace::create(format!("{prefix}host-{name}"))?;
            namespace.plug_into(&switch, last, address)?;
            machines.push(Machine { name: (*name).to_owned(), address, namespace });
        }
        Ok(Self { machines, _switch: switch, dropped: AtomicU64::new(0), rules: Mutex::new(()) })
    }

    /// The address of a machine.
    pub fn address(&self, name: &str) -> Ipv4Addr {
        self.machine(name).address
    }

    /// A command that runs `program` on a machine. The child's pid is the program's own, not a wrapper's.
    pub fn command(&self, name: &str, program: &str) -> Command {
        self.machine(name).namespace.command(program)
    }

    /// Calls `run` in a machine's network namespace, without changing any other namespace. Sockets that `run` opens
    /// stay on that machine, whichever thread uses them later.
    pub fn inside<T: Send>(&self, name: &str, run: impl FnOnce() -> T + Send) -> T {
        self.machine(name).namespace.inside(run)
    }

    /// Drops all packets between two machines, in both directions.
    pub fn cut(&self, one: &str, other: &str) {
        self.cut_one_way(one, other);
        self.cut_one_way(other, one);
    }

    /// Drops all packets from one machine to another.
    ///
    /// TCP needs both directions, so existing connections between the two stall, and neither can open a new one.
    /// Packets in the other direction still arrive, but their acknowledgements are lost.
    pub fn cut_one_way(&self, from: &str, to: &str) {
        let _changing = self.rules.lock().unwrap_or_else(PoisonError::into_inner);
        rules::drop_all_from(&self.machine(to).namespace, self.address(from)).expect("a rule can be added");
    }

    /// Resets the TCP connections between two machines and refuses new ones, in both directions, like a middlebox.
    pub fn reset(&self, one: &str, other: &str) {
        let _changing = self.rules.lock().unwrap_or_else(PoisonError::into_inner);
        for (from, to) in [(one, other), (other, one)] {
            rules::reset_all_from(&self.machine(to).namespace, self.address(from)).expect("a rule can be added");
        }
    }

    /// Partitions a machine from all others.
    pub fn isolate(&self, name: &str) {
        self.machines.iter().filter(|other| other.name != name).for_each(|other| self.cut(name, &other.name));
    }

    /// Removes all partitions and reset rules. Dropped packets stay lost until TCP retransmits them.
    pub fn heal(&self) {
        let _changing = self.rules.lock().unwrap_or_else(PoisonError::into_inner);
        for machine in &self.machines {
            let dropped = rules::remove(&machine.namespace).expect("rules can be removed");
            self.dropped.fetch_add(dropped, Ordering::Relaxed);
        }
    }

    /// The number of packets dropped or reset so far. A test can use it to check that a fault had an effect.
    pub fn dropped(&self) -> u64 {
        let _changing = self.rules.lock().unwrap_or_else(PoisonError::into_inner);
        let current = self.machines.iter().map(|machine| rules::dropped(&machine.namespace));
        let current: u64 = current.map(|count| count.expect("rules can be listed")).sum();
        self.dropped.load(Ordering::Relaxed) + current
    }

    fn machine(&self, name: &str) -> &Machine {
        let found = self.machines.iter().find(|machine| machine.name == name);
        found.unwrap_or_else(|| panic!("no host is named {name}"))
    }
}

/// Checks that this machine can create hosts, run a program on one and change its iptables rules.
fn probe() -> anyhow::Result<()> {
    ensure!(rustix::process::geteuid().is_root(), "network namespaces need root");
    let hosts = Hosts::build(&["left", "right"])?;
    system::run(&mut hosts.command("left", "true")).context("no program can be run in a network namespace")?;
    rules::drop_all_from(&hosts.machine("left").namespace, hosts.address("right"))?;
    rules::remove(&hosts.machine("left").namespace)?;
    Ok(())
}
