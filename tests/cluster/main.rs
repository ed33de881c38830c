//! What the real binary promises, shown on real processes: one file for each rule.

// Cargo runs test binaries one after another. In one binary, the waits of all suites overlap.
#[path = "../busy/mod.rs"]
mod busy;
#[path = "../fence/mod.rs"]
mod fence;
#[path = "../hostile/mod.rs"]
mod hostile;
#[path = "../machines/mod.rs"]
mod machines;

mod addresses;
mod bench;
mod browsers;
mod cancel;
mod capacity;
mod check;
mod completions;
mod cost_classes;
mod deadlines;
mod decisions;
mod dev;
mod dev_cluster;
mod disconnect_grace;
mod drill;
mod drill_guards;
mod events;
mod example_etl;
mod example_http_batch;
mod example_map_reduce;
mod examples;
mod explain;
mod fan_in;
mod first_hour;
mod follow;
mod forager_killed;
mod forager_lost;
mod forager_paused;
mod forager_stopped;
mod forager_twice;
mod given;
mod graph_retry;
mod harness;
mod hidden;
mod inputs;
mod keeper_cancel;
mod keeper_leases;
mod keeper_restart;
mod late_copy;
mod leader_killed;
mod leader_paused;
mod leader_replaced;
mod limits;
mod logs;
mod long_run;
mod monitoring;
mod no_cluster;
mod no_quorum;
mod ordinary_hosts;
mod ordinary_programs;
mod output;
mod packages;
mod pause;
mod pid_1;
mod pki;
mod prefetch;
mod program;
mod queen_replaced;
mod queens_killed;
mod restore;
mod schedule_commands;
mod schedule_failover;
mod scheduling;
mod settings;
mod status;
mod submit;
mod swarm;
mod tls_migration;
mod tls_refusals;
mod tls_rotation;
mod tokens;
mod tool;
mod two_builds;
mod upgrade;
mod upgrade_fixtures;
mod workflows;
