//! A queen: the process that replicates the scheduler's state, and runs the scheduler while it leads.
//!
//! The caller passes [`Queen::start`] its whole environment: clocks, network, disk and log engine. This crate uses no
//! globals or signals, and neither reads the system clock nor calls `tokio::spawn`.

mod alarms;
mod api;
mod backups;
mod capacity;
mod compat;
mod config;
mod convert;
mod events;
mod faults;
mod health;
mod history;
mod leader;
mod metrics;
mod notify;
mod peers;
mod proposal_queue;
mod queen;
mod sessions;
mod settings;
mod shared;
mod status;
mod store;
mod wording;

#[doc(hidden)]
pub use backups::list_backups;
pub use config::{
    EngineKind, InitialMember, InvalidConfig, LeaseConfig, LimitsConfig, Placement, QueenConfig, QueenOptions,
    RaftConfig, RetentionConfig, SchedulerConfig, Size, StorageConfig,
};
pub use faults::ProcessFault;
pub use queen::{Queen, QueenHandle, StartError};
