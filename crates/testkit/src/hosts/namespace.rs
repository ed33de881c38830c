//! Creates, connects, enters and removes a network namespace.

use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::process::Command;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::system::ip;
use crate::kill;

/// The directory in which `ip` registers named namespaces.
pub(super) const FOLDER: &str = "/var/run/netns";

/// The maximum number of rounds of killing a namespace's processes. One round is not enough, because the processes may
/// be forking.
const MAX_KILL_ROUNDS: usize = 20;

/// A named network namespace. Dropping it kills its processes, and removes it with its links and rules.
#[derive(Debug)]
pub(super) struct Namespace(String);

impl Namespace {
    /// Creates a namespace with only a loopback interface.
    pub(super) fn create(name: String) -> anyhow::Result<Self> {
        ip(&format!("netns add {name}"))?;
        let namespace = Self(name);
        namespace.configure(&["link set lo up"])?;
        Ok(namespace)
    }

    /// Takes ownership of an existing namespace, which is removed when the returned value is dropped.
    pub(super) fn adopt(name: String) -> Self {
        Self(name)
    }

    #[cfg(test)]
    pub(super) fn name(&self) -> &str {
        &self.0
    }

    /// Runs `ip` in the namespace, once for each line of arguments.
    pub(super) fn configure(&self, lines: &[&str]) -> anyhow::Result<()> {
        lines.iter().try_for_each(|line| ip(&format!("-n {} {line}", self.0)).map(drop))
    }

    /// Connects the namespace to a switch with a veth pair, and assigns `address`.
    pub(super) fn plug_into(&self, switch: &Self, port: u8, address: Ipv4Addr) -> anyhow::Result<()> {
        switch.configure(&[
            &format!("link add port{port} type veth peer name eth0 netns {}", self.0),
            &format!("link set port{port} master bridge up"),
        ])?;
        self.configure(&[&format!("address add {address}/24 dev eth0"), "link set eth0 up"])
    }

    /// A command that runs `program` in the namespace. `ip` execs it, so the child's pid is the program's.
    pub(super) fn command(&self, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.0, program]);
        command
    }

    /// Runs `run` on a new thread that has entered the namespace.
    pub(super) fn inside<T: Send>(&self, run: impl FnOnce() -> T + Send) -> T {
        let entered = || {
            let namespace = File::open(format!("{FOLDER}/{}", self.0)).expect("a namespace has a file");
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))
                .expect("root may enter a namespace");
            run()
        };
        let ended = std::thread::scope(|scope| scope.spawn(entered).join());
        ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    fn processes(&self) -> Vec<i32> {
        let pids = ip(&format!("netns pids {}", self.0)).unwrap_or_default(); // the namespace may be gone
        pids.lines().filter_map(|line| line.trim().parse().ok()).collect()
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        for _ in 0..MAX_KILL_ROUNDS {
            let processes = self.processes();
            if processes.is_empty() {
                break;
            }
            processes.into_iter().for_each(kill);
        }
        let _ = ip(&format!("netns delete {}", self.0)); // another test may be removing the same leftover
    }
}
