//! `antfarm bench schedule`: throughput in nodes per second, from the start of the first submission until a
//! linearizable read shows that everything succeeded.

mod report;
mod trial;
mod work;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::{Exit, Stop};
use antfarm_cli_support::runtime;
use antfarm_forager::MAX_SLOTS;
use clap::Args;

use crate::cluster::Target;
use report::Report;
use trial::Trial;
pub(crate) use work::{PROGRAM, Pattern};

/// The largest prefetch, as a multiple of a forager's slots. With more, the benchmark would measure buffering instead
/// of dispatch.
const MAX_PREFETCH_FACTOR: u32 = 2;

/// Measure throughput in nodes per second
///
/// Each run starts three queens and eight foragers on this machine with default settings. After a warm-up it submits
/// graphs of no-op nodes, and measures from the first byte of the first submission to a linearizable read that shows
/// the last graph succeeded. Foragers count tool calls to check that each instance ran exactly once.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-schedule.txt"))]
pub(crate) struct Schedule {
    /// How the nodes are submitted
    #[arg(long, value_enum, default_value = "array")]
    shape: Pattern,
    /// Total number of nodes [default: 400000; listed and program: 100000; guarded, requests and batches: 20000; chains: 10000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=4_000_000))]
    nodes: Option<u32>,
    /// Number of graphs [default: 1; listed: 100; requests and batches: one per node]
    #[arg(long, value_name = "G", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    graphs: Option<u32>,
    /// Number of foragers
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..=999))]
    foragers: u16,
    /// Concurrent attempts per forager
    #[arg(long, value_name = "N", default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_SLOTS / 4)))]
    slots: u32,
    /// Attempts that each forager queues beyond its slots, at most twice the slots [default: automatic]
    #[arg(long, value_name = "P")]
    prefetch: Option<u32>,
    /// Round trip to add between the queens, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 0, value_parser = clap::value_parser!(u16).range(..=1_000))]
    round_trip: u16,
    /// Use TLS and tokens
    #[arg(long)]
    secure: bool,
    /// Send all requests to a follower, which forwards them
    #[arg(long)]
    via_follower: bool,
    /// Number of runs
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
}

impl Schedule {
    pub(crate) fn run(&self, target: &Target, console: &Console) -> anyhow::Result<Exit> {
        if let Some(prefetch) = self.prefetch.filter(|prefetch| *prefetch > MAX_PREFETCH_FACTOR * self.slots) {
            return Err(Stop::usage(format!(
                "--prefetch {prefetch} with --slots {}: it must be at most {MAX_PREFETCH_FACTOR} times the slots",
                self.slots
            )));
        }
        if self.round_trip > 0 && self.secure {
            return Err(Stop::usage(
                "--round-trip cannot be used with --secure: its relays read the queens' handshake",
            ));
        }
        let nodes = self.nodes.unwrap_or(self.shape.nodes());
        let trial = Trial {
            pattern: self.shape,
            nodes,
            graphs: self.graphs.unwrap_or(self.shape.graphs(nodes)),
            foragers: self.foragers,
            slots: self.slots,
            prefetch: self.prefetch.unwrap_or(0),
            auto_prefetch: self.prefetch.is_none(),
            round_trip_ms: self.round_trip,
            secure: self.secure,
            via_follower: self.via_follower,
        };
        let mut runs = Vec::new();
        for number in 1..=self.runs {
            let run = runtime::block_on(trial.run(target))?;
            console.progress(&format!("{number} of {}: {:.0} nodes per second", self.runs, run.nodes_per_second));
            runs.push(run);
        }
        console.end_progress();
        let report = Report::new(trial, runs);
        console.result(&report, || report.text())?;
        Ok(Exit::Done)
    }
}
