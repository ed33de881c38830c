//! Runs the shipped binary under load and injected faults, and checks the recorded history against the properties.
//!
//! ```text
//!  scenario ──> run ──┬── cluster      queen and forager processes, each in its own network namespace if possible
//!                     ├── store        an S3 server, in a run with files
//!                     ├── workload     clients that submit, retry, cancel, read and decide ─┐
//!                     ├── nemesis      faults from a catalogue, each confirmed              ├──> history, ledger
//!                     ├── watch        events, metrics, digests, logs                       ┘         │
//!                     └── closing      times the recovery after the last fault                        v
//!                                                                        verdict <── checkers of each property
//! ```

mod backup;
mod capability;
mod closing;
mod cluster;
mod config;
mod coverage;
mod cpu_quota;
mod harness;
mod host;
mod isolation;
mod lasting;
mod latency;
mod machine;
mod nemesis;
mod network;
mod occurrence;
mod packet_delay;
mod preload;
mod programs;
mod report;
mod run;
mod scenario;
mod session;
mod setup;
mod slow_disk;
mod slow_link;
mod store;
mod summary;
mod system;
mod tally;
mod verdict;
mod wall_clock;
mod watch;
mod workload;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};

use crate::crash_states::Engine;
use crate::history::{Evidence, Workload};
pub(crate) use isolation::{IsolationArguments, isolation};
pub(crate) use latency::{LatencyArguments, latency};
use run::Phases;
use scenario::{SCENARIOS, Scenario};
use session::{Session, write_page};
use setup::Setup;
use verdict::Verdict;

/// The options of `chaos real`.
#[derive(Debug, Default, Args)]
pub(crate) struct RealArguments {
    /// The scenarios to run, one after the other.
    names: Vec<String>,
    /// List the scenarios.
    #[arg(long)]
    list: bool,
    /// Run every scenario once.
    #[arg(long, conflicts_with = "names")]
    all: bool,
    /// Repeat the named scenarios, or `random` after `--all`, until this many minutes have passed.
    #[arg(long, value_name = "M")]
    minutes: Option<u32>,
    /// The number of queens. Default: drawn from the seed for `random`, otherwise 3.
    #[arg(long, value_parser = PossibleValuesParser::new(["3", "5"]).try_map(|count| count.parse::<u16>()))]
    queens: Option<u16>,
    /// The storage engine. Default: drawn from the seed for `random`, otherwise segments.
    #[arg(long)]
    engine: Option<Engine>,
    /// Run each scenario once with each of these workloads. Default: drawn from the seed for `random`, `files` for
    /// `store-outage`, otherwise `workflows`.
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    workload: Vec<Workload>,
    /// The seed for the faults, their times and the workload. Default: random. Runs are not deterministic.
    #[arg(long)]
    seed: Option<u64>,
    /// Where the directories of runs are created. A run that passes leaves only its `report.html`.
    #[arg(long, value_name = "DIR")]
    folder: Option<PathBuf>,
    /// Write one HTML page with the table of faults and the timeline of every run.
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Print the table of lasting faults for this system instead. The names then select faults.
    #[arg(long, value_name = "SYSTEM", conflicts_with_all = ["all", "minutes", "queens", "judge", "report"])]
    lasting: Option<lasting::System>,
    /// Check the history in an earlier run's directory, instead of running a scenario.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["names", "all", "list"])]
    judge: Option<PathBuf>,
}

impl RealArguments {
    fn setup(&self, scenario: &Scenario, workload: Option<Workload>, seed: u64) -> Setup {
        let drawn = Setup::draw(seed);
        let default = if scenario.is_random() { drawn } else { scenario.setup() };
        Setup {
            queens: self.queens.unwrap_or(default.queens),
            engine: self.engine.unwrap_or(default.engine),
            snapshots_often: drawn.snapshots_often,
            workload: workload.unwrap_or(default.workload),
            repairs: default.repairs,
        }
    }
}

/// Runs the `real` subcommand: lists scenarios, runs them, or checks a saved history.
pub(crate) fn real(arguments: &RealArguments) -> anyhow::Result<()> {
    if let Some(folder) = &arguments.judge {
        return judge(folder, arguments.report.as_deref());
    }
    if let Some(system) = arguments.lasting {
        return lasting::print_table(system, arguments);
    }
    if arguments.list {
        for scenario in SCENARIOS {
            println!("{:<26}{}", scenario.name, scenario.about);
        }
        return Ok(());
    }
    ensure!(arguments.all || !arguments.names.is_empty(), "name a scenario (--list shows them), or pass --all");
    let named = arguments.names.iter().map(|name| scenario::named(name)).collect::<anyhow::Result<Vec<_>>>()?;
    let mut first = if arguments.all { SCENARIOS.iter().collect() } else { named };
    let mut session = Session::begin(arguments)?;
    first.retain(|scenario| session.admit(scenario, !arguments.all));
    let repeated = if arguments.all { vec![scenario::random()] } else { first.clone() };
    let workloads: Vec<_> = match &arguments.workload[..] {
        [] => vec![None],
        named => named.iter().copied().filter(|workload| session.admit_workload(*workload)).map(Some).collect(),
    };
    let duration = Duration::from_mins(arguments.minutes.unwrap_or(0).into());
    for (number, scenario) in first.iter().chain(repeated.iter().cycle()).enumerate() {
        if workloads.is_empty() || (number >= first.len() && session.elapsed() >= duration) {
            break;
        }
        for workload in &workloads {
            session.run_scenario(scenario, Phases::FULL, |seed| arguments.setup(scenario, *workload, seed))?;
        }
    }
    session.end(arguments.report.as_deref())
}

/// Executes the two short runs of `chaos quick`.
pub(crate) fn quick() -> anyhow::Result<()> {
    let plain = Setup { workload: Workload::Plain, ..Setup::DEFAULT };
    let on_sled = Setup { engine: Engine::Sled, ..plain };
    let mut session = Session::begin(&RealArguments::default())?;
    for (name, phases, setup) in [("queens", Phases::QUICK, plain), ("sampler", Phases::ONCE, on_sled)] {
        let scenario = scenario::named(name)?;
        if session.admit(scenario, false) {
            session.run_scenario(scenario, phases, |_| setup)?;
        }
    }
    session.end(None)
}

fn judge(folder: &Path, report: Option<&Path>) -> anyhow::Result<()> {
    let verdict = verdict::judge(folder);
    if let Some(path) = report {
        write_page(path, &report::page(folder.display().to_string(), &verdict, Evidence::load(folder).ok().as_ref()))?;
    }
    ensure!(matches!(verdict, Verdict::Sound(_)), "{verdict}");
    println!("{verdict}");
    Ok(())
}
