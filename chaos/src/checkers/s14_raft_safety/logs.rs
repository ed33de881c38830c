//! All queens apply the same entry at each index, and logs that share an entry share all earlier ones.

use std::collections::BTreeMap;

use super::super::Violation;
use super::super::disks::{self, Disk, Disks};
use super::violation;
use crate::history::{DiskStep, Evidence, What};

/// Checks Raft's state machine safety: all queens apply the same entry at each index.
pub(super) fn one_entry_at_an_index(evidence: &Evidence) -> Result<(), Violation> {
    let mut applied = BTreeMap::new();
    for record in &evidence.records {
        let What::Applied { queen, index, term, digest, .. } = &record.what else { continue };
        let (first, known, known_digest) = *applied.entry(*index).or_insert((*queen, *term, digest.as_str()));
        if (known, known_digest) != (*term, digest) {
            let what = format!(
                "at index {index} queen-{queen} applied entry {digest} of term {term}, and queen-{first} {known_digest} of term {known}"
            );
            return Err(violation(what));
        }
    }
    Ok(())
}

/// Checks Raft's log matching property whenever a queen starts, and at the end of the history.
pub(super) fn match_each_other(evidence: &Evidence) -> Result<(), Violation> {
    let mut disks = Disks::new();
    for record in &evidence.records {
        disks::replay(&mut disks, &record.what);
        if matches!(record.what, What::Disk { step: DiskStep::Found { .. }, .. }) {
            all_match(&disks)?;
        }
    }
    all_match(&disks)
}

fn all_match(disks: &Disks) -> Result<(), Violation> {
    for (one, left) in disks {
        for (other, right) in disks.range(one + 1..) {
            if let Some(index) = mismatch(left, right) {
                let what = format!(
                    "the logs of queen-{one} and queen-{other} differ at index {index}, but agree at a later one"
                );
                return Err(violation(what));
            }
        }
    }
    Ok(())
}

/// The highest index at which two logs differ although they share a later entry.
fn mismatch(left: &Disk, right: &Disk) -> Option<u64> {
    let mut agree = false;
    for (index, term) in left.log.iter().rev() {
        match right.log.get(index) {
            Some(other) if other == term => agree = true,
            Some(_) if agree => return Some(*index),
            Some(_) | None => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, disk, sample_with};
    use crate::history::{DiskStep, Span, What};

    #[test]
    fn applying_different_entries_at_one_index_violates_s14() {
        assert_violates(
            "S14",
            &sample_with(|sample| {
                let digest = "another entry".into();
                sample.add("queen-2", What::Applied { queen: 2, life: 1, index: 30, term: 2, digest });
            }),
        );
    }

    #[test]
    fn logs_that_differ_before_a_shared_entry_violate_s14() {
        assert_violates(
            "S14",
            &sample_with(|sample| {
                let entries = vec![Span { term: 1, first: 40, last: 40 }, Span { term: 2, first: 41, last: 41 }];
                sample.add("queen-2", disk(2, DiskStep::Kept { entries }));
                let entries = vec![Span { term: 2, first: 40, last: 41 }];
                sample.add("queen-3", disk(3, DiskStep::Kept { entries }));
            }),
        );
    }
}
