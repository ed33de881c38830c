//! Runs clusters of real processes for black-box tests.
//!
//! ```text
//!  Cluster ──┬── Queen × 3    ─┐  each a Daemon: started, killed, paused, stopped, started again
//!            └── Forager × N  ─┘
//!     │  antfarm(…)  runs the command line                     Ledger     what tools actually did
//!     │  get(…)      calls the HTTP API                        Events     what the queens report
//! ```
//!
//! [`Hosts`] simulates separate machines for processes that a test starts itself, and can partition them.
//!
//! Assertions use only what is visible from outside a process: sockets, files and exit statuses.
//! Dropping a [`Cluster`] kills its processes and removes its directory, and daemons exit when the test process does.
//! Tests wait on conditions with [`wait_until`] and never sleep.
//!
//! Load must not change the result of a test:
//!
//! - Queens have election timeouts of seconds, unless the test asks for [`ClusterSpec::default_timeouts`].
//! - [`Daemon::start`] returns when a queen listens, and requests through [`Cluster`] wait for an election to end.
//! - Data is kept in memory where possible ([`temp_root`]).
//! - A test that saturates the CPU runs alone ([`ClusterSpec::exclusive`]).

mod binary;
mod cluster;
mod command;
mod compat;
mod daemon;
mod events;
mod hosts;
mod http;
mod ledger;
mod lock;
mod logs;
mod ports;
mod process;
mod processes;
#[doc(hidden)]
pub mod random;
mod relay;
mod scratch;
mod seaweed;
mod seed;
mod turn;
mod wait;
mod workflow;

pub use binary::binary;
pub use cluster::{Cluster, ClusterSpec, Forager, Queen};
pub use command::{Command, Finished, Running};
#[expect(deprecated, reason = "these names were released")]
pub use compat::Dice;
pub use daemon::Daemon;
pub use events::{Events, NoEvents};
pub use hosts::{Hosts, MAX_HOSTS};
pub use http::{Answer, Http};
pub use ledger::{Attempt, Instance, Ledger};
pub use logs::print_log_tails;
pub use ports::Ports;
#[doc(hidden)]
pub use process::Process;
pub use processes::{
    child_processes, is_alive, keeper_of, kill, pause, processes_in, resume, sentries_of, signal, state,
};
pub use random::Random;
pub use relay::Relay;
pub use scratch::{Scratch, temp_root};
#[doc(hidden)]
pub use seaweed::Seaweed;
pub use seed::seed;
pub use turn::Turn;
pub use wait::wait_until;
pub use workflow::{Workflow, workflows};
