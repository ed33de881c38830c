//! S20: hostile input changes nothing.
//!
//! This checks that no message outside the protocols is accepted, and that every forager is one that the harness
//! started. It does not check that a peer, forager or client without a valid certificate or token is refused.

use super::Violation;
use crate::history::{Evidence, HostileEnd, What};

const PROPERTY: &str = "S20 authorization";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let expected: Option<Vec<String>> =
        evidence.plan().map(|plan| (1..=plan.foragers).map(|number| format!("forager-{number}")).collect());
    for record in &evidence.records {
        if let What::Hostile { to, sent, end: HostileEnd::Accepted } = &record.what {
            return Err(Violation::new(PROPERTY, format!("{to} accepted {sent}")));
        }
        let (What::Foragers { index, foragers }, Some(expected)) = (&record.what, &expected) else { continue };
        if let Some(stranger) = foragers.iter().find(|one| !expected.contains(&one.name)) {
            let what = format!("at index {index} there is a forager {:?}, which was never started", stranger.name);
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, forager, sample_with};
    use crate::history::{ForagerSeen, HostileEnd, What};

    #[test]
    fn an_accepted_hostile_message_violates_s20() {
        assert_violates(
            "S20",
            &sample_with(|sample| {
                let end = HostileEnd::Accepted;
                sample.add("hostile", What::Hostile { to: "queen-1".into(), sent: "a hello".into(), end });
            }),
        );
    }

    #[test]
    fn a_forager_that_the_harness_never_started_violates_s20() {
        assert_violates(
            "S20",
            &sample_with(|sample| {
                let foragers = vec![ForagerSeen { name: "stranger".into(), ..forager(0, 0) }];
                sample.add("poll-1", What::Foragers { index: 40, foragers });
            }),
        );
    }
}
