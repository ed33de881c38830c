//! Installing, monitoring, restoring and upgrading a cluster.

mod monitoring;
mod packages;
mod pid_1;
pub(crate) mod restore;
mod service;
pub(crate) mod two_builds;
mod upgrade;
mod upgrade_fixtures;
