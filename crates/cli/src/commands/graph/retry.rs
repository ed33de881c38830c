//! `antfarm graph retry`: continues a finished graph, with its own document or a new one.

use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_client::api::ProblemType;
use antfarm_client::api::requests::{RetryRequest, RunOptions};
use antfarm_client::api::views::{Graph, GraphRetry};
use antfarm_client::{Client, ClientError, view};
use clap::Args;
use tokio::time::{Instant, sleep};

use super::wait::until_finished;
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::input::graph_file::Submission;
use crate::input::run_args::ParamArgs;
use crate::output::retry_plan;

/// How long to wait for the graph's cancelled attempts to stop. They stop within `kill_grace`, or within a lease if
/// their forager is dead.
const MAX_WAIT_FOR_ATTEMPTS: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(200);

/// Continue a finished graph, keeping what succeeded
///
/// Reruns the nodes that failed or expired without being optional, and those that were cancelled or skipped, with all
/// their retries. They keep their idempotency keys and get higher fencing tokens. Nodes with `when` run again, and
/// approvals ask again, if something before them runs again.
///
/// With --with, the graph continues with an edited document and the current content of its `files`. Nodes are matched
/// by name. Those that are new, or whose command, arguments or inputs have changed, run with all that depends on them.
/// Parameters keep the values that they were given.
///
/// Relative deadlines count from the retry. Absolute deadlines that have passed no longer apply.
///
/// A run of a schedule is not retried beside another of its runs, unless the schedule has `overlap: allow`.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-retry.txt"))]
#[command(mut_arg("params", |arg| arg.requires("with")))]
pub(super) struct Retry {
    /// The graph
    id: String,
    /// Continue with this document, as a new revision; `-` is standard input
    #[arg(long, value_name = "FILE")]
    with: Option<PathBuf>,
    #[command(flatten)]
    params: ParamArgs,
    /// Also rerun this node and everything after it, even if it succeeded. Repeatable
    #[arg(long, value_name = "NODE")]
    from: Vec<String>,
    #[command(flatten)]
    choices: Choices,
    /// Retry only this run, as `graph show` numbers them; do nothing if a later one has begun
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    run: Option<u32>,
    /// Wait until the graph finishes; the exit status reports the outcome
    #[arg(long, conflicts_with = "dry_run")]
    wait: bool,
}

/// The options that `graph retry` and `schedule rerun` share.
#[derive(Debug, Args)]
pub(crate) struct Choices {
    /// Print what would be kept and what would run, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Allow repeating irrevocable nodes that may already have had their effect
    #[arg(long)]
    repeat_irrevocable: bool,
    /// Let changed work run under earlier answers, and allow removing approvals
    #[arg(long)]
    bypass_approvals: bool,
    /// Who makes the revision
    #[arg(long = "as", value_name = "NAME", env = "USER")]
    by: Option<String>,
}

impl Choices {
    pub(crate) fn options(&self, run: Option<u32>, from: &[String]) -> RunOptions {
        let Self { dry_run, repeat_irrevocable, bypass_approvals, ref by } = *self;
        view!(RunOptions { run, from: from.to_vec(), dry_run, repeat_irrevocable, bypass_approvals, by: by.clone() })
    }
}

impl Retry {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let before = client.show_graph(&self.id).await?;
        let run = self.run.unwrap_or(before.run());
        let options = self.choices.options(Some(run), &self.from);
        let retried = match &self.with {
            Some(file) => self.revise(file, &before, &options, client, console).await?,
            None => once_stopped(console, || self.send(&before, &options, client)).await?,
        };
        let text = describe(&retried, &options, "--from");
        if self.wait {
            console.info(text.trim_end());
            return until_finished(std::slice::from_ref(&self.id), client, console).await;
        }
        console.result(&retried, || text)?;
        Ok(Exit::Done)
    }

    async fn revise(
        &self,
        file: &Path,
        graph: &Graph,
        options: &RunOptions,
        client: &Client,
        console: &Console,
    ) -> anyhow::Result<GraphRetry> {
        let mut submission = Submission::read_revision(file, graph, self.params.options(file)?)?;
        submission.prepare(client, console).await?;
        check_is_same_graph(&submission, options, client, console).await?;
        let retried = once_stopped(console, || submission.revise(client, options)).await;
        let retried = retried.map_err(|error| submission.with_positions(error))?;
        submission.warn(&retried.graph.warnings, console);
        Ok(retried)
    }

    /// Older queens have only the route without a plan.
    async fn send(&self, graph: &Graph, options: &RunOptions, client: &Client) -> Result<GraphRetry, ClientError> {
        let RunOptions { run, repeat_irrevocable, .. } = *options;
        let is_simple = !options.dry_run && self.from.len() <= 1;
        if !is_simple || graph.finished_at.is_some() {
            match client.start_run(&self.id, options).await {
                Err(error) if is_simple && error.is_problem(ProblemType::FeatureLevelTooLow) => {}
                answer => return answer,
            }
        }
        client.retry_graph(&self.id, &RetryRequest { run, from: self.from.first().cloned(), repeat_irrevocable }).await
    }
}

/// Refuses a file that seems to belong to another graph if it would remove nodes, whose results cannot be brought back.
async fn check_is_same_graph(
    submission: &Submission,
    options: &RunOptions,
    client: &Client,
    console: &Console,
) -> anyhow::Result<()> {
    let (file, id, own) = (&submission.file, submission.graph.id.as_str(), submission.own_id());
    // `--unique` and the suggested `--id` add a suffix to the file's id.
    let suffix = own.as_ref().and_then(|own| id.strip_prefix(own.as_str()));
    if suffix.is_some_and(|suffix| suffix.is_empty() || suffix.starts_with('-')) {
        return Ok(());
    }
    let mut trial = options.clone();
    (trial.dry_run, trial.whole_plan) = (true, true);
    let plan = match once_stopped(console, || submission.revise(client, &trial)).await {
        // The run may have been continued already, which only the request itself can tell from a conflict.
        Err(error) if error.is_problem(ProblemType::Conflict) => None,
        planned => planned.map_err(|error| submission.with_positions(error))?.plan,
    };
    let is_all_new = plan.iter().flat_map(|plan| &plan.steps).all(|step| step.reason.as_deref() == Some("new"));
    let doubt = match own {
        Some(own) => format!("{file} has the id {own}, not {id}"),
        None if is_all_new && plan.is_some() => format!("{file} has no node of {id}"),
        None => return Ok(()),
    };
    if let Some(removed) = plan.and_then(|plan| retry_plan::line("it would remove", &plan.removed)) {
        return Err(Stop::refused(format!("{doubt}, and {removed}; if it is the right file, give it the id {id}")));
    }
    console.notice(&format!("antfarm: warning: {doubt}"));
    Ok(())
}

/// Repeats a request while the graph's cancelled attempts are stopping.
pub(crate) async fn once_stopped<T, F: Future<Output = Result<T, ClientError>>>(
    console: &Console,
    request: impl Fn() -> F,
) -> Result<T, ClientError> {
    let (began, mut is_announced) = (Instant::now(), false);
    loop {
        match request().await {
            Err(error)
                if error.is_problem(ProblemType::AttemptsStopping) && began.elapsed() < MAX_WAIT_FOR_ATTEMPTS => {}
            answer => return answer,
        }
        if !std::mem::replace(&mut is_announced, true) {
            console.info("waiting for cancelled attempts to stop");
        }
        sleep(PAUSE).await;
    }
}

/// The outcome of a request, with its plan. `from` is the command's option that reruns a node.
pub(crate) fn describe(GraphRetry { graph, new, plan, .. }: &GraphRetry, options: &RunOptions, from: &str) -> String {
    let (id, nodes, current) = (&graph.id, &graph.nodes, graph.run());
    let revision = graph.revisions.last().filter(|revision| revision.run == current);
    match (plan, revision) {
        (Some(plan), _) if options.dry_run => {
            let (totals, run) = (retry_plan::totals(plan), plan.run);
            format!("{}{id}, run {run}: {totals}; nothing was changed\n", retry_plan::in_full(plan, from))
        }
        (Some(plan), Some(revision)) if *new => {
            let (totals, number) = (retry_plan::totals(plan), revision.number);
            format!(
                "{}{id} continues as revision {number}, run {current}: {totals}\n",
                retry_plan::in_short(plan, from)
            )
        }
        _ if *new => {
            let notes = plan.as_ref().map_or_default(|plan| retry_plan::notes(plan, from));
            format!("{id} retried as run {current}; {} of {} already succeeded\n{notes}", nodes.succeeded, nodes.total)
        }
        _ if options.run.is_some_and(|run| current > run) || graph.finished_at.is_none() => {
            format!("{id} was already retried; run {current}: {}\n", graph.state)
        }
        _ => format!("{id} has succeeded: nothing to retry; {from} NODE reruns a part of it\n"),
    }
}
