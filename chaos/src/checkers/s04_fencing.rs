//! S4: a forager that has seen an epoch starts no attempt assigned in a lower epoch.

use std::collections::BTreeMap;

use super::{Fact, Violation};

pub(super) fn check(facts: &[Fact]) -> Result<(), Violation> {
    let mut highest = BTreeMap::new();
    for fact in facts {
        match fact {
            Fact::EpochSeen { forager, epoch } => {
                let seen = highest.entry(forager).or_insert(*epoch);
                *seen = (*seen).max(*epoch);
            }
            Fact::Started { forager, epoch, attempt, .. } => {
                if let Some(seen) = highest.get(forager).filter(|seen| *seen > epoch) {
                    let what = format!("{attempt} started for epoch {epoch} after epoch {seen} was seen");
                    return Err(Violation::new("S4 fencing", what));
                }
            }
            Fact::Dispatched { .. } | Fact::Ended { .. } => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Epoch, ForagerNo};

    use super::*;
    use crate::checkers::s05_single_start::tests::started;
    use crate::checkers::sample::{UNCOVERED_FENCE, assert_violates, attempt, sample_with};
    use crate::history::{AttemptStep, Line, LineKind};

    #[test]
    fn starting_an_attempt_of_an_older_epoch_violates_s4() {
        let seen = |epoch| Fact::EpochSeen { forager: ForagerNo(0), epoch: Epoch(epoch) };
        assert!(check(&[seen(1), started(0, 1, 0)]).is_ok());
        assert!(check(&[seen(2), seen(1), started(0, 1, 0)]).is_err());
    }

    #[test]
    fn a_forager_that_logs_a_start_in_an_older_epoch_violates_s4() {
        assert_violates(
            "S4",
            &sample_with(|sample| {
                sample.add("forager-1", attempt("write", UNCOVERED_FENCE, AttemptStep::Starts { epoch: 1 }));
            }),
        );
    }

    #[test]
    fn starting_a_program_in_an_old_epoch_long_after_a_newer_epoch_began_violates_s4() {
        assert_violates(
            "S4",
            &sample_with(|sample| {
                let start = sample.ledger[sample.line("write", LineKind::Start)].clone();
                sample.ledger.push(Line {
                    fence: UNCOVERED_FENCE,
                    epoch: start.epoch - 1,
                    at: start.at + 60_000,
                    ..start
                });
            }),
        );
    }
}
