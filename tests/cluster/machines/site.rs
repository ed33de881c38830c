//! Six simulated hosts for the deployment guide. Each has its own configuration, data, processes and host name, with
//! stand-ins for systemd and ssh.

mod cluster;
mod https;
mod layout;
mod machine;

use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use antfarm_testkit::{Hosts, Ledger, Scratch, Turn, print_log_tails, wait_until};
use anyhow::{Context, ensure};

use layout::SHARED_FOLDER;
use machine::Machine;

use crate::machines::guide::{self, Step};

/// The hosts in the deployment guide, in the order of their addresses.
pub(crate) const HOSTS: [&str; 6] = ["queen-1", "queen-2", "queen-3", "forager-1", "forager-2", "forager-3"];

/// The machine on which the operator follows the deployment guide. It shares the network of the last host.
pub(crate) const WORKSTATION: &str = "workstation";

/// The hosts that run queens.
pub(crate) const QUEENS: [&str; 3] = ["queen-1", "queen-2", "queen-3"];

/// The time limit for one step of the deployment guide, in seconds. Eight tests may each unpack the package on five
/// hosts at the same time.
const STEP_SECONDS: &str = "300";

/// The time limit for an operation that takes only a few network round trips.
pub(crate) const SHORT_TIMEOUT: Duration = Duration::from_secs(20);

/// The sections of the deployment guide that set up a running cluster.
const SETUP_SECTIONS: [&str; 2] = ["Configure", "Start"];

/// Election timeouts longer than the defaults, so that only a network partition causes an election.
pub(crate) const ELECTION_TIMEOUTS: &str =
    "raft.election_timeout_min = \"600ms\"\nraft.election_timeout_max = \"1200ms\"\n";

/// The simulated hosts of one deployment, with their network and files.
pub(crate) struct Site {
    // Drop order matters: killing each host's init process ends all its processes, before their resources are removed.
    _machines: Vec<Machine>,
    pub(crate) hosts: Hosts,
    scratch: Scratch,
    _turn: Turn,
}

impl Site {
    /// Starts hosts with nothing installed.
    pub(crate) fn empty() -> Self {
        let turn = Turn::take();
        let hosts = Hosts::new(&HOSTS);
        let scratch = Scratch::new();
        layout::lay_out(&scratch, &hosts);
        scratch.write("profile", "");
        let machines = HOSTS.map(|name| Machine::boot(name, &hosts, &scratch)).into();
        Self { _machines: machines, hosts, scratch, _turn: turn }
    }

    /// Starts hosts and deploys a cluster as the guide describes, but with longer election timeouts.
    pub(crate) fn set_up() -> Self {
        Self::set_up_with(ELECTION_TIMEOUTS)
    }

    /// Starts hosts and deploys a cluster as the guide describes, with `settings` added to each queen's configuration.
    pub(crate) fn set_up_with(settings: &str) -> Self {
        let site = Self::empty();
        site.deploy("", settings);
        site
    }

    /// Deploys a cluster on empty hosts, with further `options` of `cluster init` and `settings` of the queens.
    pub(crate) fn deploy(&self, options: &str, settings: &str) {
        for section in SETUP_SECTIONS {
            for mut step in guide::steps().into_iter().filter(|step| step.section == section) {
                step.lines = step.lines.replace("cluster init", &format!("cluster init {options}"));
                self.run_step(&step);
            }
            if section == "Configure" {
                for queen in QUEENS {
                    self.prepend(&format!("{queen}/queen.toml"), settings);
                }
                self.allow_ledger();
            }
        }
        wait_until("both foragers", SHORT_TIMEOUT, || {
            let foragers = self.json("queen-1", "/v1/foragers")?;
            let ready = foragers["foragers"].as_array().context("a list")?.iter();
            let ready = ready.filter(|forager| forager["state"] == "ready").count();
            ensure!(ready == 2, "{ready} are ready");
            Ok(())
        });
    }

    /// Replaces `/etc/hosts` on all hosts and the workstation. A name may have several lines.
    pub(crate) fn set_names(&self, lines: &str) {
        for host in HOSTS {
            self.scratch.write(&format!("{host}/etc/host.conf"), "multi on\n");
            self.scratch.write(&format!("{host}/etc/hosts"), lines);
        }
        self.scratch.write("hosts", lines);
    }

    /// Runs a step of the deployment guide on the workstation.
    pub(crate) fn run_step(&self, step: &Step) {
        if step.is_definition() {
            let profile = std::fs::read_to_string(self.scratch.path("profile")).expect("it was created");
            self.scratch.write("profile", &(profile + &step.lines));
            return;
        }
        let begun = Instant::now();
        self.shell(WORKSTATION, &step.lines);
        println!(
            "{}: {:.1?}
{}",
            step.section,
            begun.elapsed(),
            step.lines
        );
    }

    /// Edits the foragers' configuration files on the workstation so that `append` may write the ledger. Call this
    /// before the files are deployed.
    pub(crate) fn allow_ledger(&self) {
        for forager in ["forager-1", "forager-2"] {
            self.prepend(
                &format!("{forager}/forager.toml"),
                &format!(
                    "append_dirs = ['/{SHARED_FOLDER}']
"
                ),
            );
        }
    }

    fn prepend(&self, file: &str, lines: &str) {
        let path = self.scratch.path(&format!("{WORKSTATION}/colony/{file}"));
        let text = std::fs::read_to_string(&path).expect("`cluster init` wrote it");
        std::fs::write(&path, format!("{lines}{text}")).expect("it is writable");
    }

    /// Runs shell commands on a host or on the workstation, stops at the first that fails, and returns their output.
    pub(crate) fn shell(&self, host: &str, lines: &str) -> String {
        let mut command = self.hosts.command(HOSTS[5], "timeout");
        command.args(["--kill-after=5", STEP_SECONDS]).current_dir(self.scratch.path(WORKSTATION));
        command.env("SITE", self.scratch.folder()).stdin(Stdio::null());
        command.env("RESOLV_MULTI", "on");
        command.env("PATH", format!("{}:{}", self.scratch.path("bin").display(), path_variable()));
        if host == WORKSTATION {
            let script = format!(
                "mount --bind \"$SITE/hosts\" /etc/hosts
. \"$SITE/profile\"
{lines}"
            );
            command.args(["unshare", "--mount", "sh", "-eu", "-c", &script]);
        } else {
            command.args(["ssh", &format!("root@{host}"), lines]);
        }
        let output = command.output().expect("a shell can be run");
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{host}: {}\n{lines}\n{out}\n{err}", output.status);
        out.into_owned()
    }

    /// Returns the ledger in which `append` nodes record their runs, and its path on the simulated hosts.
    pub(crate) fn ledger(&self) -> (Ledger, String) {
        let ledger = Ledger::at(&self.scratch.path(&format!("{SHARED_FOLDER}/ledger")));
        (ledger, format!("/{SHARED_FOLDER}/ledger"))
    }

    fn root(&self, host: &str) -> PathBuf {
        self.scratch.path(&self.hosts.address(host).to_string())
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for host in HOSTS {
                print_log_tails(&self.root(host).join("var/log"));
            }
        }
    }
}

fn path_variable() -> String {
    std::env::var("PATH").unwrap_or_else(|_| "/usr/sbin:/usr/bin:/sbin:/bin".to_owned())
}
