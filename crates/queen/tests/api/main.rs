//! Tests of the HTTP API and the forager protocol, with real queens in one process on an in-memory network.
//!
//! Tests run on tokio's paused clock, so load causes no elections and time bounds are exact.

mod alarms;
mod archive;
mod authorization;
mod backups;
mod bundles;
mod capacity;
mod clocks;
mod cluster;
mod contract;
mod dashboard;
mod deadlines;
mod drills;
mod events;
mod failures;
mod fan_in;
mod fan_out;
mod files;
mod forager;
mod leader_files;
mod leader_store;
mod leases;
mod masking;
mod members;
mod metrics;
mod network;
mod once;
mod outages;
mod power_cut;
mod producer;
mod proxies;
mod reads;
mod registration;
mod revocation;
mod settings;
mod slow_clients;
mod storage_failure;
mod store;
mod submissions;
mod tokens;
mod tools;
mod upgrades;
mod views;
mod wall_time;
mod wording;
