//! Times the messages that foragers receive from each epoch, by reading the foragers' logs through a pipe.

use std::fs::OpenOptions;
use std::io::{BufRead, BufReader, Write};
use std::time::Duration;

use antfarm_cli_support::local_cluster::child::{Running, Spec};
use anyhow::Context;
use tokio::sync::watch;

use crate::wait::now;

/// A log filter that also shows every accepted assignment.
pub(crate) const WITH_ASSIGNMENTS: &str = "info,antfarm_assignments=trace";

/// An assignment or a rejected message, as observed in a forager's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sighting {
    /// The arrival time, on the monotonic clock.
    pub at: Duration,
    pub(crate) epoch: u64,
    pub(crate) term: u64,
    pub(crate) kind: Kind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Kind {
    FirstAssignment,
    /// The forager rejected a message of type `message`, because it had seen the higher epoch `seen`.
    Rejected {
        message: String,
        seen: u64,
    },
    /// The forager accepted an assignment although it had seen the higher epoch `seen`.
    AcceptedStale {
        seen: u64,
    },
}

/// Collects the assignments and rejected messages that several foragers log.
#[derive(Default)]
pub struct Sightings {
    all: watch::Sender<Vec<Sighting>>,
    /// The offset from Raft terms to epochs, which is nonzero after a restore.
    epoch_base: u64,
}

impl Sightings {
    /// Creates an empty collection. `epoch_base` is the offset from Raft terms to epochs, which is nonzero after a
    /// restore.
    pub(crate) fn counting_from(epoch_base: u64) -> Self {
        Self { epoch_base, ..Self::default() }
    }

    /// Starts a forager with this log filter, and parses its log on a thread. The thread also copies the log to the
    /// forager's log file.
    pub fn start(&self, forager: &Spec, filter: &str) -> anyhow::Result<Running> {
        let file = OpenOptions::new().create(true).append(true).open(&forager.log);
        let mut file = file.with_context(|| format!("cannot write {}", forager.log.display()))?;
        let mut running = forager.start_piped(filter)?;
        let pipe = running.take_log().context("the log is a pipe")?.into_owned_fd()?;
        let (sightings, epoch_base) = (self.all.clone(), self.epoch_base);
        std::thread::spawn(move || {
            let mut highest = 0;
            for line in BufReader::new(std::fs::File::from(pipe)).lines().map_while(Result::ok) {
                let at = now();
                if let Some((epoch, kind)) = parse(&line, &mut highest) {
                    sightings.send_modify(|all| {
                        all.push(Sighting { at, epoch, term: epoch.saturating_sub(epoch_base), kind });
                    });
                }
                let _ = writeln!(file, "{line}"); // ignore failure: the file only adds detail to error messages
            }
        });
        Ok(running)
    }

    /// Waits for the first assignment from a term higher than `term`.
    pub async fn above(&self, term: u64) -> Sighting {
        self.first(|sighting| sighting.kind == Kind::FirstAssignment && sighting.term > term).await
    }

    /// Waits for the first observed message that satisfies `matches`.
    pub(crate) async fn first(&self, matches: impl Fn(&Sighting) -> bool) -> Sighting {
        let mut all = self.all.subscribe();
        loop {
            if let Some(found) = all.borrow_and_update().iter().find(|sighting| matches(sighting)) {
                return found.clone();
            }
            let _ = all.changed().await; // cannot fail, because `self` holds the sender
        }
    }

    pub(crate) fn since(&self, moment: Duration) -> Vec<Sighting> {
        self.all.borrow().iter().filter(|sighting| sighting.at >= moment).cloned().collect()
    }
}

/// Parses a log line into an epoch and a message kind. `highest` tracks the highest epoch in this forager's earlier
/// lines.
fn parse(line: &str, highest: &mut u64) -> Option<(u64, Kind)> {
    let field = |name: &str| line.split_whitespace().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let epoch: u64 = field("epoch")?.parse().ok()?;
    let seen = *highest;
    *highest = seen.max(epoch);
    // Match only two words, because the rest of this log message differs in version 0.1.0, which `bench --binary` may
    // run.
    if line.contains("first assignment") {
        Some((epoch, Kind::FirstAssignment))
    } else if line.contains("rejected a message with a stale epoch") {
        let message = field("kind")?.trim_matches('"').to_owned();
        Some((epoch, Kind::Rejected { message, seen: field("seen")?.parse().ok()? }))
    } else {
        (line.contains("assignment accepted") && epoch < seen).then_some((epoch, Kind::AcceptedStale { seen }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_accepted_assignment_is_stale_only_if_the_forager_has_seen_a_higher_epoch() {
        let mut highest = 0;
        let lines = [
            "1 TRACE antfarm_assignments: assignment accepted epoch=6",
            "2 INFO hear: new leader epoch=7",
            "3 INFO hear: first assignment from this leader epoch=7",
            r#"4 WARN hear: rejected a message with a stale epoch kind="task.assign" epoch=6 seen=7"#,
            "5 TRACE antfarm_assignments: assignment accepted epoch=6",
        ];
        let rejected = Kind::Rejected { message: "task.assign".to_owned(), seen: 7 };
        assert_eq!(
            lines.map(|line| parse(line, &mut highest)),
            [
                None,
                None,
                Some((7, Kind::FirstAssignment)),
                Some((6, rejected)),
                Some((6, Kind::AcceptedStale { seen: 7 }))
            ]
        );
    }
}
