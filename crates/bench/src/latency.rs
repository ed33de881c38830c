//! `antfarm bench latency`: the latency of one node on an idle cluster, and the delay from ready to started under a
//! constant load.

mod percentiles;
mod stages;
mod timeline;
mod trial;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::runtime;
use clap::Args;
use serde::Serialize;

use super::range::Range;
use crate::cluster::Target;
use percentiles::Percentiles;
use stages::Stages;
pub(crate) use trial::round_trip;
use trial::{Run, Trial};

/// Measure node latency
///
/// Each run starts three queens and eight foragers on this machine with default settings. It first submits single-node
/// graphs to the idle cluster, one at a time, and measures from submission to the response that reports success. It
/// then submits nodes at a constant rate, half of them ready at once and half with one dependency. For these it
/// measures from the leader applying the entry that makes a node ready to a forager calling its tool, on
/// CLOCK_MONOTONIC.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-latency.txt"))]
pub(super) struct Latency {
    /// Nodes per second
    #[arg(long, value_name = "N", default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(10..=100_000))]
    rate: u32,
    /// Duration of the constant-rate phase, in seconds
    #[arg(long, value_name = "S", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// Number of nodes to submit one at a time
    #[arg(long, value_name = "N", default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    trips: u32,
    /// Use TLS and tokens
    #[arg(long)]
    secure: bool,
    /// Number of runs
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
}

/// The results of each run, and their medians.
#[derive(Debug, Serialize)]
struct Report {
    rate: u32,
    #[serde(flatten)]
    median: Run,
    runs: Vec<Run>,
}

impl Latency {
    pub(super) fn run(&self, target: &Target, console: &Console) -> anyhow::Result<Exit> {
        let trial = Trial { rate: self.rate, seconds: self.seconds, trips: self.trips, secure: self.secure };
        let mut runs = Vec::new();
        for number in 1..=self.runs {
            let run = runtime::block_on(trial.run(target))?;
            let Run { round_trip, ready_to_start, .. } = run;
            console.progress(&format!(
                "{number} of {}: round trip {:.2} ms, ready to start {:.2} ms",
                self.runs, round_trip.p50_ms, ready_to_start.p50_ms
            ));
            runs.push(run);
        }
        console.end_progress();
        let report = Report::new(self.rate, runs);
        console.result(&report, || report.text())?;
        Ok(Exit::Done)
    }
}

impl Report {
    /// Computes the medians of `runs`, which must not be empty.
    fn new(rate: u32, runs: Vec<Run>) -> Self {
        let median = Run {
            round_trip: Percentiles::median(&runs.iter().map(|run| run.round_trip)),
            back_to_back: Percentiles::median(&runs.iter().map(|run| run.back_to_back)),
            stages: Stages::median(&runs.iter().map(|run| run.stages)),
            ready_to_start: Percentiles::median(&runs.iter().map(|run| run.ready_to_start)),
            started_per_second: Range::of(runs.iter().map(|run| run.started_per_second)).median,
        };
        Self { rate, median, runs }
    }

    fn text(&self) -> String {
        let Run { round_trip, back_to_back, stages, ready_to_start, started_per_second } = self.median;
        let line = |measured: Percentiles, of: fn(&Run) -> f64| {
            let p50 = Range::of(self.runs.iter().map(of));
            let Percentiles { p50_ms, p99_ms, max_ms } = measured;
            format!("p50 {p50_ms:.2} ms ({:.2} to {:.2}), p99 {p99_ms:.2} ms, max {max_ms:.2} ms", p50.min, p50.max)
        };
        format!(
            "{} runs\n\
             one node, submitted to succeeded  {}\n\
             the same, without pauses          {}\n\
             an entry, proposed to applied     {:.2} ms, of which {:.2} ms a sync of the leader's log\n\
             ready to started                  {}\n\
             started per second                {started_per_second:.0}, of {} submitted\n",
            self.runs.len(),
            line(round_trip, |run| run.round_trip.p50_ms),
            line(back_to_back, |run| run.back_to_back.p50_ms),
            stages.commit_ms,
            stages.fsync_ms,
            line(ready_to_start, |run| run.ready_to_start.p50_ms),
            self.rate,
        )
    }
}
