//! Samples the memory of an attempt's processes, and kills them at its limit or in a shortage.
//!
//! This runs beside a cgroup too, whose controllers are off while systemd restarts the forager.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::sync::oneshot;

use super::Context;
use crate::attempt::{Ended, Exit, Measurement, Start};
use crate::cgroup::AttemptGroup;
use crate::keeper::server::shortage::{KillCause, Program};
use crate::process::{Backoff, TreeMemory, kill_descendants};

/// The time to the first sample. A shorter program costs none.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// The pace of an attempt with a memory limit, and of one that is only measured.
const LIMITED: Pace = Pace { shortest: FIRST_PAUSE, longest: Duration::from_secs(1), cpu_parts: 20 };
const UNLIMITED: Pace = Pace { shortest: Duration::from_millis(500), longest: Duration::from_secs(30), cpu_parts: 200 };

/// A peak may be too low by this much, so that a tree of small processes needs no exact measurement.
const MIN_GROWTH_BYTES: u64 = 4 << 20;

/// The counters are atomic, so that a worker's session can use them while `watch` runs.
pub(super) struct Meter<'a> {
    context: &'a Context,
    limit: Option<u64>,
    program: Arc<Program>,
    peak_bytes: AtomicU64,
    has_killed: AtomicBool,
}

/// The pause between two samples.
struct Pace {
    shortest: Duration,
    longest: Duration,
    /// Within those bounds, the samples of all attempts together use one part in this many of a CPU.
    cpu_parts: u32,
}

impl<'a> Meter<'a> {
    /// `dir` is the working directory that the keeper has provided.
    pub(super) fn new(start: &Start, context: &'a Context, dir: &Path) -> Self {
        let limit = start.memory_limit();
        let program = Arc::new(Program::new(limit, dir, start.cwd.clone(), context.env.wall_ms()));
        Self { context, limit, program, peak_bytes: AtomicU64::new(0), has_killed: AtomicBool::new(false) }
    }

    pub(super) fn program(&self) -> &Program {
        &self.program
    }

    /// Watches the descendants of `sentry`, an unreaped child. Drop the future before the sentry is reused.
    pub(super) async fn watch(&self, sentry: u32) -> ! {
        let _listed = self.context.programs.add(sentry, Arc::clone(&self.program));
        tokio::select! {
            biased;
            () = self.program.kill_requested() => {}
            never = self.keep_sampling(sentry) => match never {},
        }
        let mut backoff = Backoff::new();
        loop {
            // A program that has ended since the sample keeps its outcome.
            self.has_killed.fetch_or(!matches!(kill_descendants(sentry), Ok(0)), Relaxed);
            self.context.group.iter().for_each(AttemptGroup::kill);
            tokio::time::sleep(backoff.next()).await;
        }
    }

    /// Starts a new peak for a worker's next attempt, unless the worker is being killed.
    pub(super) fn reset_peak(&self) {
        if !self.must_kill() {
            self.peak_bytes.store(0, Relaxed);
        }
    }

    /// Takes a sample that is exact only if one process seems to exceed the limit, and returns the peak.
    pub(super) async fn sample_briefly(&self, sentry: u32) -> u64 {
        let largest = TreeMemory::below(sentry).largest();
        if self.limit.is_some_and(|limit| largest > limit) {
            self.sample(sentry).await;
        }
        self.raise_peak(largest)
    }

    fn raise_peak(&self, bytes: u64) -> u64 {
        self.peak_bytes.fetch_max(bytes, Relaxed).max(bytes)
    }

    pub(super) fn must_kill(&self) -> bool {
        self.program.kill_cause().is_some()
    }

    async fn keep_sampling(&self, sentry: u32) -> ! {
        let Pace { shortest, longest, cpu_parts } = if self.limit.is_some() { LIMITED } else { UNLIMITED };
        let mut pause = FIRST_PAUSE;
        loop {
            tokio::time::sleep(pause).await;
            let cost = self.sample(sentry).await;
            pause = (cost * cpu_parts).saturating_mul(self.context.sentries.count()).clamp(shortest, longest);
        }
    }

    /// Updates the peak and checks the limit. Returns the CPU time that this took.
    async fn sample(&self, sentry: u32) -> Duration {
        let (tree, cost) = timed(|| TreeMemory::below(sentry));
        let (known, limit) = (self.raise_peak(tree.largest()), self.limit.unwrap_or(u64::MAX));
        // The exact size is expensive, and matters only if it could pass the limit or add a sixteenth to the peak.
        if tree.at_most() <= (known + (known / 16).max(MIN_GROWTH_BYTES)).min(limit) {
            return cost;
        }
        let measure = move || TreeMemory::exactly_if_above(&[tree], known.min(limit));
        let (exact, exact_cost) = on_thread(move || timed(measure)).await;
        let bytes = exact.into_iter().flatten().sum();
        self.raise_peak(bytes);
        if bytes > limit {
            self.program.request_kill(KillCause::OwnLimit);
        }
        cost + exact_cost
    }

    /// Replaces the exit of a program that was killed in a shortage. Its effect is unknown, as after any signal.
    pub(super) fn explain(&self, ended: Ended) -> Ended {
        match self.killed_for() {
            Some(KillCause::Shortage(shortage)) => Ended { exit: Exit::Shortage(shortage), ..ended },
            Some(KillCause::OwnLimit) | None => ended,
        }
    }

    fn killed_for(&self) -> Option<KillCause> {
        self.program.kill_cause().filter(|_| self.has_killed.load(Relaxed))
    }

    /// Combines the samples with what the sentry and the cgroup have counted. Returns `None` if the program did not
    /// start, or its sentry was lost for another reason than the limit.
    pub(super) fn finish(&self, reaped: Option<Measurement>) -> Option<Measurement> {
        let group = self.context.group.as_ref().map_or_default(AttemptGroup::usage);
        let out_of_memory = self.killed_for() == Some(KillCause::OwnLimit) || group.out_of_memory;
        let mut total = reaped.or(out_of_memory.then(Measurement::default))?;
        total.cpu_ms = total.cpu_ms.max(group.cpu_ms);
        total.peak_memory_bytes = self.raise_peak(total.peak_memory_bytes).max(group.peak_memory_bytes);
        total.killed_at_bytes = self.limit.filter(|_| out_of_memory);
        Some(total)
    }
}

/// Also returns the CPU time that `work` took.
pub(in crate::keeper::server) fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let cpu_time = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
    let before = cpu_time();
    (work(), cpu_time().saturating_sub(before))
}

/// Runs `work` on a new thread, or on this one if programs have used up the limit on threads. `spawn_blocking` would
/// panic then.
pub(in crate::keeper::server) async fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Clone + Send + 'static,
) -> T {
    let ((done, result), copy) = (oneshot::channel(), work.clone());
    let _ = std::thread::Builder::new().spawn(move || drop(done.send(copy())));
    result.await.unwrap_or_else(|_| work())
}
