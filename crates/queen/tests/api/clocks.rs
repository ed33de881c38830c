//! Test clocks that follow tokio's clock, plus offsets that a test controls.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use antfarm_env::{Environment, SystemEnvironment, Task, Work};
use tokio::time::Instant;

/// The monotonic time at the start of a test.
const UPTIME: Duration = Duration::from_hours(1);

/// The queens' environment in tests. Clones share their offsets.
#[derive(Clone)]
pub(crate) struct Clocks {
    system: SystemEnvironment,
    origin: Instant,
    origin_wall_ms: u64,
    /// Milliseconds added to both monotonic time and boot time.
    stalled_ms: Arc<AtomicU64>,
    /// Milliseconds added to boot time only, which counts suspension.
    suspended_ms: Arc<AtomicU64>,
    /// Milliseconds added to the wall clock.
    wall_error: Arc<AtomicU64>,
    /// The memory limit of the queens that start from now on.
    pub(crate) memory_bytes: Option<u64>,
}

impl Clocks {
    pub(crate) fn new() -> Self {
        let system = SystemEnvironment::current();
        Self {
            origin: Instant::now(),
            origin_wall_ms: system.wall_ms(),
            system,
            stalled_ms: Arc::default(),
            suspended_ms: Arc::default(),
            wall_error: Arc::default(),
            memory_bytes: None,
        }
    }

    /// Simulates a stall of the process while the machine keeps running.
    pub(crate) fn stall(&self, milliseconds: u64) {
        self.stalled_ms.fetch_add(milliseconds, Ordering::SeqCst);
    }

    /// Returns clocks that share the wall clock with these, but none of their stalls or suspensions.
    pub(crate) fn without_stalls(&self) -> Self {
        Self { stalled_ms: Arc::default(), suspended_ms: Arc::default(), ..self.clone() }
    }

    pub(crate) fn set_wall_error(&self, milliseconds: u64) {
        self.wall_error.store(milliseconds, Ordering::SeqCst);
    }

    /// Simulates a suspension of the machine.
    pub(crate) fn suspend(&self, milliseconds: u64) {
        self.suspended_ms.fetch_add(milliseconds, Ordering::SeqCst);
    }
}

impl Environment for Clocks {
    fn monotonic(&self) -> Duration {
        UPTIME + self.origin.elapsed() + Duration::from_millis(self.stalled_ms.load(Ordering::SeqCst))
    }

    fn boot_time(&self) -> Duration {
        self.monotonic() + Duration::from_millis(self.suspended_ms.load(Ordering::SeqCst))
    }

    fn wall_ms(&self) -> u64 {
        self.origin_wall_ms
            + self.wall_error.load(Ordering::SeqCst)
            + u64::try_from(self.origin.elapsed().as_millis()).expect("tests are short")
    }

    fn random(&self) -> u64 {
        self.system.random()
    }

    fn memory_limit(&self) -> Option<u64> {
        self.memory_bytes
    }

    fn spawn(&self, task: Task) {
        self.system.spawn(task);
    }

    fn run_blocking(&self, work: Work) {
        self.system.run_blocking(work);
    }
}
