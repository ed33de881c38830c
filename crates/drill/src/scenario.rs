//! The drills. Each injects a fault, and returns the evidence that it took effect.

mod destructive;
mod forager;
mod half_broken;
mod manual;
mod network;
mod process;
mod transfer;

use std::fmt;

use antfarm_client::api::FaultKind;
use clap::ValueEnum;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use serde::Serialize;

use crate::trial::Trial;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Scenario {
    /// Hand leadership to another queen
    Transfer,
    /// Kill the leader with SIGKILL; its supervisor restarts it
    KillLeader,
    /// Freeze the leader with SIGSTOP for a few seconds
    PauseLeader,
    /// Cut the leader off from the other queens
    IsolateLeader,
    /// Cut a follower off, then let it catch up
    LoseFollower,
    /// Kill a canary forager; its task must move without overlap
    LoseForager,
    /// Restart every queen in turn, the leader last
    RollingRestart,
    /// Deliver a deposed leader's assignment; it must be rejected
    StaleLeader,
    /// Measure while you cause a fault and repair it
    Manual,
    /// Kill two of three queens; no write may succeed
    LoseQuorum,
    /// Restart the leader without its data; it must repair itself
    LoseDisk,
    /// Load the newest backup into a temporary cluster
    Restore,
    /// Block the leader's HTTP traffic; it must hand over
    BlockLeaderApi,
    /// Cut all foragers off from the leader; work must continue
    CutOffForagers,
    /// Let the leader send heartbeats, but no entries
    StallReplication,
    /// Cut the leader off from the store; it must hand over
    LoseStore,
}

impl Scenario {
    pub(crate) fn about(self) -> String {
        self.to_possible_value().and_then(|value| value.get_help().map(ToString::to_string)).unwrap_or_default()
    }

    pub(crate) fn is_local_only(self) -> bool {
        self == Self::LoseQuorum
    }

    /// Whether the leader keeps sending heartbeats, so that only the health checks of 0.3.0 notice the fault.
    pub(crate) fn is_half_broken(self) -> bool {
        matches!(self, Self::BlockLeaderApi | Self::CutOffForagers | Self::StallReplication | Self::LoseStore)
    }

    /// Whether this drill requires a queen to inject a fault into itself, which needs `drills.enabled`.
    pub(crate) fn injects(self) -> bool {
        !matches!(self, Self::Transfer | Self::LoseForager | Self::Manual | Self::Restore) && !self.is_local_only()
    }

    /// The fewest voters that a cluster needs for this drill.
    pub(crate) fn min_voters(self) -> usize {
        if matches!(self, Self::LoseForager | Self::Manual | Self::Restore) {
            1
        } else if self == Self::Transfer {
            2
        } else {
            3
        }
    }

    pub(crate) fn needs(self) -> Vec<&'static str> {
        let needs = [
            (self.min_voters() == 2, "2 queens"),
            (self.injects(), "3 queens"),
            (self.injects(), "drills.enabled"),
            (self == Self::KillLeader, "supervisor"),
            (self == Self::LoseDisk, "repair.enabled"),
            (self == Self::Restore, "backup.every"),
            (self == Self::LoseStore, "store"),
            (self.is_local_only(), "--local"),
        ];
        needs.into_iter().filter_map(|(is_needed, name)| is_needed.then_some(name)).collect()
    }

    pub(crate) fn run<'a>(self, trial: &'a mut Trial<'_>) -> LocalBoxFuture<'a, anyhow::Result<String>> {
        match self {
            Self::Transfer => transfer::transfer(trial).boxed_local(),
            Self::KillLeader => process::kill_leader(trial).boxed_local(),
            Self::PauseLeader => process::pause_leader(trial).boxed_local(),
            Self::IsolateLeader => network::isolate_leader(trial).boxed_local(),
            Self::LoseFollower => network::lose_follower(trial).boxed_local(),
            Self::LoseForager => forager::lose_forager(trial).boxed_local(),
            Self::RollingRestart => process::rolling_restart(trial).boxed_local(),
            Self::StaleLeader => transfer::stale_leader(trial).boxed_local(),
            Self::Restore => unreachable!("it has no fault and no canaries, so the session runs it without a `Trial`"),
            Self::Manual => manual::manual(trial).boxed_local(),
            Self::LoseQuorum => destructive::lose_quorum(trial).boxed_local(),
            Self::LoseDisk => process::lose_disk(trial).boxed_local(),
            Self::BlockLeaderApi => half_broken::replace_leader(trial, FaultKind::BlockApi).boxed_local(),
            Self::CutOffForagers => half_broken::cut_off_foragers(trial).boxed_local(),
            Self::StallReplication => half_broken::replace_leader(trial, FaultKind::StallReplication).boxed_local(),
            Self::LoseStore => half_broken::replace_leader(trial, FaultKind::LoseStore).boxed_local(),
        }
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_possible_value().map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}
