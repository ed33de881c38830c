//! The rules that clients and queens share for keeping a graph's text, so that people can read it and run it again.

use crate::{GraphDefinition, NodeDefinition};

/// The field in which a client that substitutes the parameters itself sends the text as written. It comes first.
pub const KEY: &str = "x-antfarm-document";

/// The size of the largest text that is kept.
pub const MAX_BYTES: usize = 64 << 10;

/// A graph without parameters that only calls tools keeps no text: it is usually generated, often in large numbers.
pub fn is_wanted(graph: &GraphDefinition) -> bool {
    !graph.params.is_empty() || graph.nodes.iter().any(NodeDefinition::runs_shell)
}
