//! Integration tests that run several replicas in one process.
//!
//! All tests but those in `system` and `full_queue` run in virtual time, and every duration in them is virtual.

mod bootstrap;
mod drafts;
mod elect;
mod failover;
mod foreign;
mod full_queue;
mod harness;
mod identity;
mod limits;
mod members;
mod overload;
mod propose;
mod repair;
mod restart;
mod rollback;
mod silence;
mod snapshot;
mod status;
mod stop;
mod switch;
mod system;
mod timing;
mod virtual_time;
