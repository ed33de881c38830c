//! `antfarm keeper` and `antfarm sentry`: internal commands for the processes between a forager and its programs.

use std::path::PathBuf;

use antfarm_env::{Env, SystemEnvironment};
use antfarm_forager::{ProcessMark, SENTRY_VARIABLE, run_keeper, run_sentry};
use anyhow::Context;
use clap::Args;
use tokio::runtime::Builder;

use crate::daemon::log::LogArgs;
use crate::daemon::process_name;
use crate::daemon::signals::Signals;
use crate::exit::Exit;

/// Supervise a forager's programs (started by the forager)
///
/// The keeper outlives its forager, so the forager can be restarted or upgraded while programs run. It terminates
/// guarded programs when the lease expires. Killing the keeper terminates all its programs.
#[derive(Debug, Args)]
#[command(after_long_help = "\
Example:
  antfarm keeper --data /var/lib/antfarm/forager-1")]
pub(crate) struct Keeper {
    /// The forager's data directory
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Terminate all programs and exit when this process exits
    #[arg(long, value_name = "PID:TICKS")]
    exit_with: Option<ProcessMark>,
    #[command(flatten)]
    log: LogArgs,
}

/// Supervise one program (started by the keeper)
///
/// Every process that the program starts descends from the sentry, which exits after all of them have exited.
#[derive(Debug, Args)]
#[command(after_long_help = "\
Example:
  antfarm sentry /var/lib/antfarm/forager-1")]
pub(crate) struct Sentry {
    /// The program's working directory, shown in process listings
    #[arg(value_name = "DIR")]
    _folder: PathBuf,
}

/// Whether a keeper started this process as a sentry. `main` checks this first to skip the command-line parser, because
/// a sentry starts for every program run.
pub(crate) fn is_sentry() -> bool {
    std::env::args_os().nth(1).is_some_and(|name| name == "sentry") && std::env::var_os(SENTRY_VARIABLE).is_some()
}

impl Keeper {
    pub(crate) fn run(&self) -> anyhow::Result<Exit> {
        self.log.run(|| self.serve())
    }

    fn serve(&self) -> anyhow::Result<Exit> {
        process_name::set(c"antfarm-keeper");
        Signals::unblock()?;
        tracing::info!(pid = std::process::id(), "keeper starting");
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.context("cannot start the keeper's thread")?;
        let ended = runtime.block_on(async {
            let env = Env::new(SystemEnvironment::current());
            run_keeper(env, self.data.clone(), self.exit_with).await
        });
        // Do not wait for unfinished tasks; they end with the process.
        runtime.shutdown_background();
        ended?;
        Ok(Exit::Done)
    }
}

impl Sentry {
    pub(crate) fn run() -> Exit {
        process_name::set(c"antfarm-sentry");
        if run_sentry().is_ok() { Exit::Done } else { Exit::Failed }
    }
}
