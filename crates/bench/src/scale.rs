//! `antfarm bench scale`: the memory, snapshot and restart costs of many open nodes on real queens.

use std::time::Duration;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::logging;
use antfarm_cli_support::runtime;
use antfarm_client::Ask;
use anyhow::Context;
use clap::Args;
use rustix::process::Signal;
use serde::Serialize;
use serde_json::json;
use tokio::time::{Instant, interval, sleep, timeout};

use super::backlog;
use super::cluster::{Cluster, Shape, Target};
use super::load::Load;
use super::range::Range;
use super::usage::{metrics, resident_kib, value};

/// The background load during snapshots, in nodes per second.
const RATE: u32 = 2_000;

/// The node count, argument bytes per node and submission interval of the graphs that are submitted to fill the log.
const FILLING_NODES: u32 = 4;
const FILLING_BYTES: usize = 60_000;
const FILL_INTERVAL: Duration = Duration::from_millis(20);

/// The time limit for the snapshots, and for each restart.
const COMPLETION_TIMEOUT: Duration = Duration::from_mins(5);

/// The interval between readiness polls of a restarted queen.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Measure the cost of many open nodes
///
/// Starts three queens and three foragers on this machine with default settings, and submits waiting nodes, each with a
/// 20-character name, two references and 100 bytes of arguments. It then runs 2,000 nodes per second and fills the log
/// until every queen has written a full snapshot. Finally it kills and restarts each queen in turn.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-scale.txt"))]
pub(super) struct Scale {
    /// Number of waiting nodes, in graphs of 10,000
    #[arg(long, value_name = "N", default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1..=2_000_000))]
    open: u32,
    /// Use TLS and tokens
    #[arg(long)]
    secure: bool,
}

/// The benchmark's results. Each range gives the median, minimum and maximum across the queens.
#[derive(Debug, Serialize)]
struct Report {
    open: u32,
    resident_bytes_per_node: Range,
    counted_bytes_per_node: Range,
    longest_apply_ms: Range,
    restart_seconds: Range,
    /// How far the Raft term advanced before the restarts.
    elections: u64,
}

impl Scale {
    pub(super) fn run(&self, target: &Target, console: &Console) -> anyhow::Result<Exit> {
        let report = runtime::block_on(self.measure(target, console))?;
        console.end_progress();
        console.result(&report, || report.text())?;
        Ok(Exit::Done)
    }

    async fn measure(&self, target: &Target, console: &Console) -> anyhow::Result<Report> {
        let shape = Shape {
            queens: 3,
            foragers: 3,
            slots: 32,
            log: Some(logging::LOG),
            secure: self.secure,
            ..Shape::default()
        };
        let mut cluster = Cluster::start(shape, &[], target).await?;
        let first = cluster.healthy().await?;
        backlog::submit(&cluster.client, self.open, console).await?;
        let counted = of_each(&cluster, "antfarm_state_bytes").await?;
        let resident = cluster.queen_pids().into_iter().map(|pid| Ok(f64::from(resident_kib(pid)?) * 1_024.0));
        let resident = resident.collect::<anyhow::Result<_>>()?;

        console.progress("filling the log until every queen has written a snapshot");
        timeout(COMPLETION_TIMEOUT, cause_snapshots(&cluster)).await.context("a queen wrote no snapshot")??;
        let longest = of_each(&cluster, "antfarm_apply_longest_seconds").await?;
        let elections = cluster.healthy().await?.term - first.term;

        let mut restarts = Vec::new();
        for queen in 1..=u64::from(shape.queens) {
            console.progress(&format!("killing and restarting queen {queen}"));
            let took = timeout(COMPLETION_TIMEOUT, restart(&mut cluster, queen))
                .await
                .context("a queen did not restart")??;
            restarts.push(took.as_secs_f64());
        }
        cluster.stop().await;
        let per_node = |bytes: Vec<f64>| Range::of(bytes.iter().map(|bytes| bytes / f64::from(self.open)));
        Ok(Report {
            open: self.open,
            resident_bytes_per_node: per_node(resident),
            counted_bytes_per_node: per_node(counted),
            longest_apply_ms: Range::of(longest.iter().map(|seconds| seconds * 1_000.0)),
            restart_seconds: Range::of(restarts),
            elections,
        })
    }
}

impl Report {
    fn text(&self) -> String {
        let shown =
            |Range { median, min, max }, digits| format!("median {median:.digits$}, {min:.digits$} to {max:.digits$}");
        format!(
            "{} open nodes, on each of three queens\n\
             bytes per node, resident  {}\n\
             bytes per node, counted   {}\n\
             longest apply, ms         {}\n\
             restart to serving, s     {}\n\
             elections                 {}\n",
            self.open,
            shown(self.resident_bytes_per_node, 0),
            shown(self.counted_bytes_per_node, 0),
            shown(self.longest_apply_ms, 1),
            shown(self.restart_seconds, 2),
            self.elections,
        )
    }
}

/// The value of a metric on each queen.
async fn of_each(cluster: &Cluster, metric: &str) -> anyhow::Result<Vec<f64>> {
    let mut values = Vec::new();
    for client in &cluster.each {
        values.push(value(&metrics(client).await?, metric)?);
    }
    Ok(values)
}

/// Grows the log, but not the state, until every queen has written two more snapshots. One would not suffice, because
/// it may have begun before this call.
async fn cause_snapshots(cluster: &Cluster) -> anyhow::Result<()> {
    let written = || of_each(cluster, "antfarm_snapshot_seconds_count");
    let before = written().await?;
    let _load = Load::start(cluster.client.clone(), RATE);
    let node = |number| (format!("n{number}"), json!({"tool": "noop", "args": "x".repeat(FILLING_BYTES)}));
    let nodes: serde_json::Map<_, _> = (0..FILLING_NODES).map(node).collect();
    let (mut step, mut number) = (interval(FILL_INTERVAL), 0);
    while written().await?.iter().zip(&before).any(|(now, before)| now - before < 2.0) {
        step.tick().await;
        number += 1;
        let graph = json!({"id": format!("filling-{number}"), "nodes": nodes});
        let submitted = cluster.client.submit_graph(graph.to_string(), "application/json").await?;
        let ended = cluster.client.watch_submission(submitted).ended().await?;
        cluster.client.delete_graph(&ended.id).await?;
    }
    Ok(())
}

/// Kills a queen, and returns the time until its replacement process is ready.
async fn restart(cluster: &mut Cluster, queen: u64) -> anyhow::Result<Duration> {
    cluster.healthy().await?;
    let (client, began) = (cluster.client_of(queen)?, Instant::now());
    cluster.signal(queen, Signal::KILL)?;
    cluster.restart(queen).await?;
    while client.ask(&Ask::read("/readyz")).await.is_err() {
        sleep(POLL_INTERVAL).await;
    }
    Ok(began.elapsed())
}
