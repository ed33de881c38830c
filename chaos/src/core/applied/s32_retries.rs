//! Checks S32 on the applied log: of all retries and revisions of one run, at most one takes effect.

use std::collections::BTreeSet;

use super::{Applied, AppliedEntry};
use crate::checkers::Violation;

pub(super) fn check(applied: &Applied) -> Result<(), Violation> {
    let mut continued = BTreeSet::new();
    let mut retries = applied.seen.values().flat_map(AppliedEntry::retries);
    match retries.find(|retry| !continued.insert((retry.graph, retry.run))) {
        Some(retry) => {
            Err(Violation::new("S32 retries", format!("run {} of {} was continued twice", retry.run, retry.graph)))
        }
        None => Ok(()),
    }
}
