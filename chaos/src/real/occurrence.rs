//! The faults and acknowledged writes of a history, as intervals of time.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use antfarm_report::{Write, longest_gap};

use crate::history::{Call, Evidence, FaultKind, Outcome, Record, What};

/// One fault that was injected.
#[derive(Debug)]
pub(super) struct Occurrence {
    pub(super) kind: FaultKind,
    pub(super) on: String,
    pub(super) time: Range<Duration>,
    pub(super) confirmed_by: Option<String>,
    /// The longest write gap (a time in which no submission was acknowledged) that overlaps the fault.
    pub(super) gap: Option<Range<Duration>>,
}

impl Occurrence {
    pub(super) fn gap_length(&self) -> Option<Duration> {
        self.gap.as_ref().map(|gap| gap.end.saturating_sub(gap.start))
    }
}

/// All faults of a history, in order.
pub(super) fn occurrences(evidence: &Evidence) -> Vec<Occurrence> {
    let mut faults = BTreeMap::new();
    for record in &evidence.records {
        if let What::FaultOn { fault, kind, on, confirmed_by } = &record.what {
            let (on, time, confirmed_by) = (on.clone(), at(record)..at(record), confirmed_by.clone());
            faults.insert(fault, Occurrence { kind: *kind, on, time, confirmed_by, gap: None });
        } else if let What::FaultOff { fault, confirmed_by } = &record.what
            && let Some(fault) = faults.get_mut(fault)
        {
            fault.time.end = at(record);
            fault.confirmed_by = confirmed_by.clone().or(fault.confirmed_by.take());
        }
    }
    let writes = writes(evidence);
    faults.into_values().map(|fault| Occurrence { gap: longest_gap(&writes, &fault.time), ..fault }).collect()
}

/// The acknowledged submissions of new graphs, each with the time at which its client began to wait. A wait starts at
/// the client's first submission since its previous acknowledged one.
pub(super) fn writes(evidence: &Evidence) -> Vec<Write> {
    let (mut waiting_since, mut acknowledged, mut writes) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
    for op in &evidence.ops {
        let Call::Submit { graph } = &op.call else { continue };
        if acknowledged.contains(&graph.id) {
            continue;
        }
        let sent = *waiting_since.entry(&op.client).or_insert_with(|| at(&evidence.records[op.invoked]));
        if let Some((returned, Outcome::Ok { .. })) = &op.returned {
            writes.push(Write { sent, acked: at(&evidence.records[*returned]) });
            waiting_since.remove(&op.client);
            acknowledged.insert(&graph.id);
        }
    }
    // If a client stopped while waiting, assume that its wait ended with the next acknowledgement to any client.
    for sent in waiting_since.into_values() {
        let next = writes.iter().map(|write| write.acked).filter(|acked| *acked > sent).min();
        writes.extend(next.map(|acked| Write { sent, acked }));
    }
    writes
}

pub(super) fn at(record: &Record) -> Duration {
    Duration::from_micros(record.at_us)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::real::closing::fresh_graph;

    #[test]
    fn a_write_gap_includes_abandoned_submissions_and_is_not_ended_by_a_resubmission() {
        let submit = |op, id| What::Invoke { op, queen: 1, call: Call::Submit { graph: fresh_graph(id) } };
        let ok = |op| What::Ok { op, status: 200, index: 0, life: None, graph: None };
        let history = [
            submit(0, "before"),
            ok(0),
            What::FaultOn { fault: 1, kind: FaultKind::Kill, on: "queen-1".into(), confirmed_by: None },
            submit(1, "abandoned"),
            What::Info { op: 1, why: "refused".into() },
            submit(2, "before"),
            ok(2),
            What::FaultOff { fault: 1, confirmed_by: Some("a new pid".into()) },
            submit(3, "after"),
            ok(3),
        ];
        let records = (0..).zip(history).map(|(seq, what)| Record { at_us: seq, by: "client".into(), seq, what });
        let faults = occurrences(&Evidence::new(records.collect(), Vec::new()));
        assert_eq!(faults[0].gap, Some(Duration::from_micros(3)..Duration::from_micros(9)));
        assert_eq!(faults[0].confirmed_by.as_deref(), Some("a new pid"));
    }
}
