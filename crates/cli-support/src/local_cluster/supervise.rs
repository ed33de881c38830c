//! Restarts the children of a local cluster, and reports each exit.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::child::{Running, Spec, Variables, describe_exit, was_terminated};
#[expect(deprecated, reason = "these names were released")]
pub use crate::compat::Surroundings;
use crate::console::Console;
use crate::interrupts::Interrupts;

/// The wait before a child that died is started again.
const RESTART_DELAY: Duration = Duration::from_secs(2);

/// The pid of each running child, by name. Clones share the map.
#[derive(Clone, Default)]
pub struct Pids(Arc<Mutex<BTreeMap<String, i32>>>);

/// Children that are stopped together.
pub struct Group {
    stopping: watch::Sender<bool>,
    tasks: Vec<JoinHandle<()>>,
}

impl Group {
    /// Starts all children. With `restart`, a child that dies is restarted.
    pub fn start(specs: Vec<Spec>, restart: bool, supervision: &Supervision) -> anyhow::Result<Self> {
        Self::start_with_env(specs, restart, &[], supervision)
    }

    /// Like [`Group::start`], with more variables in each child's environment.
    #[doc(hidden)]
    pub fn start_with_env(
        specs: Vec<Spec>,
        restart: bool,
        variables: Variables,
        supervision: &Supervision,
    ) -> anyhow::Result<Self> {
        let stopping = watch::Sender::new(false);
        let mut tasks = Vec::new();
        for spec in specs {
            let running = spec.start_with_env(variables)?;
            supervision.pids.set(&spec.name, Some(running.pid()));
            let supervisor = Supervisor {
                spec,
                restart,
                variables,
                supervision: supervision.clone(),
                stopping: stopping.subscribe(),
            };
            tasks.push(tokio::spawn(supervisor.supervise(running)));
        }
        Ok(Self { stopping, tasks })
    }

    /// Stops all children, and waits until they have exited.
    pub async fn stop(self) {
        self.stopping.send_replace(true);
        for task in self.tasks {
            let _ = task.await; // fails only on a panic, which aborts this process
        }
    }
}

/// The state and settings that the supervisors of a cluster's children share.
#[derive(Clone)]
pub struct Supervision {
    /// The pids of the running children.
    pub pids: Pids,
    /// The console on which exits and restarts are printed.
    pub console: Console,
    /// Whether to omit messages about restarts, and about children that SIGKILL, SIGTERM or SIGINT ended.
    pub quiet: bool,
    /// The stop signals received. A second signal cuts a graceful stop short.
    pub interrupts: Interrupts,
}

/// Supervises one child.
struct Supervisor {
    spec: Spec,
    restart: bool,
    variables: Variables,
    supervision: Supervision,
    stopping: watch::Receiver<bool>,
}

impl Supervisor {
    async fn supervise(mut self, first: Running) {
        let mut next = Some(first);
        while let Some(running) = next.take() {
            if !self.watch(running).await || !self.restart {
                break;
            }
            next = self.restart_after_delay().await;
        }
        self.supervision.pids.set(&self.spec.name, None);
    }

    /// Waits until the child has exited. Returns false if it was stopped on request.
    async fn watch(&mut self, mut running: Running) -> bool {
        let pid = running.pid();
        let status = tokio::select! {
            status = running.wait() => Some(status),
            _ = self.stopping.wait_for(|stopping| *stopping) => None,
        };
        let Some(status) = status else {
            running.stop(self.supervision.interrupts.reach(2)).await;
            return false;
        };
        self.supervision.pids.set(&self.spec.name, None);
        self.announce(pid, status);
        true
    }

    fn announce(&self, pid: i32, status: ExitStatus) {
        if self.supervision.quiet && was_terminated(status) {
            return;
        }
        let Spec { name, log, .. } = &self.spec;
        let next = if self.restart {
            format!("restarting it in {} s", RESTART_DELAY.as_secs())
        } else {
            "it stays down (--no-restart)".to_owned()
        };
        let mut text = format!("{name} (pid {pid}) {}; {next}", describe_exit(status));
        let lines = if was_terminated(status) { String::new() } else { self.spec.last_lines() };
        if !lines.is_empty() {
            let _ = write!(text, "\n  its last lines in {}:{lines}", log.display()); // cannot fail
        }
        self.supervision.console.notice(&text);
    }

    /// Restarts the child after a delay. Returns `None` if the group is stopped first.
    async fn restart_after_delay(&mut self) -> Option<Running> {
        loop {
            tokio::select! {
                () = tokio::time::sleep(RESTART_DELAY) => {}
                _ = self.stopping.wait_for(|stopping| *stopping) => return None,
            }
            let name = &self.spec.name;
            match self.spec.start_with_env(self.variables) {
                Ok(running) => {
                    self.supervision.pids.set(name, Some(running.pid()));
                    if !self.supervision.quiet {
                        self.supervision.console.notice(&format!("{name} (pid {}) restarted", running.pid()));
                    }
                    return Some(running);
                }
                Err(error) => self.supervision.console.notice(&format!("{name} failed to start: {error:#}; retrying")),
            }
        }
    }
}

impl Pids {
    fn set(&self, name: &str, pid: Option<i32>) {
        let mut pids = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match pid {
            Some(pid) => pids.insert(name.to_owned(), pid),
            None => pids.remove(name),
        };
    }

    /// The pid of the child `name`, or `None` if it is not running.
    pub fn of(&self, name: &str) -> Option<i32> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(name).copied()
    }
}
