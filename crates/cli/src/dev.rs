//! `antfarm dev`: a whole cluster as child processes on loopback.
//!
//! ```text
//!  antfarm dev ──┬── antfarm queen run   × 3   each has a directory, a log and a pipe on its standard input;
//!                └── antfarm forager run × 3   however `dev` exits, the pipe closes and the child exits too
//! ```

mod banner;
mod exec;
mod failover;
mod leader;
mod options;
mod outputs;
mod resources;
mod scheduling;
mod secrets;
mod starts;

use std::path::{Path, PathBuf};

use antfarm_cli_support::cluster_dir::ClusterDir;
use antfarm_cli_support::local_cluster::layout::Layout;
use antfarm_cli_support::local_cluster::supervise::{Group, Pids, Supervision};
use antfarm_cli_support::profile;
use antfarm_env::{Env, SystemEnvironment};
use antfarm_forager::Secrets;
use antfarm_queen::QueenOptions;
use anyhow::Context;
use clap::Args;
use tempfile::TempDir;
use tokio::task::JoinSet;

use crate::cli::Global;
use crate::commands::cluster::restore::LoadedBackup;
use crate::console::Console;
use crate::daemon;
use crate::download::target::Target;
use crate::exit::{Exit, Stop};
use crate::input::bundle::SizeLimits;
use crate::input::conversion_args::ConversionArgs;
use crate::input::graph_file::Submission;
use crate::input::run_args::RunArgs;
use crate::input::tools_file::Tool;
use crate::interrupts::Interrupts;

use banner::Cluster;
pub(crate) use exec::apply_tools;
use failover::Failover;
pub(crate) use failover::wait_for_daemons;
pub(crate) use options::{ClusterArgs, Specs};
use outputs::Outputs;

/// Run a local cluster for development
///
/// Queens and foragers run as child processes, each with its own directory. Queen N is member N and listens on port
/// base+N. A child that dies is reported and restarted after 2 s. Ctrl-C stops the cluster; no child outlives this
/// process.
///
/// With --exec, it submits the graphs, waits for them, prints a summary and stops the cluster.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/dev.txt"))]
pub(crate) struct Dev {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Directory for the cluster's data, kept and reused on the next start [default: a temporary one]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Queen N listens on this port + N, and on this port + 100 + N for the other queens
    #[arg(long, value_name = "PORT", default_value_t = 7100, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    base_port: u16,
    /// Start from this backup; its schedules and open graphs are paused
    #[arg(long, value_name = "FILE")]
    restore: Option<PathBuf>,
    /// Send notifications to this webhook, as signed JSON or, for a URL of Slack, as its messages
    #[arg(long, value_name = "URL", conflicts_with = "exec")]
    notify: Option<String>,
    /// Do not restart a child that dies
    #[arg(long)]
    no_restart: bool,
    /// Submit these graphs, wait for them, print a summary and stop
    #[arg(long, value_name = "FILE", num_args = 1..)]
    exec: Vec<PathBuf>,
    /// With --exec, kill the leader while tasks run, and check that no task starts twice
    #[arg(long, requires = "exec")]
    kill_leader: bool,
    /// With --exec, save the outputs of each node in DIR/GRAPH/NODE
    #[arg(long, value_name = "DIR", requires = "exec")]
    download: Option<PathBuf>,
    #[command(flatten)]
    run: RunArgs,
    #[command(flatten)]
    conversion: ConversionArgs,
}

impl Dev {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        // Read the files first, so that their errors are reported without waiting for a cluster.
        let tools = self.cluster.tools()?;
        if self.exec.is_empty() && self.run.is_set() {
            return Err(Stop::usage("--param and --unique require --exec"));
        }
        if self.kill_leader && (self.cluster.queens < 3 || self.cluster.foragers == 0) {
            return Err(Stop::usage(
                "--kill-leader needs a forager, and at least 3 queens so that a majority survives",
            ));
        }
        let conversion = self.conversion.conversion(None)?;
        let read =
            |file: &PathBuf| Submission::read(file, self.conversion.format, &conversion, self.run.options(file)?);
        let mut submissions = self.exec.iter().map(read).collect::<anyhow::Result<Vec<_>>>()?;
        let (layout, secrets) = self.cluster.layout_for(&submissions)?;
        submissions.iter_mut().try_for_each(|submission| submission.pack(SizeLimits::DEFAULT, console))?;
        self.download.as_deref().map(Target::create).transpose()?;
        let backup = self.restore.as_deref().map(LoadedBackup::read).transpose()?;
        let (dir, _temporary) = create_directory(self.dir.as_deref())?;
        let layout = Layout {
            dir: dir.canonicalize().context("cannot resolve the path of the cluster's directory")?,
            base_port: self.base_port,
            secure: layout.secure || ClusterDir(dir).client_env().exists(),
            ..layout
        };
        let _ports = layout.reserve_ports()?;
        profile::warn(console);
        daemon::block_on(self.run_cluster(&layout, (&tools, secrets), (submissions, backup), global, console))
    }

    fn queen_options(&self, console: &Console) -> anyhow::Result<QueenOptions> {
        let mut options = QueenOptions::default();
        let Some(url) = &self.notify else { return Ok(options) };
        let secret =
            options.add_receiver(url, &rand::random()).map_err(|why| Stop::usage(format!("--notify: {why}")))?;
        if let Some(secret) = secret {
            console.info(&format!("notifications are signed with the secret {secret}"));
        }
        Ok(options)
    }

    async fn run_cluster(
        &self,
        layout: &Layout,
        (tools, secrets): (&[Tool], Secrets),
        (submissions, backup): (Vec<Submission>, Option<LoadedBackup>),
        global: &Global,
        console: &Console,
    ) -> anyhow::Result<Exit> {
        let env = Env::new(SystemEnvironment::current());
        let interrupts = Interrupts::listen()?;
        let supervision = Supervision {
            pids: Pids::default(),
            console: console.clone(),
            quiet: false,
            interrupts: interrupts.clone(),
        };
        let Specs { queens: queen_specs, foragers: forager_specs } = self.cluster.write(
            layout,
            (tools, &secrets),
            (self.cluster.allow_shell, self.queen_options(console)?),
            &env,
        )?;
        if let Some(backup) = backup {
            Box::pin(backup.restore_local(&queen_specs[0].config, console)).await?;
        }
        let queens = Group::start(queen_specs.clone(), !self.no_restart, &supervision)?;
        let (failover, variables) = if self.kill_leader {
            (Some(Failover::new(&forager_specs, &supervision)), starts::VARIABLES)
        } else {
            (None, &[][..])
        };
        let foragers = Group::start_with_env(forager_specs.clone(), !self.no_restart, variables, &supervision)?;
        let cluster = Cluster { layout, queens: &queen_specs, foragers: &forager_specs, pids: &supervision.pids };
        let client = layout.client(global)?;
        let mut announcer = JoinSet::new();
        let tools_to_list = if self.kill_leader {
            cluster.announce_briefly(console);
            &[]
        } else {
            cluster.announce(console, self.exec.is_empty())?;
            console.info("Ctrl-C stops the cluster");
            announcer.spawn(leader::announce(client.clone(), supervision.clone()));
            tools
        };
        let work = async {
            exec::apply_tools(&client, tools, &queen_specs, console).await?;
            banner::announce_tools(tools_to_list, console);
            if submissions.is_empty() {
                console.hint("ready; in another terminal: antfarm submit --wait FILE");
                std::future::pending().await
            } else {
                let outputs = Outputs { dir: self.download.as_deref(), interrupts: &interrupts };
                Box::pin(exec::run(&client, submissions, &outputs, failover.as_ref(), console)).await
            }
        };
        let exit = tokio::select! {
            exit = work => exit,
            () = interrupts.reach(1) => {
                console.end_progress();
                console.info("stopping; press Ctrl-C again to stop immediately");
                Ok(if self.exec.is_empty() { Exit::Done } else { Exit::Failed })
            }
        };
        announcer.abort_all();
        foragers.stop().await;
        queens.stop().await;
        exit
    }
}

/// Creates the cluster's directory: `--dir`, which is kept, or a temporary one that the returned guard removes.
fn create_directory(dir: Option<&Path>) -> anyhow::Result<(PathBuf, Option<TempDir>)> {
    let Some(dir) = dir else {
        let temporary = tempfile::Builder::new().prefix("antfarm-dev-").tempdir();
        let temporary = temporary.context("cannot create a temporary directory; specify one with --dir")?;
        return Ok((temporary.path().to_owned(), Some(temporary)));
    };
    let unusable = |why| Stop::usage(format!("--dir: cannot create the directory {}: {why}", dir.display()));
    std::fs::create_dir_all(dir).map_err(unusable)?;
    Ok((dir.to_owned(), None))
}
