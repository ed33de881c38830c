//! A test fixture that runs `antfarm dev` in its own temporary directory.

use std::path::PathBuf;
use std::time::Duration;

use antfarm_testkit::{
    Command, Http, Ports, Running, Scratch, Turn, child_processes, is_alive, print_log_tails, processes_in, wait_until,
};
use anyhow::ensure;

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT};

/// The timeout of the `antfarm dev` command, which covers a whole test.
const DEV_TIMEOUT: Duration = Duration::from_mins(4);

/// A development cluster in a temporary folder. Dropping it kills its processes.
pub(crate) struct Dev {
    pub(crate) running: Running,
    _logs: LogTails, // dropped before the folder is removed
    pub(crate) scratch: Scratch,
    pub(crate) ports: Ports,
    _turn: Turn,
}

/// Prints the last lines of each log in a folder if the test fails.
struct LogTails(PathBuf);

impl Drop for LogTails {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print_log_tails(&self.0);
        }
    }
}

impl Dev {
    pub(crate) fn start(arguments: &[&str]) -> Self {
        Self::with_turn(Turn::take(), arguments, &[])
    }

    /// Starts `dev` while no other cluster runs, for tests that run graphs. `dev` has the default election timeouts, so
    /// the load of other clusters would cause elections.
    pub(crate) fn start_exclusive(arguments: &[&str]) -> Self {
        Self::with_turn(Turn::exclusive(), arguments, &[])
    }

    /// Like [`Dev::start`], with a variable in its environment.
    pub(crate) fn start_with_env(arguments: &[&str], name: &str, value: &str) -> Self {
        Self::with_turn(Turn::take(), arguments, &[(name, value)])
    }

    fn with_turn(turn: Turn, arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        let ports = Ports::take();
        let scratch = Scratch::new();
        let base = ports.base().to_string();
        let always = ["dev", "--base-port", &base, "--dir", scratch.folder().to_str().expect("UTF-8")];
        let command = Command::antfarm(always.iter().chain(arguments)).within(DEV_TIMEOUT);
        let command = variables.iter().fold(command, |command, (name, value)| command.env(name, value));
        let logs = LogTails(scratch.folder().to_owned());
        Self { running: command.start(), _logs: logs, scratch, ports, _turn: turn }
    }

    /// The cluster's directory.
    pub(crate) fn folder(&self) -> String {
        self.scratch.folder().to_str().expect("UTF-8").to_owned()
    }

    /// An `antfarm` command that connects to this cluster.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let command = Command::antfarm(arguments).env("ANTFARM_SERVER", &servers(&self.ports));
        let exports = std::fs::read_to_string(self.scratch.path("client.env")).unwrap_or_default();
        let variables = exports.lines().filter_map(|line| line.strip_prefix("export ")?.split_once('='));
        variables.fold(command, |command, (name, value)| command.env(name, value))
    }

    /// Starts `dev --secure`, and waits until its three foragers are ready. [`Dev::command`] then uses the cluster's
    /// `client.env`.
    pub(crate) fn start_secure() -> Self {
        Self::start_secure_with(&[])
    }

    /// Like [`Dev::start_secure`], with more arguments.
    pub(crate) fn start_secure_with(arguments: &[&str]) -> Self {
        let dev = Self::start(&[&["--secure"], arguments].concat());
        wait_until("three ready foragers", GRAPH_TIMEOUT, || {
            let listed = dev.command(&["forager", "list", "--json"]).run();
            ensure!(listed.code == Some(0), "{}", listed.stderr);
            let listed = listed.json();
            let foragers = listed["foragers"].as_array().into_iter().flatten();
            ensure!(foragers.filter(|forager| forager["state"] == "ready").count() == 3, "{listed}");
            Ok(())
        });
        dev.wait_for_queens();
        dev
    }

    /// Waits until all three queens listen. A successful command proves this only for the queen that it reached.
    pub(crate) fn wait_for_queens(&self) {
        for queen in 1..=3 {
            self.wait_for_log(&format!("queen-{queen}"), "queen started", 1);
        }
    }

    /// Waits until a daemon has logged `text` at least `times` times.
    pub(crate) fn wait_for_log(&self, daemon: &str, text: &str, times: usize) {
        wait_until(&format!("{daemon} to log {text:?}"), GRAPH_TIMEOUT, || {
            let log = std::fs::read_to_string(self.scratch.path(daemon).join("log"))?;
            ensure!(log.matches(text).count() >= times, "it has not logged that {times} times");
            Ok(())
        });
    }

    /// Waits until all three queens and three foragers run and a queen is ready, and returns the six pids.
    pub(crate) fn wait_until_ready(&self) -> Vec<i32> {
        wait_until("a development cluster that is ready", SHORT_TIMEOUT, || {
            let children = self.children();
            // Count only children with `run` in their command line. Between `fork` and `exec`, a child still has its
            // parent's command line.
            ensure!(
                children.iter().filter(|(_, line)| line.contains(" run ")).count() == 6,
                "its children are {children:?}"
            );
            let answer = Http::at(self.ports.http(1)).get("/readyz")?;
            ensure!(answer.status == 200, "{}", answer.body);
            Ok(children.into_iter().map(|(pid, _)| pid).collect())
        })
    }

    pub(crate) fn children(&self) -> Vec<(i32, String)> {
        child_processes(self.running.pid())
    }

    /// Waits until all the cluster's processes have exited.
    pub(crate) fn wait_until_exited(&self, pids: &[i32]) {
        wait_until("every child to end", SHORT_TIMEOUT, || {
            let alive: Vec<i32> = pids.iter().copied().filter(|pid| is_alive(*pid)).collect();
            ensure!(alive.is_empty(), "{alive:?} run");
            let left = processes_in(self.scratch.folder());
            ensure!(left.is_empty(), "{left:?} run in the folder of the cluster");
            Ok(())
        });
    }
}

/// The value of `ANTFARM_SERVER` for the three queens at these ports.
pub(crate) fn servers(ports: &Ports) -> String {
    (1..=3).map(|queen| format!("http://{}", ports.http(queen))).collect::<Vec<_>>().join(",")
}
