//! The forager: a worker that keeps a session with every queen, runs attempts, and journals their state.
//!
//! ```text
//!  queens ── WebSocket ── sessions ──▶ foreman ──▶ executor ── built-in tools
//!                            ▲           │  │          │
//!                            └───────────┘  ▼          └── keeper (a process of its own) ── programs
//!                                    journal, epoch                 │
//!                                             foreman ◀── ends ─────┘
//! ```
//!
//! The event loop (`foreman`) owns all state. Each iteration reads input, decides, writes the journal, and only then
//! starts programs and sends messages. The forager uses no globals or signals, and reaches queens only through `Net`.

mod binding_file;
mod calls;
mod cluster_identity;
mod config;
mod epoch_file;
mod error;
mod executor;
mod forager;
mod foreman;
#[cfg(test)]
mod fuzz;
mod history;
mod host;
mod journal;
mod keeper;
mod logs;
mod memory;
mod process;
mod remove_tree;
mod report;
mod session;
mod status;
mod take_over;

pub use calls::Calls;
pub use config::{
    ConfigError, DEFAULT_KILL_GRACE, DEFAULT_PREFETCH, DEFAULT_SLOTS, ForagerConfig, ForagerLogs, ForagerOptions,
    ForagerTls, InvalidQueenAddress, InvalidTemplate, MAX_SLOTS, OnMasked, ProgramOptions, QueenAddress, Template,
    ToolProgram,
};
pub use error::{StartError, StopError};
pub use forager::{Forager, ForagerHandle};
pub use host::Host;
pub use keeper::{
    KeeperCommand, KeeperError, Keeping, ProgramCall, ProgramEnd, SimulatedKeeper, Workshop, run_keeper, run_sentry,
};
pub use process::{InvalidProcessMark, ProcessMark, SENTRY_VARIABLE};
pub use status::Status;
