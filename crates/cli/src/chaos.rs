//! `antfarm chaos`: tests whether a user's graph survives what its effect classes allow.
//!
//! ```text
//!  antfarm chaos ──┬── queens and foragers ── keeper ── antfarm gate ── the user's program
//!        ▲         └── extra attempts, --reset, --check       │
//!        └────────────────── asks before each attempt ────────┘
//! ```
//!
//! The daemons are ordinary ones. Only the rewritten graph and the tools' commands know about the gate.

mod cluster;
mod document;
mod extra;
mod fault;
mod gate;
mod inject;
mod launch;
mod observation;
mod other_machine;
mod process;
mod report;
mod search;
mod subject;
mod trial;

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_cli_support::local_cluster::supervise::{Pids, Supervision};
use clap::Args;

use crate::cli::Global;
use crate::console::Console;
use crate::daemon;
use crate::dev::ClusterArgs;
use crate::exit::{self, Exit, Stop};
use crate::input::bundle::SizeLimits;
use crate::interrupts::Interrupts;
use cluster::Cluster;
use fault::Fault;
pub(crate) use gate::Gate;
use report::Report;
use search::{Search, Settings};
use subject::{Subject, SubjectArgs};
use trial::Runner;

/// Test whether your graph survives repeats, kills and failovers
///
/// It runs the graph many times on a temporary local cluster, and does to each node what its effect class allows in
/// production. Each run must end like the clean ones, and pass --check. The programs really run.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/chaos.txt"))]
pub(crate) struct Chaos {
    #[command(flatten)]
    subject: SubjectArgs,
    /// Do not ask before running the programs
    #[arg(long)]
    yes: bool,
    /// Start trials for this long [default: each fault on each node, and four mixes]
    #[arg(long, value_name = "N", value_parser = minutes)]
    minutes: Option<Duration>,
    /// Chooses the sampled instances and the mixes
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Do not move nodes, because your foragers share their working directory
    #[arg(long)]
    no_move: bool,
    /// Run one trial with this fault instead of searching, as in kill:load@120ms. Repeatable
    #[arg(long, value_name = "FAULT:NODE[@TIME]")]
    fault: Vec<Fault>,
    /// Write an HTML report
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Write the results as JUnit XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    #[command(flatten, next_help_heading = "Options of the cluster")]
    cluster: ClusterArgs,
}

impl Chaos {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        // Status 1 means a finding and nothing else.
        let unclassified =
            |error| if Exit::of(&error) == Exit::Failed { Stop::unknown(exit::describe(&error)) } else { error };
        daemon::block_on(Box::pin(self.test(global, console))).map_err(unclassified)
    }

    async fn test(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        if self.cluster.foragers == 0 {
            return Err(Stop::usage("a chaos test needs a forager"));
        }
        let tools = self.cluster.tools()?;
        let mut subject = self.subject.read(&self.cluster, &tools)?;
        let layout = self.cluster.layout_for(std::slice::from_ref(&subject.submission))?;
        subject.submission.pack(SizeLimits::DEFAULT, console)?;
        subject.submission.warn(&[], console);
        self.confirm(&subject, console).await?;
        let (html, junit) = (create("--report", self.report.as_deref())?, create("--junit", self.junit.as_deref())?);

        let interrupts = Interrupts::listen()?;
        let supervision = Supervision {
            pids: Pids::default(),
            console: console.clone(),
            quiet: true,
            interrupts: interrupts.clone(),
        };
        let cluster = Cluster::start(&self.cluster, layout, tools, !subject.stubs.is_empty(), global, &supervision)?;
        let report = tokio::select! {
            report = Box::pin(self.search(&cluster, subject, console)) => report,
            () = interrupts.reach(1) => Err(Stop::unknown("the test was interrupted")),
        };
        console.end_progress();
        cluster.stop().await;

        let report = report?;
        console.result(&report, || report.text())?;
        html.map(|mut file| write!(file, "{}", report.page())).transpose()?;
        junit.map(|mut file| write!(file, "{}", report.suite())).transpose()?;
        Ok(if report.passed { Exit::Done } else { Exit::Failed })
    }

    async fn confirm(&self, subject: &Subject, console: &Console) -> anyhow::Result<()> {
        let irrevocable = match subject.irrevocable.as_slice() {
            [] => String::new(),
            names => format!(" That includes what is irrevocable: {}.", names.join(", ")),
        };
        let warning = format!(
            "The programs of {} will really run, many times, with your permissions and your environment.{irrevocable}",
            subject.submission.file
        );
        if self.yes {
            console.info(&warning);
        } else if !console.confirm(&format!("{warning}\nPoint them at test data first. Go on?")).await {
            return Err(Stop::refused("the test was not confirmed, and nothing has run; --yes skips the question"));
        }
        Ok(())
    }

    async fn search(&self, cluster: &Cluster, subject: Subject, console: &Console) -> anyhow::Result<Report> {
        cluster.wait_until_ready(console).await?;
        let settings =
            Settings { seed: self.seed, time: self.minutes, moves: !self.no_move && self.cluster.foragers > 1 };
        let mut search = Search::begin(Runner::new(cluster, subject, console), settings, console).await?;
        if self.fault.is_empty() {
            search.try_each().await?;
            search.try_mixes().await?;
        } else {
            search.repeat(&self.fault).await?;
        }
        Ok(search.report())
    }
}

/// Creates a report's file before the test, so that a bad path fails early and no older report remains.
fn create(flag: &str, path: Option<&Path>) -> anyhow::Result<Option<File>> {
    let create = |path: &Path| {
        File::create(path).map_err(|why| Stop::usage(format!("{flag}: cannot write {}: {why}", path.display())))
    };
    path.map(create).transpose()
}

fn minutes(text: &str) -> Result<Duration, &'static str> {
    let time = text.parse::<f64>().ok().and_then(|minutes| Duration::try_from_secs_f64(60.0 * minutes).ok());
    time.filter(|time| !time.is_zero()).ok_or("it must be a number above zero, such as 0.5 or 10")
}
