//! Reconstructs each queen's durable state by replaying its disk records.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Ballot, Claim, DiskStep, EntryId, Evidence, Span, What};

/// The durable state of one queen.
#[derive(Debug, Clone, Default)]
pub(super) struct Disk {
    pub(super) ballot: Option<Ballot>,
    /// The term of each entry by its index.
    pub(super) log: BTreeMap<u64, u64>,
    pub(super) purged: u64,
    pub(super) snapshot: u64,
    /// Every ballot that was ever durable.
    pub(super) ballots: BTreeSet<Ballot>,
    /// Every entry that was ever durable.
    pub(super) entries: BTreeSet<EntryId>,
}

/// The disks of all queens that have disk records, by queen id.
pub(super) type Disks = BTreeMap<u16, Disk>;

/// The Raft configurations of a history, each a set of voter ids.
pub(super) type Configurations = BTreeSet<BTreeSet<u16>>;

/// Applies a record to `disks`, if it is a disk record.
pub(super) fn replay(disks: &mut Disks, what: &What) {
    if let What::Disk { queen, step, .. } = what {
        disks.entry(*queen).or_default().apply(step);
    }
}

/// Returns the queen, the claim and the queen's disk for a `Claim` record. `None` for other records, or if the queen
/// has no disk records.
pub(super) fn claim<'a>(disks: &'a Disks, what: &'a What) -> Option<(u16, &'a Claim, &'a Disk)> {
    let What::Claim { queen, claim, .. } = what else { return None };
    Some((*queen, claim, disks.get(queen)?))
}

/// Expands spans into single entries.
pub(super) fn expand_spans(spans: &[Span]) -> impl Iterator<Item = EntryId> {
    spans.iter().flat_map(|span| (span.first..=span.last).map(|index| EntryId { index, term: span.term }))
}

/// The initial set of voters and every set that was recorded.
pub(super) fn all_configurations(evidence: &Evidence) -> Configurations {
    let first = evidence.plan().map(|plan| (1..=plan.queens).collect());
    let seen = evidence.records.iter().filter_map(|record| {
        if let What::Members { membership, .. } = &record.what { Some(membership.voters.iter().cloned()) } else { None }
    });
    first.into_iter().chain(seen.flatten()).collect()
}

/// Whether a quorum of any configuration holds an entry. The configuration in effect is unknown, because a leader uses
/// a new configuration as soon as it is appended, before the history records it.
pub(super) fn is_on_a_quorum(disks: &Disks, voters: &Configurations, entry: EntryId) -> bool {
    let holds = |voter: &&u16| disks.get(voter).is_some_and(|disk| disk.holds(entry));
    voters.is_empty() || voters.iter().any(|set| set.iter().filter(holds).count() > set.len() / 2)
}

impl Disk {
    fn apply(&mut self, step: &DiskStep) {
        match step {
            DiskStep::Found { ballot, log, purged, snapshot } => {
                (self.ballot, self.purged, self.snapshot) = (*ballot, *purged, *snapshot);
                self.ballots.extend(*ballot);
                self.log.clear();
                self.append(log);
            }
            DiskStep::Voted(ballot) => {
                self.ballot = Some(*ballot);
                self.ballots.insert(*ballot);
            }
            DiskStep::Kept { entries } => self.append(entries),
            DiskStep::Truncated { after } => drop(self.log.split_off(&(after + 1))),
            DiskStep::Purged { upto } => {
                self.purged = self.purged.max(*upto);
                self.log = self.log.split_off(&(upto + 1));
            }
            DiskStep::Snapshot { last } => self.snapshot = self.snapshot.max(last.index),
            DiskStep::RolledBack => (self.log, self.purged, self.snapshot) = (BTreeMap::new(), 0, 0),
            DiskStep::Refused { .. }
            | DiskStep::Failed { .. }
            | DiskStep::Stalled
            | DiskStep::Resumed
            | DiskStep::Damaged { .. } => {}
        }
    }

    fn append(&mut self, spans: &[Span]) {
        for entry in expand_spans(spans) {
            self.log.insert(entry.index, entry.term);
            self.entries.insert(entry);
        }
    }

    /// The last index that is covered by the snapshot or was purged.
    pub(super) fn compacted(&self) -> u64 {
        self.snapshot.max(self.purged)
    }

    /// Whether the disk holds an entry, in its log or its snapshot.
    pub(super) fn holds(&self, entry: EntryId) -> bool {
        entry.index <= self.compacted() || self.log.get(&entry.index) == Some(&entry.term)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaying_disk_records_applies_appends_truncations_and_purges() {
        let mut disk = Disk::default();
        let kept = |term, first, last| DiskStep::Kept { entries: vec![Span { term, first, last }] };
        for step in [kept(1, 1, 9), DiskStep::Truncated { after: 6 }, kept(2, 7, 8), DiskStep::Purged { upto: 3 }] {
            disk.apply(&step);
        }
        assert_eq!(disk.log, [(4, 1), (5, 1), (6, 1), (7, 2), (8, 2)].into());
        assert!(disk.holds(EntryId { index: 2, term: 1 }) && disk.holds(EntryId { index: 7, term: 2 }));
        assert!(!disk.holds(EntryId { index: 7, term: 1 }) && !disk.holds(EntryId { index: 9, term: 1 }));
        assert!(disk.entries.contains(&EntryId { index: 9, term: 1 }));
    }
}
