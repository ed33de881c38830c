//! What a cluster is to be.

use std::path::{Path, PathBuf};

use super::{Cluster, config};
use crate::ports::MAX_QUEENS;

/// What a cluster is to be.
#[derive(Debug, Clone)]
pub struct ClusterSpec {
    pub(super) binary: Option<PathBuf>,
    pub(super) default_timeouts: bool,
    pub(super) exclusive: bool,
    pub(super) queens: u16,
    pub(super) foragers: u16,
    pub(super) slots: u32,
    pub(super) tools: Vec<(String, Vec<String>)>,
    pub(super) queen_settings: String,
    pub(super) forager_settings: String,
}

impl ClusterSpec {
    pub(super) fn new() -> Self {
        Self {
            binary: None,
            default_timeouts: false,
            exclusive: false,
            queens: MAX_QUEENS,
            foragers: 3,
            slots: 8,
            tools: Vec::new(),
            queen_settings: String::new(),
            forager_settings: String::new(),
        }
    }

    /// The executable that the initial queens and foragers start from, in place of [`binary`](crate::binary()).
    #[must_use]
    pub fn binary(mut self, binary: &Path) -> Self {
        self.binary = Some(binary.to_owned());
        self
    }

    /// Keeps the product's election timeouts, for a test of failover. The test must tolerate an election at any time.
    ///
    /// Otherwise the timeouts are 2 to 3 s, or the longest that `lease.ttl` allows, unless the settings name their own.
    #[must_use]
    pub fn default_timeouts(mut self) -> Self {
        self.default_timeouts = true;
        self
    }

    /// Runs no other cluster beside this one; see [`Turn::exclusive`](crate::Turn::exclusive).
    #[must_use]
    pub fn exclusive(mut self) -> Self {
        self.exclusive = true;
        self
    }

    /// Another number of foragers.
    #[must_use]
    pub fn foragers(mut self, foragers: u16) -> Self {
        self.foragers = foragers;
        self
    }

    /// Another number of slots of each forager.
    #[must_use]
    pub fn slots(mut self, slots: u32) -> Self {
        self.slots = slots;
        self
    }

    /// A program that all foragers have. Its manifest is for the test to give.
    #[must_use]
    pub fn program(mut self, name: &str, command: &[&str]) -> Self {
        self.tools.push((name.to_owned(), command.iter().map(ToString::to_string).collect()));
        self
    }

    /// A shell script that all foragers have as a program.
    #[must_use]
    pub fn script(self, name: &str, script: &str) -> Self {
        self.program(name, &["/bin/sh", "-c", script])
    }

    /// Tables (TOML) for every queen's configuration.
    #[must_use]
    pub fn queen_settings(mut self, toml: &str) -> Self {
        self.queen_settings.push_str(toml);
        self
    }

    /// Tables (TOML) for every forager's configuration.
    #[must_use]
    pub fn forager_settings(mut self, toml: &str) -> Self {
        self.forager_settings.push_str(toml);
        self
    }

    /// Starts it, and waits until there is a leader that has every forager.
    pub fn start(mut self) -> Cluster {
        if !self.default_timeouts {
            self.queen_settings = config::with_long_election_timeouts(&self.queen_settings);
        }
        let cluster = Cluster::of(&self);
        cluster.launch();
        cluster
    }
}
