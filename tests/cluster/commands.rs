//! Tests of the command line: its input, output and exit statuses.

mod bench;
mod chaos;
mod check;
mod completions;
mod debug_bundle;
mod dev;
mod drain;
mod drill;
mod drill_guards;
mod drill_restore;
mod events;
pub(crate) mod explain;
mod inputs;
mod kill_leader;
mod no_cluster;
mod numbers;
mod output;
mod schedule_commands;
mod status;
mod submit;
mod tool;
mod unoptimized;
