//! The report of `antfarm bench schedule`, which combines all runs.

use serde::Serialize;

use super::trial::{Cpu, Run, Trial};
use crate::range::Range;

/// The results of each run, and their medians.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    #[serde(flatten)]
    trial: Trial,
    #[serde(flatten)]
    median: Run,
    runs: Vec<Run>,
}

impl Report {
    /// Computes the medians of `runs`, which must not be empty.
    pub(super) fn new(trial: Trial, runs: Vec<Run>) -> Self {
        let median = |of: fn(&Run) -> f64| Range::of(runs.iter().map(of)).median;
        let median = Run {
            nodes_per_second: median(|run| run.nodes_per_second),
            cpu_us_per_node: Cpu {
                queens: median(|run| run.cpu_us_per_node.queens),
                foragers: median(|run| run.cpu_us_per_node.foragers),
                client: median(|run| run.cpu_us_per_node.client),
            },
            fsyncs_per_node: median(|run| run.fsyncs_per_node),
            bytes_per_node: median(|run| run.bytes_per_node),
            calls: runs[0].calls, // the same in every run, since each run must call each instance once
            elections: runs.iter().map(|run| run.elections).max().unwrap_or(0),
        };
        Self { trial, median, runs }
    }

    pub(super) fn text(&self) -> String {
        let Self { trial: Trial { pattern, graphs, foragers, slots, prefetch, auto_prefetch, .. }, median, runs } =
            self;
        let prefetch = if *auto_prefetch { "automatic prefetch".to_owned() } else { format!("prefetch {prefetch}") };
        let plural = if *graphs == 1 { "" } else { "s" };
        let rate = Range::of(runs.iter().map(|run| run.nodes_per_second));
        let Run { cpu_us_per_node: cpu, fsyncs_per_node, bytes_per_node, calls, elections, .. } = median;
        format!(
            "{} × {calls} nodes, {pattern} in {graphs} graph{plural}, on {foragers} foragers × {slots} slots + \
             {prefetch}\n\
             nodes per second  median {:.0}, {:.0} to {:.0}\n\
             CPU per node      queens {:.2} µs, foragers {:.2} µs, client {:.2} µs\n\
             disk per node     {fsyncs_per_node:.4} syncs, {bytes_per_node:.0} bytes, all queens together\n\
             calls             each instance once\n\
             elections         {elections}\n",
            runs.len(),
            rate.median,
            rate.min,
            rate.max,
            cpu.queens,
            cpu.foragers,
            cpu.client,
        )
    }
}
