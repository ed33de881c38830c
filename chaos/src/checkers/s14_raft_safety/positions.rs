//! A queen's log indexes satisfy `purged ≤ snapshot ≤ applied ≤ committed ≤ last`, and only `last` may decrease within
//! one process.

use std::collections::BTreeMap;

use super::super::Violation;
use super::violation;
use crate::history::{Evidence, Progress, What};

fn progress(evidence: &Evidence) -> impl Iterator<Item = &Progress> {
    evidence.records.iter().filter_map(|record| if let What::Progress(it) = &record.what { Some(it) } else { None })
}

pub(super) fn in_order(evidence: &Evidence) -> Result<(), Violation> {
    for it in progress(evidence) {
        let known = [it.purged, it.snapshot, Some(it.applied), Some(it.committed), it.last];
        let known: Vec<u64> = known.into_iter().flatten().collect();
        if !known.is_sorted() {
            return Err(violation(format!("a queen's positions are not in order: {it:?}")));
        }
    }
    Ok(())
}

pub(super) fn never_decrease(evidence: &Evidence) -> Result<(), Violation> {
    let mut before: BTreeMap<(u16, u32), &Progress> = BTreeMap::new();
    for it in progress(evidence) {
        let Some(former) = before.insert((it.queen, it.life), it) else { continue };
        let falls = it.applied < former.applied
            || it.committed < former.committed
            || it.purged < former.purged
            || it.snapshot < former.snapshot;
        if falls {
            return Err(violation(format!("a queen's position decreased: first {former:?}, then {it:?}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, progress, sample_with};
    use crate::history::What;

    #[test]
    fn an_applied_index_above_the_commit_index_violates_s14() {
        assert_violates("S14", &sample_with(|sample| sample.add("poll-1", What::Progress(progress(2, 31, 30)))));
    }

    #[test]
    fn a_decreasing_commit_index_violates_s14() {
        assert_violates("S14", &sample_with(|sample| sample.add("poll-1", What::Progress(progress(2, 20, 20)))));
    }
}
