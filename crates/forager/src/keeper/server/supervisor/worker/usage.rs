//! Attributes what a worker uses to its attempts.

use std::time::Duration;

use crate::attempt::Measurement;
use crate::keeper::server::supervisor::meter::Meter;
use crate::process::WorkerTree;

/// Reading `/proc` costs more than a trivial attempt. So unless attempts have a request, a shorter one is not measured,
/// and the worker's CPU time is read at most this often.
const RESOLUTION: Duration = Duration::from_millis(100);

/// All times are on the monotonic clock. The first attempt includes the worker's start.
pub(super) struct Usage<'a> {
    meter: &'a Meter<'a>,
    resolution: Duration,
    began: Duration,
    /// The worker's CPU time before the attempt, and when that was read.
    cpu_before_ms: u64,
    read_at: Duration,
    /// The CPU time of a reused sentry and its earlier programs.
    inherited_ms: u64,
}

impl<'a> Usage<'a> {
    pub(super) fn new(meter: &'a Meter<'a>, has_request: bool, now: Duration) -> Self {
        let resolution = if has_request { Duration::ZERO } else { RESOLUTION };
        Self { meter, resolution, began: now, cpu_before_ms: 0, read_at: now, inherited_ms: 0 }
    }

    /// Call it as the worker starts, before the sentry can have reaped any of its processes.
    pub(super) fn exclude_earlier_programs(&mut self, sentry: u32) {
        self.inherited_ms = WorkerTree::sentry_cpu_ms(sentry);
    }

    pub(super) fn begin(&mut self, tree: &WorkerTree, now: Duration) {
        self.meter.reset_peak();
        self.began = now;
        if now >= self.read_at + self.resolution {
            (self.cpu_before_ms, self.read_at) = (self.cpu_ms(tree), now);
        }
    }

    /// Measures an attempt whose worker lives on.
    pub(super) async fn at_reply(&self, tree: &WorkerTree, sentry: u32, now: Duration) -> Option<Measurement> {
        if now < self.began + self.resolution {
            return None;
        }
        let peak_memory_bytes = self.meter.sample_briefly(sentry).await;
        Some(self.share(Measurement { cpu_ms: self.cpu_ms(tree), peak_memory_bytes, ..Measurement::default() }, now))
    }

    /// Measures a worker's last attempt. Its peak is that of the worker's whole life.
    pub(super) fn at_exit(&self, reaped: Option<Measurement>, now: Duration) -> Option<Measurement> {
        self.meter.finish(reaped).map(|total| self.share(total, now))
    }

    fn cpu_ms(&self, tree: &WorkerTree) -> u64 {
        tree.cpu_ms().saturating_sub(self.inherited_ms)
    }

    fn share(&self, total: Measurement, now: Duration) -> Measurement {
        let run_ms = u64::try_from(now.saturating_sub(self.began).as_millis()).unwrap_or(u64::MAX);
        Measurement { cpu_ms: total.cpu_ms.saturating_sub(self.cpu_before_ms), run_ms, ..total }
    }
}
