//! S36: in any time window as long as the period of a tool's `rate`, the tool starts no more often than its `rate` and
//! `burst` allow.
//!
//! The check reads only the timestamps of the ledger's `Start` lines, which no clock fault affects.

use super::Violation;
use crate::history::{Evidence, Line, LineKind, Tool};
use crate::work::limits::{BURST, STARTS_PER_SECOND};

const PERIOD_MS: u64 = 1_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let is_start =
        |line: &&Line| line.event == LineKind::Start && evidence.tool(&line.graph, &line.node) == Some(&Tool::Paced);
    let mut starts: Vec<u64> = evidence.ledger.iter().filter(is_start).map(|line| line.at).collect();
    starts.sort_unstable();
    let most = STARTS_PER_SECOND + BURST - 1;
    match starts.windows(most + 1).find(|times| times[most] - times[0] < PERIOD_MS) {
        Some(times) => {
            let what = format!("{most} starts per second are allowed, but programs started at {times:?} ms");
            Err(Violation::new("S36 rate limits", what))
        }
        None => Ok(()),
    }
}
