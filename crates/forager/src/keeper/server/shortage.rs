//! Lists the running programs, so that the one which exhausts the shared memory or disk can be killed.

mod disk;
mod memory;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use antfarm_env::Env;
use antfarm_store::Space;
use tokio::sync::{Notify, watch};

use crate::attempt::Shortage;

/// The running programs and workers. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Programs {
    state: Arc<Mutex<State>>,
    memory_budget: watch::Sender<Option<u64>>,
}

#[derive(Default)]
struct State {
    by_sentry: BTreeMap<u32, Arc<Program>>,
    /// The free disk space at the last measurement.
    free: Space,
}

/// Keeps a program in the list until it is dropped.
pub(super) struct Listed<'a>(&'a Programs, u32);

/// What a program's supervisor shares with the watches.
pub(super) struct Program {
    memory_request: u64,
    work_dir: PathBuf,
    /// On the wall clock, to compare with the times of files.
    started_ms: u64,
    activity: Mutex<Activity>,
    kill_cause: OnceLock<KillCause>,
    kill: Notify,
}

#[derive(Clone, Default)]
struct Activity {
    /// The directory of the current attempt, unless that is `work_dir`.
    dir: Option<PathBuf>,
    /// Whether this is a worker without an attempt.
    is_idle: bool,
    /// The most disk space that was free at any time since the program started.
    most_free: Space,
}

/// Why the keeper kills a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KillCause {
    /// It exceeds its own memory request.
    OwnLimit,
    Shortage(Shortage),
}

impl Programs {
    /// Starts the watches, which run until the keeper exits.
    pub(super) fn watch(&self, env: &Env, data: PathBuf) {
        env.spawn(memory::watch(self.clone()));
        env.spawn(disk::watch(self.clone(), data));
    }

    pub(super) fn set_memory_budget(&self, bytes: Option<u64>) {
        self.memory_budget.send_replace(bytes);
    }

    pub(super) fn add(&self, sentry: u32, program: Arc<Program>) -> Listed<'_> {
        let mut state = lock(&self.state);
        lock(&program.activity).most_free = state.free;
        state.by_sentry.insert(sentry, program);
        Listed(self, sentry)
    }

    /// The programs that are not being killed, each with its sentry.
    fn running(&self) -> Vec<(u32, Arc<Program>)> {
        let state = lock(&self.state);
        let running = state.by_sentry.iter().filter(|(_, program)| program.kill_cause().is_none());
        running.map(|(sentry, program)| (*sentry, Arc::clone(program))).collect()
    }

    fn record_free(&self, free: Space) {
        let mut state = lock(&self.state);
        for program in state.by_sentry.values() {
            let most = &mut lock(&program.activity).most_free;
            *most = Space { bytes: most.bytes.max(free.bytes), files: most.files.max(free.files) };
        }
        state.free = free;
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        lock(&self.0.state).by_sentry.remove(&self.1);
    }
}

impl Program {
    pub(super) fn new(memory_request: Option<u64>, work_dir: &Path, cwd: Option<PathBuf>, started_ms: u64) -> Self {
        Self {
            memory_request: memory_request.unwrap_or(0),
            work_dir: work_dir.to_owned(),
            started_ms,
            activity: Mutex::new(Activity { dir: cwd, ..Activity::default() }),
            kill_cause: OnceLock::new(),
            kill: Notify::new(),
        }
    }

    /// Records that a worker begins an attempt in `dir`.
    pub(super) fn begin_call(&self, dir: &Path) {
        let mut activity = lock(&self.activity);
        (activity.dir, activity.is_idle) = (Some(dir.to_owned()), false);
    }

    pub(super) fn end_call(&self) {
        let mut activity = lock(&self.activity);
        (activity.dir, activity.is_idle) = (None, true);
    }

    /// Makes the supervisor kill the program, unless it has ended. The first cause applies.
    pub(super) fn request_kill(&self, cause: KillCause) {
        self.kill_cause.get_or_init(|| cause);
        self.kill.notify_one();
    }

    pub(super) async fn kill_requested(&self) {
        self.kill.notified().await;
    }

    pub(super) fn kill_cause(&self) -> Option<KillCause> {
        self.kill_cause.get().copied()
    }

    fn activity(&self) -> Activity {
        lock(&self.activity).clone()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
