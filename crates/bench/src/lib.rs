//! `antfarm bench`: local benchmarks of the pure scheduler and of clusters of real processes.
//!
//! ```text
//!  antfarm bench ──┬── Cluster: antfarm queen run × 3, antfarm forager run × N   real processes, default settings
//!                  ├── Load: submits graphs at a constant rate                   a client like any other
//!                  └── one module for each measurement; times are taken here, from outside, on CLOCK_MONOTONIC
//! ```

mod apply;
mod backlog;
mod cluster;
mod core;
mod cpu;
mod failover;
mod fault;
mod fleet;
mod growth;
mod idle;
mod latency;
mod load;
mod range;
mod relays;
mod scale;
mod schedule;
mod soak;
mod usage;

use std::path::{Path, PathBuf};
use std::process::Stdio;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::{Exit, Stop};
use antfarm_cli_support::{Global, profile};
use clap::{Args, Subcommand};

use self::core::Core;
use apply::Apply;
use cluster::Target;
use failover::Failover;
use growth::Growth;
use idle::Idle;
use latency::Latency;
use scale::Scale;
use schedule::Schedule;
use soak::Soak;

/// Benchmark the scheduler or a temporary local cluster
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench.txt"))]
pub struct Bench {
    #[command(subcommand)]
    command: Command,
    /// Run another build, such as an earlier release, as the queens and foragers
    #[arg(long, value_name = "FILE", global = true)]
    binary: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
enum Command {
    Apply(Apply),
    Core(Core),
    Failover(Failover),
    Growth(Growth),
    Idle(Idle),
    Latency(Latency),
    Scale(Scale),
    Schedule(Schedule),
    Soak(Soak),
}

impl Bench {
    /// Runs the benchmark and prints its report. The current executable must be `antfarm`, because the benchmark runs
    /// it as the queens and foragers.
    #[inline(never)]
    pub fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        if self.binary.is_some() && matches!(self.command, Command::Apply(_) | Command::Core(_)) {
            return Err(Stop::usage(
                "this benchmark starts no cluster, so --binary does not apply: run it with that build",
            ));
        }
        self.binary.as_deref().map(check_binary).transpose()?;
        profile::warn(console);
        let target = &Target { global: global.clone(), binary: self.binary.clone() };
        match &self.command {
            Command::Apply(apply) => apply.run(console),
            Command::Core(core) => core.run(console),
            Command::Failover(failover) => failover.run(target, console),
            Command::Growth(growth) => growth.run(target, console),
            Command::Idle(idle) => idle.run(target, console),
            Command::Latency(latency) => latency.run(target, console),
            Command::Scale(scale) => scale.run(target, console),
            Command::Schedule(schedule) => schedule.run(target, console),
            Command::Soak(soak) => soak.run(target, console),
        }
    }
}

fn check_binary(binary: &Path) -> anyhow::Result<()> {
    let why = match std::process::Command::new(binary).arg("--version").stdin(Stdio::null()).output() {
        Ok(output) if output.stdout.starts_with(b"antfarm ") => return Ok(()),
        Ok(_) => "it is not an antfarm executable".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(Stop::usage(format!("--binary {}: {why}", binary.display())))
}
