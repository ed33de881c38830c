//! `antfarm bench growth`: how the cost of a unit of work changes with the size of a list or of the waiting work.

mod cases;
mod contents;
mod restored;
mod trial;

use std::collections::BTreeMap;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::{Exit, Stop};
use antfarm_cli_support::runtime;
use antfarm_cli_support::table::Table;
use antfarm_model::Order;
use anyhow::Context;
use clap::Args;
use clap::builder::PossibleValuesParser;
use serde::Serialize;

use super::cluster::{Shape, Target};
use super::range::Range;
use cases::{CASES, Case};
use trial::Trial;

/// Measure how costs grow with the size of the state
///
/// Each case fills two local clusters, one with ten times as much as the other, and alternates between them. It reads
/// a whole list, or runs a chain or restarts a forager beside work that waits, and compares the queens' CPU time.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-growth.txt"))]
pub(super) struct Growth {
    /// The cases to run [default: all]
    #[arg(value_name = "CASE", value_parser = PossibleValuesParser::new(CASES.iter().map(|case| case.name)))]
    cases: Vec<String>,
    /// The smaller size [default: depends on the case]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    size: Option<u32>,
    /// The larger size, as a multiple of the smaller one
    #[arg(long, value_name = "F", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    factor: u32,
    /// Schedule in the fair order
    #[arg(long)]
    fair: bool,
    /// Use TLS and tokens
    #[arg(long)]
    secure: bool,
    /// Number of runs
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
}

#[derive(Debug, Serialize)]
struct Report {
    secure: bool,
    fair: bool,
    cases: BTreeMap<&'static str, Comparison>,
}

#[derive(Debug, Serialize)]
struct Comparison {
    unit: &'static str,
    small: Cost,
    large: Cost,
    /// The cost per unit at the larger size divided by that at the smaller one, for each pair of consecutive runs.
    ratio: Range,
}

#[derive(Debug, Serialize)]
struct Cost {
    size: u32,
    cpu_us_per_unit: Range,
}

impl Growth {
    pub(super) fn run(&self, target: &Target, console: &Console) -> anyhow::Result<Exit> {
        if self.fair && target.binary.is_some() && !self.secure {
            return Err(Stop::usage("--fair with --binary needs --secure: otherwise that build gets default settings"));
        }
        let mut report = Report { secure: self.secure, fair: self.fair, cases: BTreeMap::new() };
        for case in CASES.iter().filter(|case| self.cases.is_empty() || self.cases.iter().any(|it| it == case.name)) {
            console.progress(case.name);
            let comparison = runtime::block_on(Box::pin(self.compare(case, target)));
            report.cases.insert(case.name, comparison.with_context(|| format!("the case {} failed", case.name))?);
        }
        console.end_progress();
        console.result(&report, || report.text())?;
        Ok(Exit::Done)
    }

    async fn compare(&self, case: &'static Case, target: &Target) -> anyhow::Result<Comparison> {
        let sizes = [1, self.factor].map(|factor| factor * self.size.unwrap_or(case.size));
        let order = if self.fair { Order::Fair } else { Order::Deadline };
        let shape = Shape { secure: self.secure, order, ..Shape::default() };
        let mut large = Trial::start(case, sizes[1], shape, target).await?;
        let mut small = Trial::start(case, sizes[0], shape, target).await?;
        let mut pairs = Vec::new();
        for _ in 0..self.runs {
            pairs.push([small.cpu_us_per_unit().await?, large.cpu_us_per_unit().await?]);
        }
        tokio::try_join!(small.stop(), large.stop())?;
        let cost = |at: usize| Cost { size: sizes[at], cpu_us_per_unit: Range::of(pairs.iter().map(|pair| pair[at])) };
        let ratio = Range::of(pairs.iter().map(|[small, large]| large / small));
        Ok(Comparison { unit: case.work.unit(), small: cost(0), large: cost(1), ratio })
    }
}

impl Report {
    fn text(&self) -> String {
        let mut table =
            Table::new(&["case", "unit", "small", "microseconds", "large", "microseconds", "ratio", "range"]);
        for (name, Comparison { unit, small, large, ratio }) in &self.cases {
            let costs = [small, large].map(|it| [it.size.to_string(), format!("{:.2}", it.cpu_us_per_unit.median)]);
            let ratios = [format!("{:.2}", ratio.median), format!("{:.2}–{:.2}", ratio.min, ratio.max)];
            table.row([[*name, *unit].map(str::to_owned)].into_iter().chain(costs).chain([ratios]).flatten());
        }
        table.render()
    }
}
