//! L5: soon after all faults end, every queen reaches the highest index applied until then, using few snapshots.

use std::collections::{BTreeMap, BTreeSet};

use super::Violation;
use crate::history::{Evidence, Phase, What};

const PROPERTY: &str = "L5 catch-up";

/// The time limit for catching up, from the end of all faults. It allows for an election, and for syncing a snapshot or
/// a few thousand entries under load.
const LIMIT_MS: u64 = 10_000;

/// The maximum number of snapshots that one queen process may install after healing.
const MAX_SNAPSHOTS: usize = 2;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let healed = |what: &What| matches!(what, What::Phase { phase: Phase::Healed });
    let Some(place) = evidence.records.iter().position(|record| healed(&record.what)) else { return Ok(()) };
    let (before, after) = evidence.records.split_at(place);
    let wanted =
        before.iter().filter_map(|record| applied(&record.what)).map(|(_, applied)| applied).max().unwrap_or(0);
    let healed_at = after[0].at_us;
    let mut caught_up = BTreeMap::new();
    let mut snapshots: BTreeMap<(u16, u32), usize> = BTreeMap::new();
    for record in after {
        if let Some((queen, _)) = applied(&record.what).filter(|(_, applied)| *applied >= wanted) {
            caught_up.entry(queen).or_insert(record.at_us);
        }
        let What::Installed { queen, life, last } = &record.what else { continue };
        let number = snapshots.entry((*queen, *life)).or_default();
        *number += 1;
        if *number > MAX_SNAPSHOTS {
            let what = format!(
                "after the end of all faults queen-{queen} (life {life}) was sent {number} snapshots, the last one up to {last}"
            );
            return Err(Violation::new(PROPERTY, what));
        }
    }
    let ended_at = after.last().map_or(healed_at, |record| record.at_us);
    for queen in members(evidence) {
        let lasted_us = caught_up.get(&queen).unwrap_or(&ended_at) - healed_at;
        if lasted_us > LIMIT_MS * 1_000 {
            let what = format!(
                "{} ms after the end of all faults queen-{queen} was still before index {wanted}",
                lasted_us / 1_000
            );
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// The ids of the queens that are members at the end of the run, after all replacements.
fn members(evidence: &Evidence) -> BTreeSet<u16> {
    let mut members: BTreeSet<u16> = (1..=evidence.plan().map_or(0, |plan| plan.queens)).collect();
    for record in &evidence.records {
        if let What::Replaced { queen, successor } = &record.what {
            members.remove(queen);
            members.insert(*successor);
        }
    }
    members
}

fn applied(what: &What) -> Option<(u16, u64)> {
    if let What::Position { queen, applied, .. } = what { Some((*queen, *applied)) } else { None }
}

#[cfg(test)]
mod tests {
    use super::{LIMIT_MS, MAX_SNAPSHOTS};
    use crate::checkers::sample::{assert_violates, position, sample_with};
    use crate::history::{Phase, What};

    #[test]
    fn a_queen_that_catches_up_late_violates_l5() {
        assert_violates(
            "L5",
            &sample_with(|sample| {
                sample.add("nemesis", What::Phase { phase: Phase::Healed });
                sample.add("poll", position(1, 30));
                sample.add("poll", position(2, 30));
                sample.wait_ms(LIMIT_MS + 1);
                sample.add("poll", position(3, 30));
            }),
        );
    }

    #[test]
    fn the_successor_of_a_replaced_queen_must_catch_up_in_its_place() {
        let caught_up = |third| {
            sample_with(|sample| {
                sample.add("fault-1", What::Replaced { queen: 3, successor: 4 });
                sample.add("nemesis", What::Phase { phase: Phase::Healed });
                for queen in [1, 2, third] {
                    sample.add("poll", position(queen, 30));
                }
                sample.wait_ms(LIMIT_MS + 1);
                sample.add("poll", position(1, 30));
            })
        };
        assert!(super::check(&caught_up(4)).is_ok());
        assert_violates("L5", &caught_up(3));
    }

    #[test]
    fn too_many_snapshot_installs_violate_l5() {
        assert_violates(
            "L5",
            &sample_with(|sample| {
                sample.add("nemesis", What::Phase { phase: Phase::Healed });
                for last in 0..=MAX_SNAPSHOTS {
                    sample.add("inside", What::Installed { queen: 3, life: 1, last: last as u64 });
                }
            }),
        );
    }
}
