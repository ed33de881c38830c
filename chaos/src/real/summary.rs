//! The results of a session by kind of fault.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_report::{Distribution, Spread, Table, format_ms};

use super::occurrence::Occurrence;
use crate::history::FaultKind;

/// The counts for each kind of fault, over all runs.
#[derive(Debug, Default)]
pub(super) struct Summary(BTreeMap<FaultKind, Row>);

#[derive(Debug, Default)]
struct Row {
    /// Why this machine cannot inject the fault.
    not_run: Option<String>,
    injected: usize,
    confirmed: usize,
    /// The number of runs in which the fault was confirmed at least once.
    confirmed_runs: usize,
    /// The number of runs that contained the fault and violated a property.
    violations: usize,
    gaps: Vec<Duration>,
}

impl Summary {
    /// Adds a table row for a kind of fault, even if no run injects it.
    pub(super) fn plan(&mut self, kind: FaultKind, not_run: Option<String>) {
        self.0.entry(kind).or_default().not_run = not_run;
    }

    pub(super) fn add_run(&mut self, faults: &[Occurrence], is_violated: bool) {
        for kind in faults.iter().map(|fault| fault.kind).collect::<BTreeSet<_>>() {
            let row = self.0.entry(kind).or_default();
            let injected = faults.iter().filter(|fault| fault.kind == kind);
            let confirmed = injected.clone().filter(|fault| fault.confirmed_by.is_some());
            row.injected += injected.count();
            row.confirmed += confirmed.clone().count();
            row.confirmed_runs += confirmed.clone().take(1).count();
            row.violations += usize::from(is_violated);
            row.gaps.extend(confirmed.filter_map(Occurrence::gap_length));
        }
    }

    pub(super) fn table(&self) -> Table {
        let titles =
            vec!["Fault", "Injected", "Confirmed", "Confirmed runs", "Violations", "Median write gap", "Longest"];
        let rows = self.0.iter().map(|(kind, row)| {
            let mut cells = vec![kind.to_string()];
            if let Some(reason) = &row.not_run {
                cells.push(format!("not run: {}", reason.replace(['|', '\n'], " ")));
            } else {
                cells.extend([row.injected, row.confirmed, row.confirmed_runs, row.violations].map(|n| n.to_string()));
                cells
                    .extend(Spread::of(&row.gaps).iter().flat_map(|gaps| [gaps.median_ms, gaps.max_ms]).map(format_ms));
            }
            cells.resize(titles.len(), String::new());
            cells
        });
        Table { rows: rows.collect(), titles }
    }

    pub(super) fn markdown(&self) -> String {
        let Table { titles, rows } = self.table();
        let head = [titles.join(" | "), format!("---{}", " | ---:".repeat(titles.len() - 1))];
        let lines = head.into_iter().chain(rows.iter().map(|row| row.join(" | ")));
        lines.map(|line| format!("| {line} |")).collect::<Vec<_>>().join("\n")
    }

    pub(super) fn gaps(&self) -> Distribution {
        let measured = self.0.iter().filter(|(_, row)| !row.gaps.is_empty());
        Distribution {
            series: measured.map(|(kind, row)| (kind.to_string(), row.gaps.clone())).collect(),
            budget: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_table_distinguishes_confirmed_faults_unconfirmed_faults_and_faults_not_run() {
        let fault = |kind, is_confirmed: bool| Occurrence {
            kind,
            on: String::new(),
            time: Duration::ZERO..Duration::ZERO,
            confirmed_by: is_confirmed.then(String::new),
            gap: Some(Duration::ZERO..Duration::from_secs(2)),
        };
        let mut summary = Summary::default();
        summary.plan(FaultKind::PowerLoss, Some("needs FUSE".into()));
        summary.add_run(&[fault(FaultKind::Kill, true), fault(FaultKind::Kill, true)], false);
        summary.add_run(&[fault(FaultKind::Kill, false), fault(FaultKind::Stop, false)], true);
        assert_eq!(
            summary.markdown().lines().skip(2).collect::<Vec<_>>(),
            [
                "| kill | 3 | 2 | 1 | 1 | 2.00 s | 2.00 s |",
                "| stop | 1 | 0 | 0 | 1 |  |  |",
                "| power-loss | not run: needs FUSE |  |  |  |  |  |",
            ]
        );
    }
}
