//! Version 1 of a submitted graph.

use antfarm_model::{Args, Dependency, GraphDefinition, Name, NodeDefinition, OnDeadline, OnFailure, Reference};
use serde::Serialize;

use crate::storage::codec::buffers::Text;
use crate::storage::codec::frozen::{Frozen, FrozenSlice, frozen};
use crate::storage::codec::long_list::LongList;

frozen! {
    struct GraphV1 for GraphDefinition {
        id: Name,
        on_failure: OnFailureV1,
        on_deadline: OnDeadlineV1,
        nodes: LongList<NodeV1>,
    }
    apart max_parallel, bundle, on_cancel, params, document, result;
}

impl GraphV1 {
    /// Serializes like `GraphV1::freeze(graph)` without copying the nodes.
    pub(in crate::storage) fn borrowed(graph: &GraphDefinition) -> impl Serialize {
        let GraphDefinition {
            id,
            on_failure,
            on_deadline,
            nodes,
            max_parallel: _,
            bundle: _,
            on_cancel: _,
            params: _,
            document: _,
            result: _,
        } = graph;
        (id, OnFailureV1::freeze(on_failure), OnDeadlineV1::freeze(on_deadline), FrozenSlice::<_, NodeV1>::new(nodes))
    }
}

frozen! {
    struct NodeV1 for NodeDefinition {
        id: Name,
        tool: Name,
        args: ArgsV1,
        after: Vec<DependencyV1>,
        deadline: Option<u64>,
        not_before: Option<u64>,
        timeout: Option<u64>,
        retries: Option<u32>,
        pin: Option<Name>,
        array: Option<u32>,
    }
    apart placeholders, when, relative_deadline, relative_not_before, requires, for_each, files, options;
}

frozen! { enum OnFailureV1 for OnFailure { FailGraph, Continue } }
frozen! { enum OnDeadlineV1 for OnDeadline { FailGraph, SkipSuccessors, Continue } }
frozen! { struct ArgsV1 for Args { json: Text, references: Vec<ReferenceV1> } }
frozen! { struct ReferenceV1 for Reference { at: u32, of: DependencyV1, pointer: Option<Text> } }
frozen! { struct DependencyV1 for Dependency { node: u32, index: Option<u32> } }
