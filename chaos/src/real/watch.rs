//! The observers of a run. They record events, each queen's status, memory use and why nodes wait, and finally read
//! the logs.

mod events;
mod logs;
mod memory;
mod poll;
mod waits;

pub(super) use events::read_events;
pub(super) use logs::read_logs;
pub(super) use memory::watch_memory;
pub(super) use poll::{poll, position, voters};
pub(super) use waits::watch_waits;
