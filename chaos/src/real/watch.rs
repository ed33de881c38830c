//! The observers of a run. They record events, each queen's status, memory use, the store's objects and why nodes
//! wait, and finally read the logs.

mod events;
mod logs;
mod memory;
mod objects;
mod poll;
mod waits;

pub(super) use events::read_events;
pub(super) use logs::{MEMBERSHIP_LOG, read_logs};
pub(super) use memory::watch_memory;
pub(super) use objects::watch_objects;
pub(super) use poll::{poll, position, voters};
pub(super) use waits::watch_waits;
