//! A filled cluster, on which the work of a case is measured.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use antfarm_client::{Ask, Client};
use anyhow::{Context, ensure};
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::cases::{Case, Work};
use super::contents::{Contents, run_graph};
use crate::cluster::{Cluster, Shape, Target};
use crate::cpu::CpuTimes;
use crate::fleet::Fleet;

const CHAIN_STEPS: u32 = 100;

/// A run repeats its work until it has used this much CPU time, because the kernel reports that in steps of 10 ms.
const MIN_CPU: Duration = Duration::from_millis(400);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Trial {
    case: &'static Case,
    size: u32,
    cluster: Cluster,
    fleet: Option<Fleet>,
    /// A client of the leader.
    client: Client,
    leader: u64,
    /// The number of graphs that the measured work has submitted.
    graphs: u32,
}

impl Trial {
    pub(super) async fn start(case: &'static Case, size: u32, options: Shape, target: &Target) -> anyhow::Result<Self> {
        let (shape, tools) = case.contents.cluster(size, options)?;
        let mut cluster = Cluster::start(shape, &tools, target).await?;
        let leader = cluster.healthy().await?.leader;
        let client = cluster.client_of(leader)?;
        case.contents.fill(&mut cluster, &client, size).await?;
        let fleet = if matches!(case.contents, Contents::Foragers) {
            Some(Fleet::start(&cluster, size.try_into().context("the size is at most 65535")?).await?)
        } else {
            None
        };
        Ok(Self { case, size, cluster, fleet, client, leader, graphs: 0 })
    }

    /// Measures one run: the CPU time of the leader per item read, or that of all queens per step or restart.
    pub(super) async fn cpu_us_per_unit(&mut self) -> anyhow::Result<f64> {
        self.leader = self.cluster.healthy().await?.leader;
        self.client = self.cluster.client_of(self.leader)?;
        let (before, mut units) = (self.cpu()?, 0.0);
        loop {
            let began = Instant::now();
            while began.elapsed() < SAMPLE_INTERVAL {
                units += f64::from(match self.case.work {
                    Work::Chain => self.run_chain().await?,
                    Work::Restart => self.restart_forager().await?,
                    Work::Read { path, list } => self.read(path, list).await?,
                });
            }
            let used = self.cpu()?.checked_sub(before).context("a queen has exited")?;
            if used >= MIN_CPU {
                return Ok(used.as_secs_f64() * 1e6 / units);
            }
        }
    }

    pub(super) async fn stop(self) -> anyhow::Result<()> {
        self.case.contents.release(&self.client, self.size).await?;
        if let Some(fleet) = self.fleet {
            fleet.stop().await;
        }
        self.cluster.stop().await;
        Ok(())
    }

    fn cpu(&self) -> anyhow::Result<Duration> {
        let (times, queens) = (CpuTimes::now()?, (1..).zip(self.cluster.queen_pids()));
        let measured =
            queens.filter(|(member, _)| *member == self.leader || !matches!(self.case.work, Work::Read { .. }));
        Ok(measured.map(|(_, pid)| times.of(pid)).sum())
    }

    async fn run_chain(&mut self) -> anyhow::Result<u32> {
        self.graphs += 1;
        let later = (1..CHAIN_STEPS).map(|at| format!(r#""tool":"noop","after":["n{}"]"#, at - 1));
        let nodes = [r#""tool":"noop""#.to_owned()].into_iter().chain(later);
        run_graph(&self.client, &format!("chain-{}", self.graphs), nodes).await?;
        Ok(CHAIN_STEPS)
    }

    async fn restart_forager(&mut self) -> anyhow::Result<u32> {
        self.graphs += 1;
        self.cluster.restart_forager().await?;
        let node = r#""tool":"noop","pin":"forager-1""#.to_owned();
        run_graph(&self.client, &format!("restart-{}", self.graphs), [node]).await?;
        Ok(1)
    }

    /// Reads all pages, in the default page size. Returns the number of items.
    async fn read(&self, path: &str, list: Option<&str>) -> anyhow::Result<u32> {
        let (mut ask, mut items) = (Ask::read(path), 0);
        loop {
            let answer = self.client.ask(&ask).await?;
            let Some(list) = list else { return Ok(self.size) };
            let page: BTreeMap<&str, &RawValue> = serde_json::from_slice(&answer.body)?;
            let field = |name| page.get(name).map_or("null", |value| value.get());
            items += u32::try_from(serde_json::from_str::<Vec<IgnoredAny>>(field(list))?.len())?;
            let Some(next) = serde_json::from_str::<Option<String>>(field("next"))? else { break };
            let (separator, next) =
                (if path.contains('?') { '&' } else { '?' }, next.replace('[', "%5B").replace(']', "%5D"));
            ask = Ask::read(format!("{path}{separator}after={next}"));
        }
        ensure!(items >= self.size, "{path} lists {items} of {} items", self.size);
        Ok(items)
    }
}
