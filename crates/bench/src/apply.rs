//! `antfarm bench apply`: the longest time to apply one log entry, for graph shapes that concentrate work in few
//! entries.

mod shapes;
mod trial;

use std::collections::BTreeMap;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::table::Table;
use antfarm_scheduler::State;
use clap::Args;

use trial::{Measured, Trial};

/// Measure the longest application of one log entry, by graph shape
///
/// Runs the scheduler in this process, without network, disk or replication.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-apply.txt"))]
pub(super) struct Apply {
    /// Graph sizes, separated by commas
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "20000,200000")]
    #[arg(value_parser = clap::value_parser!(u32).range(100..=1_000_000))]
    nodes: Vec<u32>,
    /// The feature level; level 1 has no work budget
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=4))]
    level: u16,
}

impl Apply {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let budget = (self.level > 1).then_some(State::DEFAULT_WORK_BUDGET);
        let mut report: BTreeMap<&str, BTreeMap<u32, Measured>> = BTreeMap::new();
        let mut table = Table::new(&["shape", "nodes", "longest, ms", "total, ms", "entries"]);
        for (name, shape) in [shapes::ALL, shapes::LEVEL_2, shapes::LEVEL_3, shapes::LEVEL_4]
            .into_iter()
            .take(self.level.into())
            .flatten()
        {
            for &nodes in &self.nodes {
                console.progress(&format!("{name}: {nodes}"));
                let measured = Trial::run(*shape, nodes, budget);
                let [longest, total] = [measured.longest_ms, measured.total_ms].map(|ms| format!("{ms:.1}"));
                table.row([(*name).to_owned(), nodes.to_string(), longest, total, measured.entries.to_string()]);
                report.entry(name).or_default().insert(nodes, measured);
            }
        }
        console.end_progress();
        console.result(&report, || table.render())?;
        Ok(Exit::Done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The graph size. It is large enough that test builds do not check the whole state after every entry.
    const NODES: u32 = 1_000;

    #[test]
    fn applying_one_log_entry_costs_at_most_three_times_the_work_budget_for_every_graph_shape() {
        const BUDGET: u32 = 1_000;
        for (name, shape) in shapes::ALL.iter().chain(shapes::LEVEL_2) {
            let measured = Trial::run(*shape, NODES, Some(BUDGET));
            assert!(measured.most_work <= u64::from(3 * BUDGET), "{name}: {measured:?}");
            // Also bound the number of events, to catch work that is not charged to the work budget.
            assert!(measured.most_events < NODES as usize / 2, "{name}: {measured:?}");
        }
    }

    #[test]
    fn the_leaders_rounds_stay_within_the_default_work_budget() {
        for (name, shape) in shapes::LEVEL_3.iter().chain(shapes::LEVEL_4) {
            let measured = Trial::run(*shape, 4 * NODES, Some(State::DEFAULT_WORK_BUDGET));
            assert!(measured.most_work <= u64::from(State::DEFAULT_WORK_BUDGET), "{name}: {measured:?}");
        }
    }

    #[test]
    fn without_a_work_budget_total_work_is_linear_in_the_graph_size() {
        for (name, shape) in shapes::ALL {
            let measured = Trial::run(*shape, NODES, None);
            assert!(measured.total_work <= u64::from(120 * NODES), "{name}: {measured:?}");
        }
    }
}
