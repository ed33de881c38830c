//! Queens through failovers, overload and membership changes.

mod addresses;
mod busy;
mod capacity;
mod delayed_write;
mod failed_retention;
mod follow;
mod leader_killed;
mod leader_paused;
mod leader_replaced;
mod no_quorum;
mod notify_proxy;
mod queen_replaced;
mod queens_killed;
pub(crate) mod schedule_failover;
mod working_memory;
