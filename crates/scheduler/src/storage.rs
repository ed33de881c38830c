//! The stored forms of entries, graphs and snapshots, and the feature level that each needs.

mod codec;
mod feature_level;
mod snapshot;

pub(crate) use codec::{decode_graph, encode_workflow};
pub use snapshot::{LoadError, Snapshot};
