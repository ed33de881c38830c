//! `antfarm bench idle`: the CPU and memory use of queens with connected foragers and no work.

use std::time::Duration;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::logging;
use antfarm_cli_support::runtime;
use clap::Args;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use super::cluster::{Cluster, Shape, Target};
use super::cpu::CpuTimes;
use super::usage::resident_kib;

/// The pause between the cluster becoming healthy and the start of the measurement.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// Measure the resource usage of an idle cluster
///
/// Starts three queens and a hundred foragers on this machine with default settings, and reports each queen's CPU and
/// memory usage while nothing is submitted.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-idle.txt"))]
pub(super) struct Idle {
    /// Number of foragers
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u16).range(0..=999))]
    foragers: u16,
    /// Duration in seconds
    #[arg(long, value_name = "S", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=3_600))]
    seconds: u32,
    /// Use TLS and tokens
    #[arg(long)]
    secure: bool,
}

#[derive(Debug, Serialize)]
struct Report {
    foragers: u16,
    seconds: u32,
    /// The usage of each queen, with the leader first.
    queens: Vec<Queen>,
}

/// The resource use of one queen.
#[derive(Debug, Clone, Copy, Serialize)]
struct Queen {
    leads: bool,
    /// The queen's mean CPU use, in percent of one core.
    cpu_percent: f64,
    /// The queen's resident memory at the end of the measurement.
    resident_mib: f64,
}

impl Idle {
    pub(super) fn run(&self, target: &Target, console: &Console) -> anyhow::Result<Exit> {
        let queens = runtime::block_on(self.measure(target))?;
        let report = Report { foragers: self.foragers, seconds: self.seconds, queens };
        console.result(&report, || report.text())?;
        Ok(Exit::Done)
    }

    async fn measure(&self, target: &Target) -> anyhow::Result<Vec<Queen>> {
        let shape = Shape {
            queens: 3,
            foragers: self.foragers,
            slots: antfarm_forager::DEFAULT_SLOTS,
            log: Some(logging::LOG),
            secure: self.secure,
            ..Shape::default()
        };
        let cluster = Cluster::start(shape, &[], target).await?;
        let leader = cluster.healthy().await?.leader;
        sleep(SETTLE_TIME).await;
        let (before, began) = (CpuTimes::now()?, Instant::now());
        sleep(Duration::from_secs(self.seconds.into())).await;
        let (after, took) = (CpuTimes::now()?, began.elapsed().as_secs_f64());
        let queens = (1..).zip(cluster.queen_pids()).map(|(member, pid)| {
            let used = after.of(pid).saturating_sub(before.of(pid)).as_secs_f64();
            let resident_mib = f64::from(resident_kib(pid)?) / 1_024.0;
            Ok(Queen { leads: member == leader, cpu_percent: used * 100.0 / took, resident_mib })
        });
        let mut queens = queens.collect::<anyhow::Result<Vec<_>>>()?;
        queens.sort_by_key(|queen| !queen.leads);
        cluster.stop().await;
        Ok(queens)
    }
}

impl Report {
    fn text(&self) -> String {
        let lines = self.queens.iter().map(|queen| {
            let role = if queen.leads { "the leader" } else { "a follower" };
            format!("{role:10}  {:.1} % of a core, {:.0} MiB\n", queen.cpu_percent, queen.resident_mib)
        });
        format!("{} idle foragers, {} s\n{}", self.foragers, self.seconds, lines.collect::<String>())
    }
}
