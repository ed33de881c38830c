//! The kinds of work that a run of real processes can have.

use std::fmt;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// What runs beside the clients of plain graphs. A run has one, because two cores cannot carry them all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Workload {
    /// Nothing else.
    Plain,
    /// Workflows, schedules and limits.
    Workflows,
    /// Workflows with bundles, inputs and outputs on an S3 server, and their revisions.
    Files,
    /// Conditions, sub-graphs, optional nodes, approvals and clean-up, and their revisions.
    Flows,
    /// Requests for CPUs, memory, GPUs and named resources.
    Resources,
    /// Bursts of attempts that are short enough to wait in a keeper.
    Queue,
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().expect("no variant is skipped").get_name())
    }
}
