//! Counts the starts of each task in the foragers' own logs, independently of what the queens recorded.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_cli_support::local_cluster::child::{Spec, Variables};
use antfarm_cli_support::logging::{LOG_FORMAT, LOG_MONOTONIC, LOG_STARTS};
use antfarm_forager::start_log::{self, Event, Fields};
use anyhow::Context;
use serde::{Deserialize, Serialize};

/// Makes foragers log their starts as JSON, with times that are comparable between processes.
pub(super) const VARIABLES: Variables = &[(LOG_STARTS, "1"), (LOG_MONOTONIC, "1"), (LOG_FORMAT, "json")];

/// The foragers' logs, each with the offset at which this run begins.
pub(super) struct StartLogs(Vec<(PathBuf, u64)>);

/// What the foragers started.
#[derive(Debug, Default, Serialize)]
pub(super) struct Tally {
    /// The instances that started at least once.
    pub(super) tasks: u64,
    pub(super) starts: u64,
    /// The starts of a new attempt after the previous one had failed or was stopped.
    pub(super) retries: u64,
    /// The instances with an attempt that ended after the kill.
    pub(super) ended_after_kill: u64,
    /// The names of the instances with a repeated start that was no retry.
    pub(super) started_twice: Vec<String>,
}

/// The starts of each instance.
#[derive(Default)]
struct Starts(BTreeMap<String, Vec<Start>>);

struct Start {
    name: String,
    forager: usize,
    fence: u64,
    at: Duration,
    ended_at: Option<Duration>,
    has_failed: bool,
}

/// A line of a forager's log.
#[derive(Deserialize)]
struct Record {
    timestamp: String,
    target: String,
    fields: Fields,
}

impl StartLogs {
    pub(super) fn from_now(foragers: &[Spec]) -> Self {
        Self(foragers.iter().map(|spec| (spec.log.clone(), spec.log.metadata().map_or(0, |log| log.len()))).collect())
    }

    /// `killed_at` is a time on the monotonic clock.
    pub(super) fn tally(&self, killed_at: Duration) -> anyhow::Result<Tally> {
        let mut starts = Starts::default();
        for (forager, (log, offset)) in self.0.iter().enumerate() {
            starts.read(forager, log, *offset).with_context(|| format!("cannot read {}", log.display()))?;
        }
        Ok(starts.tally(killed_at))
    }
}

impl Starts {
    fn read(&mut self, forager: usize, log: &Path, offset: u64) -> io::Result<()> {
        let mut file = File::open(log)?;
        file.seek(SeekFrom::Start(offset))?;
        for line in BufReader::new(file).split(b'\n') {
            self.add(forager, &String::from_utf8_lossy(&line?));
        }
        Ok(())
    }

    /// Returns `None` for a line that neither starts an attempt nor ends a started one.
    fn add(&mut self, forager: usize, line: &str) -> Option<()> {
        let record = serde_json::from_str::<Record>(line).ok().filter(|record| record.target == start_log::TARGET)?;
        let at = Duration::from_micros(record.timestamp.parse().ok()?);
        let Fields { event, instance, fence, name } = record.fields;
        let starts = self.0.entry(instance).or_default();
        if event == Event::Started {
            starts.push(Start { name, forager, fence, at, ended_at: None, has_failed: false });
            return Some(());
        }
        let open = starts.iter().rposition(|it| (it.forager, it.fence, it.ended_at) == (forager, fence, None))?;
        if event == Event::Unstarted {
            starts.remove(open);
        } else {
            (starts[open].ended_at, starts[open].has_failed) = (Some(at), event == Event::Failed);
        }
        Some(())
    }

    fn tally(self, killed_at: Duration) -> Tally {
        let mut tally = Tally::default();
        for mut starts in self.0.into_values().filter(|starts| !starts.is_empty()) {
            starts.sort_by_key(|start| start.at);
            let retries = starts.windows(2).filter(|pair| pair[1].is_retry_of(&pair[0])).count();
            tally.tasks += 1;
            tally.starts += starts.len() as u64;
            tally.retries += retries as u64;
            tally.ended_after_kill += u64::from(starts.iter().any(|start| start.ended_at > Some(killed_at)));
            if starts.len() > retries + 1 {
                tally.started_twice.push(starts.swap_remove(0).name);
            }
        }
        tally
    }
}

impl Start {
    fn is_retry_of(&self, earlier: &Self) -> bool {
        self.fence > earlier.fence && earlier.has_failed && earlier.ended_at <= Some(self.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(at: u64, event: &str, fence: u64) -> String {
        let fields = serde_json::json!({"event": event, "instance": "1/0[0]", "fence": fence});
        serde_json::json!({"timestamp": at.to_string(), "target": start_log::TARGET, "fields": fields}).to_string()
    }

    #[test]
    fn a_second_start_is_a_retry_only_with_a_new_fence_and_after_a_failure() {
        // The first attempt has fence 1, and ends at time 20.
        for (end, second_at, fence, expected) in [
            ("Failed", 30, 2, (2, 1, 0)),
            ("Failed", 15, 2, (2, 0, 1)),
            ("Failed", 30, 1, (2, 0, 1)),
            ("Succeeded", 30, 2, (2, 0, 1)),
            ("Unstarted", 30, 2, (1, 0, 0)),
        ] {
            let mut starts = Starts::default();
            starts.add(0, &line(second_at, "Started", fence));
            starts.add(1, &line(10, "Started", 1));
            starts.add(1, &line(20, end, 1));
            let tally = starts.tally(Duration::MAX);
            assert_eq!((tally.starts, tally.retries, tally.started_twice.len()), expected, "{end} {second_at} {fence}");
        }
    }
}
