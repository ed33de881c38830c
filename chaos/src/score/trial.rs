//! Runs one layer with at most one planted bug. Each trial is a process, because a process can plant only one bug.

use std::panic::catch_unwind;
use std::time::Instant;

use antfarm_planted::{Bug, plant};
use anyhow::ensure;
use serde::{Deserialize, Serialize};

use super::choice::bug;
use super::layer::Layer;
use crate::checkers::Violation;

/// The options of `chaos trial`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct TrialArguments {
    /// The planted bug to enable. Default: none.
    #[arg(long, value_parser = bug)]
    pub(super) bug: Option<Bug>,
    /// The test layer to run.
    #[arg(long, value_parser = Layer::named)]
    pub(super) layer: Layer,
    /// How many seeds to run at most.
    #[arg(long)]
    pub(super) seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    from: u64,
}

/// A trial's result, printed as its only line on standard output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Verdict {
    /// How many seeds were run.
    pub(super) seeds: u64,
    /// The trial's duration in milliseconds.
    pub(super) ms: u64,
    /// The violation, if one was found.
    pub(super) found: Option<Found>,
}

/// A violation that a trial found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Found {
    pub(super) property: String,
    pub(super) what: String,
}

/// Runs seeds until one has a violation, and prints the verdict as JSON.
pub(crate) fn trial(arguments: &TrialArguments) -> anyhow::Result<()> {
    if let Some(bug) = arguments.bug {
        ensure!(plant(bug), "this build has no planted bugs; run `score`, which builds them");
    }
    let began = Instant::now();
    let mut verdict = Verdict { seeds: 0, ms: 0, found: None };
    for seed in arguments.from..arguments.from.saturating_add(arguments.seeds) {
        verdict.seeds += 1;
        verdict.found = run_seed(arguments, seed);
        if verdict.found.is_some() {
            break;
        }
    }
    verdict.ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    println!("{}", serde_json::to_string(&verdict)?);
    Ok(())
}

/// Runs one seed, and returns the first violation. With a planted bug, only safety and liveness violations count.
/// Without one, every violation counts, and so does a panic or a harness error.
fn run_seed(arguments: &TrialArguments, seed: u64) -> Option<Found> {
    let (layer, is_control) = (arguments.layer, arguments.bug.is_none());
    let crashed = |what| Found { property: "P0 no crash".to_owned(), what: format!("seed {seed}: {what}") };
    let violations = match catch_unwind(|| layer.run(seed)) {
        Ok(Ok(violations)) => violations,
        Ok(Err(error)) => return is_control.then(|| crashed(format!("{error:#}"))),
        Err(_) => return is_control.then(|| crashed("it panicked".to_owned())),
    };
    let counts = |violation: &&Violation| is_control || violation.property().starts_with(['S', 'L']);
    violations
        .iter()
        .find(counts)
        .map(|violation| Found { property: violation.property().to_owned(), what: format!("seed {seed}: {violation}") })
}
