//! Reads the files and options that users write: graphs, schedules, tools and workflows.

pub(crate) mod body;
pub(crate) mod bundle;
pub(crate) mod conversion_args;
pub(crate) mod datasets;
pub(crate) mod error_positions;
pub(crate) mod graph_file;
pub(crate) mod home;
pub(crate) mod programs;
pub(crate) mod run_args;
pub(crate) mod schedule_file;
pub(crate) mod source;
pub(crate) mod toml_lines;
pub(crate) mod tools_file;
pub(crate) mod wfformat;
