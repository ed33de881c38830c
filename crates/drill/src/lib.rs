//! `antfarm drill`: rehearses faults on a running cluster and measures them from outside.
//!
//! ```text
//!  plan ──▶ session ──▶ trial ──┬── scenario    injects one fault and confirms it
//!           (drill record,      ├── writer      submits canary graphs, and times the acknowledgements
//!            canary foragers,   ├── sightings   epochs and rejections, from the canary foragers' logs
//!            monitor)           └── audit       lost writes, and duplicate starts in the ledger ──▶ report
//! ```
//!
//! The crate is internal. `bench failover` shares its writer, sightings and ledger.

mod audit;
mod canaries;
mod health;
mod ledger;
mod local;
mod monitor;
mod outcome;
mod plan;
mod queens;
mod report;
mod restore;
mod results;
mod run;
mod scenario;
mod session;
mod sightings;
mod trial;
mod wait;
mod writer;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::table::Table;
use antfarm_cli_support::{Global, connection};
use clap::{Args, Subcommand, ValueEnum};
use serde_json::json;

pub use ledger::{Ledger, Restart};
#[doc(hidden)]
pub use restore::OutputSample;
pub use sightings::{Sighting, Sightings};
pub use writer::Writer;

use crate::scenario::Scenario;

/// Rehearse failovers on a running cluster, and measure them
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/drill.txt"))]
pub struct Drill {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the drills
    ///
    /// Shows what each drill does and what it needs. No cluster is contacted.
    #[command(after_long_help = include_str!("help/drill-list.txt"))]
    List,
    Run(run::RunArgs),
    Results(results::ResultsArgs),
}

impl Drill {
    /// Runs the subcommand. The current executable must be `antfarm`, because the drill runs it as the canary foragers.
    #[inline(never)]
    pub fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        match &self.command {
            Command::List => list(console),
            Command::Run(run) => run.run(global, console),
            Command::Results(results) => connection::with(global, async |client| results.run(&client, console).await),
        }
    }
}

fn list(console: &Console) -> anyhow::Result<Exit> {
    let (mut table, mut drills) = (Table::new(&["drill", "needs", "what it does"]), Vec::new());
    for scenario in Scenario::value_variants() {
        let (name, needs, about) = (scenario.to_string(), scenario.needs(), scenario.about());
        drills.push(json!({"name": name, "needs": needs, "about": about}));
        table.row([name, if needs.is_empty() { "-".to_owned() } else { needs.join(", ") }, about]);
    }
    console.result(&json!({"drills": drills}), || table.render())?;
    Ok(Exit::Done)
}
