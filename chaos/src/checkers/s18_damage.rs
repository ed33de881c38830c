//! S18: a starting queen finds everything that was durable, or refuses to start. It refuses only after damage.

use std::collections::BTreeSet;

use super::Violation;
use super::disks::{self, Disk, Disks};
use super::l1_leader::check_goal;
use crate::history::{Ballot, DiskStep, Evidence, Goal, Span, What};

const PROPERTY: &str = "S18 damage is detected";

/// The time limit from the start of a real process on damaged data to its exit, on a loaded machine.
const REFUSAL_LIMIT_MS: u64 = 15_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut disks = Disks::new();
    let mut excused = BTreeSet::new(); // queens whose disk was damaged or failed since their last start
    for record in &evidence.records {
        if let What::Disk { queen, step, .. } = &record.what {
            match step {
                DiskStep::Found { ballot, log, purged, snapshot } => {
                    excused.remove(queen);
                    let former = disks.get(queen).cloned().unwrap_or_default();
                    let lost = lost(&former, *ballot, log, (*purged).max(*snapshot));
                    if let Some(lost) = lost {
                        return Err(Violation::new(PROPERTY, format!("queen-{queen} started without {lost}")));
                    }
                }
                DiskStep::Refused { why } if !excused.contains(queen) => {
                    let what = format!("queen-{queen} refused to start with an undamaged disk: {why}");
                    return Err(Violation::new(PROPERTY, what));
                }
                DiskStep::Damaged { .. } | DiskStep::Failed { .. } => drop(excused.insert(*queen)),
                DiskStep::Refused { .. }
                | DiskStep::Voted(_)
                | DiskStep::Kept { .. }
                | DiskStep::Truncated { .. }
                | DiskStep::Purged { .. }
                | DiskStep::Snapshot { .. }
                | DiskStep::RolledBack
                | DiskStep::Stalled
                | DiskStep::Resumed => {}
            }
        }
        disks::replay(&mut disks, &record.what);
    }
    check_goal(evidence, Goal::DamageRefused, REFUSAL_LIMIT_MS, PROPERTY)
}

/// Describes durable data that is missing at a start. Ignores a completely empty disk, which S19 checks.
fn lost(former: &Disk, ballot: Option<Ballot>, log: &[Span], compacted: u64) -> Option<String> {
    if ballot.is_none() && log.is_empty() && compacted == 0 {
        return None;
    }
    if former.ballot > ballot {
        return Some(format!("the vote {:?}, and found {ballot:?}", former.ballot));
    }
    let found: BTreeSet<_> = disks::expand_spans(log).collect();
    let mut entries = former.log.iter().map(|(index, term)| crate::history::EntryId { index: *index, term: *term });
    let missing = entries.find(|entry| entry.index > compacted && !found.contains(entry));
    let snapshot = (former.compacted() > compacted).then(|| format!("the snapshot up to index {}", former.compacted()));
    missing.map(|entry| format!("{entry:?}, which had been durable")).or(snapshot)
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{BALLOT, assert_violates, disk, sample_with};
    use crate::history::{Ballot, DiskStep, Goal, Span, What};

    #[test]
    fn running_on_damaged_data_violates_s18() {
        let missed = What::Reached { goal: Goal::DamageRefused, after_ms: None, last_look: String::new() };
        assert_violates("S18", &sample_with(|sample| sample.add("fault-1", missed)));
    }

    fn found(ballot: Option<Ballot>, last: u64) -> crate::history::Evidence {
        sample_with(|sample| {
            let log = vec![Span { term: 2, first: 1, last }];
            sample.add("queen-3", disk(3, DiskStep::Found { ballot, log, purged: 0, snapshot: 0 }));
        })
    }

    #[test]
    fn starting_without_the_last_durable_entry_violates_s18() {
        assert_violates("S18", &found(Some(BALLOT), 29));
    }

    #[test]
    fn starting_without_the_durable_vote_violates_s18() {
        assert_violates("S18", &found(None, 30));
    }

    #[test]
    fn refusing_an_undamaged_disk_violates_s18() {
        assert_violates(
            "S18",
            &sample_with(|sample| sample.add("queen-3", disk(3, DiskStep::Refused { why: "damaged".into() }))),
        );
    }
}
