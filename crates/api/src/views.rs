//! Response bodies. Deserialization ignores unknown fields.
//!
//! A field with a fixed set of values is a `String`, which preserves values added by newer queens. The method of the
//! same name returns it as an enum, for example [`GraphView::state()`].

mod archive;
mod attempt;
mod backup;
mod cluster;
mod diagnostics;
mod drawing;
mod drill;
mod files;
mod flow;
mod forager;
mod graph;
mod health;
mod json_text;
mod log;
mod node;
mod overview;
mod redundancy;
mod resources;
mod restore;
mod schedule;
mod store;
mod token;
mod tool;

pub use archive::*;
pub use attempt::*;
pub use backup::*;
pub use cluster::*;
pub use diagnostics::*;
pub use drawing::*;
pub use drill::*;
pub use files::*;
pub use flow::*;
pub use forager::*;
pub use graph::*;
pub use health::*;
pub use json_text::*;
pub use log::*;
pub use node::*;
pub use overview::*;
pub use redundancy::*;
pub use resources::*;
pub use restore::*;
pub use schedule::*;
pub use store::*;
pub use token::*;
pub use tool::*;
