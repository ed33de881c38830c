//! The ledger: a file in which tasks record their own starts and heartbeats, in the format of the built-in `append`
//! tool.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context;
use serde::Deserialize;

/// The ledger's lines in write order, which orders events without a clock.
#[derive(Debug, Default)]
pub struct Ledger(Vec<Line>);

#[derive(Debug, Deserialize)]
pub(crate) struct Line {
    event: String,
    pub(crate) graph: String,
    pub(crate) node: String,
    #[serde(default)]
    index: u32,
    fence: u64,
    pub(crate) forager: String,
}

/// A start of an instance that had started before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restart {
    /// The instance, as `graph/node`.
    pub(crate) instance: String,
    /// The forager on which the previous attempt ran.
    pub(crate) previous_forager: String,
    /// The fencing tokens of the previous attempt and of this one.
    pub(crate) fences: (u64, u64),
    /// Whether the previous attempt wrote a line after this start.
    pub(crate) overlaps: bool,
}

impl Line {
    fn instance(&self) -> (&str, &str, u32) {
        (&self.graph, &self.node, self.index)
    }
}

impl Ledger {
    /// Reads a ledger. It is empty if the file does not exist yet.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let text = match std::fs::read_to_string(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            text => text.with_context(|| format!("cannot read {}", path.display()))?,
        };
        Self::parse(&text).with_context(|| format!("invalid line in {}", path.display()))
    }

    /// Parses a ledger, ignoring a last line that has no line break because it is still being written.
    fn parse(text: &str) -> serde_json::Result<Self> {
        let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        lines.map(serde_json::from_str).collect::<Result<_, _>>().map(Self)
    }

    pub(crate) fn starts(&self) -> impl Iterator<Item = &Line> {
        self.0.iter().filter(|line| line.event == "start")
    }

    /// Returns every start of an instance after its first.
    pub fn restarts(&self) -> Vec<Restart> {
        let mut latest = BTreeMap::new();
        let starts = self.0.iter().enumerate().filter(|(_, line)| line.event == "start");
        let restarts = starts.filter_map(|(position, start)| {
            let previous: &Line = latest.insert(start.instance(), start)?;
            let is_previous = |line: &Line| (line.instance(), line.fence) == (previous.instance(), previous.fence);
            Some(Restart {
                instance: format!("{}/{}", start.graph, start.node),
                previous_forager: previous.forager.clone(),
                fences: (previous.fence, start.fence),
                overlaps: self.0[position + 1..].iter().any(is_previous),
            })
        });
        restarts.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn restarts(lines: &[(&str, u32, u64)]) -> Vec<((u64, u64), bool)> {
        let line = |(event, index, fence): &(&str, u32, u64)| {
            let line = serde_json::json!({"event": event, "graph": "g", "node": "n", "index": index, "fence": fence, "forager": "f"});
            format!("{line}\n")
        };
        let ledger = Ledger::parse(&(lines.iter().map(line).collect::<String>() + "{\"ev")).expect("it is valid");
        ledger.restarts().into_iter().map(|restart| (restart.fences, restart.overlaps)).collect()
    }

    #[test]
    fn two_attempts_overlap_if_the_first_writes_to_the_ledger_after_the_second_starts() {
        assert_eq!(restarts(&[("start", 0, 1), ("start", 1, 1), ("end", 0, 1)]), []);
        assert_eq!(restarts(&[("start", 0, 1), ("alive", 0, 1), ("start", 0, 5), ("alive", 1, 1)]), [((1, 5), false)]);
        assert_eq!(restarts(&[("start", 0, 1), ("start", 0, 5), ("alive", 0, 1)]), [((1, 5), true)]);
    }
}
