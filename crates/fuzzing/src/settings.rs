//! Reads a run's seed and limits from environment variables.

use std::env::var;
use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::time::Duration;

/// The seed of an ordinary test run, which must be repeatable.
const DEFAULT_SEED: u64 = 1;

/// The default number of mutations per target.
const DEFAULT_CASES: usize = 1_000;

/// The default time limit per target.
const DEFAULT_TIME_LIMIT: Duration = Duration::from_secs(1);

/// The seed and limits of a run.
#[derive(Debug, Clone)]
pub(crate) struct Settings {
    /// The seed of all mutations: `ANTFARM_SEED`, or else [`DEFAULT_SEED`], or a random number in a timed run.
    pub(crate) seed: u64,
    /// The maximum number of mutations per target.
    pub(crate) cases: usize,
    /// The time limit per target. `ANTFARM_FUZZ_SECONDS` sets it, and also lifts the limit on mutations.
    pub(crate) time_limit: Duration,
    /// The file to which each input is written before it is decoded, to debug a decoder that crashes the process.
    /// `ANTFARM_FUZZ_TRACE` sets it.
    pub(crate) trace: Option<PathBuf>,
}

impl Settings {
    pub(crate) fn from_environment() -> Self {
        let seconds = var("ANTFARM_FUZZ_SECONDS").ok().map(|text| text.parse().expect("a number of seconds"));
        Self {
            seed: seed(seconds.is_some()),
            cases: if seconds.is_some() { usize::MAX } else { DEFAULT_CASES },
            time_limit: seconds.map_or(DEFAULT_TIME_LIMIT, Duration::from_secs),
            trace: var("ANTFARM_FUZZ_TRACE").ok().map(PathBuf::from),
        }
    }
}

fn seed(is_timed: bool) -> u64 {
    match var("ANTFARM_SEED") {
        Ok(text) => text.parse().expect("ANTFARM_SEED is a number"),
        Err(_) if is_timed => RandomState::new().hash_one("seed"),
        Err(_) => DEFAULT_SEED,
    }
}
