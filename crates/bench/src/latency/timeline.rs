//! Reads from the daemons' logs when instances became ready and when their tools were called.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::time::Duration;

use anyhow::Context;

/// The default log filter, plus a line for each instance that becomes ready and for each tool call.
pub(super) const LOG: &str = "info,openraft=error,antfarm_timing=trace";

/// The text that precedes the message in timing log lines.
const LOG_PREFIX: &str = " TRACE antfarm_timing: ";

/// An instance, identified by its graph number, node number and array index.
pub(super) type Instance = [u64; 3];

/// The `CLOCK_MONOTONIC` time at which an event was first logged for each instance.
pub(super) type EventTimes = BTreeMap<Instance, Duration>;

/// Reads a log, and adds to `times` when `event` (`ready` or `called`) first occurred for each instance.
pub(super) fn read(log: &Path, event: &str, times: &mut EventTimes) -> anyhow::Result<()> {
    let file = File::open(log).with_context(|| format!("cannot read {}", log.display()))?;
    for line in BufReader::new(file).lines() {
        let line = line.with_context(|| format!("cannot read {}", log.display()))?;
        if let Some((instance, at)) = parse_event(&line, event) {
            times.entry(instance).or_insert(at);
        }
    }
    Ok(())
}

fn parse_event(line: &str, event: &str) -> Option<(Instance, Duration)> {
    let (at, message) = line.split_once(LOG_PREFIX)?;
    let numbers = message.strip_prefix(event)?.split_ascii_whitespace().map(|number| number.parse().ok());
    let numbers: Vec<u64> = numbers.collect::<Option<_>>()?;
    Some((numbers.try_into().ok()?, Duration::from_micros(at.trim().parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timing_log_line_is_parsed_into_an_instance_and_a_time() {
        let line = "1234567 TRACE antfarm_timing: ready 12 3 45";
        assert_eq!(parse_event(line, "ready"), Some(([12, 3, 45], Duration::from_micros(1_234_567))));
        assert_eq!(parse_event(line, "called"), None);
        assert_eq!(parse_event("1234567  INFO antfarm_queen::leader: ready", "ready"), None);
    }
}
