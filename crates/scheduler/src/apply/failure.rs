//! Why an instance fails or needs a decision.
//!
//! The stored formats hold these reasons as text, which the scheduler never interprets. Replicas must store the same
//! bytes, so changing the wording needs a new feature level.

use std::sync::Arc;

use antfarm_model::{FeatureLevel, NodeNo, RenderError, Span};

use crate::levels::Rule;
use crate::state::Shape;

#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(super) enum Failure<'a> {
    #[error("{0}")]
    Reported(&'a Arc<str>),
    #[error("a result of {bytes} bytes, more than any may have")]
    ResultTooLarge { bytes: usize },
    #[error("the program succeeded, but its forager did not report this attempt's outputs")]
    OutputsNotReported,
    #[error("it ran longer than its time-out of {0} and was cancelled")]
    Timeout(Span),
    #[error("poison: {losses} foragers in a row were lost or died while it ran")]
    Poison { losses: u32 },
    #[error("{by} decided that it failed: {why}")]
    Decided { by: &'a str, why: &'a str },
    #[error("stopped because its forager could not renew its lease")]
    LeaseExpired,

    #[error("its forager's process or lease ended while it ran")]
    Interrupted,
    #[error("its forager was lost while it may have run")]
    Lost,
    #[error("it was cancelled because it ran too long")]
    CancelledByTimeout,
    #[error("it was cancelled after it may have taken effect")]
    CancelledAfterStart,
    #[error("its forager handed it back after it had said that it ran")]
    ReturnedAfterStart,
    #[error("the cluster was restored, and the previous cluster may have run it")]
    Restored,
    #[error(
        "the cluster was restored, and the previous cluster may have run some of its items; resume the graph to compute the \
         list and decide each item, or retry to run them all"
    )]
    RestoredWithoutList,

    #[error(
        "the result of {node} has nothing at {pointer}, which the arguments refer to: look at that result, and mend the reference"
    )]
    MissingPointer { node: &'a str, pointer: &'a str },
    #[error("{node}[{index}] has no result, which the arguments refer to")]
    MissingResult { node: &'a str, index: u32 },
    #[error(
        "the arguments exceed limits.args_bytes ({limit} bytes) once references are resolved: pass large data by path or URL, \
         refer to smaller parts of the results, or raise the setting"
    )]
    ArgumentsTooLarge { limit: usize },
    #[error(
        "with the results that they refer to, the arguments have more than {limit} bytes: refer to smaller parts of them"
    )]
    ArgumentsOverFixedLimit { limit: usize },
    #[error(
        "for_each needs a list, but the value from {node} is not one (empty JSON output is null): select a list with a JSON \
         pointer, or use output = \"lines\""
    )]
    NotAList { node: &'a str },
    #[error(
        "for_each needs a list, but the value from {node} is in an attachment, because it is not a list or too large \
         for a result: return a list with fewer items, such as batches, or raise limits.result_bytes"
    )]
    ListIsAttached { node: &'a str },
    #[error(
        "for_each has {count} items, but a graph has at most {limit} instances (ten times limits.nodes): group the items, or \
         raise the setting"
    )]
    TooManyItems { count: usize, limit: u64 },
    #[error("item {index} of the for_each list has nothing at {pointer}, which $item refers to")]
    MissingItemPointer { index: u32, pointer: &'a str },
    #[error("the condition in `if` cannot be evaluated: {0}")]
    Condition(&'a str),
    #[error("rejected by {by}{}{why}", if .why.is_empty() { "" } else { ": " })]
    Rejected { by: &'a str, why: &'a str },
    #[error("the sub-graph cannot start: {0}")]
    InvalidChild(&'a str),
    #[error("the sub-graph cannot start, because a graph has at most {limit} {unit}")]
    NoRoomForChild { limit: u64, unit: &'a str },
    #[error("{node} failed: {why:.1000}")]
    InChild { node: &'a str, why: &'a str },
    #[error("the result of {node} has nothing at {pointer}, which the sub-graph's result refers to")]
    MissingResultPointer { node: &'a str, pointer: &'a str },
    #[error("the sub-graph's result exceeds limits.result_bytes ({limit} bytes): select a smaller part, or use files")]
    ChildResultTooLarge { limit: usize },
    #[error(
        "the graph needs about {needed} MiB of the queens' memory, but limits.state_bytes is {limit} MiB: use fewer \
         instances, pass large results as files, or raise the setting to {} MiB and retry the graph",
        .needed + .limit
    )]
    Outgrown { needed: u64, limit: u64 },
}

impl<'a> Failure<'a> {
    /// The failure of a node whose arguments cannot be rendered.
    pub(super) fn of_arguments(shape: &'a Shape, error: &'a RenderError, level: FeatureLevel) -> Self {
        let name = |node: &NodeNo| shape.node(*node).map_or("?", |node| node.id);
        match error {
            RenderError::MissingPointer { node, pointer, .. } => Self::MissingPointer { node: name(node), pointer },
            RenderError::MissingResult { node, index, .. } => Self::MissingResult { node: name(node), index: *index },
            &RenderError::TooLarge { limit } if Rule::ArgumentLimit.applies_at(level) => {
                Self::ArgumentsTooLarge { limit }
            }
            &RenderError::TooLarge { limit } => Self::ArgumentsOverFixedLimit { limit },
        }
    }

    /// The message that is stored for this failure.
    pub(super) fn text(self) -> Arc<str> {
        if let Self::Reported(message) = self { Arc::clone(message) } else { self.to_string().into() }
    }
}
