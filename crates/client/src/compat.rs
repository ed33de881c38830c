//! Methods and types that earlier releases exported. Their signatures never change.

#![expect(deprecated, reason = "released methods return released types")]

mod cluster;
mod graph_watch;
mod graphs;
mod schedules;
mod tools;

pub use graph_watch::GraphWatch;
pub use graphs::Submitted;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Converts between a view and its released form, which have the same JSON.
fn convert<T: DeserializeOwned>(view: &impl Serialize) -> T {
    serde_json::from_slice(&crate::client::encode(view)).expect("a view and its released form have the same JSON")
}
