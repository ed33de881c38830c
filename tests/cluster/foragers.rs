//! Tests of foragers and their keepers under crashes, pauses and restarts.

mod disconnect_grace;
mod duplicate_name;
mod forager_killed;
mod forager_lost;
mod forager_paused;
mod forager_stopped;
mod keeper_cancel;
mod keeper_leases;
mod keeper_restart;
mod long_run;
mod prefetch;
mod settings;
mod swarm;
