//! Code shared by the `antfarm` binary and its `bench` and `drill` subcommands. It is internal to them and has no stable API.

pub mod cluster_dir;
mod compat;
pub mod connection;
pub mod console;
pub mod escape;
pub mod exit;
mod global;
pub mod interrupts;
pub mod local_cluster;
pub mod logging;
#[doc(hidden)]
pub mod profile;
pub mod runtime;
pub mod table;
mod tool;

pub use global::Global;
pub use tool::Tool;
