//! `antfarm bench failover`: the time from a leader fault until a forager receives an assignment of a higher epoch.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::runtime;
use antfarm_client::views::Forager;
use antfarm_drill::{Ledger, Writer};
use antfarm_env::SystemClocks;
use anyhow::{Context, ensure};
use clap::Args;
use serde::Serialize;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::backlog;
use super::cluster::{Cluster, Healthy, Shape, Target};
use super::fault::Mode;
use super::fleet::Fleet;
use super::load::Load;
use antfarm_report::{Spread, longest_gap, millis};

/// The background load, in nodes per second.
const RATE: u32 = 2_000;

/// The number of foragers, and the number of slots per forager.
const FORAGERS: u16 = 3;
const SLOTS: u32 = 32;

/// The number and duration of the attempts that keep running during each fault. A failover must not restart them.
const LONG_ATTEMPTS: u32 = 16;
const LONG_ATTEMPT_MS: u64 = 500;

/// How long the cluster may take to recover.
pub(super) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// The load runs for this long before the first fault.
const WARM_UP: Duration = Duration::from_secs(2);

/// The longest random delay before a fault, so that faults hit any phase of the cluster's timers.
const MAX_JITTER: Duration = Duration::from_millis(250);

/// The wait after the last trial, so that a wrongly expired lease shows in the report. It is at least the sum of a
/// lease, the clock drift allowance and one leader tick.
const LOSS_TIMEOUT: Duration = Duration::from_secs(12);

/// Measure failover time
///
/// Starts three queens and three foragers on this machine with default settings, and runs 2,000 nodes per second. Each
/// trial injects a fault into the leader and measures the time until a forager receives the first assignment of a
/// higher epoch, from outside the processes, on CLOCK_MONOTONIC. Also reports foragers wrongly declared lost, restarted
/// attempts, terms, and the longest gap between responses to a client that writes continuously.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-failover.txt"))]
pub(super) struct Failover {
    /// Number of trials
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    trials: u32,
    /// Fault to inject into the leader
    #[arg(long, value_enum, default_value = "kill")]
    mode: Mode,
    /// Number of queens
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(3..=9))]
    queens: u16,
    /// Number of nodes kept waiting throughout, in graphs of 10,000
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u32).range(..=2_000_000))]
    open: u32,
    /// Number of further foragers, which run inside this process
    #[arg(long, value_name = "N", default_value_t = 0, conflicts_with = "secure", value_parser = clap::value_parser!(u16).range(..=5_000))]
    fleet: u16,
    /// Wait between trials, in milliseconds. Without it, the last trial's queen may still be reconnecting
    #[arg(long, value_name = "MS", default_value_t = 0)]
    settle: u16,
    /// Use TLS and tokens
    #[arg(long)]
    secure: bool,
}

/// The results of all trials.
#[derive(Debug, Serialize)]
struct Report {
    mode: Mode,
    trials: u32,
    queens: u16,
    /// The number of backlog nodes that stayed open during all trials.
    open: u32,
    #[serde(flatten)]
    spread: Spread,
    /// The number of running foragers that the leader wrongly declared lost.
    wrongly_lost: usize,
    /// The number of attempts that were started a second time.
    restarted: usize,
    /// How far the Raft term advanced.
    terms: u64,
    /// The longest time that a client waited for a write, in each trial.
    write_gap: Spread,
    /// The number of extra foragers that run inside the benchmark's process.
    fleet: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    fleet_follows: Option<Spread>,
    /// The failover time of each trial, in milliseconds.
    runs: Vec<f64>,
}

impl Failover {
    pub(super) fn run(&self, target: &Target, console: &Console) -> anyhow::Result<Exit> {
        let report = runtime::block_on(self.measure(target, console))?;
        console.end_progress();
        console.result(&report, || report.text())?;
        let passed = report.wrongly_lost == 0 && report.restarted == 0;
        Ok(if passed { Exit::Done } else { Exit::Failed })
    }

    async fn measure(&self, target: &Target, console: &Console) -> anyhow::Result<Report> {
        let relayed = (self.mode == Mode::Isolate).then_some(Duration::ZERO);
        let shape = Shape {
            queens: self.queens,
            foragers: FORAGERS,
            slots: SLOTS,
            relayed,
            secure: self.secure,
            ..Shape::default()
        };
        let mut cluster = Cluster::start(shape, &[], target).await?;
        let first = cluster.healthy().await?;
        let fleet = Fleet::start(&cluster, self.fleet).await?;
        backlog::submit(&cluster.client, self.open, console).await?;
        let load = Load::start(cluster.client.clone(), RATE);
        let writer = Writer::start(cluster.client.clone(), Duration::ZERO, write);
        sleep(WARM_UP).await;
        let ledger = cluster.file("ledger");
        let (mut times, mut gaps, mut follows) = (Vec::new(), Vec::new(), Vec::new());
        for trial in 1..=self.trials {
            sleep(Duration::from_millis(self.settle.into())).await;
            let (time, gap, followed) = self.trial(&mut cluster, (&writer, &fleet), trial, &ledger).await?;
            follows.extend(followed);
            times.push(time);
            gaps.push(gap);
            console.progress(&format!("{trial} of {}: {:.1} ms", self.trials, millis(time)));
        }
        drop((load, writer));
        sleep(LOSS_TIMEOUT).await;
        let last = cluster.healthy().await?;
        let report = Report {
            mode: self.mode,
            trials: self.trials,
            queens: self.queens,
            open: self.open,
            spread: Spread::of(&times).context("there is one trial at least")?,
            wrongly_lost: registered_again(&first.foragers, &last.foragers) + fleet.registered_again(),
            restarted: Ledger::read(&ledger)?.restarts().len(),
            terms: last.term - first.term,
            write_gap: Spread::of(&gaps).context("there is one trial at least")?,
            fleet: self.fleet,
            fleet_follows: Spread::of(&follows),
            runs: times.into_iter().map(millis).collect(),
        };
        fleet.stop().await;
        cluster.stop().await;
        Ok(report)
    }

    /// Injects and repairs one fault. Returns the time to the new leader's first assignment, the client's longest wait
    /// for a write, and the time until all in-process foragers had seen the new leader.
    async fn trial(
        &self,
        cluster: &mut Cluster,
        (writer, fleet): (&Writer, &Fleet),
        trial: u32,
        ledger: &Path,
    ) -> anyhow::Result<(Duration, Duration, Option<Duration>)> {
        let long_graph = json!({
            "id": format!("held-{trial}"),
            "nodes": {"each": {
                "tool": "append", "array": {"count": LONG_ATTEMPTS}, "args": {"path": ledger, "ms": LONG_ATTEMPT_MS},
            }},
        });
        let Healthy { leader, term, .. } = cluster.healthy().await?;
        let submitted = cluster.client.submit_graph(long_graph.to_string(), "application/json").await?;
        sleep(cluster.env.jitter(MAX_JITTER)).await;
        let at = self.mode.inject(cluster, leader).await?;
        let sighting = timeout(RECOVERY_TIMEOUT, cluster.sightings.above(term)).await;
        let sighting = sighting.context("no forager received an assignment from a new leader")?;
        let followed = timeout(RECOVERY_TIMEOUT, fleet.above(term)).await.context("a forager found no new leader")?;
        self.mode.heal(cluster, leader).await?;
        let acked = timeout(RECOVERY_TIMEOUT, writer.acked_after(sighting.at)).await;
        acked.context("no queen acknowledged a write")?;
        let gap = longest_gap(&writer.writes(), &(at..SystemClocks::monotonic())).unwrap_or_default();
        let ended = cluster.client.watch_submission(submitted).ended().await?;
        ensure!(ended.state == "succeeded", "graph {} is {}", ended.id, ended.state);
        Ok((
            sighting.at.saturating_sub(at),
            gap.end.saturating_sub(gap.start),
            followed.map(|when| when.saturating_sub(at)),
        ))
    }
}

fn write(number: usize) -> String {
    json!({"id": format!("write-{number}"), "nodes": {"only": {"tool": "noop"}}}).to_string()
}

impl Report {
    fn text(&self) -> String {
        let Self { mode, trials, queens, open, spread, wrongly_lost, restarted, terms, write_gap, .. } = self;
        let fleet = self.fleet_follows.as_ref().map_or_else(String::new, |Spread { median_ms, max_ms, .. }| {
            format!(
                "{:23}  median {median_ms:.1} ms, max {max_ms:.1} ms\n",
                format!("{} more foragers follow", self.fleet)
            )
        });
        format!(
            "{trials} × {mode} of the leader of {queens} queens, at {RATE} nodes per second, {open} open\n\
             to the first assignment  median {:.1} ms, p99 {:.1} ms, max {:.1} ms\n\
             a client's longest gap   median {:.1} ms, p99 {:.1} ms, max {:.1} ms\n\
             {fleet}foragers wrongly lost    {wrongly_lost}\n\
             attempts started again   {restarted}\n\
             terms                    {terms}\n",
            spread.median_ms, spread.p99_ms, spread.max_ms, write_gap.median_ms, write_gap.p99_ms, write_gap.max_ms,
        )
    }
}

/// Counts the foragers whose incarnation changed although their processes kept running.
pub(super) fn registered_again(before: &[Forager], after: &[Forager]) -> usize {
    let incarnations: BTreeMap<&str, u64> =
        before.iter().map(|forager| (forager.name.as_str(), forager.incarnation)).collect();
    after.iter().filter(|forager| incarnations.get(forager.name.as_str()) != Some(&forager.incarnation)).count()
}
