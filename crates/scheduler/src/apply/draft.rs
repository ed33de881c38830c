//! Decodes a submitted graph before its submission is applied, outside the state lock.
//!
//! A draft depends only on the graph's bytes, so the outcome of a submission is the same with or without a draft. Given
//! a draft, `apply` skips decoding and only inserts the graph into the state.

use std::collections::VecDeque;
use std::mem::take;
use std::sync::Arc;

use antfarm_model::{GraphDefinition, NodeNo};

use super::revise::{Prepared, RetryBasis};
use crate::collections::{Chunked, Garbage};
use crate::command::{Refusal, RetryCommand};
use crate::index::Roots;
use crate::state::{Counts, Gate, Instance, InstanceState, NodeProgress, Outline, Shape};
use crate::storage::{RevisedChildren, decode_revision};

/// A decoded graph, or the reason why its bytes are invalid.
#[derive(Debug)]
pub struct Draft {
    parts: Vec<Arc<[u8]>>,
    /// Boxed, so that moving a draft under the state lock is cheap.
    content: Box<Result<Content, Refusal>>,
}

/// A graph laid out for insertion into the state.
#[derive(Debug)]
pub(crate) struct Content {
    /// The digest of the graph's canonical form.
    pub(crate) digest: [u8; 32],
    pub(crate) outline: Outline,
    pub(crate) counts: Counts,
    pub(crate) progress: Chunked<NodeProgress>,
    /// All instances. Those of the nodes in `ready` start in the ready state; the others are waiting.
    pub(crate) instances: Chunked<Instance>,
    /// Nodes that are ready on submission.
    pub(crate) ready: Vec<NodeNo>,
    /// The nodes in `ready`, grouped into ready-queue buckets.
    pub(crate) roots: Roots,
    /// Nodes without dependencies that are not ready on submission, because they have a `not_before` time or a control
    /// such as `when` or `for_each`.
    pub(crate) later: Vec<NodeNo>,
    pub(crate) gates: Chunked<Gate>,
    pub(crate) children: RevisedChildren,
}

/// The drafts for an entry's submissions and revisions.
#[derive(Debug, Default)]
pub struct Drafts {
    graphs: VecDeque<Draft>,
    revisions: Vec<(Parts, Box<Prepared>)>,
}

/// The uploaded parts of a document.
type Parts = Vec<Arc<[u8]>>;

impl Draft {
    /// Decodes the graph from the concatenation of `parts`. O(n log n).
    pub fn read(parts: Vec<Arc<[u8]>>) -> Self {
        let content = match parts.as_slice() {
            [whole] => Content::read(whole),
            parts => Content::read(&parts.concat()),
        };
        Self { parts, content: Box::new(content) }
    }

    /// The decoded graph, or the refusal for its bytes.
    pub(crate) fn into_content(self) -> Result<Content, Refusal> {
        *self.content
    }
}

/// Whether both lists have the same allocations. The bytes are immutable, so comparing pointers suffices.
fn are_same(own: &[Arc<[u8]>], others: &[Arc<[u8]>]) -> bool {
    own.len() == others.len() && own.iter().zip(others).all(|(own, other)| Arc::ptr_eq(own, other))
}

impl Drafts {
    /// Adds a draft.
    pub fn add(&mut self, draft: Draft) {
        self.graphs.push_back(draft);
    }

    /// Builds the record that `command` will make from its new document, unless the graph changes first. O(n log n).
    #[doc(hidden)]
    pub fn add_revision(&mut self, basis: RetryBasis, command: &RetryCommand, Draft { parts, content }: Draft) {
        self.revisions.push((parts, Box::new(basis.prepare(command, *content))));
    }

    /// Removes and returns the draft that was decoded from `parts`, if any. O(1) in the order of `add`.
    pub(crate) fn take(&mut self, parts: &[Arc<[u8]>]) -> Option<Draft> {
        let at = self.graphs.iter().position(|draft| are_same(&draft.parts, parts))?;
        self.graphs.remove(at)
    }

    pub(crate) fn take_revision(&mut self, parts: &[Arc<[u8]>]) -> Option<Prepared> {
        let at = self.revisions.iter().position(|(own, _)| are_same(own, parts))?;
        Some(*self.revisions.remove(at).1)
    }
}

impl Content {
    fn read(bytes: &[u8]) -> Result<Self, Refusal> {
        // Decoding cannot meet an unknown format version: `Entry::check_supported` would have stopped the replica
        // first.
        let (graph, children) = decode_revision(bytes)?;
        graph.check_sound().map_err(Refusal::UnsoundGraph)?;
        Ok(Self { children, ..Self::of(graph) })
    }

    fn of(graph: GraphDefinition) -> Self {
        let digest = graph.digest();
        let outline = Outline::new(graph);
        let shape = outline.shape();
        let (mut ready, mut later) = (Vec::new(), Vec::new());
        let (mut counts, mut progress, mut instances) = (Counts::default(), Chunked::default(), Chunked::default());
        for (no, node) in shape.nodes() {
            let (unresolved, unsettled) = (shape.dependency_count(no), node.instances());
            let state = match (unresolved, node.not_before) {
                (0, None) if shape.is_unconditional(no) => InstanceState::Ready,
                (_, _) => InstanceState::Waiting,
            };
            if unresolved == 0 {
                if state == InstanceState::Ready { &mut ready } else { &mut later }.push(no);
            }
            counts.add(state, unsettled);
            progress.push(NodeProgress { unresolved, unsettled, skipped: false });
            instances.push_copies(&Instance::new(state), unsettled as usize);
        }
        let roots = Roots::of(&outline, &ready);
        let gates = Gate::all(shape);
        Self { digest, outline, counts, progress, instances, ready, roots, later, gates, children: Vec::new() }
    }

    /// Resets all instances to waiting, for a graph with more root nodes than one log entry may make ready. O(chunks).
    pub(crate) fn withhold_roots(&mut self, garbage: &mut Garbage) {
        let total = self.counts.total();
        let prepared = (take(&mut self.instances), take(&mut self.ready), take(&mut self.roots), take(&mut self.later));
        garbage.discard(self.shape().node_count(), prepared);
        self.instances.push_copies(&Instance::new(InstanceState::Waiting), total as usize);
        self.counts = Counts::default();
        self.counts.add(InstanceState::Waiting, total);
    }

    /// The graph's shape, without tool settings.
    pub(crate) fn shape(&self) -> &Shape {
        self.outline.shape()
    }
}
