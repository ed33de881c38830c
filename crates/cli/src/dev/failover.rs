//! `antfarm dev --kill-leader`: kills the leader while graphs run, and reports what the foragers saw.

use std::fmt;
use std::time::Duration;

use antfarm_cli_support::local_cluster::child::Spec;
use antfarm_cli_support::local_cluster::supervise::Supervision;
use antfarm_client::views::{CountsView, LeaderView};
use antfarm_client::{Client, Page, SubmittedGraph, Watch};
use antfarm_env::SystemClocks;
use anyhow::Context;
use futures_util::future::select_all;
use rustix::process::{Pid, Signal, kill_process};
use serde::Serialize;
use tokio::time::{sleep, timeout};

use super::starts::{StartLogs, Tally};
use crate::exit::Stop;
use crate::output::words::{count, listed};

/// How long to wait for the whole cluster to start, and for a leader.
const TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The leader is killed early if tasks run for this long without a change. The later tasks may be brief, or never run.
const QUIET_TIME: Duration = Duration::from_secs(1);

/// The maximum number of tasks that a message names.
const MAX_NAMED: usize = 5;

/// One planned failover of a development cluster.
pub(super) struct Failover {
    supervision: Supervision,
    foragers: usize,
    logs: StartLogs,
}

/// The death of a leader, and its successor.
#[derive(Serialize)]
pub(super) struct Kill {
    old_leader: Leader,
    new_leader: Leader,
    /// When the signal had been sent, on the monotonic clock.
    #[serde(skip)]
    at: Duration,
}

#[derive(Clone, Copy, Serialize)]
struct Leader {
    id: u64,
    epoch: u64,
}

/// The outcome of the check.
#[derive(Serialize)]
pub(super) struct Verdict {
    /// Whether tasks ran after the kill, and every repeated start was a retry.
    pub(super) passed: bool,
    kill: Option<Kill>,
    #[serde(flatten)]
    tally: Tally,
}

/// The instances of all graphs, by state.
#[derive(Clone, Copy)]
struct Progress {
    total: u64,
    ended: u64,
    running: u64,
    assigned: u64,
}

impl Failover {
    /// Call this before the foragers start.
    pub(super) fn new(foragers: &[Spec], supervision: &Supervision) -> Self {
        Self { supervision: supervision.clone(), foragers: foragers.len(), logs: StartLogs::from_now(foragers) }
    }

    /// Waits for all daemons. A leader needs only a majority, which its death could take away.
    pub(super) async fn wait_for_cluster(&self, client: &Client) -> anyhow::Result<()> {
        wait_for_daemons(client, self.foragers).await
    }

    /// Kills the leader midway through the graphs, and waits for the next one. Returns `None` if they end first.
    pub(super) async fn kill_midway(&self, client: &Client, graphs: &[SubmittedGraph]) -> anyhow::Result<Option<Kill>> {
        let Supervision { console, pids, .. } = &self.supervision;
        let watches = graphs.iter().map(|graph| client.watch_submission(graph.clone())).collect();
        let (status, progress) = tokio::join!(client.show_cluster(), midway(watches));
        let Some(Progress { total, ended, running, .. }) = progress? else { return Ok(None) };
        let base = status?.restore_base.unwrap_or(0);
        let leader = async || {
            let LeaderView { leader, term } = client.leader().await.ok()?;
            Some(Leader { id: leader?, epoch: base + term })
        };
        let with_pid = |leader: Leader| Some((leader, Pid::from_raw(pids.of(&format!("queen-{}", leader.id))?)?));
        let (old, pid) = until("no leader", async || with_pid(leader().await?)).await?;
        console.info(&format!(
            "{ended} of {} ended, {running} running: killing queen-{}, the leader of epoch {}",
            count(total, "node"),
            old.id,
            old.epoch
        ));
        kill_process(pid, Signal::KILL).context("cannot kill the leader")?;
        let at = SystemClocks::monotonic();
        let new = until("no new leader", async || leader().await.filter(|new| new.epoch > old.epoch)).await?;
        Ok(Some(Kill { old_leader: old, new_leader: new, at }))
    }

    /// Reads the foragers' logs. Call this after the graphs have ended.
    pub(super) fn verdict(&self, kill: Option<Kill>) -> anyhow::Result<Verdict> {
        let tally = self.logs.tally(kill.as_ref().map_or(Duration::MAX, |kill| kill.at))?;
        Ok(Verdict { passed: tally.ended_after_kill > 0 && tally.started_twice.is_empty(), kill, tally })
    }
}

/// Waits until all queens and this many foragers have joined the cluster.
pub(crate) async fn wait_for_daemons(client: &Client, foragers: usize) -> anyhow::Result<()> {
    let all = Page { limit: Some(Page::MAX_LIMIT), ..Page::default() };
    until("not all queens and foragers have started", async || {
        client.list_foragers(&all).await.ok().filter(|page| page.foragers.len() >= foragers)?;
        let members = client.show_cluster().await.ok()?.members;
        members.iter().all(|member| member.applied_index > Some(0)).then_some(())
    })
    .await
}

async fn until<T>(failure: &str, mut find: impl AsyncFnMut() -> Option<T>) -> anyhow::Result<T> {
    let polling = async {
        loop {
            if let Some(found) = find().await {
                return found;
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    let late = |_| Stop::unknown(format!("{failure} after {} s; --dir keeps the logs", TIMEOUT.as_secs()));
    timeout(TIMEOUT, Box::pin(polling)).await.map_err(late)
}

/// Follows the graphs' events, because polling would miss the middle of a short graph.
async fn midway(mut watches: Vec<Watch>) -> anyhow::Result<Option<Progress>> {
    loop {
        let progress = Progress::of(&watches);
        let open = watches.iter_mut().filter(|watch| watch.graph().finished_at.is_none());
        let updates: Vec<_> = open.map(|watch| Box::pin(watch.next())).collect();
        if updates.is_empty() {
            return Ok(None);
        }
        if progress.is_midway() {
            return Ok(Some(progress));
        }
        tokio::select! {
            (update, ..) = select_all(updates) => update?,
            () = sleep(QUIET_TIME), if progress.running > 0 => return Ok(Some(progress)),
        };
    }
}

impl Progress {
    fn of(watches: &[Watch]) -> Self {
        let sum = |of: fn(&CountsView) -> u32| watches.iter().map(|watch| u64::from(of(&watch.graph().nodes))).sum();
        Self {
            total: sum(|nodes| nodes.total),
            ended: sum(|nodes| nodes.succeeded + nodes.failed + nodes.expired + nodes.cancelled + nodes.skipped),
            running: sum(|nodes| nodes.running),
            assigned: sum(|nodes| nodes.assigned),
        }
    }

    fn is_midway(self) -> bool {
        let Self { total, ended, running, assigned } = self;
        if running == 0 {
            // Instant tools are never seen running.
            return assigned > 0 && ended > total / 2;
        }
        // Waiting for half to end could miss the last programs: the total includes sub-graphs and handlers.
        ended + running >= total / 2
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { tasks, starts, retries, ended_after_kill, ref started_twice } = self.tally;
        if let Some(Kill { new_leader: Leader { id, epoch }, .. }) = self.kill {
            let ended = count(ended_after_kill, "task");
            writeln!(f, "queen-{id} took over in epoch {epoch}; {ended} ended after the kill")?;
        }
        if ended_after_kill == 0 {
            let cause = if tasks == 0 { "no task ran" } else { "the tasks ended before the leader could be killed" };
            writeln!(f, "no failover was tested: {cause}")?;
        }
        let evidence = format!("the foragers logged {} of {}", count(starts, "start"), count(tasks, "task"));
        if !started_twice.is_empty() {
            let twice = started_twice.len();
            let names = listed(&started_twice[..twice.min(MAX_NAMED)], twice);
            writeln!(f, "{} started twice ({names}): {evidence}", count(twice as u64, "task"))
        } else if !self.passed {
            Ok(())
        } else if retries > 0 {
            writeln!(f, "only retries started again: {evidence}, {retries} after an attempt had failed or was stopped")
        } else {
            writeln!(f, "no task started twice: {evidence}")
        }
    }
}
