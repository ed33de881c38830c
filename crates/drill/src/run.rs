//! `antfarm drill run`: builds the plan from the options, runs it, and prints the report.

use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::{Exit, Stop};
use antfarm_cli_support::interrupts::Interrupts;
use antfarm_cli_support::local_cluster::layout::Engine;
use antfarm_cli_support::{Global, connection, profile, runtime};
use antfarm_client::Client;
use antfarm_env::{Env, SystemEnvironment};
use antfarm_model::Span;
use anyhow::Context;
use clap::{Args, ValueEnum};
use serde_json::json;

use crate::local::Local;
use crate::plan::{Plan, Step};
use crate::queens::Queens;
use crate::report::Report;
use crate::scenario::Scenario;
use crate::session::Session;
use crate::wait;

const DEFAULT_TRIALS: u32 = 3;
const LOCAL_START_TIMEOUT: Duration = Duration::from_mins(1);

/// Inject faults, measure the recovery, and check that nothing was lost or run twice
///
/// Prints the plan and asks for confirmation. Each trial then starts canary tasks on two temporary foragers on this host,
/// injects one fault, confirms that it took effect, and waits until the cluster is healthy again.
///
/// A queen injects a fault into itself only if its configuration has `[drills] enabled = true`. Faults expire by
/// themselves, even if this command is killed. Ctrl-C or a real fault stops the drill and heals the cluster.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/drill-run.txt"))]
#[expect(clippy::struct_excessive_bools, reason = "they are command-line flags")]
pub(crate) struct RunArgs {
    /// The drills to run, in this order
    #[arg(value_name = "NAME", value_enum, required_unless_present = "all", conflicts_with = "all")]
    names: Vec<Scenario>,
    /// Run every drill except manual; lose-quorum, lose-disk and restore only with --local
    #[arg(long)]
    all: bool,
    /// Trials of each drill [default: 3, and 1 for manual and restore]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    trials: Option<u32>,
    /// Fail if a write gap, or the time to the new leader's first assignment, exceeds this, such as 1500ms; lose-quorum is exempt
    #[arg(long, value_name = "TIME", value_parser = positive)]
    budget: Option<Duration>,
    /// Check the cluster and print the plan, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    /// Confirm that lose-disk may restart the leader without its data on a real cluster
    #[arg(long, conflicts_with = "all")]
    allow_disk_loss: bool,
    /// Write a self-contained HTML report
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Start a temporary cluster on this host instead of using --server; needs no confirmation
    #[arg(long)]
    local: bool,
    /// Storage engine of the --local cluster [default: segments]
    #[arg(long, value_enum, requires = "local")]
    engine: Option<Engine>,
    /// Fail if the cluster is not healthy again this long after a fault
    #[arg(long, value_name = "TIME", value_parser = positive, default_value = "1m")]
    recovery_timeout: Duration,
}

impl RunArgs {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        let plan = self.plan()?;
        self.report.as_deref().map(check_writable).transpose()?;
        if !self.local {
            return connection::with(global, async |client| self.on_cluster(&plan, &client, global, console).await);
        }
        if self.show_plan(&plan, "a temporary cluster of 3 queens on this host", console)? {
            return Ok(Exit::Done);
        }
        runtime::block_on(self.on_local(&plan, global, console))
    }

    fn plan(&self) -> anyhow::Result<Plan> {
        if let Some(scenario) = self.names.iter().find(|scenario| scenario.is_local_only() && !self.local) {
            return Err(Stop::usage(format!("{scenario} is unsafe on a real cluster and runs only with --local")));
        }
        if self.names.contains(&Scenario::LoseDisk) && !self.local && !self.allow_disk_loss {
            return Err(Stop::usage(
                "lose-disk restarts a queen without its data, so it runs only with --local or --allow-disk-loss",
            ));
        }
        let is_routine = |one: Scenario| {
            !one.is_local_only() && !one.is_half_broken() && !matches!(one, Scenario::Restore | Scenario::LoseDisk)
        };
        let is_in_all = |one: &&Scenario| self.all && **one != Scenario::Manual && (self.local || is_routine(**one));
        let mut drills: Vec<Step> = Vec::new();
        for &name in self.names.iter().chain(Scenario::value_variants().iter().filter(is_in_all)) {
            if drills.iter().any(|step| step.name == name) {
                return Err(Stop::usage(format!("{name} is named twice; use --trials to repeat a drill")));
            }
            let default = if matches!(name, Scenario::Manual | Scenario::Restore | Scenario::LoseStore) {
                1
            } else {
                DEFAULT_TRIALS
            };
            drills.push(Step { name, trials: self.trials.unwrap_or(default) });
        }
        Ok(Plan { drills, budget: self.budget, recovery: self.recovery_timeout })
    }

    /// Prints the plan. Returns true for a dry run, in which case the caller must stop.
    fn show_plan(&self, plan: &Plan, cluster: &str, console: &Console) -> anyhow::Result<bool> {
        let text = plan.describe(cluster);
        if self.dry_run {
            console.result(&json!({"dry_run": true, "drills": plan.drills}), || text)?;
            console.info("dry run: the plan can run; nothing was changed or written");
        } else if self.yes || self.local {
            console.info(&text);
        } else {
            console.notice(&text);
        }
        Ok(self.dry_run)
    }

    async fn on_cluster(
        &self,
        plan: &Plan,
        client: &Client,
        global: &Global,
        console: &Console,
    ) -> anyhow::Result<Exit> {
        let mut queens = Queens::discover(client, global).await?;
        let mut healthy = plan.check(&queens).await?;
        let leader = healthy.leader_id();
        let (name, addresses) = (&queens.cluster.cluster_id, queens.client.servers().join(", "));
        if self.show_plan(plan, &format!("cluster {name} at {addresses} (leader: queen {leader})"), console)? {
            return Ok(Exit::Done);
        }
        if !self.yes {
            confirm(plan, console).await?;
            queens = Queens::discover(client, global).await?;
            healthy = plan.check(&queens).await?;
        }
        let report = Session::run(plan, (&queens, healthy), None, console, &Interrupts::listen()?).await?;
        self.publish(&report, console)
    }

    async fn on_local(&self, plan: &Plan, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        let interrupts = Interrupts::listen()?;
        let local =
            Local::start(&Env::new(SystemEnvironment::current()), self.engine, plan, global, console, &interrupts)?;
        let started = wait::until("the temporary cluster did not start", LOCAL_START_TIMEOUT, async || {
            let queens = Queens::discover(&local.client, global).await?;
            plan.check(&queens).await.map(|healthy| (queens, healthy))
        });
        let queens = tokio::select! {
            queens = started => queens,
            () = interrupts.reach(1) => Err(anyhow::anyhow!("interrupted")),
        };
        let report = match queens {
            Ok((queens, healthy)) => Session::run(plan, (&queens, healthy), Some(&local), console, &interrupts).await,
            Err(error) => Err(error),
        };
        local.stop().await;
        self.publish(&report?, console)
    }

    fn publish(&self, report: &Report, console: &Console) -> anyhow::Result<Exit> {
        console.end_progress();
        console.result(report, || report.text())?;
        profile::warn(console);
        if let Some(path) = &self.report {
            std::fs::write(path, report.page().to_string())
                .with_context(|| format!("cannot write {}", path.display()))?;
            console.info(&format!("report written to {}", path.display()));
        }
        Ok(if report.passed { Exit::Done } else { Exit::Failed })
    }
}

fn positive(text: &str) -> Result<Duration, String> {
    let span = text.parse::<Span>().map_err(|error| error.to_string())?.to_std();
    if span.is_zero() { Err("must be greater than zero".to_owned()) } else { Ok(span) }
}

/// Checks that the report can be written, without changing any file, so that a bad path fails before the drill starts.
fn check_writable(path: &Path) -> anyhow::Result<()> {
    let mut options = std::fs::OpenOptions::new();
    let checked = if path.symlink_metadata().is_ok() {
        options.append(true).open(path).map(drop)
    } else {
        options.write(true).create_new(true).open(path).and_then(|_| std::fs::remove_file(path))
    };
    checked.map_err(|error| Stop::usage(format!("--report: cannot write {}: {error}", path.display())))
}

async fn confirm(plan: &Plan, console: &Console) -> anyhow::Result<()> {
    let warning = if plan.has_faults() { "Clients will see writes pause during each failover. " } else { "" };
    if console.confirm(&format!("{warning}Run this plan?")).await {
        Ok(())
    } else {
        Err(Stop::refused("the plan was not confirmed, and nothing was changed; --yes skips the question"))
    }
}
