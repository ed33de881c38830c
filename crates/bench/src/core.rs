//! `antfarm bench core`: the cost of one assignment in the pure scheduler, as the state grows.

mod features;
mod fixture;
mod memory;
mod sizes;
mod snapshot;
mod submission;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Exit;
use antfarm_cli_support::table::Table;
use clap::Args;
use serde::Serialize;

use super::range::Range;
use features::{Comparison, Features};
use fixture::Size;
pub(super) use fixture::{name, registration};
pub(super) use memory::linked;
use snapshot::Costs;

/// The baseline state size. Each series of measurements varies one field and keeps the others.
const BASELINE: Size = Size { nodes: 10_000, foragers: 8, graphs: 1, tools: 1, history: 0 };

/// Measure the pure scheduler, in this process
///
/// Measures the time to decide and apply one assignment and one result as the numbers of ready nodes, foragers, graphs,
/// tools and finished nodes grow. Also measures memory per open node and the cost of snapshots and submissions. Uses no
/// network, disk or replication.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/bench-core.txt"))]
pub(super) struct Core {
    /// Number of runs
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
    /// Maximum number of open or finished nodes; foragers and graphs go up to 1/100 of it, tools to 1/1000
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1_000..=4_000_000))]
    nodes: u32,
    /// Number of tools with limits, in the comparison with a plain run
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(2..=10_000))]
    limited_tools: u32,
    /// Number of schedules, in the same comparison
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    schedules: u32,

    /// Number of foragers and of distinct resource requests, in the same comparison [default: 1/1000 of --nodes]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    sizes: Option<u32>,
}

/// The benchmark's results. The two `_ns` maps are keyed by the varied dimension, and then by its value.
#[derive(Debug, Serialize)]
struct Report {
    /// The time to decide and apply one assignment.
    cost_ns: BTreeMap<&'static str, BTreeMap<u32, Range>>,
    /// The time to apply one result.
    end_ns: BTreeMap<&'static str, BTreeMap<u32, Range>>,
    bytes_per_open_node: u64,
    /// The memory per open node, according to the scheduler's own count (the metric `antfarm_state_bytes`).
    counted_bytes_per_open_node: u64,
    snapshot: Costs,
    /// The cost of submitting one large graph, by shape.
    submission: BTreeMap<&'static str, submission::Costs>,
    /// The cost per node with each feature in use, compared with a run without the feature.
    features: BTreeMap<String, Comparison>,
}

impl Core {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        console.progress("memory");
        let memory = memory::of_open_nodes(self.nodes)?; // measure first, before freed memory can be reused
        console.progress("snapshot");
        let mut report = Report {
            cost_ns: BTreeMap::new(),
            end_ns: BTreeMap::new(),
            bytes_per_open_node: memory.resident,
            counted_bytes_per_open_node: memory.counted,
            snapshot: snapshot::measure(self.nodes),
            submission: submission::measure(self.nodes),
            features: BTreeMap::new(),
        };
        let few = self.nodes / 100;
        let grown = [
            ("nodes", sizes(1_000, self.nodes, |nodes| Size { nodes, ..BASELINE })),
            ("foragers", sizes(3, few, |foragers| Size { foragers, ..BASELINE })),
            // "graphs" keeps at least ten nodes per graph. In "graphs of one node", every assignment starts a new
            // graph.
            ("graphs", sizes(1, few, |graphs| Size { graphs, nodes: BASELINE.nodes.max(graphs * 10), ..BASELINE })),
            ("graphs of one node", sizes(1_000, few, |graphs| Size { graphs, nodes: graphs, ..BASELINE })),
            ("tools", sizes(1, few / 10, |tools| Size { tools, ..BASELINE })),
            ("history", sizes(1_000, self.nodes, |history| Size { history, ..BASELINE })),
        ];
        for (what, sizes) in grown {
            for (number, size) in sizes {
                console.progress(&format!("{what}: {number}"));
                let costs: Vec<fixture::Cost> = (0..self.runs).map(|_| fixture::measure(size)).collect();
                let assignment = Range::of(costs.iter().map(|cost| cost.assignment_ns));
                let end = Range::of(costs.iter().map(|cost| cost.end_ns));
                report.cost_ns.entry(what).or_default().insert(number, assignment);
                report.end_ns.entry(what).or_default().insert(number, end);
            }
        }
        let (tools, schedules) = (self.limited_tools, self.schedules);
        let both = Features { tools, limited: true, schedules };
        let compared = [
            (format!("{tools} limited tools"), Features { schedules: 0, ..both }),
            (format!("{schedules} schedules"), Features { limited: false, ..both }),
            (format!("{tools} limited tools and {schedules} schedules"), both),
        ];
        for (what, features) in compared {
            console.progress(&what);
            report.features.insert(what, features::compare(features, self.runs));
        }
        console.progress("sizes");
        report.features.extend(sizes::compare(self.sizes.unwrap_or(self.nodes / 1_000), self.runs));
        console.end_progress();
        console.result(&report, || report.text())?;
        Ok(Exit::Done)
    }
}

/// Calls `size` with `least`, `most` and each power of ten between them. Returns each number with its `Size`.
fn sizes(least: u32, most: u32, size: impl Fn(u32) -> Size) -> Vec<(u32, Size)> {
    let powers = (0..=u32::MAX.ilog10()).map(|power| 10_u32.pow(power));
    let between = powers.filter(|number| (least + 1..most).contains(number));
    let all = std::iter::once(least).chain(between).chain((most > least).then_some(most));
    all.map(|number| (number, size(number))).collect()
}

impl Report {
    fn text(&self) -> String {
        let mut table = Table::new(&["", "number", "assignment, ns", "range", "end, ns", "range"]);
        for (what, costs) in &self.cost_ns {
            for (number, cost) in costs {
                let end = self.end_ns[what][number];
                let range = |spread: &Range| format!("{:.0}–{:.0}", spread.min, spread.max);
                table.row([
                    (*what).to_owned(),
                    number.to_string(),
                    format!("{:.0}", cost.median),
                    range(cost),
                    format!("{:.0}", end.median),
                    range(&end),
                ]);
            }
        }
        let mut text = table.render();
        let Self { bytes_per_open_node, counted_bytes_per_open_node: counted, snapshot, .. } = self;
        write!(
            text,
            "\nOpen node: {bytes_per_open_node} bytes resident, {counted} counted\n\
             Snapshot: {:.0} µs to start, {:.0} ms to write {} bytes, {:.0} ms to load\n\
             During the snapshot: longest apply {:.1} ms, graph removal {:.1} ms\n",
            snapshot.begin_us,
            snapshot.write_ms,
            snapshot.bytes,
            snapshot.load_ms,
            snapshot.longest_apply_ms,
            snapshot.removal_ms,
        )
        .expect("a String takes all");
        for (shape, cost) in &self.submission {
            let submission::Costs { read_ms, apply_ms } = cost;
            writeln!(text, "Submission ({shape}): {read_ms:.0} ms to parse, {apply_ms:.2} ms to apply")
                .expect("a String takes all");
        }
        for (what, Comparison { plain_ns, with_ns, ratio }) in &self.features {
            writeln!(
                text,
                "With {what}: {:.2} times the cost per node ({:.2}–{:.2}), {:.0} ns against {:.0} ns",
                ratio.median, ratio.min, ratio.max, with_ns.median, plain_ns.median
            )
            .expect("a String takes all");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn benchmark_sizes_are_the_minimum_the_maximum_and_the_powers_of_ten_between_them() {
        let numbers =
            |least, most| sizes(least, most, |nodes| Size { nodes, ..BASELINE }).into_iter().map(|(number, _)| number);
        assert!(numbers(3, 10_000).eq([3, 10, 100, 1_000, 10_000]));
        assert!(numbers(1_000, 1_000).eq([1_000]));
    }

    #[test]
    fn measuring_a_small_cluster_yields_nonzero_assignment_and_result_costs() {
        let cost = fixture::measure(Size { nodes: 1_000, foragers: 3, graphs: 4, tools: 5, history: 500 });
        assert!(cost.assignment_ns > 0.0 && cost.end_ns > 0.0, "{cost:?}");
    }
}
