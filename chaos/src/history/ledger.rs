//! The ledger: a file in which tools record their own execution. No fault affects it.

use serde::{Deserialize, Serialize};

use super::files::FileSet;
use super::resources::Grant;

/// One line of the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Line {
    pub(crate) event: LineKind,
    pub(crate) graph: String,
    pub(crate) node: String,
    pub(crate) index: u32,
    pub(crate) fence: u64,
    pub(crate) epoch: u64,
    pub(crate) forager: String,
    /// When the line was written, in milliseconds since 1970.
    pub(crate) at: u64,
    /// The program's exit status, on its `End` line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) exit: Option<i32>,
    /// The program's inputs. Set only on the `Start` line of a workflow's program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) invocation: Option<Invocation>,
    /// The files in the program's directory. Set only on the `Start` line of a program with a private directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) files: Option<FileSet>,
    /// The program's resources. Set only on the `Start` line of a program in a run with resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) grant: Option<Grant>,
}

/// The inputs that a program was started with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Invocation {
    pub(crate) args: serde_json::Value,
    pub(crate) idempotency_key: String,
}

/// The kind of a ledger line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LineKind {
    Start,
    /// The attempt is still running.
    Tick,
    End,
}

impl Line {
    /// The graph, node and instance index.
    pub(crate) fn instance(&self) -> (&str, &str, u32) {
        (&self.graph, &self.node, self.index)
    }
}

/// Parses a ledger, ignoring an incomplete last line.
pub(super) fn read(text: &str) -> anyhow::Result<Vec<Line>> {
    let complete = text.rsplit_once('\n').map_or("", |(complete, _)| complete);
    let lines = complete.lines().enumerate().map(|(number, line)| {
        serde_json::from_str(line)
            .map_err(|error| anyhow::anyhow!("line {} of the ledger is damaged: {error}: {line}", number + 1))
    });
    lines.collect()
}
