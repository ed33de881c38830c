//! Splits the latency from submission to result into stages, using the leader's metrics.

use antfarm_client::Client;
use serde::Serialize;

use crate::range::Range;
use crate::usage::{metrics, value};

/// The mean duration of the stages of one log entry. Each node needs two consecutive entries: its submission with its
/// assignment, and its result.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Stages {
    /// The time from proposing an entry to applying it.
    pub(super) commit_ms: f64,
    /// The time for one sync of the leader's log.
    pub(super) fsync_ms: f64,
}

/// The sum and count of the leader's commit and fsync histograms at the start of a measurement.
pub(super) struct Baseline {
    commits: [f64; 2],
    fsyncs: [f64; 2],
}

impl Stages {
    pub(super) async fn begin(leader: &Client) -> anyhow::Result<Baseline> {
        let page = metrics(leader).await?;
        let histogram = |name: &str| -> anyhow::Result<[f64; 2]> {
            Ok([value(&page, &format!("{name}_sum"))?, value(&page, &format!("{name}_count"))?])
        };
        let (commits, fsyncs) = (histogram("antfarm_commit_latency_seconds")?, histogram("antfarm_fsync_seconds")?);
        Ok(Baseline { commits, fsyncs })
    }

    pub(super) fn median(of: &(impl Iterator<Item = Self> + Clone)) -> Self {
        let median = |one: fn(Self) -> f64| Range::of(of.clone().map(one)).median;
        Self { commit_ms: median(|run| run.commit_ms), fsync_ms: median(|run| run.fsync_ms) }
    }
}

impl Baseline {
    pub(super) async fn end(self, leader: &Client) -> anyhow::Result<Stages> {
        let now = Stages::begin(leader).await?;
        let mean = |now: [f64; 2], then: [f64; 2]| (now[0] - then[0]) * 1e3 / (now[1] - then[1]).max(1.0);
        Ok(Stages { commit_ms: mean(now.commits, self.commits), fsync_ms: mean(now.fsyncs, self.fsyncs) })
    }
}
