//! Checks that a large or mistaken job stops no daemon and no other job.
//!
//! ```text
//!  kinds ──> job ──┬── survival   several jobs at once, with large reads and leader kills ─┬──> cluster ──> peaks
//!  small_graph ────┴── speed      each mistaken job, then its healthy counterpart ─────────┘
//! ```

mod cluster;
mod job;
mod kinds;
mod peaks;
mod reads;
mod small_graph;
mod speed;
mod supervisor;
mod survival;

use std::path::{Path, PathBuf};

use clap::Parser;

use kinds::{KINDS, Kind};

/// The options of `chaos isolation`.
#[derive(Debug, Parser)]
pub(crate) struct IsolationArguments {
    /// The kinds of jobs to run. Default: all.
    #[arg(value_parser = kinds::named)]
    kinds: Vec<&'static Kind>,
    /// List the kinds.
    #[arg(long)]
    list: bool,
    /// The antfarm binary. Default: `ANTFARM_BIN`, or a build of this workspace.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// The seed for the jobs, reads and kills. Default: random. Runs are not deterministic.
    #[arg(long)]
    seed: Option<u64>,
    /// Start jobs for this long, and until every kind has had one. With `--speed`: the length of each measurement.
    #[arg(long, default_value_t = 10)]
    seconds: u32,
    /// When a job of the first round is cancelled, for each 64 MiB of the state limit. Later jobs get 25 to 400 %.
    #[arg(long, default_value_t = 20)]
    job_seconds: u32,
    /// Each queen's `RLIMIT_DATA`. The queens derive `limits.state_bytes` from it, and the jobs grow with that.
    #[arg(long, default_value_t = 384)]
    memory_mib: u32,
    /// The queens' log engine.
    #[arg(long, default_value = "segments", value_parser = ["segments", "sled"])]
    engine: String,
    /// How long a small graph, a cancellation, a deletion or a queen's restart may take.
    #[arg(long, default_value_t = 60)]
    timeout_seconds: u32,
    /// How many large jobs run at once.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: u16,
    /// How many clients make each large read at once.
    #[arg(long, default_value_t = 8)]
    readers: u16,
    /// Kill no leader.
    #[arg(long)]
    no_kills: bool,
    /// Measure instead how much each mistaken job slows a small graph, compared with a healthy job of its size.
    #[arg(long, conflicts_with_all = ["seed", "job_seconds", "jobs", "readers", "no_kills"])]
    speed: bool,
}

impl IsolationArguments {
    fn binary(&self) -> &Path {
        self.binary.as_deref().unwrap_or_else(|| antfarm_testkit::binary())
    }

    fn kinds(&self) -> Vec<&'static Kind> {
        if self.kinds.is_empty() { KINDS.iter().collect() } else { self.kinds.clone() }
    }
}

/// Runs the `isolation` subcommand.
pub(crate) fn isolation(arguments: &IsolationArguments) -> anyhow::Result<()> {
    if arguments.list {
        for kind in KINDS {
            println!("{:<22}{}", kind.name, kind.about);
        }
        return Ok(());
    }
    if arguments.speed { speed::print_table(arguments) } else { survival::run(arguments) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs mount namespaces and an otherwise idle machine"]
    fn one_job_of_each_kind_stops_no_daemon_and_no_small_graph() -> anyhow::Result<()> {
        let command = "isolation --seed 1 --jobs 6 --job-seconds 8 --timeout-seconds 180";
        isolation(&IsolationArguments::parse_from(command.split(' ')))
    }
}
