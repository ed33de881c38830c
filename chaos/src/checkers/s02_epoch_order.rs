//! S2: the epoch of a Raft identity and a forager's highest seen epoch never decrease, even across restarts. Terms never
//! decrease along the log.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Evidence, Progress, QueenStatus, What, split_identity};

const PROPERTY: &str = "S2 epoch order";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    epochs_never_decrease(evidence)?;
    log_terms_never_decrease(evidence)
}

fn epochs_never_decrease(evidence: &Evidence) -> Result<(), Violation> {
    let mut highest: BTreeMap<String, u64> = BTreeMap::new();
    let mut identities = BTreeMap::new(); // the Raft identity of each queen process
    let mut losses = Vec::new();
    for record in &evidence.records {
        if let What::Disk { queen, life, .. } = &record.what {
            identities.insert((split_identity(*queen).0, *life), *queen);
        }
        if let What::Wiped { queen, life } = &record.what {
            losses.push((*queen, *life));
        }
        let name = |queen: &u16, life: &u32| {
            let name = format!("queen-{}", identities.get(&(*queen, *life)).unwrap_or(queen));
            match losses.iter().rfind(|(wiped, since)| wiped == queen && since <= life) {
                Some((_, since)) => format!("{name} with the disk of life {since}"),
                None => name,
            }
        };
        let (who, epoch) = if let What::Status(QueenStatus { queen, life, epoch, .. }) = &record.what {
            (name(queen, life), *epoch)
        } else if let What::Learnt { forager, epoch, .. } = &record.what {
            (forager.clone(), *epoch)
        } else if let What::Progress(Progress { queen, life, term, .. }) = &record.what {
            (format!("the vote of {}", name(queen, life)), *term)
        } else {
            continue;
        };
        let seen = highest.entry(who.clone()).or_default();
        if epoch < *seen {
            let what = format!("{who} is in epoch {epoch} after it was in epoch {seen}");
            return Err(Violation::new(PROPERTY, what));
        }
        *seen = epoch;
    }
    Ok(())
}

/// Checks that terms never decrease along the applied entries. S14 checks that queens agree on those entries.
fn log_terms_never_decrease(evidence: &Evidence) -> Result<(), Violation> {
    let applied = evidence.records.iter().filter_map(|record| {
        if let What::Applied { index, term, .. } = &record.what { Some((*index, *term)) } else { None }
    });
    let terms: Vec<(u64, u64)> = applied.collect::<BTreeMap<u64, u64>>().into_iter().collect();
    let falls = terms.windows(2).find(|pair| pair[0].1 > pair[1].1);
    falls.map_or(Ok(()), |pair| {
        let what = format!(
            "the entry at index {} has term {}, and the one at {} term {}",
            pair[0].0, pair[0].1, pair[1].0, pair[1].1
        );
        Err(Violation::new(PROPERTY, what))
    })
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{QueenStatus, What};

    #[test]
    fn a_queen_whose_epoch_decreases_violates_s2() {
        assert_violates(
            "S2",
            &sample_with(|sample| {
                sample.add("poll-1", What::Status(QueenStatus { queen: 1, life: 2, epoch: 1, leads: false }));
            }),
        );
    }

    #[test]
    fn a_lost_disk_excuses_a_lower_epoch_only_once() {
        let with_epochs = |epochs: [u64; 2]| {
            sample_with(|sample| {
                sample.add("fault-1", What::Wiped { queen: 1, life: 2 });
                for (life, epoch) in (2..).zip(epochs) {
                    sample.add("poll-1", What::Status(QueenStatus { queen: 1, life, epoch, leads: false }));
                }
            })
        };
        assert!(super::check(&with_epochs([1, 2])).is_ok());
        assert_violates("S2", &with_epochs([2, 1]));
    }

    #[test]
    fn terms_that_decrease_along_the_log_violate_s2() {
        assert_violates(
            "S2",
            &sample_with(|sample| {
                let digest = "later".into();
                sample.add("queen-1", What::Applied { queen: 1, life: 1, index: 31, term: 1, digest });
            }),
        );
    }

    #[test]
    fn a_forager_whose_epoch_decreases_after_a_restart_violates_s2() {
        assert_violates(
            "S2",
            &sample_with(|sample| {
                sample.add("logs", What::Learnt { forager: "forager-1".into(), life: 2, epoch: 1 });
            }),
        );
    }
}
