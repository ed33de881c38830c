//! Resolves a node's `inputs` to the committed outputs of its producers, and to their places.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use antfarm_model::{Attacher, Dependency, FilePath, ForagerNo, Input, NodeNo, Outputs};

use super::graph::GraphRecord;
use super::ids::{AttemptId, InstanceId};
use super::instance::InstanceState;

/// Maximum number of producing instances that one call examines, including those that contribute nothing.
const MAX_VISITED: usize = 4_096;

/// Maximum number of producing instances that placement examines for one instance.
const MAX_WEIGHED: usize = 64;

/// The outputs of one instance, and where a consumer places them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacedInput {
    /// The producing instance, such as `fetch` or `shard[2]`.
    pub producer: String,
    /// Its files; `None` if an operator decided that it succeeded.
    pub outputs: Option<Outputs>,
    /// The one file or directory to take, or `None` for all.
    pub path: Option<FilePath>,
    /// With `path`, its new name. Otherwise, the directory for all files. `None` keeps the paths unchanged.
    pub place: Option<FilePath>,
}

impl GraphRecord {
    /// Up to `max` sources of a node's inputs, and the cursor of the next page if there is one. `from` is 0 or such a
    /// cursor. A producer that did not succeed is left out, so a page before the last may be empty.
    ///
    /// The pages do not change while the node has an open attempt, because its producers are final until a retry.
    #[doc(hidden)]
    pub fn inputs(&self, node: NodeNo, from: u64, max: usize) -> (Vec<PlacedInput>, Option<u64>) {
        let inputs = self.shape.files(node).map_or(&[][..], |files| &files.inputs);
        let (first, first_index) = (from >> u32::BITS, u32::try_from(from & u64::from(u32::MAX)).unwrap_or(u32::MAX));
        let rest = (first..).zip(inputs.iter().skip(usize::try_from(first).unwrap_or(usize::MAX)));
        let producers = rest.flat_map(|(number, input)| {
            let all = self.indexes(input.of);
            let start = if number == first { all.start.max(first_index) } else { all.start };
            (start..all.end).map(move |index| ((number << u32::BITS) | u64::from(index), input, index))
        });
        let mut page = Vec::new();
        for (visited, (cursor, input, index)) in producers.enumerate() {
            if page.len() >= max || visited == MAX_VISITED {
                return (page, Some(cursor));
            }
            page.extend(self.placed(input, index));
        }
        (page, None)
    }

    /// The foragers that produced a node's inputs, the one with the most bytes first. A producer that has not ended, as
    /// in a speculative assignment, counts as one byte. O(log n) for each of at most `MAX_WEIGHED` producers.
    pub(crate) fn foragers_of_inputs(&self, node: NodeNo) -> Vec<ForagerNo> {
        let inputs = self.shape.files(node).into_iter().flat_map(|files| &files.inputs);
        let producers = inputs.map(|input| input.of).chain(self.sources_of_attachments(node));
        let producers = producers.flat_map(|of| self.indexes(of).map(move |index| (of.node, index)));
        let mut bytes: BTreeMap<ForagerNo, u64> = BTreeMap::new();
        for (node, index) in producers.take(MAX_WEIGHED).collect::<BTreeSet<_>>() {
            let stored = self.producer(node, index).and_then(|instance| {
                let outputs = instance.outputs()?;
                Some((instance.forager_of(outputs.key.fence)?, outputs.bytes))
            });
            let running = || Some((self.instance(node, index)?.open.last()?.forager, 1));
            if let Some((forager, size)) = stored.or_else(running) {
                let total = bytes.entry(forager).or_default();
                *total = total.saturating_add(size);
            }
        }
        let mut foragers: Vec<ForagerNo> = bytes.keys().copied().collect();
        foragers.sort_by_key(|forager| Reverse(bytes[forager]));
        foragers
    }

    /// The nodes whose results may bring attachments to a node.
    fn sources_of_attachments(&self, node: NodeNo) -> impl Iterator<Item = Dependency> {
        let spec = self.shape.node(node).filter(|_| self.shape.options(node).launch.attachments);
        spec.into_iter().flat_map(|spec| spec.references()).map(|reference| reference.of)
    }

    /// The instance that has the attachments of an attempt, with their record. A revision may have moved it.
    #[doc(hidden)]
    pub fn attached_by(&self, Attacher { node, index, fence }: Attacher) -> Option<(InstanceId, Outputs)> {
        let attempt = AttemptId { instance: InstanceId { graph: self.no, node, index }, fence };
        let id = self.instance_now(&attempt)?;
        let outputs = self.instance(id.node, id.index)?.outputs()?;
        (AttemptId::from(outputs.key) == attempt).then_some((id, *outputs))
    }

    fn indexes(&self, of: Dependency) -> Range<u32> {
        of.index.map_or(0..self.instance_count(of.node), |one| one..one.saturating_add(1))
    }

    /// Whether the node has a `for_each` without items. If such a node has succeeded, no program ran.
    #[doc(hidden)]
    pub fn lacks_items(&self, node: NodeNo) -> bool {
        self.array_len(node).is_none() && self.shape.control(node).is_some_and(|control| control.for_each.is_some())
    }

    /// The succeeded instance that holds the files of an instance: itself, or the one that its child's `result` names.
    #[doc(hidden)]
    pub fn producer(&self, node: NodeNo, index: u32) -> Option<&super::Instance> {
        let instance = self.instance(node, index).filter(|instance| instance.state == InstanceState::Succeeded)?;
        let Some(child) = self.shape.child_of(node, index) else {
            return (!self.lacks_items(node)).then_some(instance);
        };
        let of = child.result.as_ref()?.references.first()?.of;
        self.producer(of.node, of.index.unwrap_or(0))
    }

    fn placed(&self, Input { of, path, place }: &Input, index: u32) -> Option<PlacedInput> {
        let instance = self.producer(of.node, index)?;
        let (producer, is_array) = (self.instance_name(of.node, index), self.array_len(of.node).is_some());
        let mut placed =
            PlacedInput { producer, outputs: instance.outputs().copied(), path: path.clone(), place: place.clone() };
        if is_array && (of.index.is_none() || place.is_none()) {
            let (above, below) = (
                place.as_ref().map_or(self.shape.local_name(of.node), FilePath::as_str),
                path.as_ref().map(FilePath::as_str),
            );
            placed.place = FilePath::new(&format!("{above}/{index}/{}", below.unwrap_or_default())).ok();
            // A sound graph has valid places. Otherwise the attempt must fail instead of getting files elsewhere.
            placed.outputs = placed.outputs.filter(|_| placed.place.is_some());
        }
        Some(placed)
    }
}
