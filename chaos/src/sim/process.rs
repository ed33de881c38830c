//! A simulated process from start to exit: a group of tasks that are paused, resumed and aborted together.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use antfarm_env::Task;
use antfarm_replication::{SimulatedRuntime, TaskOwner};
use tokio::task::{AbortHandle, JoinHandle};
use tokio::time::Instant;

use crate::random::Random;

/// Handles of finished tasks are pruned after at least this many spawns.
const PRUNE_AFTER: usize = 256;

/// This many polls in one instant of simulated time indicate a busy loop, which would stop time forever.
const MAX_POLLS_PER_INSTANT: u64 = 100_000;

thread_local! {
    /// The process whose task is being polled.
    static CURRENT: RefCell<Option<SimulatedProcess>> = const { RefCell::new(None) };
    /// The current instant, and the number of polls in it.
    static POLLS_IN_INSTANT: Cell<(Option<Instant>, u64)> = const { Cell::new((None, 0)) };
}

/// openraft's runtime in a simulation.
pub(super) type Runtime = SimulatedRuntime<SimulatedProcess>;

/// A simulated process, from its start to its exit. Clones refer to the same process.
#[derive(Clone)]
pub(super) struct SimulatedProcess(Arc<Inner>);

struct Inner {
    name: String,
    number: u32,
    random: Mutex<Random>,
    tasks: Mutex<Tasks>,
}

#[derive(Default)]
struct Tasks {
    handles: Vec<AbortHandle>,
    prune_at: usize,
    is_paused: bool,
    has_ended: bool,
    /// The tasks that were woken while the process was paused.
    waiting: Vec<Waker>,
}

impl SimulatedProcess {
    pub(super) fn new(name: &str, number: u32, random: Random) -> Self {
        let tasks = Tasks { prune_at: PRUNE_AFTER, ..Tasks::default() };
        Self(Arc::new(Inner { name: name.to_owned(), number, random: Mutex::new(random), tasks: Mutex::new(tasks) }))
    }

    /// The process whose task is being polled; `None` in the harness's own code.
    pub(super) fn current() -> Option<Self> {
        CURRENT.with_borrow(Clone::clone)
    }

    pub(super) fn name(&self) -> &str {
        &self.0.name
    }

    pub(super) fn number(&self) -> u32 {
        self.0.number
    }

    pub(super) fn random(&self) -> u64 {
        self.0.random.lock().unwrap_or_else(PoisonError::into_inner).next()
    }

    /// Runs a task until it completes or the process ends.
    pub(super) fn spawn(&self, task: Task) {
        if !self.is_over() {
            let seeded = Runtime::scope(self.random(), task);
            drop(self.own(seeded));
        }
    }

    fn own<F: Future<Output: Send + 'static> + Send + 'static>(&self, future: F) -> JoinHandle<F::Output> {
        let handle = tokio::spawn(Owned { process: self.clone(), future: Box::pin(future) });
        let mut tasks = self.tasks();
        tasks.handles.push(handle.abort_handle());
        if tasks.handles.len() >= tasks.prune_at {
            tasks.handles.retain(|handle| !handle.is_finished());
            tasks.prune_at = 2 * tasks.handles.len() + PRUNE_AFTER;
        }
        handle
    }

    /// Pauses all tasks. Time continues to pass.
    pub(super) fn pause(&self) {
        self.tasks().is_paused = true;
    }

    /// Resumes all tasks.
    pub(super) fn resume(&self) {
        let mut tasks = self.tasks();
        tasks.is_paused = false;
        let waiting = std::mem::take(&mut tasks.waiting);
        drop(tasks);
        waiting.into_iter().for_each(Waker::wake);
    }

    /// Aborts all tasks. None is polled again, and their resources are dropped before simulated time advances.
    pub(super) fn end(&self) {
        let mut tasks = self.tasks();
        tasks.has_ended = true;
        tasks.waiting.clear();
        let handles = std::mem::take(&mut tasks.handles);
        drop(tasks);
        handles.iter().for_each(AbortHandle::abort);
    }

    pub(super) fn is_over(&self) -> bool {
        self.tasks().has_ended
    }

    /// Whether tasks may be polled. If the process is paused, keeps `waker` to wake it on resume.
    fn may_run(&self, waker: &Waker) -> bool {
        let mut tasks = self.tasks();
        if tasks.is_paused && !tasks.has_ended {
            tasks.waiting.push(waker.clone());
        }
        !tasks.is_paused && !tasks.has_ended
    }

    /// Counts one poll, and panics on a busy loop.
    fn count(&self) {
        let (now, (moment, ran)) = (Some(Instant::now()), POLLS_IN_INSTANT.get());
        let ran = if moment == now { ran + 1 } else { 1 };
        POLLS_IN_INSTANT.set((now, ran));
        assert!(ran < MAX_POLLS_PER_INSTANT, "simulated time cannot advance: {self:?} is in a busy loop");
    }

    fn tasks(&self) -> MutexGuard<'_, Tasks> {
        self.0.tasks.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A task that openraft spawns belongs to the current process.
impl TaskOwner for SimulatedProcess {
    fn spawn<F: Future<Output: Send + 'static> + Send + 'static>(future: F) -> JoinHandle<F::Output> {
        let owner = Self::current().expect("only tasks of processes spawn others");
        owner.own(future)
    }
}

impl fmt::Debug for SimulatedProcess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in life {}", self.0.name, self.0.number)
    }
}

/// A task that is polled only while its process is running.
struct Owned<F> {
    process: SimulatedProcess,
    future: Pin<Box<F>>,
}

impl<F: Future> Future for Owned<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        if !self.process.may_run(context.waker()) {
            return Poll::Pending; // paused, or already aborted because its process ended
        }
        self.process.count();
        let before = CURRENT.replace(Some(self.process.clone()));
        let polled = self.future.as_mut().poll(context);
        CURRENT.set(before);
        polled
    }
}
