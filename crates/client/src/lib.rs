//! The HTTP client: selects a reachable queen, retries requests, watches graphs and events, and moves files.
//!
//! A request may be sent more than once and to several queens, but each call of a [`Client`] method takes effect at most
//! once.
//!
//! Start with [`Client::connect`] or [`Client::from_env`]. `examples/submit/main.rs` is a complete program.

mod address;
mod answer;
mod archive;
mod backup;
mod batches;
mod bundles;
mod client;
mod compat;
mod connect;
mod datasets;
mod diagnostics;
mod drills;
mod error;
mod events;
mod files;
#[cfg(test)]
mod fuzz;
mod graph_watch;
mod graphs;
mod health;
mod nodes;
mod once;
mod restore;
mod schedules;
#[cfg(test)]
mod scripted;
mod search;
mod sse;
mod store;
mod tokens;
mod tools;
mod transport;

pub use answer::Answer;
pub use antfarm_api::requests::Page;
pub use antfarm_api::{self as api, Fault, Problem, view, views};
pub use antfarm_tls::Trust;
pub use backup::BackupStream;
pub use client::Client;
#[expect(deprecated, reason = "these names were released")]
pub use compat::{GraphWatch, Submitted};
pub use connect::{ConnectError, ConnectOptions};
pub use error::ClientError;
pub use events::{EventStream, WatchedEvent};
pub use files::FileStream;
pub use graph_watch::{Seen, Watch};
pub use graphs::{SubmitOptions, SubmittedGraph};
pub use transport::Ask;
