//! The builder for test clusters.

use std::path::{Path, PathBuf};

use super::{Cluster, config};
use crate::ports::MAX_QUEENS;

/// A builder for a `Cluster`. The default is three queens and three foragers with 8 slots each.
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

    /// Sets the executable of the initial queens and foragers, in place of [`binary`](crate::binary()).
    #[must_use]
    pub fn binary(mut self, binary: &Path) -> Self {
        self.binary = Some(binary.to_owned());
        self
    }

    /// Keeps Antfarm's default election timeouts, for a failover test. The test must tolerate an election at any time.
    ///
    /// Without this call, timeouts that the queen settings do not specify are 2 to 3 s, or shorter if `lease.ttl`
    /// requires it.
    #[must_use]
    pub fn default_timeouts(mut self) -> Self {
        self.default_timeouts = true;
        self
    }

    /// Makes the cluster run alone, with no other test cluster at the same time; see
    /// [`Turn::exclusive`](crate::Turn::exclusive).
    #[must_use]
    pub fn exclusive(mut self) -> Self {
        self.exclusive = true;
        self
    }

    /// Sets the number of foragers.
    #[must_use]
    pub fn foragers(mut self, foragers: u16) -> Self {
        self.foragers = foragers;
        self
    }

    /// Sets the number of slots of each forager.
    #[must_use]
    pub fn slots(mut self, slots: u32) -> Self {
        self.slots = slots;
        self
    }

    /// Configures a tool's command on all foragers. The test must declare the tool's manifest itself.
    #[must_use]
    pub fn program(mut self, name: &str, command: &[&str]) -> Self {
        self.tools.push((name.to_owned(), command.iter().map(ToString::to_string).collect()));
        self
    }

    /// Configures a tool on all foragers that runs a shell script.
    #[must_use]
    pub fn script(self, name: &str, script: &str) -> Self {
        self.program(name, &["/bin/sh", "-c", script])
    }

    /// Appends TOML to every queen's configuration.
    #[must_use]
    pub fn queen_settings(mut self, toml: &str) -> Self {
        self.queen_settings.push_str(toml);
        self
    }

    /// Appends TOML to every forager's configuration.
    #[must_use]
    pub fn forager_settings(mut self, toml: &str) -> Self {
        self.forager_settings.push_str(toml);
        self
    }

    /// Starts the cluster, and waits until it has a leader and all foragers are ready.
    pub fn start(mut self) -> Cluster {
        if !self.default_timeouts {
            self.queen_settings = config::with_long_election_timeouts(&self.queen_settings);
        }
        let cluster = Cluster::of(&self);
        cluster.launch();
        cluster
    }
}
