//! Decides when repeated scans of `/proc` have shown that a set of processes has exited.

use std::io;
use std::time::Duration;

use crate::process::Backoff;

/// The number of consecutive empty scans that end a search. One is not enough, because a scan is not atomic.
const EMPTY_SCANS: u32 = 2;

/// The state of a repeated scan for processes that must exit.
#[derive(Debug)]
pub(crate) struct Search {
    empty_scans: u32,
    has_logged: bool,
    backoff: Backoff,
}

impl Search {
    pub(crate) fn new() -> Self {
        Self { empty_scans: 0, has_logged: false, backoff: Backoff::new() }
    }

    /// Records how many processes a scan found. Returns the pause before the next scan, or `None` once all are known to
    /// be gone.
    pub(crate) fn record(&mut self, count: &io::Result<usize>) -> Option<Duration> {
        if let Err(error) = count
            && !std::mem::replace(&mut self.has_logged, true)
        {
            tracing::warn!(%error, "cannot inspect processes; assuming that they still run");
        }
        self.empty_scans = if matches!(count, Ok(0)) { self.empty_scans + 1 } else { 0 };
        (self.empty_scans < EMPTY_SCANS).then(|| self.backoff.next())
    }
}

/// Adds up the counts of killed processes. Consumes the whole iterator even after an error, so that one failure does
/// not prevent the remaining kills.
pub(crate) fn sum_all(counts: impl IntoIterator<Item = io::Result<usize>>) -> io::Result<usize> {
    counts.into_iter().reduce(|sum, count| Ok(sum? + count?)).unwrap_or(Ok(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed() -> io::Result<usize> {
        Err(io::ErrorKind::OutOfMemory.into())
    }

    #[test]
    fn a_failed_process_scan_resets_the_count_of_consecutive_empty_scans() {
        let mut search = Search::new();
        assert!([Ok(0), failed(), failed(), Ok(0)].iter().all(|count| search.record(count).is_some()));
        assert_eq!(search.record(&Ok(0)), None);
    }

    #[test]
    fn summing_kill_counts_returns_an_error_only_after_attempting_every_kill() {
        let mut kills = [Ok(1), failed(), Ok(1)].into_iter();
        assert!(sum_all(&mut kills).is_err());
        assert_eq!(kills.len(), 0);
    }
}
