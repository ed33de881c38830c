//! A forager in a mount namespace of its own, where it shares no writable directory with any other process.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use antfarm_testkit::{Process, binary, kill, processes_in, temp_root, wait_until};
use anyhow::ensure;

use super::gateway::Gateway;
use super::s3_server::{ACCESS_KEY, SECRET_KEY};
use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT};

/// A shell command that records the program's start, then waits until the test calls [`Machine::let_finish`].
pub(super) const WAIT: &str =
    r#"echo "$ANTFARM_NODE" >> "$MACHINE/starts"; until [ -e "$MACHINE/$ANTFARM_NODE.go" ]; do sleep 0.1; done"#;

/// Hides all temporary files except the current directory, which keeps its path, and makes the root read-only.
const ISOLATE: &str = r#"
    touch antfarm
    mount --bind "$BINARY" antfarm
    for hidden in "$TEMP_ROOT" /tmp /var/tmp /dev/shm; do mount -t tmpfs none "$hidden"; done
    mkdir -p "$MACHINE"
    mount --no-canonicalize --rbind . "$MACHINE"
    mount -o remount,bind,ro /
    cd "$MACHINE"
    exec ./antfarm "$@"
"#;

/// A forager's host. Its programs find the host's directory in the variable `MACHINE`.
pub(super) struct Machine {
    pub(super) forager: Process,
    pub(super) gateway: Gateway,
    pub(super) dir: PathBuf,
    /// The value of `AWS_SECRET_ACCESS_KEY` at the next start.
    pub(super) secret_key: &'static str,
}

impl Machine {
    /// `dir` contains `forager.toml`.
    pub(super) fn new(name: &str, dir: &Path, gateway: Gateway) -> Self {
        let forager = Process::new(name.to_owned(), "forager", dir.join("forager.toml"));
        Self { forager, gateway, dir: dir.to_owned(), secret_key: SECRET_KEY }
    }

    /// Starts the forager, with the store's credentials in its environment.
    pub(super) fn start(&self) {
        let mut command = Command::new("unshare");
        command.args(["--mount", "--propagation=private", "sh", "-euc", ISOLATE, "sh"]).current_dir(&self.dir);
        command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.env("MACHINE", &self.dir).env("TEMP_ROOT", temp_root());
        command.env("BINARY", binary().canonicalize().expect("the binary exists"));
        command.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", self.secret_key);
        self.forager.start(command).expect("unshare can be run");
    }

    /// Kills the forager's process and starts another. The keeper and the programs continue.
    pub(super) fn restart(&self) {
        self.forager.kill().expect("a child process can be killed");
        self.start();
    }

    /// Kills all processes and removes the forager's data, as the loss of the machine would.
    pub(super) fn destroy(&self) {
        self.forager.kill().expect("a child process can be killed");
        wait_until("the end of the machine's processes", SHORT_TIMEOUT, || {
            let left = processes_in(&self.dir);
            left.iter().copied().for_each(kill);
            ensure!(left.is_empty(), "{left:?} run");
            Ok(fs::remove_dir_all(self.data())?)
        });
    }

    pub(super) fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// How many programs of this node have reached [`WAIT`] here.
    pub(super) fn starts(&self, node: &str) -> usize {
        fs::read_to_string(self.dir.join("starts")).unwrap_or_default().lines().filter(|line| *line == node).count()
    }

    pub(super) fn wait_for_starts(&self, node: &str, count: usize) {
        wait_until(&format!("{count} starts of {node} on {}", self.forager.name()), GRAPH_TIMEOUT, || {
            ensure!(self.starts(node) >= count, "there are {}", self.starts(node));
            Ok(())
        });
    }

    /// Lets this node's current and later programs pass [`WAIT`].
    pub(super) fn let_finish(&self, node: &str) {
        fs::write(self.dir.join(format!("{node}.go")), "").expect("the machine's directory is writable");
    }
}
