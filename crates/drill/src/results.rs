//! `antfarm drill results`: prints the results that the cluster keeps.

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::table::{Table, shortened};
use antfarm_client::Client;
use antfarm_client::views::{DrillResults, DrillRunView};
use clap::Args;

/// The first feature level at which a cluster keeps results.
pub(crate) const FEATURE_LEVEL: u16 = 3;

const MAX_DETAIL_COLUMNS: usize = 100;

/// Show recent results, and when each drill last passed
///
/// The cluster keeps its latest 50 runs. Runs that were refused or used --local are not among them.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/drill-results.txt"))]
pub(crate) struct ResultsArgs {
    /// Show at most this many runs, newest first
    #[arg(long, value_name = "N", default_value_t = 10)]
    limit: usize,
}

impl ResultsArgs {
    pub(crate) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut results = client.drill_results().await?;
        let has_none = results.runs.is_empty();
        results.runs.truncate(self.limit);
        console.result(&results, || text(&results))?;
        if has_none && client.show_cluster().await?.feature_level < FEATURE_LEVEL {
            console.info("the cluster keeps drill results from feature level 3; see `antfarm cluster upgrade`");
        } else if has_none {
            console.info("no drill has ended on this cluster; start one with `antfarm drill run`");
        }
        Ok(Exit::Done)
    }
}

fn text(DrillResults { runs, last_passes }: &DrillResults) -> String {
    let mut recent = Table::new(&["ended", "drill", "result", "trials", "write gap", "detail"]);
    runs.iter().flat_map(rows).for_each(|row| recent.row(row));
    let mut passes = Table::new(&["drill", "last pass"]);
    for pass in last_passes {
        passes.row([pass.name.clone(), pass.passed_at.clone()]);
    }
    let tables = [(!runs.is_empty()).then(|| recent.render()), (!last_passes.is_empty()).then(|| passes.render())];
    tables.into_iter().flatten().collect::<Vec<_>>().join("\n")
}

/// One row for each result, and one for the run itself if no result shows how it ended.
fn rows(run: &DrillRunView) -> impl Iterator<Item = [String; 6]> {
    let none = || "-".to_owned();
    let results = run.results.iter().map(move |result| {
        [
            run.ended_at.clone(),
            result.name.clone(),
            result.state.into(),
            result.trials.to_string(),
            result.write_gap_ms.map_or_else(none, |ms| format!("{ms} ms")),
            shortened(&result.detail, MAX_DETAIL_COLUMNS),
        ]
    });
    let own = || [run.ended_at.clone(), shortened(&run.plan, 40), run.state.into(), none(), none(), none()];
    results.chain(run.results.iter().all(|result| result.state != run.state).then(own))
}
