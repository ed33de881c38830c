//! Injects and repairs leader faults.

use std::time::Duration;

use antfarm_env::SystemClocks;
use clap::ValueEnum;
use rustix::process::Signal;
use serde::Serialize;

use super::farm::Farm;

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

impl Mode {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Isolate => "isolate",
            Self::Stop => "stop",
            Self::Transfer => "transfer",
        }
    }

    /// Injects the fault into the leader, and returns the time on `CLOCK_MONOTONIC`.
    pub(super) async fn strike(self, farm: &Farm, leader: u64) -> anyhow::Result<Duration> {
        let at = SystemClocks::monotonic();
        match self {
            Self::Kill => farm.signal(leader, Signal::KILL)?,
            Self::Pause => farm.signal(leader, Signal::STOP)?,
            Self::Isolate => farm.isolate(Some(leader))?,
            Self::Stop => farm.signal(leader, Signal::TERM)?,
            Self::Transfer => {
                farm.client.transfer(None).await?;
            }
        }
        Ok(at)
    }

    /// Repairs the fault.
    pub(super) async fn mend(self, farm: &mut Farm, leader: u64) -> anyhow::Result<()> {
        match self {
            Self::Kill | Self::Stop => farm.restart(leader).await,
            Self::Pause => farm.signal(leader, Signal::CONT),
            Self::Isolate => farm.isolate(None),
            Self::Transfer => Ok(()),
        }
    }
}
