//! P0: no process exits unexpectedly.

use super::Violation;
use crate::history::{Evidence, What};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    for record in &evidence.records {
        if let What::Died { process, life, status } = &record.what {
            let what = format!("{process} (life {life}) exited unexpectedly: {status}; see its log");
            return Err(Violation::new("P0 no crash", what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::What;

    #[test]
    fn an_unexpected_exit_violates_p0() {
        assert_violates(
            "P0",
            &sample_with(|sample| {
                sample.add("nemesis", What::Died { process: "queen-2".into(), life: 1, status: "signal: 6".into() });
            }),
        );
    }
}
