//! Types that earlier releases exported. Their shapes never change, and they read the responses of current queens.

#![expect(deprecated, reason = "released types contain each other")]

mod cluster;
mod forager;
mod graph;
mod node;
pub(crate) mod requests;
mod schedule;
mod tool;

pub use cluster::*;
pub use forager::*;
pub use graph::*;
pub use node::*;
pub use schedule::*;
pub use tool::*;
