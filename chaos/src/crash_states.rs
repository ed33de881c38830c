//! Enumerates the disk states that a power loss can leave, recovers a store from each, and checks its contents.
//!
//! ```text
//!  workload ── recorder (a disk in memory, or a mounted file system) ──▶ operations
//!                                                                            │ crash after each
//!       judge ◀── recover ◀── files ◀── subsets, torn writes, zeros ◀────────┘
//! ```

mod condition;
mod contents;
mod crash_point;
mod damage;
mod enumeration;
mod examination;
mod files;
mod judge;
mod operation;
mod recorder;
mod recording_disk;
mod recording_mount;
mod sled;
mod subject;
mod subjects;
mod tally;
mod volume;

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests;

use std::time::Instant;

use anyhow::{bail, ensure};
use clap::{Args, ValueEnum};

use crate::checkers::Violation;
use crate::crash_states::damage::DamageClass;
use crate::crash_states::enumeration::Bounds;
use crate::crash_states::examination::{MakeStore, Scope, examine};
use crate::crash_states::sled::Recoverer;
use crate::crash_states::subject::{RecordedRun, Store, Subject};
use crate::crash_states::subjects::{journal, log, segments, small_file, snapshots};

pub(crate) use crate::crash_states::condition::Condition;
pub(crate) use crate::crash_states::sled::serve_recoveries;
pub(crate) use crate::crash_states::volume::Volume;

/// The default scope: a sample that is small enough for CI.
const QUICK: Scope = Scope {
    bounds: Bounds { subsets: 64, torn: 4 },
    max_states: 1_500,
    max_damaged: 1_500,
    recoveries_every: 1,
    seed: 0,
};

/// The scope of `--full`: every crash state, except that each crash point has a limit on the subsets of unsynced
/// changes to try.
const FULL: Scope = Scope {
    bounds: Bounds { subsets: 256, torn: usize::MAX },
    max_states: usize::MAX,
    max_damaged: usize::MAX,
    recoveries_every: 1,
    seed: 0,
};

/// The kinds of damage that the sled engine detects. A flipped bit in a log of several sled segments can silently drop
/// the last records, which is one reason why sled is not the default.
const SLED_DETECTS: [DamageClass; 3] = [DamageClass::Truncated, DamageClass::Gone, DamageClass::Stale];

/// Only one in this many sled recoveries is also repeated, and interrupted by another crash, because a sled recovery
/// takes milliseconds.
const SLOW_RECOVERIES_EVERY: usize = 100;

/// The default scope for the long workloads, whose files are megabytes in size.
const QUICK_LONG: Scope =
    Scope { bounds: Bounds { subsets: 3, torn: 1 }, max_states: 200, max_damaged: 300, recoveries_every: 200, seed: 0 };

/// The scope of `--full` for the long workloads. It takes about 15 minutes.
const FULL_LONG: Scope = Scope {
    bounds: Bounds { subsets: 32, torn: 4 },
    max_states: 5_000,
    max_damaged: 5_000,
    recoveries_every: 400,
    seed: 0,
};

/// The scope of one seed when `score` searches for a planted bug.
const SCORED: Scope =
    Scope { bounds: Bounds { subsets: 16, torn: 2 }, max_states: 400, max_damaged: 400, recoveries_every: 10, seed: 0 };

/// A store that has planted bugs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PlantedStore {
    Snapshots,
    Journal,
}

/// Checks a sample of a store's crash states and returns the violations.
pub(crate) fn violations(store: PlantedStore, seed: u64) -> anyhow::Result<Vec<Violation>> {
    let (subject, property) = match store {
        PlantedStore::Snapshots => (snapshots::SNAPSHOTS, "S14 a crash leaves a snapshot whole or absent"),
        PlantedStore::Journal => (journal::JOURNAL, "S18 damage is detected"),
    };
    let tally = examine(&subject.recorded_run()?, Scope { seed, ..SCORED }, subject.must_detect, &|| Box::new(subject));
    Ok(tally.messages().map(|what| Violation::new(property, what.clone())).collect())
}

/// A log engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Engine {
    Segments,
    Sled,
}

impl Engine {
    /// The value of `storage.engine`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Segments => "segments",
            Self::Sled => "sled",
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct CrashArguments {
    /// Test only this log engine. Default: all stores.
    #[arg(long)]
    engine: Option<Engine>,
    /// Test every crash state up to the bound, instead of a sample.
    #[arg(long)]
    full: bool,
    /// The seed for sampling crash states.
    #[arg(long, default_value_t = 0)]
    seed: u64,
}

/// Examines the crash states of all stores, or of one engine.
pub(crate) fn crash(arguments: &CrashArguments) -> anyhow::Result<()> {
    let (scope, long) = if arguments.full { (FULL, FULL_LONG) } else { (QUICK, QUICK_LONG) };
    let scope = Scope { seed: arguments.seed, ..scope };
    let long = Scope { seed: arguments.seed, ..long };
    println!("samples are drawn with seed {}", arguments.seed);
    let wanted = |engine| arguments.engine.is_none_or(|wanted| wanted == engine);
    let mut violated = 0;
    if arguments.engine.is_none() {
        for subject in [snapshots::SNAPSHOTS, journal::JOURNAL, small_file::SMALL_FILE] {
            violated += on_disk(subject, scope)?;
        }
    }
    if wanted(Engine::Segments) {
        violated += on_disk(segments::SEGMENTS, scope)?;
        violated += on_disk(segments::LONG_SEGMENTS, long)?;
    }
    if wanted(Engine::Sled) {
        violated += on_sled("sled", log::varied(), Scope { recoveries_every: SLOW_RECOVERIES_EVERY, ..scope })?;
        violated += on_sled("sled, long", log::long(), long)?;
        violated += on_sled("sled, rewrites", log::rewrites(), long)?;
    }
    ensure!(violated == 0, "{violated} violations");
    Ok(())
}

fn on_disk(subject: Subject, scope: Scope) -> anyhow::Result<usize> {
    let recorded_run = subject.recorded_run()?;
    Ok(report(subject.name, &recorded_run, scope, subject.must_detect, subject.must_detect, &|| Box::new(subject)))
}

fn on_sled(name: &str, workload: log::Workload, scope: Scope) -> anyhow::Result<usize> {
    let recorded_run = match sled::recorded_run(workload) {
        Ok(recorded_run) => recorded_run,
        Err(error) if std::env::var_os("ANTFARM_NO_SKIP").is_none() => {
            println!("{name}: not examined, because {error:#}");
            return Ok(0);
        }
        Err(error) => bail!("{error:#}, and ANTFARM_NO_SKIP is set"),
    };
    let store = || -> Box<dyn Store> { Box::new(Recoverer::new().expect("a folder for crash states")) };
    Ok(report(name, &recorded_run, scope, &DamageClass::ALL, &SLED_DETECTS, &store))
}

/// Examines a store, prints the results and returns the number of violations that fail the run. A violation after
/// damage fails the run only if that kind of damage is in `must_detect`.
fn report(
    name: &str,
    recorded_run: &RecordedRun,
    scope: Scope,
    damage: &[DamageClass],
    must_detect: &[DamageClass],
    store: MakeStore<'_>,
) -> usize {
    let kinds: Vec<_> =
        recorded_run.recording.kinds().into_iter().map(|(kind, count)| format!("{count} {kind}")).collect();
    println!("\n{name}: recorded {}", kinds.join(", "));
    let began = Instant::now();
    let tally = examine(recorded_run, scope, damage, store);
    print!("{tally}");
    let (enumerated, examined) = (tally.enumerated, tally.examined());
    println!("  {enumerated} crash states, {examined} recoveries in {:.1} s", began.elapsed().as_secs_f64());
    for violation in tally.messages() {
        println!("  VIOLATION {violation}");
    }
    let (all, fatal) = (tally.violated(), tally.violations_of(must_detect));
    if all > fatal {
        println!("  {} of {all} are known and tolerated; see `FOUND.md`", all - fatal);
    }
    fatal
}
