//! `antfarm schedule rerun`: continues past runs with the schedule's current definition.

use std::io::IsTerminal;

use antfarm_client::api::requests::RerunRequest;
use antfarm_client::views::{Graph, PastRun, Reruns};
use antfarm_client::{Client, view};
use clap::Args;

use crate::commands::graph::retry::{Choices, describe, once_stopped};
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::output::{hints, outcome, watch, words};

/// Continue past runs with the current definition
///
/// Each run keeps its id, its dates and the results that still hold, as with `antfarm graph retry --with`. Apply the
/// fixed schedule first. A date or a time without an offset is in the schedule's time zone.
///
/// Unless `overlap` is `allow`, the command waits for each run before it starts the next. If it is interrupted, repeat
/// it.
///
/// A run that has been archived has no results left. It starts from nothing, as a manual run with the same dates, and
/// the command asks first.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/schedule-rerun.txt"))]
pub(super) struct Rerun {
    /// The schedule
    id: String,
    /// The time of the run, such as 2026-12-01T06:00Z; a date is enough if it has one run
    #[arg(long, value_name = "TIME", required_unless_present = "failed", conflicts_with = "failed")]
    at: Option<String>,
    /// Continue each run from --from to --to that has failed or expired
    #[arg(long, requires_all = ["from", "to"])]
    failed: bool,
    /// The start of the range
    #[arg(long, value_name = "TIME", requires = "failed")]
    from: Option<String>,
    /// The end of the range; a date includes its whole day
    #[arg(long, value_name = "TIME", requires = "failed")]
    to: Option<String>,
    /// Also rerun this node and everything after it, even if it succeeded. Repeatable
    #[arg(long, value_name = "NODE")]
    from_node: Vec<String>,
    #[command(flatten)]
    choices: Choices,
    /// Run an archived run again from nothing, without asking
    #[arg(long)]
    repeat_all: bool,
    /// Wait until the runs finish; the exit status reports the worst outcome
    #[arg(long, conflicts_with = "dry_run")]
    wait: bool,
}

impl Rerun {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let selected = self.select(client).await?;
        let may_overlap = client.show_schedule(&self.id).await?.overlap == "allow";
        let (mut runs, mut ended) = (Vec::new(), Vec::new());
        for (at, run) in selected.iter().enumerate() {
            runs.push(self.continue_run(run, client, console).await?);
            if !may_overlap && !self.choices.dry_run && at + 1 < selected.len() {
                ended.push(self.until_ended(&runs[at], client, console).await?);
            }
        }
        for run in runs.iter().skip(ended.len()).filter(|_| self.wait) {
            ended.push(self.until_ended(run, client, console).await?);
        }
        let none =
            if runs.is_empty() { format!("{} has no failed run in that range\n", self.id) } else { String::new() };
        console.result(&view!(Reruns { runs }), || none)?;
        Ok(if self.wait { outcome::worst(&ended) } else { Exit::Done })
    }

    async fn select(&self, client: &Client) -> anyhow::Result<Vec<PastRun>> {
        let [from, to] = [&self.from, &self.to].map(|bound| bound.clone().or(self.at.clone()).unwrap_or_default());
        let request = view!(RerunRequest { from, to, list_only: true });
        let mut runs = client.rerun_schedule(&self.id, &request).await?.runs;
        if self.failed {
            runs.retain(|run| matches!(run.state.as_str(), "failed" | "expired"));
            // A run that is gone needs a confirmation, which must not hold up the others.
            runs.sort_by_key(|run| run.run.is_none() && !self.repeat_all);
        } else if runs.is_empty() {
            return Err(Stop::refused(format!(
                "{} has no run at that time; `antfarm schedule backfill` starts one",
                self.id
            )));
        } else if let [first, _, ..] = &runs[..] {
            let (count, time) = (words::count(runs.len() as u64, "run"), &first.time);
            return Err(Stop::usage(format!("--at matches {count}; give a time such as {time}, or use --failed")));
        }
        Ok(runs)
    }

    async fn continue_run(&self, run: &PastRun, client: &Client, console: &Console) -> anyhow::Result<PastRun> {
        let is_gone = run.run.is_none() && run.state != "queued";
        let warning =
            format!("{} ({}) has been archived or removed, so all its nodes would run again", run.graph, run.state);
        // Without a terminal, the cluster's refusal names the flag.
        let may_ask = is_gone && !self.choices.dry_run && std::io::stdin().is_terminal();
        let question = format!("{warning}, including irrevocable ones. Run it?");
        let repeat_all = self.repeat_all || (may_ask && console.confirm(&question).await);
        let (from, to, options) = (run.time.clone(), run.time.clone(), self.choices.options(run.run, &self.from_node));
        let request = view!(RerunRequest { from, to, repeat_all, options });
        let answer = once_stopped(console, || client.rerun_schedule(&self.id, &request)).await?;
        let done = answer.runs.into_iter().next().unwrap_or_else(|| run.clone());
        let text = match &done.retry {
            Some(retry) => describe(retry, &request.options, "--from-node"),
            None if is_gone && self.choices.dry_run => warning + "\n",
            None => format!("the run of {} is {}, as {}\n", done.time, done.state, done.graph),
        };
        if console.json() {
            console.info(text.trim_end());
        } else {
            console.print(&text)?;
        }
        Ok(done)
    }

    async fn until_ended(&self, run: &PastRun, client: &Client, console: &Console) -> anyhow::Result<Graph> {
        let started = watch::once_submitted(&run.graph, client, console).await?;
        let graph = watch::until_ended(started, client, console).await?;
        console.info(outcome::summary(&graph).trim_end());
        if graph.state != "succeeded" {
            console.hint(&hints::of(&graph.id, &graph));
        }
        Ok(graph)
    }
}
