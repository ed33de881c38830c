//! Injects and repairs leader faults.

use std::fmt;
use std::time::Duration;

use antfarm_env::SystemClocks;
use clap::ValueEnum;
use rustix::process::Signal;
use serde::Serialize;

use super::cluster::Cluster;

/// How long a silent leader stays away after its replacement. Queens take a shorter absence as jitter, and wait longer.
const OUTAGE: Duration = Duration::from_millis(300);

/// What is done to the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Mode {
    /// Kill the leader (SIGKILL)
    Kill,
    /// Pause the leader temporarily (SIGSTOP)
    Pause,
    /// Partition the leader from the other queens temporarily
    Isolate,
    /// Stop the leader gracefully (SIGTERM); it transfers leadership first
    Stop,
    /// Transfer leadership without stopping the leader
    Transfer,
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_possible_value().map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}

impl Mode {
    /// Injects the fault into the leader, and returns the `CLOCK_MONOTONIC` time just before the injection.
    pub(super) async fn inject(self, cluster: &Cluster, leader: u64) -> anyhow::Result<Duration> {
        let at = SystemClocks::monotonic();
        match self {
            Self::Kill => cluster.signal(leader, Signal::KILL)?,
            Self::Pause => cluster.signal(leader, Signal::STOP)?,
            Self::Isolate => cluster.isolate(Some(leader))?,
            Self::Stop => cluster.signal(leader, Signal::TERM)?,
            Self::Transfer => {
                cluster.client.transfer(None).await?;
            }
        }
        Ok(at)
    }

    /// Repairs the fault.
    pub(super) async fn heal(self, cluster: &mut Cluster, leader: u64) -> anyhow::Result<()> {
        if matches!(self, Self::Pause | Self::Isolate) {
            tokio::time::sleep(OUTAGE).await;
        }
        match self {
            Self::Kill | Self::Stop => cluster.restart(leader).await,
            Self::Pause => cluster.signal(leader, Signal::CONT),
            Self::Isolate => cluster.isolate(None),
            Self::Transfer => Ok(()),
        }
    }
}
