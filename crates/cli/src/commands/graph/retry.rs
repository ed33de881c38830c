//! `antfarm graph retry`: runs a finished graph again.

use std::time::Duration;

use antfarm_client::api::ProblemType;
use antfarm_client::api::requests::RetryRequest;
use antfarm_client::api::views::GraphRetry;
use antfarm_client::{Client, ClientError};
use clap::Args;
use tokio::time::{Instant, sleep};

use super::wait::until_finished;
use crate::console::Console;
use crate::exit::Exit;

/// How long to wait for the graph's cancelled attempts to stop. They stop within `kill_grace`, or within a lease if
/// their forager is dead.
const MAX_WAIT_FOR_ATTEMPTS: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(200);

/// Run a finished graph again, keeping what succeeded
///
/// Reruns the nodes that failed or expired without being optional, and those that were cancelled or skipped, with all
/// their retries. They keep their idempotency keys and get higher fencing tokens. Nodes with `when` run again, and
/// approvals ask again, if something before them runs again.
///
/// Relative deadlines count from the retry. Absolute deadlines that have passed no longer apply.
///
/// A run of a schedule is not retried beside another of its runs, unless the schedule has `overlap: allow`.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-retry.txt"))]
pub(super) struct Retry {
    /// The graph
    id: String,
    /// Also rerun this node and everything after it, even if it succeeded
    #[arg(long, value_name = "NODE")]
    from: Option<String>,
    /// Allow repeating irrevocable nodes that may already have had their effect
    #[arg(long)]
    repeat_irrevocable: bool,
    /// Retry only this run, as `graph show` numbers them; do nothing if a later one has begun
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    run: Option<u32>,
    /// Wait until the graph finishes; the exit status reports the outcome
    #[arg(long)]
    wait: bool,
}

impl Retry {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let run = match self.run {
            Some(run) => run,
            None => client.show_graph(&self.id).await?.run(),
        };
        let retried = self.send(run, client, console).await?;
        let GraphRetry { graph, new, .. } = &retried;
        let (id, nodes, current) = (&graph.id, &graph.nodes, graph.run());
        let text = match (*new, current > run || graph.finished_at.is_none()) {
            (true, _) => {
                format!("{id} retried as run {current}; {} of {} already succeeded", nodes.succeeded, nodes.total)
            }
            (false, true) => format!("{id} was already retried; run {current}: {}", graph.state),
            (false, false) => format!("{id} has succeeded: nothing to retry; --from NODE reruns a part of it"),
        };
        if self.wait {
            console.info(&text);
            return until_finished(std::slice::from_ref(&self.id), client, console).await;
        }
        console.result(&retried, || format!("{text}\n"))?;
        Ok(Exit::Done)
    }

    async fn send(&self, run: u32, client: &Client, console: &Console) -> Result<GraphRetry, ClientError> {
        let request =
            RetryRequest { run: Some(run), from: self.from.clone(), repeat_irrevocable: self.repeat_irrevocable };
        let (began, mut is_announced) = (Instant::now(), false);
        loop {
            match client.retry_graph(&self.id, &request).await {
                Err(ClientError::Refused(problem))
                    if problem.problem_type() == ProblemType::AttemptsStopping
                        && began.elapsed() < MAX_WAIT_FOR_ATTEMPTS => {}
                answer => return answer,
            }
            if !std::mem::replace(&mut is_announced, true) {
                console.info("waiting for cancelled attempts to stop");
            }
            sleep(PAUSE).await;
        }
    }
}
