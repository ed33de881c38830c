//! The stored forms of entries, graphs and snapshots, and the feature level that each needs.

mod codec;
mod feature_level;
mod snapshot;

pub use codec::decode_graph;
pub(crate) use codec::encode_workflow;
pub(crate) use codec::{RevisedChildren, decode_revision, encode_revision};
pub use snapshot::{LoadError, Loader, Snapshot};
