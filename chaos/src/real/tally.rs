//! Counts the faults, operations, attempts and elections of runs.

use std::collections::BTreeMap;
use std::fmt;

use super::coverage;
use super::occurrence::occurrences;
use crate::checkers::Agreement;
use crate::history::{Call, Evidence, FaultKind, LineKind, What};

/// Counts for one run, or totals for several.
#[derive(Debug, Default)]
pub(super) struct Tally {
    runs: u64,
    /// The number of confirmed faults of each kind.
    faults: BTreeMap<FaultKind, u64>,
    /// The number of distinct graphs whose submission was acknowledged.
    submissions: u64,
    /// The number of client requests.
    operations: u64,
    /// The number of `Start` lines in the ledger.
    attempts: u64,
    elections: u64,
    /// How many graphs the two linearizability checks covered.
    orders: Agreement,
    /// The evidence for the properties of the workloads and repairs.
    covered: BTreeMap<String, usize>,
}

impl Tally {
    /// Counts the contents of one history.
    pub(super) fn of(evidence: &Evidence, orders: Agreement) -> Self {
        let mut tally = Self { runs: 1, operations: evidence.ops.len() as u64, orders, ..Self::default() };
        for fault in occurrences(evidence) {
            *tally.faults.entry(fault.kind).or_default() += u64::from(fault.confirmed_by.is_some());
        }
        let acknowledged = evidence.succeeded().filter_map(|success| match &success.op.call {
            Call::Submit { graph } => Some(&graph.id),
            Call::SubmitWorkflow { .. }
            | Call::Retry { .. }
            | Call::Conflict { .. }
            | Call::Cancel { .. }
            | Call::CancelWith { .. }
            | Call::Answer { .. }
            | Call::Read { .. }
            | Call::Decide { .. } => None,
        });
        tally.submissions = acknowledged.collect::<std::collections::BTreeSet<_>>().len() as u64;
        tally.attempts = evidence.ledger.iter().filter(|line| line.event == LineKind::Start).count() as u64;
        tally.elections =
            evidence.records.iter().filter(|record| matches!(record.what, What::Leads { .. })).count() as u64;
        tally.covered = coverage::counts(evidence).into_iter().collect();
        tally
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.runs += other.runs;
        for (kind, number) in &other.faults {
            *self.faults.entry(*kind).or_default() += number;
        }
        self.submissions += other.submissions;
        self.operations += other.operations;
        self.attempts += other.attempts;
        self.elections += other.elections;
        self.orders.graphs += other.orders.graphs;
        self.orders.witnessed += other.orders.witnessed;
        for (subject, number) in &other.covered {
            *self.covered.entry(subject.clone()).or_default() += number;
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults: Vec<String> = self.faults.iter().map(|(kind, number)| format!("{number} {kind}")).collect();
        write!(
            f,
            "{} runs, faults: {}, {} submissions, {} operations, {} attempts, {} elections, \
             orders found for {} graphs and confirmed by the log for {}",
            self.runs,
            faults.join(" + "),
            self.submissions,
            self.operations,
            self.attempts,
            self.elections,
            self.orders.graphs,
            self.orders.witnessed
        )?;
        self.covered.iter().try_for_each(|(subject, number)| write!(f, ", {number} {subject}"))
    }
}
