//! Measures stability, failover and throughput of real clusters over a grid of round trips and sync delays.

mod cell;

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::ensure;
use clap::Args;

use super::slow_link::Shape;
use cell::{Cell, Failure};

/// The options of `chaos latency`.
#[derive(Debug, Args)]
pub(crate) struct LatencyArguments {
    /// The antfarm binary. Default: `ANTFARM_BIN`, or a build of this workspace.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// The round-trip times between queens to test.
    #[arg(long, value_delimiter = ',', default_value = "0,2,40,150")]
    round_trip_ms: Vec<u64>,
    /// Delays added to every sync of a queen.
    #[arg(long, value_delimiter = ',', default_value = "0,10,250")]
    sync_ms: Vec<u64>,
    /// Bandwidth of each queen's Raft port. Default: unlimited.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    mbit_per_s: Option<u32>,
    /// How long to count elections in the idle cluster.
    #[arg(long, default_value_t = 120)]
    idle_seconds: u64,
    /// Kills and pauses of the leader in each cluster; the table shows the median.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    trials: u32,
    /// How long throughput is measured.
    #[arg(long, default_value_t = 6)]
    load_seconds: u64,
}

/// Runs the measurements and prints them as a Markdown table. Fails if any measurement failed.
pub(crate) fn latency(arguments: &LatencyArguments) -> anyhow::Result<()> {
    let binary = arguments.binary.as_deref().unwrap_or_else(|| antfarm_testkit::binary());
    let start = |&(round_trip, sync): &(u64, u64)| {
        let shape = Shape { round_trip: Duration::from_millis(round_trip), mbit_per_s: arguments.mbit_per_s };
        Cell::start(binary, shape, Duration::from_millis(sync))
    };
    let grid: Vec<(u64, u64)> =
        arguments.round_trip_ms.iter().flat_map(|trip| arguments.sync_ms.iter().map(|sync| (*trip, *sync))).collect();
    let cells = grid.iter().map(start).collect::<anyhow::Result<Vec<Cell>>>()?;
    eprintln!("{} clusters idle for {} s, then fail over", cells.len(), arguments.idle_seconds);
    let elections = in_parallel(&cells, |cell| cell.elections(Duration::from_secs(arguments.idle_seconds)));
    let turn = Mutex::new(());
    let failovers = in_parallel(&cells, |cell| {
        [Failure::Kill, Failure::Pause].map(|failure| {
            let trials = (0..arguments.trials).map(|_| cell.failover_ms(failure, &turn));
            let mut times = trials.collect::<anyhow::Result<Vec<u64>>>()?;
            times.sort_unstable();
            Ok(times[times.len() / 2])
        })
    });
    drop(cells);

    println!(
        "| Round trip (ms) | fsync (ms) | Idle elections | Failover, kill (ms) | Failover, pause (ms) | Nodes/s |"
    );
    println!("| ---: | ---: | ---: | ---: | ---: | ---: |");
    let mut errors = Vec::new();
    for ((point @ (round_trip, sync), elections), [kill, pause]) in grid.iter().zip(elections).zip(failovers) {
        let rate = start(point).and_then(|cell| cell.nodes_per_second(Duration::from_secs(arguments.load_seconds)));
        let figures = [elections, kill, pause, rate].map(|figure| match figure {
            Ok(figure) => figure.to_string(),
            Err(error) => {
                errors.push(format!("round trip {round_trip} ms, fsync +{sync} ms: {error:#}"));
                "failed".to_owned()
            }
        });
        println!("| {round_trip} | +{sync} | {} |", figures.join(" | "));
    }
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

fn in_parallel<T: Send>(cells: &[Cell], measure: impl Fn(&Cell) -> T + Sync) -> Vec<T> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = cells.iter().map(|cell| scope.spawn(|| measure(cell))).collect();
        threads.into_iter().map(|thread| thread.join().expect("a measurement does not panic")).collect()
    })
}
