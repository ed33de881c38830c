//! Watches a cluster while clients work, and stops them all at the first failure.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use serde_json::Value;

use super::IsolationArguments;
use super::cluster::{Cluster, FORAGERS};
use super::peaks::Peaks;
use crate::history::metric;

/// The interval between checks of the processes, and between tries of a request.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

const METRICS_INTERVAL: Duration = Duration::from_millis(250);

/// What the threads of a run share.
pub(super) struct Supervisor {
    pub(super) cluster: Cluster,
    pub(super) peaks: Peaks,
    pub(super) began: Instant,
    timeout: Duration,
    activities: Mutex<BTreeSet<String>>,
    failure: OnceLock<String>,
}

impl Supervisor {
    pub(super) fn start(arguments: &IsolationArguments) -> anyhow::Result<Self> {
        Ok(Self {
            cluster: Cluster::start(arguments)?,
            peaks: Peaks::default(),
            began: Instant::now(),
            timeout: Duration::from_secs(arguments.timeout_seconds.into()),
            activities: Mutex::default(),
            failure: OnceLock::new(),
        })
    }

    /// Calls `work` with `limits.state_bytes` once the cluster is ready. Returns the first failure of any thread or
    /// daemon.
    pub(super) fn supervise<T: Send>(&self, work: impl FnOnce(u64) -> anyhow::Result<T> + Send) -> anyhow::Result<T> {
        let sample_metrics = || {
            self.peaks.sample_metrics(&self.cluster);
            self.pause(METRICS_INTERVAL)
        };
        let result = self.beside(
            || self.check_daemons().and_then(|()| self.pause(POLL_INTERVAL)),
            || self.beside(sample_metrics, || work(self.wait_until_ready()?)),
        );
        let result = self.record(self.check_daemons().and(result));
        let Some(failure) = self.failure.get() else { return result };
        bail!("{failure}\nlogs: {}", self.cluster.keep_logs()?.display())
    }

    /// Repeats `step` for as long as `work` runs on another thread.
    pub(super) fn beside<T: Send>(
        &self,
        mut step: impl FnMut() -> anyhow::Result<()>,
        work: impl FnOnce() -> anyhow::Result<T> + Send,
    ) -> anyhow::Result<T> {
        scope(|scope| {
            let work = scope.spawn(|| self.record(work()));
            while !work.is_finished() {
                self.record(step())?;
            }
            work.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Calls `work` with each item on a thread of its own.
    pub(super) fn in_parallel<T: Send>(
        &self,
        items: impl Iterator<Item = T>,
        work: impl Fn(T) -> anyhow::Result<()> + Sync,
    ) -> anyhow::Result<()> {
        scope(|scope| {
            for item in items {
                scope.spawn(|| self.record(work(item)));
            }
        });
        self.check_running()
    }

    /// Runs `work`. A failure during that time lists `activity` as active.
    pub(super) fn during<T>(&self, activity: &str, work: impl FnOnce() -> anyhow::Result<T>) -> anyhow::Result<T> {
        lock(&self.activities).insert(activity.to_owned());
        let result = self.record(work());
        lock(&self.activities).remove(activity);
        result
    }

    /// Calls `attempt` until it succeeds, the timeout passes or the run fails.
    pub(super) fn retry<T>(&self, what: &str, mut attempt: impl FnMut() -> anyhow::Result<T>) -> anyhow::Result<T> {
        let began = Instant::now();
        loop {
            match attempt() {
                Err(_) if began.elapsed() < self.timeout => self.pause(POLL_INTERVAL)?,
                result => return result.with_context(|| format!("waited {:?} for {what}", self.timeout)),
            }
        }
    }

    pub(super) fn read(&self, path: &str) -> anyhow::Result<Value> {
        self.retry(path, || self.cluster.http().get(path)?.ok())
    }

    /// Sleeps, but fails as soon as the run has failed.
    pub(super) fn pause(&self, duration: Duration) -> anyhow::Result<()> {
        let began = Instant::now();
        while began.elapsed() < duration && self.failure.get().is_none() {
            sleep(POLL_INTERVAL);
        }
        self.check_running()
    }

    /// Samples the queens' memory, and fails if a daemon has died.
    pub(super) fn check_daemons(&self) -> anyhow::Result<()> {
        self.peaks.sample_memory(&self.cluster);
        self.cluster.check_daemons()
    }

    fn check_running(&self) -> anyhow::Result<()> {
        ensure!(self.failure.get().is_none(), "the run has failed");
        Ok(())
    }

    fn wait_until_ready(&self) -> anyhow::Result<u64> {
        for name in FORAGERS {
            self.read(&format!("/v1/foragers/{name}"))?;
        }
        self.retry("the state's limit", || {
            let limit = metric(&self.cluster.metrics(self.cluster.leader()?), "antfarm_state_limit_bytes");
            limit.filter(|bytes| *bytes > 0).context("the metrics have none")
        })
    }

    /// Keeps the first error. It also kills the daemons, which ends the requests that other threads wait for.
    fn record<T>(&self, result: anyhow::Result<T>) -> anyhow::Result<T> {
        if let Err(error) = &result {
            let active = lock(&self.activities).iter().cloned().collect::<Vec<_>>().join(", ");
            let seconds = self.began.elapsed().as_secs();
            self.failure.get_or_init(|| format!("after {seconds} s: {error:#}\nactive: {active}"));
            self.cluster.kill_all()?;
        }
        result
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
