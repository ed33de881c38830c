//! Injects faults, checks the resulting histories against Antfarm's properties, and prints how to replay a failure.

mod checkers;
mod core;
mod crash_states;
mod directed_tests;
mod fuzz;
mod history;
mod model;
mod real;
mod score;
mod sim;
mod work;

use std::ops::Range;
use std::time::Instant;

use antfarm_testkit::random;
use anyhow::bail;
use clap::{Parser, Subcommand};

/// The product's allocator. With the system allocator, a simulation spends a seventh of its time allocating.
#[cfg(not(any(test, planted_bugs)))] // jemalloc's reservations would distort a test that measures memory
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The number of `core` seeds in the `quick` tier.
const QUICK_SEEDS: u64 = 5_000;

#[derive(Debug, Parser)]
#[command(about = "Injects faults and checks Antfarm's safety and liveness properties")]
struct Arguments {
    #[command(subcommand)]
    tier: Tier,
}

#[derive(Debug, Subcommand)]
enum Tier {
    /// Run the checks that CI runs for every change.
    Quick,
    /// Simulate the scheduler over an abstract log, with elections and delayed, lost, duplicated and reordered messages.
    Core {
        /// How many seeds to run.
        #[arg(long, default_value_t = 10_000)]
        seeds: u64,
        /// The first seed.
        #[arg(long, default_value_t = 0)]
        from: u64,
    },
    /// Restore and recover a simulated cluster under load.
    Restores {
        /// How many seeds to run.
        #[arg(long, default_value_t = 100)]
        seeds: u64,
        /// The first seed.
        #[arg(long, default_value_t = 0)]
        from: u64,
    },
    /// Check that every write route is linearizable when requests are delayed and duplicated.
    Requests {
        /// How many seeds to run.
        #[arg(long, default_value_t = 100)]
        seeds: u64,
        /// The first seed.
        #[arg(long, default_value_t = 0)]
        from: u64,
    },
    /// Fuzz every decoder.
    Fuzz(fuzz::FuzzArguments),
    /// Recover logs, votes, snapshots and journals from each state that a power loss can leave.
    Crash(crash_states::CrashArguments),
    /// Open logs for `crash`, in a child process that may abort.
    #[command(hide = true)]
    RecoverLog,
    /// Model-check two leaders, two foragers, one node and two attempts: with all rules, then without each in turn.
    Model {
        /// Also check the largest scope, which has millions of states.
        #[arg(long)]
        deep: bool,
    },
    /// Run the antfarm binary as real processes, under load and faults.
    Real(real::RealArguments),
    /// Run large and mistaken jobs against real processes that have little memory and small disks.
    Isolation(real::IsolationArguments),
    /// Measure elections, failover and throughput of real processes on slow links and disks.
    Latency(real::LatencyArguments),
    /// Enable each planted bug in turn, and fail unless a checker catches it.
    Score(score::ScoreArguments),
    /// Run one test layer with one planted bug, or none. Used by `score`.
    Trial(score::TrialArguments),
    /// Simulate a whole cluster in one process, with the real consensus, transport, API, forager and client code.
    Sim(sim::SimArguments),
}

fn main() -> anyhow::Result<()> {
    match Arguments::parse().tier {
        Tier::Quick => quick(),
        Tier::Core { seeds, from } => core_seeds(from..from.saturating_add(seeds)),
        Tier::Restores { seeds, from } => sim::restores::run_seeds(from..from.saturating_add(seeds)),
        Tier::Requests { seeds, from } => sim::requests::run_seeds(from..from.saturating_add(seeds)),
        Tier::Fuzz(arguments) => fuzz::fuzz(&arguments),
        Tier::Crash(arguments) => crash_states::crash(&arguments),
        Tier::RecoverLog => crash_states::serve_recoveries(),
        Tier::Model { deep } => model::model(deep),
        Tier::Real(arguments) => real::real(&arguments),
        Tier::Isolation(arguments) => real::isolation(&arguments),
        Tier::Latency(arguments) => real::latency(&arguments),
        Tier::Score(arguments) => score::score(&arguments),
        Tier::Trial(arguments) => score::trial(&arguments),
        Tier::Sim(arguments) => sim::sim(&arguments),
    }
}

fn quick() -> anyhow::Result<()> {
    std::thread::scope(|scope| {
        let core = scope.spawn(|| core_seeds(0..QUICK_SEEDS)); // runs on one CPU core, beside `sim`
        sim::quick()?;
        core.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })?;
    real::quick()
}

fn core_seeds(seeds: Range<u64>) -> anyhow::Result<()> {
    let began = Instant::now();
    let mut total = core::Summary::default();
    for seed in seeds.clone() {
        match core::run(seed) {
            Ok(summary) => total.add(&summary),
            Err(violation) => {
                bail!("seed {seed}: {violation}\nreplay: cargo run --release -p chaos -- core --from {seed} --seeds 1")
            }
        }
    }
    if seeds.end - seeds.start >= QUICK_SEEDS {
        total.check_coverage()?;
    }
    let simulated = total.simulated.as_secs_f64() / 3_600.0;
    let ratio = total.simulated.as_secs_f64() / began.elapsed().as_secs_f64().max(f64::EPSILON);
    println!("{} seeds, {simulated:.1} simulated hours, {ratio:.0} times real time; {total}", seeds.end - seeds.start);
    Ok(())
}

#[cfg(test)]
mod tests {
    //! The scripts in `.ci` run the quick tier as tests, so that they compile this crate only once.

    use super::*;

    #[test]
    fn the_first_seeds_of_the_core_find_no_violation() -> anyhow::Result<()> {
        core_seeds(0..QUICK_SEEDS / 10)
    }

    #[test]
    #[ignore = "long: simulates thousands of seeds"]
    fn long_check_the_quick_tier_of_the_core_finds_no_violation() -> anyhow::Result<()> {
        core_seeds(0..QUICK_SEEDS)
    }

    #[test]
    #[ignore = "long: simulates thirty seeds with all their faults"]
    fn long_check_the_quick_tier_of_the_simulator_finds_no_violation() -> anyhow::Result<()> {
        sim::quick()
    }

    #[test]
    #[ignore = "needs root, /dev/fuse and an otherwise idle machine"]
    fn the_quick_tier_of_real_processes_finds_no_violation() -> anyhow::Result<()> {
        real::quick()
    }
}
