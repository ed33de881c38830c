//! A simulated host with its own mounts, processes and host name.

use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};

use antfarm_testkit::{Hosts, Scratch, child_processes};

use super::layout::PRIVATE_FOLDERS;

/// A running host. The host stops when its init process exits.
pub(super) struct Machine {
    init: Child,
}

impl Machine {
    /// Starts the host's init process in new namespaces. Init blocks on a pipe from the test process, so it exits when
    /// the test process does.
    pub(super) fn boot(name: &'static str, hosts: &Hosts, scratch: &Scratch) -> Self {
        let mut command = hosts.command(name, "unshare");
        command.args(["--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-eu", "-c"]);
        command.args([include_str!("boot.sh"), "boot", name]).arg(scratch.folder());
        command.arg(scratch.path(&hosts.address(name).to_string())).args(PRIVATE_FOLDERS);
        let mut init = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("unshare can be run");
        let mut up = String::new();
        let output = init.stdout.take().expect("it is a pipe");
        BufReader::new(output).read_line(&mut up).expect("a pipe can be read");
        assert_eq!(up, "up\n", "{name} does not come up; what it said stands above");
        let (pid, _) = child_processes(init.id().cast_signed()).swap_remove(0);
        scratch.write(&format!("{name}/pid"), &pid.to_string());
        Self { init }
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let _ = self.init.kill(); // killing init ends every process on the host
        let _ = self.init.wait();
    }
}
