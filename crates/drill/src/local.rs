//! The temporary cluster of `--local`: three supervised queens on loopback.

use antfarm_cli_support::Global;
use antfarm_cli_support::console::Console;
use antfarm_cli_support::interrupts::Interrupts;
use antfarm_cli_support::local_cluster::child::Spec;
use antfarm_cli_support::local_cluster::layout::{Engine, Layout, Reservation};
use antfarm_cli_support::local_cluster::supervise::{Group, Pids, Supervision};
use antfarm_client::Client;
use antfarm_env::Env;
use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::plan::Plan;
use crate::scenario::Scenario;

const QUEENS: u16 = 3;

/// The temporary cluster. Queens are identified by their index, as in [`Queens`](crate::queens::Queens).
pub(crate) struct Local {
    pub(crate) client: Client,
    specs: Vec<Spec>,
    pids: Pids,
    group: Group,
    _directory: TempDir,
    _ports: Reservation,
}

impl Local {
    pub(crate) fn start(
        env: &Env,
        engine: Option<Engine>,
        plan: &Plan,
        global: &Global,
        console: &Console,
        interrupts: &Interrupts,
    ) -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new().prefix("antfarm-drill-").tempdir();
        let directory = directory.context("cannot create a temporary directory for the cluster")?;
        let dir = directory.path().canonicalize()?;
        let layout = Layout { dir, queens: QUEENS, engine, ..Layout::default() };
        let (layout, ports) = layout.on_reserved_ports(env)?;
        let needs_store = plan.has(Scenario::Restore) || plan.has(Scenario::LoseStore);
        let store = needs_store.then(|| layout.create_store()).transpose()?;
        let (specs, pids) = (layout.write_queens_with(env, store.as_ref())?, Pids::default());
        let supervision =
            Supervision { pids: pids.clone(), console: console.clone(), quiet: true, interrupts: interrupts.clone() };
        let group = Group::start(specs.clone(), true, &supervision)?;
        Ok(Self { client: layout.client(global)?, specs, pids, group, _directory: directory, _ports: ports })
    }

    pub(crate) fn pid(&self, queen_index: usize) -> Option<i32> {
        self.pids.of(&self.specs[queen_index].name)
    }

    /// Kills a queen. The supervisor restarts it after two seconds.
    pub(crate) fn kill(&self, queen_index: usize) -> anyhow::Result<()> {
        let pid = self.pid(queen_index).and_then(Pid::from_raw).context("the queen is not running")?;
        kill_process(pid, Signal::KILL).context("cannot kill the queen")
    }

    pub(crate) async fn stop(self) {
        self.group.stop().await;
    }
}
