//! The `Env` of a simulated process: its machine's clocks, seeded random numbers and task spawning.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use antfarm_env::{Env, Environment, Task};
use tokio::sync::watch;
use tokio::time::Instant;

use super::process::SimulatedProcess;

/// When the simulation begins, in milliseconds since 1970: the first of January 2026.
const BEGINS_MS: u64 = 1_767_225_600_000;

/// How long machines have been up when the simulation begins.
const UP: Duration = Duration::from_hours(1);

/// The simulation's true time, which is free of skew and faults. Only the harness reads it. Clones have the same
/// origin.
#[derive(Debug, Clone, Copy)]
pub(super) struct Time(Instant);

impl Time {
    /// Sets the origin to the current instant.
    pub(super) fn begin() -> Self {
        Self(Instant::now())
    }

    pub(super) fn elapsed(self) -> Duration {
        self.0.elapsed()
    }

    pub(super) fn wall_ms(self) -> u64 {
        BEGINS_MS + millis(self.elapsed())
    }
}

/// The wall, boot-time and monotonic clocks of one machine. Clones share them.
#[derive(Debug, Clone)]
pub(super) struct Clocks {
    time: Time,
    offsets: Arc<Offsets>,
}

#[derive(Debug, Default)]
struct Offsets {
    /// How far the wall clock is ahead of the true time, in milliseconds.
    wall: AtomicI64,
    /// The total time spent suspended since the last boot, in milliseconds.
    suspended: AtomicU64,
    /// The time of the last boot, in milliseconds.
    booted: AtomicU64,
}

impl Clocks {
    /// Creates clocks whose wall time is `wall_ms` ahead of the true time.
    pub(super) fn new(time: Time, wall_ms: i64) -> Self {
        let clocks = Self { time, offsets: Arc::default() };
        clocks.jump(wall_ms);
        clocks
    }

    /// Steps the wall clock.
    pub(super) fn jump(&self, by_ms: i64) {
        self.offsets.wall.fetch_add(by_ms, Ordering::Relaxed);
    }

    /// Records a suspension that has just ended. The monotonic clock excludes the suspended time.
    pub(super) fn suspended(&self, length: Duration) {
        self.offsets.suspended.fetch_add(millis(length), Ordering::Relaxed);
    }

    /// Resets the boot-time and monotonic clocks, as a reboot does.
    pub(super) fn boot(&self) {
        self.offsets.booted.store(millis(self.time.elapsed() + UP), Ordering::Relaxed);
        self.offsets.suspended.store(0, Ordering::Relaxed);
    }

    pub(super) fn wall_ms(&self) -> u64 {
        self.time.wall_ms().saturating_add_signed(self.offsets.wall.load(Ordering::Relaxed))
    }

    fn boot_time(&self) -> Duration {
        let booted = Duration::from_millis(self.offsets.booted.load(Ordering::Relaxed));
        (self.time.elapsed() + UP).saturating_sub(booted)
    }

    fn monotonic(&self) -> Duration {
        self.boot_time().saturating_sub(Duration::from_millis(self.offsets.suspended.load(Ordering::Relaxed)))
    }
}

/// The `Env` of a process on a machine with these clocks.
pub(super) fn env(process: &SimulatedProcess, clocks: &Clocks) -> Env {
    Env::new(SimulatedEnvironment { process: process.clone(), clocks: clocks.clone(), is_stuck: None })
}

/// Like [`env()`], but blocking work, which includes `apply`, waits while `is_stuck` is true.
pub(super) fn consensus_env(process: &SimulatedProcess, clocks: &Clocks, is_stuck: watch::Receiver<bool>) -> Env {
    Env::new(SimulatedEnvironment { process: process.clone(), clocks: clocks.clone(), is_stuck: Some(is_stuck) })
}

struct SimulatedEnvironment {
    process: SimulatedProcess,
    clocks: Clocks,
    is_stuck: Option<watch::Receiver<bool>>,
}

impl Environment for SimulatedEnvironment {
    fn monotonic(&self) -> Duration {
        self.clocks.monotonic()
    }

    fn boot_time(&self) -> Duration {
        self.clocks.boot_time()
    }

    fn wall_ms(&self) -> u64 {
        self.clocks.wall_ms()
    }

    fn random(&self) -> u64 {
        self.process.random()
    }

    fn spawn(&self, task: Task) {
        self.process.spawn(task);
    }

    fn run_blocking(&self, work: antfarm_env::Work) {
        let Some(mut is_stuck) = self.is_stuck.as_ref().filter(|is_stuck| *is_stuck.borrow()).cloned() else {
            return work();
        };
        self.process.spawn(Box::pin(async move {
            let _ = is_stuck.wait_for(|is_stuck| !is_stuck).await; // the run may be over
            work();
        }));
    }
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
