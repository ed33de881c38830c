//! The whole cluster in one process: real queens, foragers and clients on simulated machines, decided by one seed.
//!
//! ```text
//!  seed ──> plan ──> world ──┬── machines     each a daemon with clocks, a disk, tasks of its own ─┐
//!                            ├── network      streams over links that are cut, slow, lossy         ├──> history, ledger
//!                            ├── clients      submit, retry, cancel, read, decide, observe         ┘         │
//!                            └── nemesis      the faults of the plan                                         v
//!                                                                            verdict <── checkers of each property
//! ```
//!
//! Time is virtual, there is one thread, and all randomness comes from the seed, so a seed always gives the same trace.

mod budget;
mod bursts;
mod client;
mod clock;
mod closing;
mod collector;
mod disk;
mod disk_recorder;
mod drills;
mod engine;
mod features;
mod files;
mod flows;
pub(crate) mod half_broken;
mod hang;
mod harness;
mod ledger;
mod limits;
mod logs;
mod machine;
mod mistakes;
mod nemesis;
mod network;
pub(crate) mod notifications;
pub(crate) mod one_way;
mod operator_context;
pub(crate) mod outages;
mod panics;
mod plan;
mod process;
mod programs;
#[cfg(test)]
mod regressions;
mod repairs;
mod report;
pub(crate) mod requests;
mod resources;
pub(crate) mod restores;
mod run;
mod sampler;
mod schedules;
mod seeds;
mod settings;
#[cfg(test)]
mod shell;
mod slow;
#[cfg(test)]
mod tests;
mod tokens;
mod upgrade;
mod verdict;
mod watch;
mod workflows;
mod world;

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Args;

use crate::checkers::{Violation, check_evidence};
#[cfg(test)]
use crate::history::Evidence;
use plan::Plan;
use seeds::Seeds;
use verdict::{Verdict, judge, shrink};

#[cfg(not(tokio_unstable))]
compile_error!(
    "the simulation needs tokio's seeded scheduler: build with --cfg tokio_unstable, as .cargo/config.toml says, and do not set RUSTFLAGS without it"
);

/// The number of seeds in `chaos quick`, kept small for speed. Only longer series check that every kind of fault
/// occurred.
const QUICK_SEEDS: u64 = 30;

/// The options of `chaos sim`.
#[derive(Debug, Args)]
pub(crate) struct SimArguments {
    /// How many seeds to run.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Run only the first seed, and inject only the faults with these numbers.
    #[arg(long, value_name = "NUMBER,…", value_delimiter = ',')]
    only: Option<Vec<u64>>,
    /// Run every seed on slow links and disks, not only every twentieth.
    #[arg(long)]
    slow: bool,
    /// Print each violation and continue, instead of stopping at the first.
    #[arg(long)]
    keep_going: bool,
    /// Write the trace of the first seed to this file.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// How many seeds run in parallel. Default: the number of processors.
    #[arg(long)]
    threads: Option<usize>,
}

/// Runs the `sim` command.
pub(crate) fn sim(arguments: &SimArguments) -> anyhow::Result<()> {
    if arguments.only.is_some() || arguments.trace.is_some() {
        return run_one(arguments);
    }
    let threads = arguments.threads.or_else(|| std::thread::available_parallelism().ok().map(usize::from)).unwrap_or(1);
    let mut seeds = Seeds::new(arguments.from..arguments.from.saturating_add(arguments.seeds), arguments.slow);
    seeds.keep_going = arguments.keep_going;
    run_series(&seeds, threads)
}

/// Runs the seeds of `chaos quick`.
pub(crate) fn quick() -> anyhow::Result<()> {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    run_series(&Seeds::new(0..QUICK_SEEDS, false), threads)
}

/// Runs one seed and returns its violations.
pub(crate) fn check(seed: u64) -> anyhow::Result<Vec<Violation>> {
    panics::start_collecting(seed);
    Ok(check_evidence(&run::run(&Plan::of(seed))?.evidence))
}

/// Like [`check`], on slow links and disks.
pub(crate) fn check_slow(seed: u64) -> anyhow::Result<Vec<Violation>> {
    panics::start_collecting(seed);
    Ok(check_evidence(&run::run(&Plan::slow(seed))?.evidence))
}

/// The history of a run: an even seed has workflows and a hanging disk, and an odd seed has schedules and limits.
#[cfg(test)]
pub(crate) fn history(seed: u64) -> Evidence {
    use features::{Feature, Features};
    let features: &[_] = if seed.is_multiple_of(2) {
        &[Feature::Workflows, Feature::HangingDisk]
    } else {
        &[Feature::Schedules, Feature::Limits]
    };
    run::run(&Plan::with_features(seed, Features::default().with(features.iter().copied()))).expect("it runs").evidence
}

/// The history of a run in which a follower is down for so long that it needs a snapshot, and a forager is lost.
#[cfg(test)]
pub(crate) fn history_with_snapshot() -> Evidence {
    use std::time::Duration;

    use features::{Feature, Features};
    use plan::{Fault, FaultAction, Victim};
    let kill = |number, who, seconds| Fault {
        number,
        at: Duration::ZERO,
        lasts: Duration::from_secs(seconds),
        action: FaultAction::Kill(who),
        pick: 0,
    };
    let faults = vec![kill(0, Victim::Follower, 18), kill(1, Victim::Forager, 8)];
    let busy = Plan::with_features(5, Features::default().with([Feature::Workflows, Feature::Schedules]));
    let plan = Plan { faults, pause_ms: 150, snapshot_floor: 36 << 10, entries_kept: 16, ..busy };
    run::run(&plan).expect("it runs").evidence
}

/// The history of a run with files and schedules, and without faults.
#[cfg(test)]
pub(crate) fn history_with_files() -> Evidence {
    use features::{Feature, Features};
    let plan = Plan::with_features(1, Features::default().with([Feature::Files, Feature::Schedules]));
    run::run(&plan.only(&[])).expect("it runs").evidence
}

/// The history of a run with conditions, sub-graphs and approvals, and without faults.
#[cfg(test)]
pub(crate) fn history_with_flows(seed: u64) -> Evidence {
    use features::{Feature, Features};
    run::run(&Plan::with_features(seed, Features::default().with([Feature::Flows])).only(&[]))
        .expect("it runs")
        .evidence
}

/// The history of a run with requests for resources, and without faults.
#[cfg(test)]
pub(crate) fn history_with_resources() -> Evidence {
    use features::{Feature, Features};
    let plan = Plan::with_features(1, Features::default().with([Feature::Resources]));
    run::run(&plan.only(&[])).expect("it runs").evidence
}

/// Runs a series of seeds and prints its coverage. Stops at the first violation unless `keep_going` is set.
fn run_series(seeds: &Seeds, threads: usize) -> anyhow::Result<()> {
    std::thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(|| seeds.work()))));
    let (report, took, violated) = seeds.end();
    if violated.is_none() || seeds.keep_going {
        println!("{report}; {:.0} times real time\n{}", report.ratio(took), report.pairs);
    }
    if let Some(violated) = violated {
        ensure!(!seeds.keep_going, "only {} seeds were clean", report.seeds);
        eprintln!("seed {} has a violation; shrinking its faults", violated.plan.seed);
        return Err(failure_report(shrink(violated))?);
    }
    let missing = report.missing(nemesis::KINDS);
    ensure!(seeds.all_slow || missing.is_empty(), "coverage missing: these faults never took effect: {missing:?}");
    let missing = report.missing_pairs();
    ensure!(seeds.all_slow || missing.is_empty(), "coverage missing: these features never met: {missing:?}");
    Ok(())
}

/// Runs one seed, with only the faults in `--only`, and writes its trace to `--trace`.
fn run_one(arguments: &SimArguments) -> anyhow::Result<()> {
    let plan = Plan::in_series(arguments.from, arguments.slow);
    let plan = match &arguments.only {
        Some(numbers) => plan.only(numbers),
        None => plan,
    };
    if let Some(path) = &arguments.trace {
        std::fs::write(path, run::run(&plan).map_or_else(run::trace_until, |finished| finished.trace))?;
    }
    match judge(&plan) {
        Verdict::Sound(report) => println!("{report}"),
        Verdict::Violated(violated) => return Err(failure_report(*violated)?),
    }
    Ok(())
}

/// Saves the trace, and returns an error that lists the violations, the faults and the command to replay them.
fn failure_report(violated: verdict::Violated) -> anyhow::Result<anyhow::Error> {
    let verdict::Violated { plan, what, trace } = violated;
    let path = save_trace("sim", plan.seed, &trace)?;
    let faults: Vec<String> = plan.faults.iter().map(|fault| format!("  {fault}")).collect();
    let numbers: Vec<String> = plan.faults.iter().map(|fault| fault.number.to_string()).collect();
    Ok(anyhow::anyhow!(
        "seed {}: {}\nwith {:?}, {} queens, a minority that is {:?}, and these faults:\n{}\ntrace: {}\nreplay: cargo run --release -p chaos -- sim --from {} {}",
        plan.seed,
        what.join("\n  "),
        plan.features.iter().collect::<Vec<_>>(),
        plan.queens,
        plan.minority,
        faults.join("\n"),
        path.display(),
        plan.seed,
        if plan.slow.is_some() { "--seeds 1 --slow".to_owned() } else { format!("--only {}", numbers.join(",")) },
    ))
}

/// Writes the trace of a failed seed of `command` to the temporary directory, and returns the file's path.
fn save_trace(command: &str, seed: u64, trace: &str) -> anyhow::Result<PathBuf> {
    let path = std::env::temp_dir().join(format!("antfarm-{command}-{seed}.trace"));
    std::fs::write(&path, trace)
        .with_context(|| format!("cannot write the trace of seed {seed} to {}", path.display()))?;
    Ok(path)
}
