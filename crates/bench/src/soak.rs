//! `antfarm bench soak`: resource use and latency over time, under mixed work and repeated failovers.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::runtime;
use antfarm_cli_support::table::Table;
use antfarm_client::views::ToolDefinition;
use antfarm_model::Span;
use antfarm_report::Spread;
use anyhow::{Context, ensure};
use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::{Cluster, Shape, Target};
use crate::failover::{RECOVERY_TIMEOUT, registered_again};
use crate::fault::Mode;
use crate::latency::round_trip;
use crate::load::Load;
use crate::schedule::{PROGRAM, Pattern};
use crate::usage::resident_kib;

const RETENTION: Span = Span::from_secs(20);
const GRAPHS_PER_SECOND: u32 = 20;

/// The faults, injected in rotation. Only one in four is a kill, so that queen processes live long enough to reveal a
/// leak.
const FAULTS: [Mode; 4] = [Mode::Pause, Mode::Transfer, Mode::Pause, Mode::Kill];

const PROBE_INTERVAL: Duration = Duration::from_millis(100);

/// Measure resource usage and latency over a long run
///
/// Starts three queens and three foragers that keep finished graphs for 20 s, and submits 20 graphs per second: arrays of
/// no-ops, chains with 1 KB results, guarded programs and failing nodes. Each round ends with a measurement and a failover.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-soak.txt"))]
pub(super) struct Soak {
    /// Number of rounds
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rounds: u32,
    /// Length of a round in seconds
    #[arg(long, value_name = "S", default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..=3_600))]
    seconds: u32,
    /// Use TLS and tokens
    #[arg(long)]
    secure: bool,
}

/// The measurements of one round. `queen_kib` and `forager_kib` are the highest memory use of any queen and of any
/// forager. `descriptors` is the most file descriptors that any of these processes has open.
#[derive(Debug, Serialize)]
struct Round {
    queen_kib: u32,
    forager_kib: u32,
    /// The total size of all data directories.
    disk_kib: u64,
    descriptors: usize,
    /// The time from the submission of one node to its result.
    latency: Spread,
}

#[derive(Debug, Serialize)]
struct Report {
    rounds: Vec<Round>,
    /// How far the Raft term advanced. This equals the number of rounds if each failover took one election and no
    /// others occurred.
    terms: u64,
}

impl Soak {
    pub(super) fn run(&self, target: &Target, console: &Console) -> anyhow::Result<Exit> {
        let report = runtime::block_on(self.measure(target, console))?;
        console.end_progress();
        console.result(&report, || report.text())?;
        Ok(Exit::Done)
    }

    async fn measure(&self, target: &Target, console: &Console) -> anyhow::Result<Report> {
        let slots = antfarm_forager::DEFAULT_SLOTS;
        let shape = Shape {
            queens: 3,
            foragers: 3,
            slots,
            retention: Some(RETENTION),
            secure: self.secure,
            ..Shape::default()
        };
        let tools = Pattern::Guarded.tools()?;
        let mut cluster = Cluster::start(shape, &tools, target).await?;
        let first = cluster.healthy().await?;
        for tool in &tools {
            cluster.client.define_tool(&ToolDefinition::new(&tool.manifest, None)).await?;
        }
        let load = Load::of(cluster.client.clone(), GRAPHS_PER_SECOND, mixed_work);
        let mut rounds = Vec::new();
        for (number, fault) in (1..=self.rounds).zip(FAULTS.into_iter().cycle()) {
            console.progress(&format!("round {number} of {}", self.rounds));
            rounds.push(self.round(&cluster, number).await?);
            let before = cluster.healthy().await?;
            fault.inject(&cluster, before.leader).await?;
            timeout(RECOVERY_TIMEOUT, cluster.sightings.above(before.term))
                .await
                .context("no new leader assigned work")?;
            fault.heal(&mut cluster, before.leader).await?;
            cluster.healthy().await?;
        }
        drop(load);
        let last = cluster.healthy().await?;
        ensure!(registered_again(&first.foragers, &last.foragers) == 0, "a forager was wrongly declared lost");
        cluster.stop().await;
        Ok(Report { rounds, terms: last.term - first.term })
    }

    async fn round(&self, cluster: &Cluster, number: u32) -> anyhow::Result<Round> {
        let (end, mut trips) = (Instant::now() + Duration::from_secs(self.seconds.into()), Vec::new());
        while Instant::now() < end {
            trips.push(round_trip(&cluster.client, &format!("probe-{number}-{}", trips.len())).await?);
            sleep(PROBE_INTERVAL).await;
        }
        let largest =
            |pids: Vec<i32>| pids.into_iter().try_fold(0, |most, pid| anyhow::Ok(resident_kib(pid)?.max(most)));
        let all = cluster.queen_pids().into_iter().chain(cluster.forager_pids());
        let descriptors = all.filter_map(|pid| Some(fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count())).max();
        Ok(Round {
            queen_kib: largest(cluster.queen_pids())?,
            forager_kib: largest(cluster.forager_pids())?,
            disk_kib: disk_bytes(cluster.directory()) >> 10,
            descriptors: descriptors.context("cannot count descriptors")?,
            latency: Spread::of(&trips).context("no probe was submitted")?,
        })
    }
}

fn mixed_work(number: u64) -> Value {
    match number % 4 {
        0 => json!({"each": {"tool": "noop", "array": {"count": 300}}}),
        1 => json!({
            "a": {"tool": "echo", "args": format!("{number:.<1000}")},
            "b": {"tool": "echo", "args": {"$ref": "a"}},
            "c": {"tool": "sleep", "args": {"ms": 200}, "after": ["b"]},
        }),
        2 => json!({"each": {"tool": PROGRAM, "array": {"count": 5}}}),
        _ => json!({"a": {"tool": "fail"}, "b": {"tool": "noop", "after": ["a"]}}),
    }
}

/// The disk usage of the files under `path`. Files that disappear during the scan are skipped.
fn disk_bytes(path: &Path) -> u64 {
    let below = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| disk_bytes(&entry.path()));
    below.sum::<u64>() + fs::symlink_metadata(path).map_or(0, |file| file.blocks() * 512)
}

impl Report {
    fn text(&self) -> String {
        let mut table =
            Table::new(&["round", "queen MiB", "forager MiB", "disk MiB", "descriptors", "p50 ms", "p99 ms"]);
        for (number, round) in (1_u32..).zip(&self.rounds) {
            table.row([
                number.to_string(),
                (round.queen_kib >> 10).to_string(),
                (round.forager_kib >> 10).to_string(),
                (round.disk_kib >> 10).to_string(),
                round.descriptors.to_string(),
                format!("{:.1}", round.latency.median_ms),
                format!("{:.1}", round.latency.p99_ms),
            ]);
        }
        format!("{}\n{} terms in {} failovers\n", table.render(), self.terms, self.rounds.len())
    }
}
