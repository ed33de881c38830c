//! The forager: a worker that keeps a session with every queen, runs attempts, and journals their state.
//!
//! ```text
//!  queens ── WebSocket ── sessions ◀▶ event loop ◀▶ runner ─┬─ executor ── built-in tools
//!                                         │                 └─ keeper (a process of its own) ── programs
//!                                         ├──▶ files ── object store
//!                                         ▼
//!                               journal, epoch, logs
//! ```
//!
//! The event loop (`event_loop`) owns all state. Each iteration reads input, decides, writes the journal, and only then
//! starts programs and sends messages. The forager uses no globals or signals, and reaches queens only through `Net`.

mod attempt;
mod binding_file;
mod calls;
mod cgroup;
mod cluster_identity;
mod compat;
mod config;
mod detect;
mod disk_space;
mod epoch_file;
mod error;
mod event_loop;
mod executor;
mod files;
mod forager;
#[cfg(test)]
mod fuzz;
mod history;
mod host;
mod installed;
mod journal;
mod keeper;
mod keeper_level;
mod logs;
mod process;
mod recovery;
mod remove_tree;
mod runner;
mod session;
#[doc(hidden)]
pub mod start_log;
mod status;
mod stored_state;

pub use calls::Calls;
pub use compat::{Keeping, Workshop};
#[doc(hidden)]
pub use config::Secrets;
pub use config::{
    Capacity, ConfigError, DEFAULT_KILL_GRACE, DEFAULT_PREFETCH, DEFAULT_SLOTS, ForagerCache, ForagerConfig,
    ForagerLogs, ForagerOptions, ForagerProxy, ForagerTls, ForagerWorkers, INSTALL_LABEL, InvalidQueenAddress,
    InvalidTemplate, MAX_SLOTS, OnMasked, ProgramOptions, QueenAddress, Template, ToolProgram,
};
pub use error::{StartError, StopError};
pub use forager::{Forager, ForagerHandle};
pub use host::Host;
pub use keeper::{
    KeeperCommand, KeeperError, KeeperKind, ProgramCall, ProgramEnd, ProgramSimulator, SimulatedKeeper, run_keeper,
    run_sentry,
};
pub use process::{AS_WORKER, InvalidProcessMark, MARK_VARIABLE, ProcessMark, SENTRY_VARIABLE};
pub use status::Status;
