//! One occurrence of a fault: its victims, its duration, and the steps that several faults share.

use std::process::ExitStatus;
use std::thread::sleep;
use std::time::{Duration, Instant};

use antfarm_testkit::Hosts;
use anyhow::Context;

use crate::history::{DiskStep, Goal, RecordWriter, What};
use crate::random::Random;
use crate::real::closing::await_goal;
use crate::real::cluster::{Cluster, queen_id};
use crate::real::harness::Harness;

/// The longest extension of a fault that has had no measurable effect yet. A concurrent fault can delay the effect.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The measurement that shows that a fault took effect, or `None` if there is none. An error is a harness failure.
pub(super) type Confirmation = anyhow::Result<Option<String>>;

/// The context passed to a fault's `inject` function.
pub(super) struct Injection<'a> {
    pub(super) harness: &'a Harness<'a>,
    pub(super) cluster: &'a Cluster,
    pub(super) records: RecordWriter<'a>,
    /// The fault's sequence number within the run, from 1.
    pub(super) number: u64,
    /// The names of the targeted processes; never empty.
    pub(super) victims: Vec<String>,
    pub(super) hold: Duration,
    pub(super) random: Random,
}

impl<'a> Injection<'a> {
    pub(super) fn new(
        harness: &'a Harness<'a>,
        number: u64,
        victims: Vec<String>,
        hold: Duration,
        random: Random,
    ) -> Self {
        let records = harness.recorder.writer(format!("fault-{number}"));
        Self { harness, cluster: harness.cluster, records, number, victims, hold, random }
    }

    /// The name of the first targeted process.
    pub(super) fn victim(&self) -> String {
        self.victims[0].clone()
    }

    /// The id of the first victim, which must be a queen.
    pub(super) fn queen(&self) -> anyhow::Result<u16> {
        queen_id(&self.victims[0]).context("this fault is for queens")
    }

    pub(super) fn hosts(&self) -> anyhow::Result<&'a Hosts> {
        self.cluster.hosts().context("this fault needs hosts")
    }

    /// Picks a random element of `values`.
    pub(super) fn choose<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.random.pick(values.len()).unwrap_or(0)]
    }

    /// Keeps the fault active for its planned duration, then until `count` is positive. Returns the count.
    pub(super) fn hold_and_count(&self, count: impl FnMut() -> anyhow::Result<u64>) -> anyhow::Result<Option<u64>> {
        sleep(self.hold);
        await_effect(count)
    }

    /// Kills a process and returns its pid. Records a crash if the process had already exited by itself.
    pub(super) fn kill(&mut self, name: &str) -> anyhow::Result<Option<i32>> {
        let process = self.cluster.process(name)?;
        if let Some(status) = process.try_wait()? {
            self.record_crash(name, status)?;
        }
        process.kill()
    }

    pub(super) fn record_crash(&mut self, name: &str, status: ExitStatus) -> anyhow::Result<()> {
        let life = self.cluster.process(name)?.life();
        self.records.write(What::Died { process: name.to_owned(), life, status: status.to_string() });
        Ok(())
    }

    /// Records an event on the first victim's disk.
    pub(super) fn record_disk(&mut self, step: DiskStep) -> anyhow::Result<()> {
        let queen = self.queen()?;
        self.records.write(What::Disk { queen, life: self.cluster.start_count(queen), step });
        Ok(())
    }

    /// Polls `check` until it succeeds, and records the time taken for the checker of the goal `expected`. Returns
    /// `None` on a timeout.
    pub(super) fn expect<T>(&mut self, expected: Goal, mut check: impl FnMut() -> anyhow::Result<T>) -> Option<T> {
        let mut seen = None;
        await_goal(&mut self.records, expected, Instant::now(), || check().map(|value| seen = Some(value)));
        seen
    }

    /// Waits for a process to exit by itself, and kills it if it does not.
    pub(super) fn expect_exit(&mut self, expected: Goal, name: &str) -> anyhow::Result<Option<ExitStatus>> {
        let process = self.cluster.process(name)?;
        let status = self.expect(expected, || process.try_wait()?.with_context(|| format!("{name} is still running")));
        process.kill()?;
        Ok(status)
    }

    /// Waits for a process to exit during maintenance. Any status but 0 is a crash.
    pub(super) fn expect_clean_exit(&mut self, name: &str) -> anyhow::Result<()> {
        match self.expect_exit(Goal::Maintenance, name)? {
            Some(status) if !status.success() => self.record_crash(name, status),
            Some(_) | None => Ok(()),
        }
    }
}

/// Polls until `count` is positive and returns it, or `None` if the fault has no effect in time.
pub(super) fn await_effect(mut count: impl FnMut() -> anyhow::Result<u64>) -> anyhow::Result<Option<u64>> {
    let until = Instant::now() + EFFECT_TIMEOUT;
    loop {
        match count()? {
            0 if Instant::now() < until => sleep(POLL_INTERVAL),
            0 => return Ok(None),
            count => return Ok(Some(count)),
        }
    }
}
